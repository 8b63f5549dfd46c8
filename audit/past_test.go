package audit_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/audittest"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
)

// reread is a state as a later process has it.
func reread(t *testing.T, s *audit.State) *audit.State {
	t.Helper()
	if s == nil {
		t.Fatal("there is no state")
	}
	again, err := audit.ParseState(s.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	return again
}

// inParts interrupts an audit after every block, and goes on each time from what was kept.
func inParts(t *testing.T, s *audittest.Source, o audit.Options) *audit.Report {
	t.Helper()
	o.Whole = true
	for {
		ctx, interrupt := context.WithCancel(t.Context())
		o.Progress = func(audit.Progress) { interrupt() }
		part, err := audit.Run(ctx, s, o)
		interrupt()
		if err == nil {
			return part
		}
		if !errors.Is(err, context.Canceled) || part.Verdict == receipt.Verified || !strings.HasSuffix(part.Conclusion,
			"; interrupted") || !strings.HasPrefix(part.Conclusion, "the first ") {
			t.Fatalf("a part is %v: %s (%v)", part.Verdict, part.Conclusion, err)
		}
		o.Resume = reread(t, part.State)
		if int(o.Resume.Next()) == len(s.All) {
			o.Progress = nil
			whole, err := audit.Run(t.Context(), s, o)
			if err != nil {
				t.Fatal(err)
			}
			return whole
		}
	}
}

// However often an audit is interrupted, in the end its report and its state are those of
// one that was not, to the byte: also where something is wrong, missing or expired.
func TestAuditInPartsIsTheWholeAudit(t *testing.T) {
	n := honest(t)
	expired, measured := decided(t)
	altered := copyOf(n)
	altered.Block(0).Raw[1][3] ^= 1
	liars := network(t)
	liars.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5),
		Lie: func(c *claim.Claim) { c.FuelUsed++ }}, pulse("m-2", 800))
	liars.Measure([]int{0, 1}, pulse("m-2", 700))
	lost := copyOf(n)
	for _, b := range lost.All {
		b.Raw = nil
	}
	without1 := options(n)
	without1.Modules = func(digest.Digest) ([]byte, bool) { return nil, false }
	sampled := options(n)
	sampled.SamplePermille, sampled.Seed = 500, 0
	for name, c := range map[string]struct {
		source  *audittest.Source
		options audit.Options
		want    receipt.Verdict
	}{
		"honest":              {copyOf(n), options(n), receipt.Verified},
		"an altered vector":   {altered, options(n), receipt.Refuted},
		"all vectors lost":    {lost, options(n), receipt.Refuted},
		"some vectors expire": {without(expired, measured[0], measured[1]), options(expired), receipt.Verified},
		"no module":           {copyOf(n), without1, receipt.Undecidable},
		"liars":               {copyOf(liars), options(liars), receipt.Refuted},
	} {
		t.Run(name, func(t *testing.T) {
			whole, parts := run(t, c.source, c.options), inParts(t, c.source, c.options)
			want, _ := json.MarshalIndent(whole, "", " ")
			got, _ := json.MarshalIndent(parts, "", " ")
			if whole.Verdict != c.want || !bytes.Equal(got, want) || parts.String() != whole.String() {
				t.Errorf("in parts:\n%s\nin one piece, %v:\n%s", got, whole.Verdict, want)
			}
			if !bytes.Equal(parts.State.Bytes(), whole.State.Bytes()) {
				t.Error("the states differ")
			}
		})
	}
	// A sample that was drawn by lot goes on with the same seed.
	first := sampled
	ctx, interrupt := context.WithCancel(t.Context())
	first.Progress = func(audit.Progress) { interrupt() }
	part, _ := audit.Run(ctx, copyOf(n), first)
	sampled.SamplePermille, sampled.Resume = 0, reread(t, part.State)
	if rest := run(t, copyOf(n), sampled); rest.Seed != part.Seed || rest.SamplePermille != 500 {
		t.Errorf("seed %d and %d per mille after %d and 500", rest.Seed, rest.SamplePermille, part.Seed)
	}
}

