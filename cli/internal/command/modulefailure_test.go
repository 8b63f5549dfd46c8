package command

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/internal/toolchain/funcnames"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

const faultyFlags = " --schema s.json --rate 10 --scale 1"

// enterFaultyModule changes to a directory with m.wasm, whose function "mean" has the given body, and with its names,
// its schema and recordings.
func enterFaultyModule(t *testing.T, body ...[]byte) {
	t.Helper()
	m := w.WithMeasure(nil, w.Call(w.Measure+1), w.I32Const(8), w.End)
	m.AddFunction(w.TypeVoid, nil, w.Cat(body...), w.End)
	names, err := funcnames.Encode(m.Encode(), []string{w.Measure + 1: "mean"})
	if err != nil {
		t.Fatal(err)
	}

	t.Chdir(t.TempDir())
	for file, content := range map[string]string{
		"m.wasm":       string(m.Encode()),
		"m.names.json": string(names),
		"a.csv":        "3\n1\n7\n",
		"long.csv":     strings.Repeat("3\n1\n", 10_000),
		"s.json":       `{"parameters": [], "values": [{"name": "x", "unit": "1", "scale": 0}], "refusals": []}`,
	} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func runExiting(t *testing.T, want int, line string) (stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	if code := Main(strings.Fields(line), strings.NewReader(""), &out, &errs); code != want {
		t.Fatalf("%s: exit code %d, want %d:\n%s%s", line, code, want, &out, &errs)
	}
	return out.String(), errs.String()
}

func wantEachOnce(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if n := strings.Count(text, part); n != 1 {
			t.Errorf("%q occurs %d times in:\n%s", part, n, text)
		}
	}
}

var divisionByZero = w.Cat(w.I32Const(1), w.I32Const(0), w.Op(0x6d, 0x1a))

const divisionInMean = "trapped: an integer division or remainder by zero\n" +
	"    in \"mean\"\n    called by \"measure\"\n"

func TestModuleRunExplainsFailures(t *testing.T) {
	enterFaultyModule(t, divisionByZero)
	const line = "module run m.wasm --recording long.csv --recording a.csv" + faultyFlags
	stdout, _ := runExiting(t, base.ExitRefuted, line)
	wantEachOnce(t, stdout, divisionInMean, "(20000 samples per channel)", "(16368 samples per channel)")

	stdout, _ = runExiting(t, base.ExitRefuted, line+" --json")
	var printed struct {
		Results []struct {
			Why     string
			Failure diagnose.Failure
		}
	}
	if err := json.Unmarshal([]byte(stdout), &printed); err != nil {
		t.Fatal(err)
	}
	calls := []diagnose.Function{{Index: 6, Name: "mean"}, {Index: 5, Name: "measure"}}
	if r := printed.Results[1]; r.Why != "trapped" || !slices.Equal(r.Failure.Calls, calls) {
		t.Errorf("got %s", stdout)
	}

	if err := os.WriteFile("m.names.json", []byte(`{"module_sha256": "00", "functions": []}`), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr := runExiting(t, base.ExitRefuted, line)
	wantEachOnce(t, stdout, "in function 6\n")
	wantEachOnce(t, stderr, "another build")
}

func TestModuleTestExplainsFailures(t *testing.T) {
	enterFaultyModule(t, divisionByZero)
	_, stderr := runExiting(t, base.ExitUndecidable, "module test m.wasm a.csv"+faultyFlags)
	wantEachOnce(t, stderr, divisionInMean, "failed on", `failed on "a.csv"`)

	_, stderr = runExiting(t, base.ExitRefuted, "module test m.wasm a.csv long.csv --out r.json"+faultyFlags)
	wantEachOnce(t, stderr, divisionInMean, "the input is too long")
	report, err := os.ReadFile("r.json")
	if err != nil || strings.Contains(string(report), "mean") || strings.Contains(string(report), "division") {
		t.Errorf("the report has an explanation, or is missing (%v):\n%.600s", err, report)
	}

	_, stderr = runExiting(t, base.ExitOK, "module test m.wasm --pass free-2ch/1000Hz/2m/80kmh/0")
	wantEachOnce(t, stderr, divisionInMean, `failed on "a simulated pass"`)
}

func TestCommandsExplainAViolation(t *testing.T) {
	enterFaultyModule(t, w.Call(w.Measure+1))
	stdout, _ := runExiting(t, base.ExitRefuted, "module inspect m.wasm")
	wantEachOnce(t, stdout, `in "mean": a function calls itself`, "Remedy: replace recursion")

	for line, code := range map[string]int{
		"module run m.wasm --recording a.csv" + faultyFlags: base.ExitFailed,
		"module test m.wasm a.csv" + faultyFlags:            base.ExitFailed,
		"module test m.wasm":                                base.ExitRefuted,
	} {
		_, stderr := runExiting(t, code, line)
		wantEachOnce(t, stderr, "a function calls itself", "Remedy: replace recursion")
	}
}
