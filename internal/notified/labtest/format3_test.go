package labtest

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	wasm "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// giveTwo returns a valid result with 100 L and a second value.
func giveTwo(second int64) []byte {
	out := wasm.I32Const(wasm.OutputPtr)
	return wasm.Cat(out, wasm.I32Const(0), wasm.Store(opStore, 0, 0), out, wasm.I32Const(2), wasm.Store(opStore, 0, 4),
		out, wasm.I64Const(100), wasm.Store(opStore64, 0, 8), out, wasm.I64Const(second), wasm.Store(opStore64, 0, 16),
		wasm.I32Const(24), wasm.Op(opReturn))
}

func TestRulesOfTheThirdFormat(t *testing.T) {
	const uncertainty = "volume" + approval.UncertaintySuffix
	for _, c := range []struct {
		name   string
		field  approval.Field
		number int64
		says   string // empty if the module passes
	}{
		{"sound", approval.Field{Name: uncertainty, Unit: "L"}, 1, ""},
		{"no uncertainty", approval.Field{Name: "temperature", Unit: "K"}, -1, ""},
		{"negative", approval.Field{Name: uncertainty, Unit: "L"}, -1, uncertainty + " is negative"},
		{"another scale", approval.Field{Name: uncertainty, Unit: "L", Scale: -1}, 1, "same unit and scale"},
		{"another unit", approval.Field{Name: uncertainty, Unit: "%"}, 1, "same unit and scale"},
		{"misspelt", approval.Field{Name: "volum" + approval.UncertaintySuffix, Unit: "L"}, 1, "of no value"},
		{"another name", approval.Field{Name: "uncertainty", Unit: "L"}, 1, "as " + uncertainty},
		{"half a period", approval.Field{Name: schema.BegunAt, Unit: schema.UnixTime}, 1, "only one end"},
		{"a time without an epoch", approval.Field{Name: schema.BegunAt, Unit: "s"}, 1, "seconds since 1970"},
	} {
		t.Run(c.name, func(t *testing.T) {
			test := newTest(t, nil, "a,100\n")
			module := wasm.WithMeasure(nil, giveTwo(c.number), wasm.End)
			module.SetGetter("input_cap", 40+3*2*gaugeCapacity)
			test.Module = module.Encode()
			test.Schema.Values = append(test.Schema.Values, c.field)
			want, wantFormat := Failed, format3
			if c.says == "" {
				want, wantFormat = Passed, format
			}
			result, file := run(t, test)
			finding := Classify(file, termsOf(test))
			if finding.Class != want || result.Format != wantFormat || !strings.Contains(result.Text(), c.says) {
				t.Fatalf("got %s in %s, want %s and %q in:\n%s", finding.Class, result.Format, want, c.says, result.Text())
			}
			if fault := SchemaFault(&result.Schema); !strings.Contains(result.VerdictLine(), fault) {
				t.Errorf("the verdict %q does not name the cause %q", result.VerdictLine(), fault)
			}
			found, err := finding.Report.Find(t.Context(), []string{filepath.Dir(test.Recordings[0].Path)})
			check(t, err)
			verdict, detail := finding.Report.Rerun(t.Context(), test.Module, found, read)
			if verdict != receipt.Verified {
				t.Errorf("the rerun is %s: %s", verdict, detail)
			}

			// The same module passed under the rules of release 0.6.0, and its report still verifies.
			test.rules = format2
			old, file := run(t, test)
			if verdict, detail := verify(t, test, file); verdict != receipt.Verified || old.Format != format {
				t.Errorf("the old report has %s, and is %s: %s", old.Format, verdict, detail)
			}
			if noticed := old.InvalidRun()+SchemaFault(&old.Schema) != ""; noticed != (want == Failed) {
				t.Errorf("a fault is noticed in the old report: %t", noticed)
			}
		})
	}
}
