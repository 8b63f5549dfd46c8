package receipt_test

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Each case replaces the values of a verified bundle, as if another module had measured them.
func TestWordingOfValues(t *testing.T) {
	s := newScene(t)
	b := s.bundle()
	var tr transcript
	show := func(title string, change func(*receipt.Contents), values ...receipt.Value) {
		c, report := receipt.Verifier{Trust: s.Trust(), Signatures: lenient{}}.BundleWithRegister(encodeBundle(t, b),
			s.RegisterProof(b))
		c.Approval.Schema.Values = nil
		c.Receipt.Result.Values = nil
		for _, v := range values {
			c.Approval.Schema.Values = append(c.Approval.Schema.Values,
				approval.Field{Name: v.Name, Unit: v.Unit, Scale: v.Scale})
			c.Receipt.Result.Values = append(c.Receipt.Result.Values, v.Number)
		}
		if change != nil {
			change(c)
		}
		summary := receipt.Describe(c.Receipt, c)
		a := summary.Assess(&report)
		considered, ok := summary.Considered.Value()
		tr.add(title, fmt.Sprintf("%vfigures: %#v %v\n%s, use %s, caveats %v, considered %d %t\n", summary,
			summary.Figure(receipt.CertifiedValue), summary.Figure(receipt.RecalculatedValue), a.Outcome, a.Use, a.Caveats,
			considered.Number, ok))
	}
	speed := func(suffix string, n int64) receipt.Value {
		return receipt.Value{Name: "sum" + suffix, Unit: "km/h", Scale: -3, Number: n}
	}
	count := func(name string, n int64) receipt.Value { return receipt.Value{Name: name, Unit: "1", Number: n} }
	usual := speed("", 87_000)
	noTable := func(c *receipt.Contents) {
		c.Table = nil
		c.Parameters.NationalTable = ""
	}
	show("a speed", nil, usual)
	show("an uncertainty", nil, usual, speed(approval.UncertaintySuffix, 400))
	show("the same without a table", noTable, usual, speed(approval.UncertaintySuffix, 400))
	show("a count", noTable, count("axles", 3))
	show("no values", func(c *receipt.Contents) { c.Receipt.Result.Values = nil }, usual)
	show("another unit", func(c *receipt.Contents) { c.Table.Unit = "mph" }, usual)
	show("another scale", func(c *receipt.Contents) { c.Table.Scale++ }, usual)
	show("whole units", func(c *receipt.Contents) { c.Table.Scale = 0 },
		receipt.Value{Name: "sum", Unit: "km/h", Number: 7080})
	show("an error that is only stated", func(c *receipt.Contents) { c.Table.ErrorOnlyStated = true }, usual)
	show("rounding first", func(c *receipt.Contents) { c.Table.Value = "floor(sum)" }, usual)
	show("one independent value", nil, usual, speed("_leading", 1))
	for _, n := range []int64{-1, 4, math.MaxInt64} {
		show("two independent values", nil, usual, speed("_leading", -1), speed("_trailing", n))
	}
	show("independent values far apart", nil, usual, speed("_leading", -2), speed("_trailing", math.MaxInt64-1))
	show("late", func(c *receipt.Contents) { c.Receipt.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE },
		usual)
	show("error flags", func(c *receipt.Contents) { c.Receipt.Sample.StatusFlags = 2 }, usual)
	show("checked signatures", nil, usual, count(schema.SignaturesChecked, 1), count("other", 0))
	unchecked := []receipt.Value{usual, count(schema.SignaturesChecked, 0), count(schema.Intervals, 4)}
	show("an extract and counts", nil, unchecked...)
	show("the same, refused", func(c *receipt.Contents) { c.Receipt.Result.Code = 8 }, unchecked...)
	for _, clocks := range [][2]int64{{0, 4}, {4, 0}, {4, 2}, {4, 3}, {4, 4}} {
		show("a station's clocks", nil, usual, count("begun_clock", clocks[0]), count("ended_clock", clocks[1]))
	}
	golden.Text(t, "values.txt", tr.String())
}

