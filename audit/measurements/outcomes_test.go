package measurements_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func TestNoTableShowsAnUnusableValueAsUsable(t *testing.T) {
	rows, err := read(t, scales(t).reader(measurements.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	rows[0].Considered = receipt.Considered{NotToBeUsed: rows[0].Considered.Considered, Unit: "kg"}
	for want, facts := range map[string]receipt.Facts{
		"(28.567 ± 0.020)  LATE (21.567 kg) [1]":      {Late: true},
		"(28.567 ± 0.020)  CONTESTED (21.567 kg) [1]": {Objections: []receipt.Objection{{ID: receipt.MeterSealBroken}}},
		"-  CORRECTED [1]":                            {Objections: []receipt.Objection{{ID: receipt.ParametersCorrected}}},
		"(28.567 ± 0.020)  UNKNOWN (21.567 kg) [1]":   {},
		"(28.567 ± 0.020)  ERROR FLAGS (21.567 kg)": {AsOf: rows[0].Assessment.AsOf,
			Caveats: []receipt.Caveat{receipt.CaveatStatusFlags}},
	} {
		facts.Verdict = receipt.Verified
		rows[0].Assessment = receipt.Assess(facts)
		var text strings.Builder
		if err := measurements.NewTable(&text).Write(rows[0]); err != nil || !strings.Contains(text.String(), want) ||
			!strings.Contains(text.String(), "[1] "+rows[0].Assessment.Headline) {
			t.Errorf("want %q, got %v\n%s", want, err, &text)
		}
	}
}

func TestABillBeginsWithItsGravestAssessment(t *testing.T) {
	r := scales(t)
	rows, err := read(t, r.reader(measurements.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	r.N.Accept(r.N.Sign(r.N.Doubt(record.SubjectMeter("m-1"), &recordv1.CaptureSpan{
		FromUnixNano: rows[2].CapturedAtUnixNano, UntilUnixNano: rows[3].CapturedAtUnixNano}), statetest.Body()))
	b, err := measurements.ReadBill(t.Context(), r, measurements.Options{Trust: r.N.Trust(), Meter: "m-1"},
		[]string{"mass"})
	if err != nil {
		t.Fatal(err)
	}
	if text := b.String(); b.Assessment.Use != receipt.NoValue || !strings.HasPrefix(text, "Contested: ") ||
		!strings.Contains(text, "DO NOT USE this bill; its windows are: 1 refused, 1 contested, 2 unchallenged") {
		t.Errorf("%s", text)
	}
}
