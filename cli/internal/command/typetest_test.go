package command

import (
	"os"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// Both modules fail only if their parameter is 0, which is among the arbitrary ones that the command tries.
func TestATypeTestReportHidesNoFailure(t *testing.T) {
	const load64, store32, store64, isZero, divide = 0x29, 0x36, 0x37, 0x50, 0x7f
	output := w.I32Const(w.OutputPtr)
	gain := w.Cat(w.I32Const(w.InputPtr), w.Store(load64, 0, 32))
	for name, c := range map[string]struct {
		body  []byte
		flags string
	}{
		"a trap":               {w.Cat(output, w.I64Const(9), gain, w.Op(divide), w.Store(store64, 0, 8)), ""},
		"an undefined refusal": {w.Cat(output, gain, w.Op(isZero), w.Store(store32, 0, 0)), "--values 5"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			module := w.WithMeasure(nil, c.body, output, w.I32Const(1), w.Store(store32, 0, 4), w.I32Const(16), w.End)
			const field = `[{"name": "x", "unit": "1", "scale": 0}]`
			for file, content := range map[string]string{"m.wasm": string(module.Encode()), "a.csv": "3\n1\n7\n",
				"s.json": `{"parameters": ` + field + `, "values": ` + field + `, "refusals": []}`} {
				if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var out strings.Builder
			line := "module test m.wasm a.csv --schema s.json --rate 10 --scale 1 --out r.json " + c.flags
			if code := Main(strings.Fields(line), strings.NewReader(""), &out, &out); code != base.ExitRefuted {
				t.Errorf("exit code %d, want %d:\n%s", code, base.ExitRefuted, &out)
			}
			if report, err := os.ReadFile("r.json"); err == nil && !strings.Contains(string(report), `"verdict": "failed"`) {
				t.Errorf("the report does not fail:\n%.600s", report)
			}
		})
	}
}