func TestAPeriodNeedsTwoUsableTimes(t *testing.T) {
	const first, captured, second = schema.Earliest, schema.Earliest + 10, int64(1e9)
	moment := func(name string) approval.Field { return approval.Field{Name: name, Unit: schema.UnixTime} }
	fields := []approval.Field{moment(schema.BegunAt), moment(schema.EndedAt), {Name: "time_error"},
		{Name: "begun_clock"}, {Name: "ended_clock"}, moment("other"), {Name: schema.StartsAt}, {Name: schema.EndsAt},
		{Name: schema.EndsAt, Unit: schema.UnixTime, Scale: -3}}
	for _, c := range []struct {
		values []int64
		length int64
	}{
		{[]int64{first, first + 2, 0, 4, 4, 1, 1, 1, 1}, 2 * second},
		{[]int64{first, first}, 1},
		{[]int64{first, captured + 5}, 10 * second},
		{[]int64{captured, captured + 5}, 1},
		{[]int64{captured + 1, captured + 5}, 0},
		{[]int64{first - 1, first + 2}, 0},
		{[]int64{first + 1, first}, 0},
		{[]int64{first, first + 2, 1}, 0},
		{[]int64{first, first + 2, 0, 1, 4}, 0},
		{[]int64{first, first + 2, 0, 4, 1}, 0},
		{[]int64{first}, 0},
	} {
		period, has := receipt.PeriodOf(fields, abi.Output{Values: c.values}, captured*second)
		if period.Until-period.From != c.length || has != (len(c.values) > 1) {
			t.Errorf("%v: got %v, %t; want a length of %d", c.values, period, has, c.length)
		}
	}
}

func TestAReaderReliesOnlyOnWhatItsBundleProves(t *testing.T) {
	s := newScene(t)
	type parts struct {
		reader receipt.Reader
		b      *recordv1.Bundle
		m      *receipt.Measurement
	}
	tableFrom := s.captured - 109e9
	for i, c := range []struct {
		change              func(*parts)
		trusted, notTrusted string // a part of the reading or of the error; the second defaults to the first
	}{
		{func(*parts) {}, "unchallenged, late false, unknown false, 1 fetched", "uncheckable"},
		{func(p *parts) { p.reader.MayBeCanary = func(uint64) bool { return true } }, "2 fetched", ""},
		{func(p *parts) { p.reader.MayBeCanary = func(uint64) bool { return false } }, "1 fetched", ""},
		{func(p *parts) { p.b.Standing = nil }, "unknown true", ""},
		{func(p *parts) { p.b.RawVector[0]++ }, "refuted: raw vector", ""},
		{func(p *parts) { p.b.Approval = nil }, "undecidable: approval", "does not show the approval"},
		{func(p *parts) { p.b.Registration = nil }, "undecidable: meter", "does not show the approval"},
		{func(p *parts) { p.m.Sample.Digest[0]++ }, "it is for counter 1", ""},
		{func(p *parts) { p.m.Record = nil }, "another record", ""},
		{func(p *parts) { p.m.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE }, "late true", ""},
		{func(p *parts) { p.m.Sample.CapturedAtUnixNano = tableFrom }, "1 fetched", ""},
		{func(p *parts) { p.m.Sample.CapturedAtUnixNano = tableFrom - 1 }, "but the sample was captured", ""},
	} {
		for j, want := range []string{c.trusted, cmp.Or(c.notTrusted, c.trusted)} {
			p := &parts{b: proto.CloneOf(s.bundle()), m: must(receipt.ParseMeasurement(s.Store.Leaves[s.index]))}
			p.reader.Verifier.Signatures = lenient{}
			if j == 0 {
				p.reader.Verifier.Trust = s.Trust()
			}
			fetched := 0
			p.reader.Bundle = func(context.Context, *receipt.Measurement) ([]byte, error) {
				fetched++
				return receipt.BuildBundle(p.b)
			}
			c.change(p)
			_, err := p.reader.Read(t.Context(), p.m, s.index, 2)
			got := fmt.Sprint(err)
			if err == nil {
				r := must(p.reader.Read(t.Context(), p.m, s.index, 2))
				got = fmt.Sprintf("%s, late %t, unknown %t, %d fetched",
					r.Assessment.Outcome, r.Late, r.StandingUnknown, fetched)
			}
			if !strings.Contains(got, want) {
				t.Errorf("case %d, trust bundle %t: got %q, want %q", i, j == 0, got, want)
			}
		}
	}
}

