package receipt_test

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// readSpeed interprets a speed and its uncertainty, both in 10^-3 km/h, under a table that may be nil.
func readSpeed(table *recordv1.NationalTable, speed, uncertainty int64) receipt.Reading {
	return readResult(table, []approval.Field{speedField, speedUncertainty("km/h", -3)}, speed, uncertainty)
}

// readResult interprets the values of a module with the given fields, under a table that may be nil.
func readResult(table *recordv1.NationalTable, fields []approval.Field, values ...int64) receipt.Reading {
	m := &receipt.Measurement{Result: abi.Output{Values: values}, Claim: new(claim.Claim),
		Sample: new(sample.Sample), Message: &recordv1.Measurement{Disposition: recordv1.Disposition_DISPOSITION_ON_TIME}}
	schema := approval.Schema{Values: fields}
	s := unchallenged(&receipt.Contents{Parameters: &claim.Parameters{NationalTable: table.GetTableId()},
		Receipt:  &receipt.Receipt{Measurement: m, Proof: &tlog.Proof{Certificate: new(tlog.Certificate)}},
		Approval: &approval.Approval{Schema: schema}, Table: table})
	assessment := s.Assess(&receipt.Report{Verdict: receipt.Verified})
	return receipt.Reading{Considered: s.Considered, Assessment: assessment}
}

// threePercent returns a table with 3 km/h up to 100 km/h, and 3 % above.
func threePercent(value string, onlyStated bool) *recordv1.NationalTable {
	return &recordv1.NationalTable{TableId: "t", Value: value, Unit: "km/h", Scale: -3, Step: 1000,
		Bands:    []*recordv1.ErrorBand{{UpTo: 100_000, Absolute: 3000}, {RelativePpm: 30_000}},
		Rounding: recordv1.Rounding_ROUNDING_DOWN, ErrorOnlyStated: onlyStated}
}

func TestUncertainVectors(t *testing.T) {
	vectors := []struct {
		Value           string `json:"value"`
		ErrorOnlyStated bool   `json:"errorOnlyStated"`
		Measured        int64  `json:"measured"`
		Uncertainty     int64  `json:"uncertainty"`
		Considered      *int64 `json:"considered"`
	}{
		{"speed", false, 90_600, 3000, new(int64(87_000))},
		{"speed", false, 90_600, 3001, nil},
		{"speed", false, 90_600, 1 << 62, nil},               // its millionths overflow
		{"speed", false, 150_999, 4529, new(int64(146_000))}, // the error is 4529.97
		{"speed", false, 150_999, 4530, nil},
		{"floor(speed)", false, 150_999, 4500, new(int64(145_000))},
		{"floor(speed)", false, 150_999, 4501, nil},
		{"speed", true, 90_600, 22_800, new(int64(90_000))},
	}
	for _, v := range vectors {
		r := readSpeed(threePercent(v.Value, v.ErrorOnlyStated), v.Measured, v.Uncertainty)
		got, has := r.Considered.Value()
		if has != (v.Considered != nil) || has && got.Number != *v.Considered {
			t.Errorf("%+v: %v", v, &r.Considered)
		}
		a := r.Assessment
		if slices.Contains(a.Caveats, receipt.CaveatTooUncertain) == has || (a.Use == receipt.NoValue) == has {
			t.Errorf("%+v: %+v", v, a)
		}
	}
	golden.JSON(t, "uncertain.json", vectors)
}

func TestALargeUncertaintyMattersOnlyWhereAnErrorIsDeducted(t *testing.T) {
	fined := readSpeed(threePercent("speed", false), 90_600, 22_800)
	const why = "the measurement is too uncertain: its uncertainty of 22.800 km/h exceeds the permissible error of 3 km/h"
	if fined.Considered.Why != why {
		t.Errorf("the reason is %q", fined.Considered.Why)
	}

	for name, a := range map[string]receipt.Assessment{
		"a bill":               fined.AssessMeasured(),
		"an error only stated": readSpeed(threePercent("speed", true), 90_600, 22_800).Assessment,
		"no table":             readSpeed(nil, 90_600, 22_800).Assessment,
	} {
		if a.Use != receipt.CertifiedValue || slices.Contains(a.Caveats, receipt.CaveatToleranceUnknown) ||
			slices.Contains(a.Caveats, receipt.CaveatTooUncertain) {
			t.Errorf("%s: %+v", name, a)
		}
	}
}
