package receipt_test

import (
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
)

func TestAssess(t *testing.T) {
	const asOf = "2027-03-03T01:00:00Z"
	objections := func(ids ...receipt.ObjectionID) (list []receipt.Objection) {
		for _, id := range ids {
			list = append(list, receipt.Objection{ID: id})
		}
		return list
	}
	corrected := objections(receipt.ParametersCorrected)
	both := objections(receipt.ParametersCorrected, receipt.MeterSealBroken)
	flagged := []receipt.Caveat{receipt.CaveatStatusFlags}
	const none, certified, recalculated = receipt.NoValue, receipt.CertifiedValue, receipt.RecalculatedValue
	for _, c := range []struct {
		facts     receipt.Facts
		headline  string
		use, show receipt.ValueKind
		also      []receipt.Outcome
	}{
		{receipt.Facts{AsOf: asOf}, "Genuine, and unchallenged as of 3 March 2027", certified, certified, nil},
		{receipt.Facts{AsOf: asOf, Objections: objections(receipt.RegistrationCorrected)},
			"Genuine, and unchallenged as of 3 March 2027", certified, certified, nil},
		{receipt.Facts{}, "Genuine. Later objections could not be checked", none, certified, nil},
		{receipt.Facts{Objections: corrected, Recalculated: true}, "Corrected: the meter's parameters were wrong", none,
			recalculated, []receipt.Outcome{receipt.OutcomeUnknown}},
		{receipt.Facts{AsOf: asOf, Caveats: flagged}, "No value to use: the meter reported error flags", none, certified,
			nil},
		{receipt.Facts{AsOf: asOf, Caveats: flagged, Objections: corrected, Recalculated: true},
			"Corrected: the meter's parameters were wrong", none, recalculated, nil},
		{receipt.Facts{AsOf: asOf, Objections: corrected}, "Corrected: do not use the certified value", none, none, nil},
		{receipt.Facts{AsOf: asOf, Objections: corrected, Recalculated: true},
			"Corrected: the meter's parameters were wrong", recalculated, recalculated, nil},
		{receipt.Facts{Objections: both, Recalculated: true}, "Contested: the seal was later found broken", none,
			recalculated, []receipt.Outcome{receipt.OutcomeCorrected, receipt.OutcomeUnknown}},
		{receipt.Facts{AsOf: asOf, Late: true, Objections: objections(receipt.MeterDoubted)},
			"No legal effect: the measurement arrived after the deadline", none, certified,
			[]receipt.Outcome{receipt.OutcomeContested}},
		{receipt.Facts{AsOf: asOf, Refusal: "TWO_VEHICLES", Late: true},
			"No value: the software refused to measure (two vehicles)", none, none, []receipt.Outcome{receipt.OutcomeLate}},
	} {
		c.facts.Verdict = receipt.Verified
		a := receipt.Assess(c.facts)
		if a.Headline != c.headline || a.Use != c.use || a.Show != c.show || !slices.Equal(a.Also, c.also) {
			t.Errorf("%+v: got %q, use %s, show %s, also %v", c.facts, a.Headline, a.Use, a.Show, a.Also)
		}
		if (a.WhyNoValue() == "") != (a.Use != none) {
			t.Errorf("%+v: the use is %s, because %q", c.facts, a.Use, a.WhyNoValue())
		}
		for verdict, want := range map[receipt.Verdict]receipt.Outcome{
			receipt.Refuted: receipt.OutcomeForged, receipt.Undecidable: receipt.OutcomeUncheckable,
		} {
			c.facts.Verdict = verdict
			if a := receipt.Assess(c.facts); a.Outcome != want || a.Use != none || a.Show != none || len(a.Objections) > 0 {
				t.Errorf("%+v: an unverified record is assessed as %+v", c.facts, a)
			}
		}
	}
	a := receipt.Assess(receipt.Facts{Verdict: receipt.Verified, AsOf: asOf})
	if got := a.HeadlineIn(time.FixedZone("", -3*3600)); got != "Genuine, and unchallenged as of 2 March 2027" {
		t.Errorf("three hours west of UTC: %q", got)
	}
}

func TestTheClockCaveatFollowsTheStation(t *testing.T) {
	const unstated, unsynchronised, informative, relative, synchronised = 0, 1, 2, 3, 4
	for _, c := range []struct {
		header       string
		begun, ended int64
		want         bool
	}{
		{"not synchronised", synchronised, synchronised, false},
		{"not synchronised", synchronised, relative, false},
		{"synchronised", synchronised, unsynchronised, true},
		{"synchronised", synchronised, unstated, true},
		{"synchronised", unsynchronised, synchronised, true},
		{"synchronised", informative, relative, true},
		{"synchronised", relative, relative, true},
		{"synchronised", unstated, unstated, false},
		{"holdover", unstated, unstated, false},
		{"not synchronised", unstated, unstated, true},
	} {
		for _, refused := range []bool{false, true} {
			f := receipt.FactsOf(&receipt.Report{Verdict: receipt.Verified}, &receipt.Summary{ClockSync: c.header,
				Refused:  refused,
				Measured: []receipt.Value{{Name: "begun_clock", Number: c.begun}, {Name: "ended_clock", Number: c.ended}}})
			if slices.Contains(f.Caveats, receipt.CaveatClock) != c.want {
				t.Errorf("%+v, refused %t: %v", c, refused, f.Caveats)
			}
		}
	}
}
