package client

import (
	"bytes"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

var commandLineFlag = regexp.MustCompile(`(^|\W)--[a-z]`)

// checkError checks an error's reason, and that it does not recommend a flag.
func checkError(t *testing.T, err error, want reason.Reason) {
	t.Helper()
	if err == nil || reason.Of(err) != want {
		t.Fatalf("got %v, want an error with reason %q", err, want)
	}
	if commandLineFlag.MatchString(err.Error()) {
		t.Errorf("the error names a flag: %v", err)
	}
}

func TestClientLinksNoNode(t *testing.T) {
	testshort.StartsProcesses(t)
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").Output()
	if err != nil || !bytes.Contains(out, []byte("lacre/internal/reading/blocks\n")) {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	forbidden := regexp.MustCompile(`.*(lacre/(services|sandbox|testbed|cli/)|raft|minio|bbolt|wazero|cobra).*`)
	if found := forbidden.FindAll(out, -1); found != nil {
		t.Errorf("package client links %s", found)
	}
}

func TestOpenExplainsABadConfig(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	other := newWorld(t, statetest.Options{Organisations: 5})
	w.replicas[3].stop()
	for want, change := range map[string]func(*Config){
		"needs Dir":           func(c *Config) { *c = Config{} },
		"network.json":        func(c *Config) { c.Dir = t.TempDir() },
		"trust bundle":        func(c *Config) { c.TrustFile += ".absent" },
		"Config.KeyFile":      func(c *Config) { c.KeyFile = c.TrustFile },
		"Config.Timeout":      func(c *Config) { c.Timeout = -1 },
		"Config.MaxAge":       func(c *Config) { c.MaxAge = -1 },
		"the SPKI of node":    func(c *Config) { c.Replicas = []Node{{Address: c.Replicas[0].Address}} },
		"cannot be reached":   func(c *Config) { c.Replicas = c.Replicas[3:] },
		"serves the network ": func(c *Config) { c.TrustFile = other.config.TrustFile },
	} {
		config := w.config
		change(&config)
		_, err := Open(t.Context(), config)
		checkError(t, err, "")
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestListsAreProvenAndNeverGoBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	w.do(func(n *statetest.Network) { n.Accept(n.Sign(n.BrokenSeal("b", 1), statetest.Body())) })
	w.publish(w.replicas[0], w.replicas[3])
	c := w.open()
	checkError(t, c.Install(t.Context(), []byte("not approved")), reason.UnknownAlgorithm)
	want := []Meter{{"a", state.MeterInService}, {"b", state.MeterBarred}}
	for range 2 {
		if meters, err := c.Meters(t.Context()); err != nil || !slices.Equal(meters, want) {
			t.Errorf("the meters are %v, %v; want %v", meters, err, want)
		}
		w.replicas[0].stop() // the next two replicas are behind
	}

	stated, err := c.Statements(t.Context(), "meter/b")
	w.must(err)
	place, err := c.Place(t.Context(), "meter/b")
	w.must(err)
	if len(stated) != 2 || place.Sequence != 3 || place.Predecessor != stated[1].Envelope.Digest() {
		t.Errorf("%d statements are followed by %+v", len(stated), place)
	}
	modules, err := c.Modules(t.Context())
	if err != nil || len(modules) != 1 || modules[0].Standing != state.InForce {
		t.Errorf("the modules are %v, %v; want one in force", modules, err)
	}
	for _, subject := range []string{"b", "meter/", ""} {
		_, err = c.Statements(t.Context(), subject)
		checkError(t, err, reason.Malformed)
	}
}

func TestOneReplicaCannotKeepTheClientOnAnOldBlock(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	w.do(func(n *statetest.Network) { n.Register("c") })
	w.publish(w.replicas[1:]...)
	c := w.open()
	for call := range 5 { // the last call begins with the first replica again
		if meters, err := c.Meters(t.Context()); err != nil || call > 0 && len(meters) != 3 {
			t.Errorf("call %d returns %v, %v; want 3 meters", call, meters, err)
		}
	}
}

func TestAnOldStateNeedsMaxAge(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	c := w.open()
	_, err := c.Meters(t.Context())
	w.must(err)
	if want := time.Unix(statetest.GenesisUnix, 0); !c.AsOf().Equal(want) {
		t.Errorf("the answer is as of %s, want %s", c.AsOf(), want)
	}

	w.config.MaxAge = 0
	c = w.open()
	c.config.Timeout = 1
	_, err = c.Meters(t.Context())
	checkError(t, err, reason.NotReady)
	for _, want := range []string{"has not heard from a quorum", "Config.MaxAge", w.replicas[3].node.Address} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestMeasurementReturnsOneCounter(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	captures := w.capture("a", 4)
	w.certify(captures[0], captures[1], captures[3])
	w.do(func(n *statetest.Network) { n.Accept(n.Sign(n.BrokenSeal("a", 1), statetest.Body())) })
	w.publish()
	c := w.open()
	m, err := c.Measurement(t.Context(), "a", 2)
	if err != nil || m.Counter != 2 || len(m.Measured) == 0 || m.Assessment.Outcome != receipt.OutcomeContested {
		t.Errorf("got %+v, %v; want counter 2, contested", m, err)
	}
	for counter, want := range map[uint64]reason.Reason{0: reason.Malformed, 3: reason.NotFound, 5: reason.NotFound} {
		_, err = c.Measurement(t.Context(), "a", counter)
		checkError(t, err, want)
	}
	for _, r := range w.replicas {
		r.denies.Store(true)
	}
	_, err = c.Measurement(t.Context(), "a", 5)
	checkError(t, err, reason.PermissionDenied)
}

func TestSubmitNeedsProof(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	w.config.ApprovalServices = w.config.Replicas[:1]
	var signed *envelope.Envelope
	w.do(func(n *statetest.Network) { signed, _ = record.NewStatement(n.BrokenSeal("a", 1), statetest.Body()) })
	_, err := w.open().Submit(t.Context(), signed)
	checkError(t, err, "")
	if !strings.Contains(err.Error(), "another record") {
		t.Errorf("got %v, want the false index to be noticed", err)
	}
}

func TestAWithheldModuleGoesOnlyToItsEndorsers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	var endorsers []statetest.Node
	module := digest.Plain([]byte("withheld"))
	w.do(func(n *statetest.Network) {
		endorsers = n.Endorsers
		terms := n.Terms()
		terms.Module = module
		terms.ModuleName = "other"
		terms.Sequence = 1
		terms.Predecessor = digest.Zero
		terms.Disclosure = approval.Withheld
		terms.Policy = policy.OutOf(2, policy.Organisation(endorsers[0].Organisation),
			policy.Organisation(endorsers[2].Organisation))
		n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
	})
	for _, e := range endorsers {
		w.config.Endorsers = append(w.config.Endorsers, Node{e.ID, digest.Digest(w.ledger.TLS(t, e).SPKI()).String()})
	}
	w.publish()

	c := w.open()
	var got []recipient
	w.must(c.read(t.Context(), c.present(), func(v *replicaView) (err error) {
		got, err = c.recipients(t.Context(), v, module)
		return err
	}))
	if len(got) != 2 || got[0].address != endorsers[0].ID || got[1].address != endorsers[2].ID {
		t.Errorf("the recipients are %v, want the first and the third endorser", got)
	}
}

func TestReceiptsAreVerified(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	w.certify(w.capture("a", 2)...)
	recoverLedger := w.backUp()
	w.certify(w.capture("a", 1)...)
	w.publish()
	w.replicas[0].hidden.Store(1) // it sends the next counter's receipt
	c := w.open()

	kept, err := c.Receipt(t.Context(), "a", 1)
	w.must(err)
	if r, err := c.Verify(t.Context(), kept); err != nil || r.Sample.Counter != 1 {
		t.Errorf("got %v, %v; want counter 1", r, err)
	}
	_, err = c.Receipt(t.Context(), "a", 9)
	checkError(t, err, reason.NotFound)
	_, err = c.Bundle(t.Context(), "a", 1) // these replicas omit the raw vector
	checkError(t, err, "")
	_, err = c.Verify(t.Context(), bytes.Replace(kept, []byte("\nindex "), []byte("\nindex 1"), 1))
	checkError(t, err, "")

	dropped, err := c.Receipt(t.Context(), "a", 3)
	w.must(err)
	recoverLedger()
	w.publish()
	_, err = c.Verify(t.Context(), dropped)
	checkError(t, err, "")
	if got := len(c.Trust().Epochs()); got != 2 {
		t.Errorf("the trust bundle has %d epochs, want 2", got)
	}
}

func TestMeasurementsAreInCounterOrder(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	c := w.capture("a", 3)
	w.certify(c[2])
	w.certify(c[0], c[1])
	w.publish()
	f := w.pull(w.open().Measurements(t.Context(), "a", time.Time{}, time.Time{}))
	f.want(1, 2, 3)
	if m, err, more := f.pull(); more {
		t.Errorf("got %v, %v after the last measurement", m, err)
	}
}

func FuzzCursor(f *testing.F) {
	for _, p := range []position{
		{Leaf: digest.Plain(nil), Index: 12, Height: 3},
		{Leaf: digest.Plain(nil), Counters: measurements.Counters{{First: 1, Last: 4}, {First: 7, Last: 7}}},
		{Leaf: digest.Plain(nil), Meter: "a", Counters: measurements.Counters{{First: 7, Last: 4}}},
	} {
		cursor, _ := p.encode()
		f.Add(string(cursor))
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := Cursor(text).decode()
		if err != nil {
			if reason.Of(err) != reason.Malformed {
				t.Fatalf("got %v, want MALFORMED", err)
			}
			return
		}
		if p.Counters.Count()+everyCounter.Without(p.Counters).Count() != everyCounter.Count() {
			t.Fatalf("the counters %v are not a set", p.Counters)
		}
	})
}
