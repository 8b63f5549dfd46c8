package standing

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var (
	histories = flag.Int("histories", 0, "number of histories with a fresh seed; 0 runs a few fixed ones")

	instruments = []string{"speed", "interval", "ocmf"}
	versions    = [8]uint32{state.RecordVersion, 5, state.RecordVersion, 5, state.RecordVersion, 5, 6, 4}
)

// attempt is the test of one history. Its failures go to package rapid, which then looks for a shorter history.
type attempt struct {
	testing.TB
	t *rapid.T
}

func (a *attempt) Fatal(args ...any)                 { a.t.Fatal(args...) }
func (a *attempt) Fatalf(format string, args ...any) { a.t.Fatalf(format, args...) }
func (a *attempt) Cleanup(f func())                  { a.t.Cleanup(f) }

// seedRapid sets the seed and the number of histories, and returns that number.
func seedRapid(t *testing.T, fixed int) int {
	t.Helper()
	seed, count := uint64(1), fixed
	if *histories > 0 || os.Getenv(testseed.Variable) != "" {
		seed, count = testseed.New(t), max(*histories, fixed)
	}
	for name, value := range map[string]any{"seed": seed, "checks": count, "nofailfile": true} {
		if err := flag.Set("rapid."+name, fmt.Sprint(value)); err != nil {
			t.Fatal(err)
		}
	}
	return count
}

// An opener returns a new world, and the function to call after each round of steps and, with true, at the end.
type opener func(tb testing.TB, instrument string, version uint32) (*world, func(bool))

// explore generates histories of the built-in instruments. A failure is shrunk, and printed as commands.
func explore(t *testing.T, fixed int, open opener) *coverage {
	return exploreWith(t, func(seed uint64) string { return instruments[seed%3] }, fixed, open)
}

// exploreWith is like explore, but calls choose for the name of each history's instrument.
func exploreWith(t *testing.T, choose func(seed uint64) string, fixed int, open opener) *coverage {
	seedRapid(t, fixed)
	covered := &coverage{pairs: map[[2]string]bool{}, seen: map[string]int{}}
	rapid.Check(t, func(rt *rapid.T) {
		seed := rapid.Uint64().Draw(rt, "world")
		rounds := rapid.SliceOfN(rapid.SliceOfN(rapid.Uint64(), 0, 30), 1, 12).Draw(rt, "steps")
		w, check := open(&attempt{TB: t, t: rt}, choose(seed), versions[seed/3%8])
		defer func() { rt.Log("the history:\n" + strings.Join(w.script, "\n")) }()
		g := newGenerator(w, seed)
		for _, round := range rounds {
			for _, number := range round {
				g.step(seed, number)
			}
			w.checkRegister()
			check(false)
		}
		check(true)
		covered.add(w)
	})
	return covered
}

// answerOf converts an assessment. The summary, which has the values and the site, may be nil.
func answerOf(a *receipt.Assessment, s *receipt.Summary) answer {
	got := answer{outcome: string(a.Outcome), use: string(a.Use), uncertain: slices.Contains(a.Caveats, "tooUncertain")}
	for _, o := range a.Objections {
		got.objections = append(got.objections, fmt.Sprint(o.ID, "@", o.Record))
	}
	for _, c := range a.Caveats {
		if c == "periodUnknown" || c == receipt.CaveatRegistrationCorrected || c == receipt.CaveatStatusFlags {
			got.caveats = append(got.caveats, string(c))
		}
	}
	slices.Sort(got.objections)
	if slices.Sort(got.caveats); s == nil {
		return got
	}
	if s.Site != nil {
		got.site = s.Site.Name
	}
	if s.Standing != nil && s.Standing.CorrectedSite != "" {
		got.site = strings.TrimSuffix(s.Standing.CorrectedSite, ", lane 1")
	}
	if s.Considered.Considered != "" && a.Use != receipt.CertifiedValue {
		got.use += ", but considered is " + s.Considered.Considered
	}
	if r := s.Recalculated; r != nil && r.Considered.Considered != "" && a.Use != receipt.RecalculatedValue {
		got.use += ", but the recalculated considered is " + r.Considered.Considered
	}
	switch a.Use {
	case receipt.CertifiedValue:
		got.value, got.considered = number(s.Measured[0].Text), number(s.Considered.Considered)
	case receipt.RecalculatedValue:
		got.value, got.considered = number(s.Recalculated.Measured[0].Text), number(s.Recalculated.Considered.Considered)
	case receipt.NoValue:
	}
	return got
}

