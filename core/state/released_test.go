package state_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// releasedLedger is a ledger that an earlier build wrote. The state's digest covers every value that its blocks left.
type releasedLedger struct {
	Blocks []struct {
		Leaves [][]byte      `json:"leaves"`
		Header digest.Digest `json:"header"`
	} `json:"blocks"`
	State digest.Digest `json:"state"`
}

// TestLedgersOfEarlierBuildsReplay: each record version keeps its transitions for ever. core/testdata/README.md says
// which build wrote which ledger.
func TestLedgersOfEarlierBuildsReplay(t *testing.T) {
	files, err := filepath.Glob("../testdata/released/*.json.gz")
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no ledgers of earlier builds: %v", err)
	}
	for _, name := range files {
		t.Run(filepath.Base(name), func(t *testing.T) {
			file, err := os.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = file.Close() }()
			unpacked, err := gzip.NewReader(file)
			if err != nil {
				t.Fatal(err)
			}
			var ledger releasedLedger
			if err := json.NewDecoder(unpacked).Decode(&ledger); err != nil {
				t.Fatal(err)
			}
			store := statetest.NewStore()
			var head state.BlockRef
			for height, b := range ledger.Blocks {
				sealed, err := state.Replay(store, head, state.Options{}, b.Leaves,
					func(int) (state.RawVector, bool) { return state.RawVector{}, false })
				if err != nil {
					t.Fatal(err)
				}
				if head = store.Apply(sealed); head.Header != b.Header {
					t.Fatalf("block %d has the header %s, the earlier build made %s", height, head.Header, b.Header)
				}
			}
			if got := store.Digest(); got != ledger.State {
				t.Errorf("the state has the digest %s, the earlier build's %s", got, ledger.State)
			}
		})
	}
}

// Record version 5 is frozen: a change to what it accepts, refuses or writes needs a new version.
func TestC5_ScriptsGiveTheBlocksOfRecordVersion5(t *testing.T) {
	playScripts(t, "../testdata/scripts-5.json.gz", 1)
}

// Record version 6 is frozen too. With LACRE_RECORD_VERSION_6=N, the test first records N scripts that begin at version
// 5 and N that begin at version 6, from the seed LACRE_SEED.
func TestC5_ScriptsGiveTheBlocksOfRecordVersion6(t *testing.T) {
	const path = "../testdata/scripts-6.json.gz"
	if count, err := strconv.Atoi(os.Getenv("LACRE_RECORD_VERSION_6")); err == nil {
		recordScripts(t, path, count, 5, stepOfBodies)
	}
	playScripts(t, path, 2)
}

// A host with a compact tree gets the frozen blocks and the same proofs. So does a host whose blocks alternate
// between the two layouts, as after an upgrade or a return to release 0.7.0.
func TestC5_ACompactTreeChangesNoBlockOrProof(t *testing.T) {
	for _, script := range readScripts(t, "../testdata/scripts-6.json.gz") {
		plain, compact := &statetest.Network{TB: t, Store: statetest.NewStore()}, statetest.NewStore()
		mixed := statetest.NewStore()
		replay := func(s *statetest.Store, head state.BlockRef, leaves [][]byte) state.BlockRef {
			options := state.Options{CompactTree: s == compact}
			if s == mixed {
				options.CompactTree = head.Height%2 == 1
			}
			sealed, err := state.Replay(s, head, options, leaves,
				func(int) (state.RawVector, bool) { return state.RawVector{}, false })
			if err != nil {
				t.Fatalf("seed %d: %v", script.Seed, err)
			}
			return s.Apply(sealed)
		}
		var head state.BlockRef
		for _, leaves := range script.Before {
			replay(plain.Store, head, leaves)
			replay(mixed, head, leaves)
			head = replay(compact, head, leaves)
		}
		if plain.Store.Digest() == compact.Digest() {
			t.Errorf("version %d, seed %d: the stored trees are equal", script.Version, script.Seed)
		}
		for i, s := range script.Steps {
			if _, made := plain.Play(s.Step); made {
				leaves := plain.Store.BlockLeaves(head.Height + 1)
				replay(mixed, head, leaves)
				head = replay(compact, head, leaves)
			}
			want, _ := state.ProveRegister(plain.Store, head.Height, []state.KeyRange{{}}, 1<<30)
			for _, store := range []*statetest.Store{compact, mixed} {
				got, err := state.ProveRegister(store, head.Height, []state.KeyRange{{}}, 1<<30)
				if err != nil || store.Head() != s.Made.Head || !bytes.Equal(got, want) {
					t.Fatalf("version %d, seed %d, step %d: the block or its proof differs (%v)", script.Version,
						script.Seed, i, err)
				}
			}
		}
	}
}
