package receipt_test

import (
	"math"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

var speedField = approval.Field{Name: "speed", Unit: "km/h", Scale: -3}

func speedUncertainty(unit string, scale int) approval.Field {
	return approval.Field{Name: "speed" + approval.UncertaintySuffix, Unit: unit, Scale: scale}
}

// The table deducts 3.6 km/h from 120 km/h.
func TestAnUncertaintyIsConvertedExactlyOrWithholdsTheValue(t *testing.T) {
	const usable, tooUncertain, unfit = "usable", "too uncertain", "unfit"
	for _, c := range []struct {
		field       approval.Field
		number      int64
		want, shown string
	}{
		{speedUncertainty("km/h", -1), 36, usable, "3.6"},
		{speedUncertainty("km/h", -1), 37, tooUncertain, "3.7"},
		{speedUncertainty("km/h", -9), 3_600_000_000, usable, "3.600000000"},
		{speedUncertainty("km/h", -12), 3_600_000_000_001, tooUncertain, "3.600000000001"},
		{speedUncertainty("km/h", 18), 0, usable, "0"},
		{speedUncertainty("km/h", 18), 10, tooUncertain, "10000000000000000000"},
		{speedUncertainty("m/h", 0), 3600, usable, "3.600"},
		{speedUncertainty("m/h", 0), 3601, tooUncertain, "3.601"},
		{speedUncertainty("m/s", -3), 1, unfit, ""},
		{speedUncertainty("%", 0), 1, unfit, ""},
		{approval.Field{Name: "sped" + approval.UncertaintySuffix, Unit: "km/h", Scale: -3}, 1, unfit, ""},
		{approval.Field{Name: "Uncertainty", Unit: "km/h", Scale: -3}, 1, unfit, ""},
		{approval.Field{Name: "length", Unit: "mm"}, 4200, usable, ""},
	} {
		fields := []approval.Field{speedField, c.field}
		r := readResult(threePercent("speed", false), fields, 120_000, c.number)
		got := unfit
		if r.Assessment.Use == receipt.CertifiedValue {
			got = usable
		} else if slices.Contains(r.Assessment.Caveats, receipt.CaveatTooUncertain) {
			got = tooUncertain
		}
		_, isConsidered := r.Considered.Value()
		if got != c.want || isConsidered != (got == usable) || r.Considered.Uncertainty != c.shown {
			t.Errorf("%d in %+v is %s, want %s: %+v", c.number, c.field, got, c.want, r.Considered)
		}
		if a := readResult(nil, fields, 120_000, c.number).Assessment; a.Use != receipt.CertifiedValue {
			t.Errorf("%d in %+v, without a table: %+v", c.number, c.field, a)
		}
	}
}

func TestAnImpossibleResultIsARefusal(t *testing.T) {
	timeField := func(name string, scale int) approval.Field {
		return approval.Field{Name: name, Unit: schema.UnixTime, Scale: scale}
	}
	uncertain := []approval.Field{speedField, speedUncertainty("km/h", -3)}
	long := []approval.Field{speedField, {Name: "length", Unit: "mm"}}
	for _, c := range []struct {
		name    string
		fields  []approval.Field
		values  []int64
		invalid bool
	}{
		{"highest", uncertain, []int64{math.MaxInt64, 1}, true},
		{"lowest", uncertain, []int64{math.MinInt64, 1}, true},
		{"next to the highest", uncertain, []int64{math.MaxInt64 - 1, 1}, false},
		{"highest uncertainty", uncertain, []int64{90_000, math.MaxInt64}, true},
		{"negative uncertainty", uncertain, []int64{90_000, -1}, true},
		{"no uncertainty", uncertain, []int64{90_000}, true},
		{"no values", uncertain, nil, true},
		{"another value", long, []int64{90_000, math.MinInt64}, true},
		{"bits", []approval.Field{speedField, {Name: "key", Unit: schema.Bits}}, []int64{90_000, math.MinInt64}, false},
		{"half a period", []approval.Field{speedField, timeField(schema.BegunAt, 0)}, []int64{90_000, 0}, true},
		{"milliseconds", []approval.Field{speedField, timeField(schema.BegunAt, 0), timeField(schema.EndedAt, -3)},
			[]int64{90_000, 0, 0}, true},
		{"another unit", []approval.Field{speedField, {Name: schema.BegunAt, Unit: "ms since 1970"},
			{Name: schema.EndedAt, Unit: "ms since 1970"}}, []int64{90_000, 0, 0}, true},
		{"an offset", []approval.Field{speedField, {Name: schema.BegunAt, Unit: "ms"}}, []int64{90_000, 0}, false},
		{"another time", []approval.Field{speedField, timeField("seen_at", -3)}, []int64{90_000, 0}, false},
	} {
		for _, r := range []receipt.Reading{
			readResult(nil, c.fields, c.values...),
			readResult(threePercent("speed", false), c.fields, c.values...),
			readResult(threePercent("speed", true), c.fields, c.values...),
		} {
			a := r.AssessMeasured()
			refused := a.Outcome == receipt.OutcomeRefused && a.Refusal == approval.InvalidResult
			if refused != c.invalid || (a.Use == receipt.NoValue) != c.invalid || (a.Show == receipt.NoValue) != c.invalid {
				t.Errorf("%s: %+v", c.name, a)
			}
			if _, has := r.Considered.Value(); has && c.invalid {
				t.Errorf("%s: %v", c.name, &r.Considered)
			}
		}
	}
}

func TestANegativeValueFitsNoTable(t *testing.T) {
	for _, onlyStated := range []bool{false, true} {
		if a := readSpeed(threePercent("speed", onlyStated), -1, 0).Assessment; a.Use != receipt.NoValue {
			t.Errorf("error only stated: %t: %+v", onlyStated, a)
		}
	}
	if a := readSpeed(nil, -1, 0).Assessment; a.Use != receipt.CertifiedValue {
		t.Errorf("without a table: %+v", a)
	}
}