func TestACorrectedTableCountsOnceItIsProven(t *testing.T) {
	initial := newScene(t)
	for _, table := range []string{"", "br", "uy"} {
		s := initial.clone()
		s.correct(func(p *recordv1.MeterParameters) { p.NationalTable = table })
		b := s.bundle()
		v := receipt.Verifier{Trust: s.Trust(), Runner: runner{}, Signatures: lenient{}}
		c, _ := v.Bundle(encodeBundle(t, b))
		if got, want := c.NeededTable(), strings.TrimPrefix(table, "br"); got != want {
			t.Errorf("%q: the bundle needs table %q, want %q", table, got, want)
		}
		bare := &receipt.Contents{Receipt: c.Receipt}
		for _, partial := range []*receipt.Lives{{Meter: c.Lives.Meter}, {Algorithm: c.Lives.Algorithm}} {
			must(0, partial.ReadTables(c.Receipt.Measurement, s.Store))
			if bare.Update(partial) == nil || bare.NeededTable() != "" {
				t.Error("a receipt is updated from an incomplete history")
			}
		}
		must(0, c.Update(c.Lives))
		if c.Table == nil {
			t.Error("an update without tables removes the bundle's table")
		}
		must(0, c.Lives.ReadTables(c.Receipt.Measurement, s.Store))
		must(0, bare.Update(c.Lives))
		want := map[string]string{"": "no national table applies", "br": "considered 21.567", "uy": "was in force"}[table]
		got := new(v.Recalculate(c, c.Lives).Considered.IgnoringAssessment()).String()
		if !strings.Contains(got, want) || c.NeededTable() != "" || bare.Table.GetVersion() != 2 {
			t.Errorf("%q: got %q, want %q; needed table %q, certified table %v",
				table, got, want, c.NeededTable(), bare.Table)
		}
	}
}

func TestOnlyAnUnsettledStepMakesTheOutcomeUnknown(t *testing.T) {
	s := &receipt.Summary{ClockSync: "synchronised", Standing: &receipt.Standing{Whole: true, Checkpoint: "now"}}
	for name, caveat := range map[string]string{receipt.StepSigners: "signersReplaced",
		receipt.StepCurrentLedger: "ledgerUnconfirmed"} {
		for verdict, want := range map[receipt.Verdict]string{receipt.Verified: "unchallenged []",
			receipt.Undecidable: "unknown [" + caveat + "]"} {
			report := &receipt.Report{Verdict: receipt.Verified, Steps: []receipt.Step{{Name: name, Verdict: verdict}}}
			if a := receipt.Assess(receipt.FactsOf(report, s)); fmt.Sprint(a.Outcome, " ", a.Caveats) != want {
				t.Errorf("%s is %v: got %+v, want %s", name, verdict, a, want)
			}
		}
	}
}

func TestAbsentInputsGiveNoAnswer(t *testing.T) {
	s := newScene(t)
	s.correct(offset(1007))
	doubtMeter(s.Network)
	c, _ := verifyWith(t, s.Network, s.bundle(), nil)
	m := c.Receipt.Measurement
	v := receipt.Verifier{Runner: runner{}}
	if v.Recalculate(nil, c.Lives) != nil || v.Recalculate(c, nil) != nil ||
		(*receipt.Summary)(nil).Figure(receipt.CertifiedValue) != nil || (*receipt.Contents)(nil).NeededTable() != "" {
		t.Error("nil gives a result")
	}
	if got := must(receipt.StandingOf(m, s.index, c.Lives)).Against; len(got) != 2 {
		t.Errorf("got %q, want 2 objections", got)
	}
	onlyDoubt := &receipt.Lives{Corrections: c.Lives.Corrections[1:]}
	set := must(receipt.NewObjectionSet(m.Sample.MeterID, m.Claim.Algorithm, onlyDoubt))
	if got := set.To(receipt.CaseOf(m, s.index, nil)); len(got) != 1 {
		t.Errorf("without the meter's history, the objections are %v; want the doubt", got)
	}
	for want, lives := range map[string]*receipt.Lives{"no statements": {}, "follows the measurement": c.Lives} {
		if _, err := receipt.StandingOf(m, 0, lives); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := receipt.DecodeOnMeter(c.Lives.Algorithm[0].Envelope); err == nil {
		t.Error("an approval is a statement on a meter")
	}
}

func TestObjectionsToAPeriodSaySo(t *testing.T) {
	s := newScene(t)
	act(s.Network, "m-1", recordv1.MeterAction_METER_ACTION_SUSPEND, s.captured-2)
	act(s.Network, "m-1", recordv1.MeterAction_METER_ACTION_RESUME, s.captured-1)
	c, _ := verifyWith(t, s.Network, s.bundle(), nil)
	set := must(receipt.NewObjectionSet("m-1", s.Algorithm, c.Lives))
	text := fmt.Sprintln(len(set.Ranges), "ranges")
	for _, period := range []receipt.Span{{From: 1, Until: s.captured}, {From: s.captured, Until: math.MaxInt64}} {
		for _, o := range set.To(receipt.Case{Index: 99, Captured: s.captured, Period: period}) {
			text += o.Text + "\n"
		}
	}
	golden.Text(t, "periods.txt", text)
}
