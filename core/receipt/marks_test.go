package receipt_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// marked is measured, in a network that knows corrections and doubts.
func marked(t *testing.T) (n *receipttest.Network, index uint64, captured int64) {
	t.Helper()
	n = receipttest.FoundUnder(t, algorithm(), 3)
	n.NowUnix = statetest.GenesisUnix + 60
	n.Register("m-1")
	n.Verify("m-1", "2026/1")
	index = n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5)})[0]
	m, err := receipt.ParseMeasurement(n.Store.Leaves[index])
	if err != nil {
		t.Fatal(err)
	}
	n.NowUnix += 86_400
	n.Apply(n.Begin())
	return n, index, m.Sample.CapturedAtUnixNano
}

func statementsOf(t *testing.T, n *receipttest.Network, id string) []uint64 {
	t.Helper()
	meter, err := state.GetMeter(n.Store, id)
	if err != nil {
		t.Fatal(err)
	}
	return meter.GetStatements()
}

func digestAt(t *testing.T, n *receipttest.Network, index uint64) string {
	t.Helper()
	r, err := record.Parse(n.Store.Leaves[index])
	if err != nil {
		t.Fatal(err)
	}
	return record.ToEnvelope(r.GetStatement()).Digest().String()
}

// S6: a correction or a doubt is told wherever the measurement is, and decides nothing.
func TestS6_CorrectionsAndDoubtsMarkAMeasurement(t *testing.T) {
	during := func(captured int64) *recordv1.CaptureSpan {
		return &recordv1.CaptureSpan{FromUnixNano: captured - 5*statetest.Second,
			UntilUnixNano: captured + 5*statetest.Second}
	}
	const stated = " from 2026-01-01T00:00:55Z until 2026-01-01T00:01:05Z are in doubt: under examination, as stated on 2026-01-02T00:01:00Z"
	for name, c := range map[string]struct {
		happens func(t *testing.T, n *receipttest.Network, captured int64)
		says    []string
	}{
		"the meter": {func(_ *testing.T, n *receipttest.Network, at int64) {
			n.Accept(n.Sign(n.Doubt("meter/m-1", during(at)), statetest.Body()))
		}, []string{"captures of meter m-1" + stated}},
		"the module": {func(_ *testing.T, n *receipttest.Network, at int64) {
			n.Accept(n.Sign(n.Doubt("algorithm/"+n.Algorithm.String(), during(at)), statetest.Body()))
		}, []string{"captures measured with module 72a5cc04.." + stated}},
		"the parameters": {func(t *testing.T, n *receipttest.Network, at int64) {
			n.Accept(n.Sign(n.Doubt("statement/"+digestAt(t, n, statementsOf(t, n, "m-1")[0]), during(at)), statetest.Body()))
		}, []string{"captures measured with these parameters" + stated}},
		"the verification": {func(t *testing.T, n *receipttest.Network, at int64) {
			n.Accept(n.Sign(n.Doubt("statement/"+digestAt(t, n, statementsOf(t, n, "m-1")[1]), during(at)), statetest.Body()))
		}, []string{"captures under this verification" + stated}},
		"another time": {func(_ *testing.T, n *receipttest.Network, at int64) {
			n.Accept(n.Sign(n.Doubt("meter/m-1", during(at-60*statetest.Second)), statetest.Body()))
		}, nil},
		"no doubt any more": {func(_ *testing.T, n *receipttest.Network, at int64) {
			n.Accept(n.Sign(n.Doubt("meter/m-1", during(at)), statetest.Body()))
			n.Accept(n.Sign(n.Doubt("meter/m-1"), statetest.Body()))
		}, nil},
		"a verification that did not cover the capture": {func(t *testing.T, n *receipttest.Network, at int64) {
			k := n.Correction("m-1", statementsOf(t, n, "m-1")[1])
			k.Verification = &recordv1.Verification{Certificate: "2026/1", ValidFromUnixNano: at + statetest.Second,
				ValidUntilUnixNano: at + 300*86_400*statetest.Second}
			n.Accept(n.Sign(k, statetest.Body()))
		}, []string{"a statement about meter m-1 was corrected on 2026-01-02T00:01:00Z, after this measurement was recorded on 2026-01-01T00:01:00Z: a slip of the pen"}},
	} {
		t.Run(name, func(t *testing.T) {
			n, index, captured := marked(t)
			c.happens(t, n, captured)
			n.Apply(n.Begin())
			contents, report := verify(t, n, n.BundleWithStanding(index), nil)
			if report.Verdict != receipt.Verified || report.Step(receipt.StepStanding).Verdict != receipt.Verified {
				t.Fatal(report.String())
			}
			if got := receipt.Describe(contents.Receipt, contents).Standing.Against; !slices.Equal(got, c.says) {
				t.Errorf("against the value:\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(c.says, "\n"))
			}
			subjects := receipt.Describe(contents.Receipt, contents).Standing.Subjects
			meter, certificate := subjects[1], subjects[2]
			if (meter.AtCapture == "in service") != (certificate.AtCapture == "valid") {
				t.Errorf("the meter is %s, and its certificate is %s", meter.AtCapture, certificate.AtCapture)
			}
		})
	}
}

// A measurement under wrong parameters keeps its value; what the right ones give stands
// beside it.
func TestS6_WrongParametersAreRecalculated(t *testing.T) {
	n, index, _ := marked(t)
	right := slices.Clone(algorithm().Parameters)
	right[0]++
	n.LayAnew("m-1", right...)
	on := statementsOf(t, n, "m-1")
	k := n.Correction("m-1", on[0])
	for _, at := range on {
		if m := n.Store.Leaves[at]; strings.Contains(string(m), record.TypeMeterParameters) {
			r, err := record.Parse(m)
			if err != nil {
				t.Fatal(err)
			}
			k.Parameters = record.ToEnvelope(r.GetStatement()).Digest().Bytes()
		}
	}
	n.Accept(n.Sign(k, statetest.Body()))
	n.Apply(n.Begin())
	b := n.BundleWithStanding(index)
	b.Module = algorithm().Module
	contents, report := verify(t, n, b, runner{})
	if report.Verdict != receipt.Verified || contents.Lives == nil {
		t.Fatal(report.String())
	}
	again := receipt.Verifier{Runner: runner{}}.Recalculate(contents, contents.Lives)
	if again == nil || again.Why != "" || again.Version != 2 || again.Measured[0].Number == receipt.Describe(contents.Receipt, contents).Measured[0].Number {
		t.Errorf("with the right parameters: %+v", again)
	}
	summary := receipt.Describe(contents.Receipt, contents)
	if len(summary.Standing.Marks) != 1 || summary.Standing.Marks[0].Kind != receipt.MarkCorrected {
		t.Errorf("marks: %+v", summary.Standing.Marks)
	}
}

func TestACorrectedSiteKeepsTheValue(t *testing.T) {
	n, index, _ := marked(t)
	n.NowUnix++
	n.Verify("m-1", "next certificate")
	p := n.Parameters("m-1", n.NowUnix*statetest.Second)
	p.Site = &recordv1.Site{Name: "km 14"}
	right, err := digest.Parse(digestAt(t, n, n.Accept(n.Sign(p, statetest.Body()))))
	if err != nil {
		t.Fatal(err)
	}
	k := n.Correction("m-1", statementsOf(t, n, "m-1")[0])
	k.Parameters = right.Bytes()
	n.Accept(n.Sign(k, statetest.Body()))
	n.Apply(n.Begin())
	contents, report := verify(t, n, n.BundleWithStanding(index), nil)
	summary := receipt.Describe(contents.Receipt, contents)
	a := receipt.Assess(receipt.FactsOf(&report, &summary))
	if summary.Standing.CorrectedSite != "km 14" || a.Outcome != receipt.OutcomeUnchallenged ||
		!slices.Contains(a.Caveats, receipt.CaveatRegistrationCorrected) {
		t.Errorf("site %q, assessment %+v", summary.Standing.CorrectedSite, a)
	}
	if against := summary.Standing.Against; len(against) != 0 {
		t.Errorf("a corrected site is listed against the value: %q", against)
	}
	for _, want := range []string{
		"corrected     site: km 14 instead of km 41\n",
		"corrected     lane: none instead of 1\n",
		"corrected     coordinates: none instead of -22.8000000°, -43.1000000°\n",
	} {
		if text := summary.String(); !strings.Contains(text, want) {
			t.Errorf("the summary lacks %q:\n%s", want, text)
		}
	}
}

// A meter whose seal was reported broken by mistake measures again, and its new
// measurements verify: the bundle tells why.
func TestS6_AMeterThatWasBarredByMistake(t *testing.T) {
	n, _, _ := marked(t)
	act(n, "m-1", recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0)
	broken := n.Store.Head().Size - 2
	n.Accept(n.Sign(n.Correction("m-1", broken), statetest.Body()))
	n.Verify("m-1", "2026/2")
	n.NowUnix += 60
	n.Apply(n.Begin())
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5)})[0]
	n.Apply(n.Begin())
	contents, report := verify(t, n, n.BundleWithStanding(index), nil)
	if report.Verdict != receipt.Verified || contents.History == nil || contents.History.AtMeasurement.GetBarred() {
		t.Fatal(report.String())
	}
	if s := receipt.Describe(contents.Receipt, contents).Standing; len(s.Against) != 0 || s.AtMeasurement != "in service" {
		t.Errorf("standing: %+v", s)
	}
	// An older program asks for no corrections. It still verifies the measurement.
	if _, report := verify(t, n, n.Bundle(index), nil); report.Verdict != receipt.Verified {
		t.Error(report.String())
	}
}