// number returns a decimal number in steps of its last digit, or 0 for an empty string.
func number(decimal string) int64 {
	n, _ := strconv.ParseInt(strings.Replace(decimal, ".", "", 1), 10, 64)
	return n
}

// agree fails the test unless a surface gave the wanted answer.
func (w *world) agree(surface string, m *measurement, got, want any) {
	w.TB.Helper()
	if g, wanted := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); g != wanted {
		if m != nil {
			surface = fmt.Sprintf("%s, record %d", surface, m.index)
		}
		w.TB.Fatalf("%s:\n got %s\nwant %s", surface, g, wanted)
	}
}

// Run implements receipt.Runner.
func (w *world) Run(_, input []byte, _ uint64) ([]byte, uint64, error) {
	result, fuel := w.run(input)
	return result, fuel, nil
}

// contents returns what a complete bundle of a measurement proves.
func (w *world) contents(m *measurement) *receipt.Contents {
	parsed, err := receipt.ParseMeasurement(w.Store.Leaves[m.index])
	w.must(err)
	c := &receipt.Contents{RawVector: w.raw[m.index], Module: []byte{}, Registration: new(recordv1.MeterRegistration),
		Lives: &receipt.Lives{Whole: true, KnownUnixNano: w.now()},
		Receipt: &receipt.Receipt{Measurement: parsed,
			Proof: &tlog.Proof{Index: m.index, Certificate: new(tlog.Certificate)}}}
	for _, s := range w.history {
		switch st, l := w.stated[s], c.Lives; {
		case s.kind == doubt, s.kind == correction && s.meter == m.meter:
			l.Corrections = append(l.Corrections, st)
		case s.kind == reveal:
			l.Reveals = append(l.Reveals, st)
		case strings.HasPrefix(s.kind, "Meter") && s.meter == m.meter:
			l.Meter = append(l.Meter, st)
		case strings.HasPrefix(s.kind, "A"):
			l.Algorithm = append(l.Algorithm, st)
		}
	}
	registered, err := state.GetMeter(w.Store, m.meter)
	w.must(err)
	c.Parameters, err = state.ParametersAt(registered, m.captured)
	w.must(err)
	published, err := state.GetTable(w.Store, c.Parameters.NationalTable)
	w.must(err)
	if v := state.VersionAt(published.GetVersions(), m.captured); v != nil {
		c.Table = new(recordv1.NationalTable)
		w.must(record.Decode(v.GetPayload(), record.MaxBytes, c.Table))
	}
	w.must(c.Lives.ReadTables(parsed, w.Store))
	c.Approval = &approval.Approval{Schema: approval.SchemaOf(w.instrument.Current().Definition)}
	return c
}

// describe returns what core says about a measurement.
func (w *world) describe(m *measurement) (*receipt.Assessment, *receipt.Summary) {
	c := w.contents(m)
	s := receipt.Describe(c.Receipt, c)
	if s.Standing == nil {
		_, err := receipt.StandingOf(c.Receipt.Measurement, m.index, c.Lives)
		w.TB.Fatalf("record %d has no standing: %v", m.index, err)
	}
	s.Recalculated = receipt.Verifier{Runner: w}.Recalculate(c, c.Lives)
	a := s.Assess(&receipt.Report{Verdict: receipt.Verified})
	return &a, &s
}

// assess returns the answer of core.
func (w *world) assess(m *measurement) answer { return answerOf(w.describe(m)) }

// checkCore compares the assessment in core with the model.
func (w *world) checkCore() {
	for _, m := range w.measurements {
		a, s := w.describe(m)
		w.agree("core", m, answerOf(a, s), w.judge(m, w.tabled()))
		w.checkSummary("core", m, a, s)
		w.checkChanges(m)
	}
}

func TestCoreAgreesWithTheModel(t *testing.T) {
	testtier.Integration(t)
	explore(t, 500, openCore).require(t, 730, usual, frequent, rare)
}

func TestASampleOfHistoriesAgreesWithTheModel(t *testing.T) {
	explore(t, 100, openCore).require(t, 580, usual, frequent)
}

func openCore(tb testing.TB, instrument string, version uint32) (*world, func(bool)) {
	w := inMemory(tb, instrument, version)
	return w, func(last bool) {
		if last {
			w.checkCore()
		}
	}
}
