package fit_test

import (
	"math"
	"os"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/operate/fit"
)

func TestResultsAreComparedWithTheSchema(t *testing.T) {
	read := func(name string) []byte {
		b, err := os.ReadFile("../../services/compute/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	own := approval.SchemaOf(speed.Schema())
	schema := func(values int) approval.Schema { return approval.Schema{Values: own.Values[:values]} }
	few, codes := own, own
	few.Values, codes.Refusals = own.Values[:len(own.Values)-1], nil
	for _, c := range []struct {
		name   string
		module []byte
		schema approval.Schema
		fuel   uint64
		want   receipt.Verdict
		says   string
	}{
		{"the speed module", speed.Module(), own, speed.FuelLimit, receipt.Verified, "all defined by the schema"},
		{"one value too few in the schema", speed.Module(), few, speed.FuelLimit, receipt.Refuted,
			"with 14 values, the schema has 13"},
		{"no refusals in the schema", speed.Module(), codes, speed.FuelLimit, receipt.Refuted,
			"not among the schema's 0 refusals"},
		{"another module", read("constant.wasm"), schema(3), 10_000, receipt.Verified, "all defined"},
		{"fuel for the short inputs only", speed.Module(), own, 300_000, receipt.Verified,
			" inputs that used up the fuel limit"},
		{"three values for a schema of four", read("constant.wasm"), schema(4), 10_000, receipt.Refuted,
			"with 3 values, the schema has 4"},
		{"a fuel limit that suffices for nothing", read("constant.wasm"), schema(3), 0, receipt.Undecidable,
			"used up the fuel limit of 0"},
	} {
		r, err := fit.Check(t.Context(), c.module, &c.schema, c.fuel, nil)
		if err != nil || r.Verdict != c.want || !strings.Contains(r.Detail, c.says) {
			t.Errorf("%s: %+v, %v, want %s: %s", c.name, r, err, c.want, c.says)
		}
	}
}

// Vectors that the module refuses compare no values; a recording can.
func TestARecordingDecidesWhatTheVectorsCannot(t *testing.T) {
	schema := approval.SchemaOf(speed.Schema())
	schema.Parameters = schema.Parameters[:speed.ParameterCount-1]
	r, err := fit.Check(t.Context(), speed.Module(), &schema, speed.FuelLimit, nil)
	if err != nil || r.Verdict != receipt.Undecidable || r.Refused != r.Runs {
		t.Errorf("with a parameter too few the speed module refuses all: %+v, %v", r, err)
	}
	wrong := fit.Vector{Name: "passage.csv", Input: abi.Input{SampleRateMillihertz: 1, Parameters: []int64{1},
		Samples: [][]int16{{1}, {2}}}}
	if _, err := fit.Check(t.Context(), speed.Module(), &schema, speed.FuelLimit,
		[]fit.Vector{wrong}); err == nil || !strings.Contains(err.Error(),
		"passage.csv has 1 parameters, but the schema has 7") {
		t.Errorf("a recording with other parameters: %v", err)
	}
}

func TestTheProposedFuelLimitDoesNotOverflow(t *testing.T) {
	for used, want := range map[uint64]uint64{0: 1, 1251: 5100, 1 << 60: 47e17, 1<<62 - 1: math.MaxUint64,
		1 << 62: math.MaxUint64, math.MaxUint64: math.MaxUint64} {
		if got := fit.FuelLimit([]fit.Result{{Fuel: used}}); got != want {
			t.Errorf("for a use of %d, got %d, want %d", used, got, want)
		}
	}
}
