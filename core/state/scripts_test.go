package state_test

import (
	"cmp"
	"compress/gzip"
	"encoding/json"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// tools/same-blocks.sh copies this file into the released build to record scripts there, so it may use only what that
// build has.

// recordedScript is a random script with everything that one build made of it.
type recordedScript struct {
	Version uint32         `json:"version"`
	Seed    uint64         `json:"seed"`
	Before  [][][]byte     `json:"before"` // leaves of the blocks before the first step
	Steps   []recordedStep `json:"steps"`
}

type recordedStep struct {
	Step statetest.Step `json:"step"`
	Made stepResult     `json:"made"`
}

// stepResult is what all replicas must agree on after a step. The head's root covers every byte of every block.
type stepResult struct {
	Outcomes []recordedOutcome `json:"outcomes"`
	Head     state.BlockRef    `json:"head"`
	State    digest.Digest     `json:"state"`
}

// recordedOutcome omits the detail of a state.Outcome, whose wording may change.
type recordedOutcome struct {
	Accepted bool          `json:"accepted,omitempty"`
	Index    uint64        `json:"index,omitempty"`
	Reason   reason.Reason `json:"reason,omitempty"`
}

func resultOfStep(n *statetest.Network, step statetest.Step) stepResult {
	outcomes, _ := n.Play(step)
	result := stepResult{Head: n.Store.Head(), State: n.Store.Digest()}
	for _, o := range slices.Concat(outcomes...) {
		result.Outcomes = append(result.Outcomes, recordedOutcome{o.Accepted, o.Index, o.Reason})
	}
	return result
}

// Under the record versions of the released build, this one accepts and refuses the same records and makes the same
// blocks, including the block that raises the version beyond them.
//
// LACRE_SCRIPTS names another file than the committed one. With LACRE_RECORD=N the test only writes that file, with N
// scripts for each record version from the seed LACRE_SEED.
func TestC5_ScriptsGiveTheBlocksOfTheReleasedBuild(t *testing.T) {
	path := cmp.Or(os.Getenv("LACRE_SCRIPTS"), "../testdata/scripts.json.gz")
	if count, err := strconv.Atoi(os.Getenv("LACRE_RECORD")); err == nil {
		recordScripts(t, path, count, 1)
		return
	}
	playScripts(t, path, 4)
}

// playScripts requires this build to reproduce the recording in a file, which must cover so many record versions.
func playScripts(t *testing.T, path string, wantVersions int) {
	versions, blocks, accepted, refusals := map[uint32]bool{}, 0, 0, map[reason.Reason]int{}
	scripts := readScripts(t, path)
	for _, script := range scripts {
		n := &statetest.Network{TB: t, Store: statetest.NewStore()}
		var head state.BlockRef
		for _, leaves := range script.Before {
			sealed, err := state.Replay(n.Store, head, state.Options{}, leaves,
				func(int) (state.RawVector, bool) { return state.RawVector{}, false })
			if err != nil {
				t.Fatalf("version %d, seed %d: %v", script.Version, script.Seed, err)
			}
			head = n.Store.Apply(sealed)
		}
		for i, s := range script.Steps {
			got, want := resultOfStep(n, s.Step), s.Made
			if got.Head != want.Head || got.State != want.State || !slices.Equal(got.Outcomes, want.Outcomes) {
				t.Fatalf("version %d, seed %d, step %d:\nthis build     %+v\nreleased build %+v", script.Version,
					script.Seed, i, got, want)
			}
			for _, o := range got.Outcomes {
				if o.Accepted {
					accepted++
				} else {
					refusals[o.Reason]++
				}
			}
		}
		versions[script.Version] = true
		blocks += len(n.Store.Blocks)
	}
	t.Logf("%d scripts of %d record versions: %d identical blocks, %d records accepted, refused %v", len(scripts),
		len(versions), blocks, accepted, refusals)
	if len(versions) < wantVersions || accepted == 0 || len(refusals) < 8 {
		t.Errorf("want scripts of %d record versions, with accepted records and 8 kinds of refusal", wantVersions)
	}
}

func readScripts(t *testing.T, path string) (scripts []recordedScript) {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.NewDecoder(unpacked).Decode(&scripts); err != nil {
		t.Fatal(err)
	}
	return scripts
}

// A stepper returns a block that is played between those of a script.
type stepper func(*statetest.Network, *rand.Rand) statetest.Step

// recordScripts records count scripts for each record version from the given one on. Tests of the released build
// call it too.
func recordScripts(t *testing.T, path string, count int, from uint32, between ...stepper) {
	seed, err := strconv.ParseUint(os.Getenv("LACRE_SEED"), 10, 64)
	if err != nil {
		t.Fatalf("LACRE_SEED: %v", err)
	}
	var scripts []recordedScript
	for version := from; version <= state.RecordVersion; version++ {
		for i := range uint64(count) {
			scripts = append(scripts, recordScript(t, version, seed+i, between))
		}
	}
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	packed := gzip.NewWriter(file)
	if err := cmp.Or(json.NewEncoder(packed).Encode(scripts), packed.Close(), file.Close()); err != nil {
		t.Fatal(err)
	}
}

// recordScript plays a random script, mixed with the statements that a statetest.Script lacks. Its last block raises
// the record version to one that the recording build does not know.
func recordScript(t *testing.T, version uint32, seed uint64, between []stepper) recordedScript {
	random := rand.New(rand.NewPCG(seed, uint64(version)))
	data := make([]byte, 400)
	for i := range data {
		data[i] = byte(random.Uint32())
	}
	n := statetest.New(t, statetest.Options{RecordVersion: version})
	n.Approve()
	script := statetest.NewScript(n, data)
	recorded := recordedScript{Version: version, Seed: seed}
	for _, ref := range n.Store.Blocks {
		recorded.Before = append(recorded.Before, n.Store.BlockLeaves(ref.Height))
	}
	play := func(step statetest.Step) {
		recorded.Steps = append(recorded.Steps, recordedStep{step, resultOfStep(n, step)})
	}
	for step, ok := script.Next(); ok; step, ok = script.Next() {
		if random.IntN(3) == 0 {
			leaf := laterStatement(n, random)
			step.Submissions = append(step.Submissions, statetest.RawSubmission{Records: [][]byte{leaf}})
		}
		play(step)
		for _, next := range between {
			play(next(n, random))
		}
	}
	config, err := state.GetConfig(n.Store)
	if err != nil {
		t.Fatal(err)
	}
	config.Message.Header, config.Message.RecordVersion = n.Header(record.SubjectNetwork), state.RecordVersion+1
	raise := n.Sign(config.Message, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"))
	height, stayed := n.Store.Head().Height, n.Replicas[:3] // a script replaces only the fourth replica
	play(statetest.Step{Submissions: []statetest.RawSubmission{{Records: [][]byte{raise}}},
		CertifiedHeight: height, Certificate: n.Certificate(height, stayed...)})
	if made := recorded.Steps[len(recorded.Steps)-1].Made; len(made.Outcomes) != 1 || !made.Outcomes[0].Accepted {
		t.Fatalf("version %d, seed %d: the record version was not raised: %+v", version, seed, made)
	}
	return recorded
}

// laterStatement returns a statement whose form came with record version 3 or 4. Earlier versions refuse it.
func laterStatement(n *statetest.Network, random *rand.Rand) []byte {
	meter := []string{"meter-a", "meter-b", "meter-c"}[random.IntN(3)]
	switch random.IntN(3) {
	case 0:
		from := (n.NowUnix - random.Int64N(3600)) * statetest.Second
		span := &recordv1.CaptureSpan{FromUnixNano: from, UntilUnixNano: from + 600*statetest.Second}
		return n.Sign(n.Doubt(record.SubjectMeter(meter), span), statetest.Body())
	case 1:
		id := "single-" + strconv.Itoa(random.IntN(4))
		registration := n.MeterRegistration(id, statetest.Key(id))
		registration.Channels = 1
		return n.Sign(registration, statetest.Body())
	}
	list := statementsOn(n, record.SubjectMeter(meter))
	return n.Sign(n.Correction(meter, list[len(list)-1]), statetest.Body())
}

// statementsOn returns the indices of the statements on a subject, or only 0 if there is none.
func statementsOn(n *statetest.Network, subject string) (list []uint64) {
	for i, leaf := range n.Store.Leaves {
		if r, err := record.Parse(leaf); err == nil && r.GetStatement() != nil {
			if on, _ := state.SubjectOf(record.ToEnvelope(r.GetStatement())); on == subject {
				list = append(list, uint64(i))
			}
		}
	}
	if list == nil {
		return []uint64{0}
	}
	return list
}