// What an audit left undecided is no better for the blocks that came since.
func TestResumedAuditForgetsNothing(t *testing.T) {
	n := honest(t)
	whole := copyOf(n)
	o := options(n)
	o.Modules = func(digest.Digest) ([]byte, bool) { return nil, false }
	early := run(t, &audittest.Source{All: whole.All[:len(whole.All)-1]}, o)
	if f := only(t, "no module", early, audit.ModuleUnavailable); f.Measurements != 3 || !strings.Contains(f.String(),
		"3 measurements not re-executed") {
		t.Errorf("found %s", f)
	}
	o = options(n) // now the module is there
	o.Resume = reread(t, early.State)
	later := run(t, whole, o)
	if f := only(t, "resumed", later, audit.ModuleUnavailable); later.Verdict != receipt.Undecidable ||
		f.Measurements != 3 || later.ReExecuted != 1 {
		t.Errorf("resumed:\n%s", later)
	}
	o.Resume = reread(t, later.State)
	if again := run(t, whole, o); again.Verdict != receipt.Undecidable || strings.Contains(again.Conclusion, "all 0") {
		t.Errorf("resumed with nothing new:\n%s", again)
	}
	o.Resume = nil
	if decided := run(t, whole, o); decided.Verdict != receipt.Verified {
		t.Errorf("from the beginning, with the module:\n%s", decided)
	}
	// A replay that runs no module leaves all measurements open for one that does.
	o.LedgerOnly = true
	counted := run(t, whole, o)
	o = options(n)
	o.Resume = reread(t, counted.State)
	if r := run(t, whole, o); only(t, "after an account", r, audit.NotReExecuted).Measurements != 4 ||
		r.Verdict != receipt.Undecidable {
		t.Errorf("after an account:\n%s", r)
	}
}

// testdata/state-v2 was written by the build before the form that has a past, after the
// first three blocks of the honest ledger.
func TestStateOfTheFormBeforeIsRead(t *testing.T) {
	text, err := os.ReadFile("testdata/state-v2")
	if err != nil {
		t.Fatal(err)
	}
	kept, err := audit.ParseState(text)
	if err != nil {
		t.Fatal(err)
	}
	n := honestUnder(t, 1)
	o := options(n)
	o.Resume = reread(t, kept) // in the current format
	r := run(t, copyOf(n), o)
	if r.Verdict != receipt.Verified || r.FromHeight != kept.Next() || r.Height != n.Store.Head().Height ||
		!strings.Contains(r.Conclusion, "for earlier findings see the report of the previous audit") {
		t.Errorf("resumed:\n%s", r)
	}
	if reread(t, r.State).Next() != r.Height+1 {
		t.Error("the state after it is not kept")
	}
}

// A resumed audit reports how many measurements its predecessors re-executed, however many runs ago that was.
func TestResumedAuditReportsWhatEarlierAuditsLeftOut(t *testing.T) {
	n := honest(t)
	whole := copyOf(n)
	early := &audittest.Source{All: whole.All[:len(whole.All)-1]}
	for name, c := range map[string]struct {
		change func(*audit.Options)
		want   string
	}{
		"all":        {func(*audit.Options) {}, "4 of 4"},
		"a sample":   {func(o *audit.Options) { o.SamplePermille, o.Seed = 1, 1 }, "1 of 4"},
		"from block": {func(o *audit.Options) { o.Since = 1000 }, "1 of 4"},
	} {
		o := options(n)
		c.change(&o)
		r := inParts(t, early, o)
		for range 3 {
			o = options(n)
			o.Resume = reread(t, r.State)
			if r = run(t, whole, o); !strings.Contains(r.Conclusion, "together re-executed "+c.want) {
				t.Errorf("%s: %q lacks %q", name, r.Conclusion, c.want)
			}
		}
	}
}