// A version of parameters that a correction dropped governs no measurement after it.
func TestS6_DroppedParametersGovernNothing(t *testing.T) {
	n, _, _ := marked(t)
	p := n.Parameters("m-1", (n.NowUnix+60)*statetest.Second)
	p.Parameters = append(p.Parameters[:0:0], p.Parameters...)
	p.Parameters[0]++
	wrong := n.Accept(n.Sign(p, statetest.Body()))
	n.Accept(n.Sign(n.Correction("m-1", wrong), statetest.Body()))
	n.NowUnix += 120
	n.Apply(n.Begin())
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5)})[0]
	n.Apply(n.Begin())
	if _, report := verify(t, n, n.BundleWithStanding(index), nil); report.Verdict != receipt.Verified {
		t.Error(report.String())
	}
	_, report := verify(t, n, n.Bundle(index), nil) // which does not tell of the correction
	if step := report.Step(receipt.StepHistory); step.Verdict != receipt.Undecidable {
		t.Errorf("without the correction: %+v", step)
	}
}

// Whoever hides a statement on the meter among those on others is not believed that
// nothing else was stated.
func TestS6_AStatementHiddenAmongOthers(t *testing.T) {
	n, index, captured := marked(t)
	n.Accept(n.Sign(n.Doubt("meter/m-1", &recordv1.CaptureSpan{FromUnixNano: captured}), statetest.Body()))
	n.Apply(n.Begin())
	b := n.BundleWithStanding(index)
	b.Standing.Others, b.Standing.Corrections = append(b.Standing.Others, b.Standing.Corrections...), nil
	_, report := verify(t, n, b, nil)
	if step := report.Step(receipt.StepStanding); report.Verdict != receipt.Verified ||
		step.Verdict != receipt.Undecidable {
		t.Errorf("%s", report.String())
	}
}

// Every correction of old parameters records a doubt about a statement, which must not affect other meters.
func TestS6_OnlyADoubtAboutAnotherMetersStatementIsUnrelated(t *testing.T) {
	for id, want := range map[string]receipt.Verdict{"m-1": receipt.Undecidable, "m-2": receipt.Verified} {
		n, index, captured := marked(t)
		n.Register("m-2")
		about := record.SubjectStatement(digest.Digest(n.Header(record.SubjectMeter(id)).GetPredecessor()))
		n.Accept(n.Sign(n.Doubt(about, &recordv1.CaptureSpan{FromUnixNano: captured}), statetest.Body()))
		b := n.BundleWithStanding(index)
		b.Standing.Others = append(b.Standing.Others, b.Standing.Corrections...)
		b.Standing.Corrections = nil
		if _, report := verify(t, n, b, nil); report.Step(receipt.StepStanding).Verdict != want {
			t.Errorf("with a doubt about a statement of %s, want the standing %s:\n%s", id, want, report.String())
		}
	}
}
