package labtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/sandbox"
	wasm "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// Opcodes of WebAssembly.
const (
	opTrap, opLoop, opIf, opBranch, opReturn      = 0x00, 0x03, 0x04, 0x0c, 0x0f
	opLoad, opLoad16, opStore, opStore64          = 0x28, 0x2e, 0x36, 0x37
	opEqual, opUnequal, opAdd, opExtend      byte = 0x46, 0x47, 0x6a, 0xac
)

const gaugeCapacity = 50 // samples per channel

func load(opcode byte, address []byte, offset uint32) []byte {
	return wasm.Cat(address, wasm.Store(opcode, 0, wasm.InputPtr+offset))
}

// Expressions on the input.
var (
	channelCount  = load(opLoad, wasm.I32Const(0), 8)
	sampleCount   = load(opLoad, wasm.I32Const(0), 12)
	parameter     = load(opLoad, wasm.I32Const(0), 32)
	firstChannel  = load(opLoad16, wasm.I32Const(0), 40)
	secondChannel = load(opLoad16, wasm.Cat(sampleCount, sampleCount, wasm.Op(opAdd)), 40)
)

func when(expression []byte, relation byte, n int32, then []byte) []byte {
	return wasm.Cat(expression, wasm.I32Const(n), wasm.Op(relation), wasm.Block(opIf, wasm.Void, then))
}

// answer returns the code, with the first sample as the value.
func answer(code int32) []byte {
	out := wasm.I32Const(wasm.OutputPtr)
	return wasm.Cat(out, wasm.I32Const(code), wasm.Store(opStore, 0, 0), out, wasm.I32Const(1),
		wasm.Store(opStore, 0, 4), out, firstChannel, wasm.Op(opExtend), wasm.Store(opStore64, 0, 8),
		wasm.I32Const(16), wasm.Op(opReturn))
}

// gauge returns a module that reaches the fault only with 3 channels, the parameter 77, and 20 in its second channel.
func gauge(fault []byte) []byte {
	m := wasm.WithMeasure(nil, when(channelCount, opUnequal, 3, answer(1)), when(parameter, opUnequal, 77, answer(1)),
		when(secondChannel, opUnequal, 20, answer(2)), fault, answer(0), wasm.End)
	m.SetGetter("input_cap", 40+3*2*gaugeCapacity)
	return m.Encode()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(path string, setup *Setup, _ uint64) ([][]int16, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	options := meter.ImportOptions{Scale: setup.Reading.Scales[0], TimeColumns: []int{}}
	recording, err := meter.ReadRecording(bytes.NewReader(file), options)
	if err != nil {
		return nil, err
	}
	return recording.Channels, nil
}

const goodRows = "a,100\nb,201\n"

// newTest returns a test on recordings of 100 L and 200 L. Without rows, it has no reference table.
func newTest(t testing.TB, fault []byte, rows string) *Test {
	dir := t.TempDir()
	write := func(name, text string) File {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return FileAt(filepath.Join(dir, name))
	}
	schema := approval.Schema{Parameters: []approval.Field{{Name: "<script>", Unit: "1"}},
		Values:   []approval.Field{{Name: "volume", Unit: "L"}},
		Refusals: []approval.Refusal{{Code: 1, Name: "MALFORMED_INPUT"}, {Code: 2, Name: "TEMPERATURE"}}}
	test := &Test{Module: gauge(fault), Read: read, Method: Method{Permissible: "1%", Uncertainty: "0.1%"},
		Setup: Setup{Schema: schema, Parameters: []int64{77}, FuelLimit: 1000, RateMillihertz: 10_000,
			Reading: Reading{Scales: []float64{1}}},
		Recordings: []File{write("a.csv", strings.Repeat("100,20,5\n", 5)),
			write("b.csv", strings.Repeat("200,20,5\n190,20,6\n", 5))}}
	if rows != "" {
		test.Reference = new(write("prover.csv", "file,reference (L)\n"+rows))
	}
	return test
}

func run(t testing.TB, test *Test) (*Result, []byte) {
	t.Helper()
	result, err := test.Run(t.Context())
	check(t, err)
	file, err := result.JSON()
	check(t, err)
	return result, file
}

func termsOf(test *Test) *approval.Approval {
	return &approval.Approval{Module: digest.Plain(test.Module), Schema: test.Schema}
}

// verify checks a report as "approval verify --rerun" does, with the files in the test's folder.
func verify(t *testing.T, test *Test, file []byte) (receipt.Verdict, string) {
	finding := Classify(file, termsOf(test))
	if finding.Class != Passed {
		return finding.Class.Verdict(), finding.Detail
	}
	found, err := finding.Report.Find(t.Context(), []string{filepath.Dir(test.Recordings[0].Path)})
	check(t, err)
	again := &Test{Module: test.Module, Read: read, interpreterOnly: test.interpreterOnly}
	return finding.Report.rerun(t.Context(), again, found)
}

func TestVerdicts(t *testing.T) {
	trap := wasm.Op(opTrap)
	// Fuel is charged for the no-ops, which take no time.
	endless := wasm.Block(opLoop, wasm.Void, bytes.Repeat([]byte{0x01}, 5000), wasm.Idx(opBranch, 0))
	for _, c := range []struct {
		name  string
		fault []byte
		rows  string
		want  Class
		says  string
	}{
		{"sound", nil, goodRows, Passed, "50 samples per channel (5 s)"},
		{"no references", nil, "", AccuracyNotTested, "accuracy was not tested"},
		{"wrong value", nil, "a,100\nb,210\n", Failed, "1 failed"},
		{"within the guard band", nil, "a,101\n", Inconclusive, "1 inconclusive"},
		{"one row unmatched", nil, goodRows + "c,5\n", Inconclusive, "1 not judged"},
		{"no row matched", nil, "c,5\n", Inconclusive, "0 passed"},
		{"one refusal", when(firstChannel, opEqual, 200, answer(2)), goodRows, Inconclusive, "1 not judged"},
		{"only refusals", answer(2), goodRows, Inconclusive, "2 not judged"},
		{"only refusals, no references", answer(2), "", Inconclusive, "no input gave a value"},
		{"trap behind the guards", when(firstChannel, opEqual, 0, trap), goodRows, Failed, `/1" at 10 samples`},
		{"trap at the minimum", when(firstChannel, opEqual, -32768, trap), "", Failed, "trapped"},
		{"trap on one sample", when(sampleCount, opEqual, 1, trap), goodRows, Failed, "trapped"},
		{"trap at the capacity", when(sampleCount, opEqual, gaugeCapacity, trap), goodRows, Failed, "trapped"},
		{"undefined refusal", when(sampleCount, opEqual, 2, answer(9)), goodRows, Failed, "outside schema"},
		{"costly long input", when(sampleCount, opEqual, gaugeCapacity, endless), goodRows, Passed, "3 out of fuel"},
		{"endless loop", when(firstChannel, opEqual, 0, endless), goodRows, Inconclusive, "out of fuel"},
		{"costly recording", when(firstChannel, opEqual, 100, endless), "", Failed, `fuel, starting with "a.csv"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			test := newTest(t, c.fault, c.rows)
			result, file := run(t, test)
			if got := Classify(file, termsOf(test)); got.Class != c.want || !strings.Contains(result.Text(), c.says) {
				t.Errorf("got %s, want %s and %q in:\n%s", got.Class, c.want, c.says, result.Text())
			}
			if _, err := typetest.ReadReport(file); err == nil {
				t.Error("the reader of simulated tests accepts the report")
			}
			page, err := result.HTML()
			check(t, err)
			if bytes.Contains(page, []byte("<script")) ||
				!strings.Contains(string(page), digest.Plain(file).String()) {
				t.Errorf("the page has a script, or does not name the report:\n%s", page)
			}
			if got := Classify(page, termsOf(test)).Class; got == Passed || (got == Failed) != (c.want == Failed) {
				t.Errorf("the page is classified as %s", got)
			}
		})
	}
}

// Approvals name reports permanently, so these digests must not change. A different test needs a new format.
func TestTheFormatIsFrozen(t *testing.T) {
	const wantReport = "dc0e3f569e00a19d10eedba821363b7014f90b1dcf795bb6047a55e30eed7262"
	const wantInputs = "e1a8e0348b52b6a8444c5d976442e11af771899bf9388830b1a808654f0f242b"
	test := newTest(t, nil, goodRows)
	test.interpreterOnly = true
	for range 2 {
		if _, file := run(t, test); digest.Plain(file).String() != wantReport {
			t.Errorf("the report has SHA-256 %s", digest.Plain(file))
		}
		slices.Reverse(test.Recordings)
	}
	var inputs []byte
	for _, e := range planExtremes(2, 5, 1000) {
		inputs = fmt.Append(inputs, e.label(), e.apply(signal{channels: [][]int16{{3, -1, 4, 1, 5}, {9, 2, 6, 5, 3}}}))
	}
	if got := digest.Plain(inputs).String(); got != wantInputs {
		t.Errorf("the extreme inputs have SHA-256 %s", got)
	}
}

func TestARerunDoesNotDependOnTheCompiler(t *testing.T) {
	test := newTest(t, nil, goodRows)
	for _, writerLacks := range []bool{false, true} {
		test.interpreterOnly = writerLacks
		result, file := run(t, test)
		if writerLacks && result.Criteria.Engines != notCompared {
			t.Errorf("with one engine, the criterion is %s", result.Criteria.Engines)
		}
		test.interpreterOnly = !writerLacks
		verdict, detail := verify(t, test, file)
		if verdict != receipt.Verified || test.interpreterOnly && !strings.Contains(detail, "not compared") {
			t.Errorf("%s: %s", verdict, detail)
		}
	}
}

func TestEnginesThatDifferFailTheTest(t *testing.T) {
	result, _ := run(t, newTest(t, nil, goodRows))
	again := *result.Report
	again.Criteria.Engines = judgeEngines(sandbox.Stats{CrossChecks: 1, Divergences: 1, Interpreted: true})
	if verdict, _ := result.compare(again); verdict != receipt.Refuted || again.Criteria.verdict() != Failed {
		t.Errorf("the rerun is %s, and the test %s", verdict, again.Criteria.verdict())
	}
}

func TestEditsAreRefuted(t *testing.T) {
	test := newTest(t, nil, goodRows)
	_, file := run(t, test)
	for name, edit := range map[string]func(*Report){
		"value":           func(r *Report) { r.Recordings[0].Values[0]++ },
		"measured":        func(r *Report) { r.Accuracy.Points[1].Measured = "201" },
		"reference":       func(r *Report) { r.Accuracy.Points[1].Reference = "200" },
		"permissible":     func(r *Report) { r.Accuracy.Method.Permissible = "0.9%" },
		"parameter":       func(r *Report) { r.Parameters[0]++ },
		"rate":            func(r *Report) { r.RateMillihertz++ },
		"fuel":            func(r *Report) { r.Extremes[3].Fuel-- },
		"schema":          func(r *Report) { r.Schema.Values[0].Scale-- },
		"module":          func(r *Report) { r.Module = digest.Zero.String() },
		"fewer points":    func(r *Report) { r.Accuracy.Points = r.Accuracy.Points[1:] },
		"fewer extremes":  func(r *Report) { r.Extremes = r.Extremes[1:] },
		"fewer files":     func(r *Report) { r.Recordings = r.Recordings[1:] },
		"no comparison":   func(r *Report) { r.Accuracy = nil },
		"unknown engines": func(r *Report) { r.Criteria.Engines = "good" },
	} {
		r, err := Parse(file)
		check(t, err)
		edit(r)
		edited, err := json.Marshal(r)
		check(t, err)
		if verdict, detail := verify(t, test, edited); verdict != receipt.Refuted {
			t.Errorf("%s: %s: %s", name, verdict, detail)
		}
	}
	test = newTest(t, nil, "a,150\n")
	_, file = run(t, test)
	for _, pattern := range []string{`"fail(ed)"`, `"fail(ed)?"`} { // only the verdict, then every result
		edited := regexp.MustCompile(pattern).ReplaceAll(file, []byte(`"pass$1"`))
		if verdict, detail := verify(t, test, edited); verdict != receipt.Refuted {
			t.Errorf("%s: %s: %s", pattern, verdict, detail)
		}
	}
}

func TestOnlyARerunReadsAnOldCodePage(t *testing.T) {
	test := newTest(t, nil, goodRows)
	table := []byte("Calibra\xe7\xe3o\nfile,reference (L)\n" + goodRows)
	check(t, os.WriteFile(test.Reference.Path, bytes.ToValidUTF8(table, nil), 0o600))
	result, _ := run(t, test)

	check(t, os.WriteFile(test.Reference.Path, table, 0o600))
	if _, err := test.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "not in UTF-8") {
		t.Errorf("a new test: got %v, want a refusal of the encoding", err)
	}
	result.Accuracy.Content = contentOf(table) // as release 0.7.0 reported this table
	file, err := result.JSON()
	check(t, err)
	if verdict, detail := verify(t, test, file); verdict != receipt.Verified {
		t.Errorf("a rerun: got %v: %s", verdict, detail)
	}
}

func TestFilesAreFoundByDigest(t *testing.T) {
	test := newTest(t, nil, goodRows)
	_, file := run(t, test)
	for _, f := range append([]File{*test.Reference}, test.Recordings...) {
		content, err := os.ReadFile(f.Path)
		check(t, err)
		check(t, os.WriteFile(f.Path, bytes.Replace(content, []byte("00"), []byte("50"), 1), 0o600))
		verdict, detail := verify(t, test, file)
		if verdict != receipt.Undecidable || !strings.Contains(detail, f.Name) {
			t.Errorf("with another %s: %s: %s", f.Name, verdict, detail)
		}
		check(t, os.Mkdir(f.Path+".d", 0o700))
		check(t, os.WriteFile(filepath.Join(f.Path+".d", "renamed"), content, 0o600))
		if verdict, detail := verify(t, test, file); verdict != receipt.Verified {
			t.Errorf("after moving %s: %s: %s", f.Name, verdict, detail)
		}
	}
}

func TestOtherDocuments(t *testing.T) {
	test := newTest(t, nil, "a,150\n")
	result, file := run(t, test)
	compared, err := result.Comparison.HTML()
	check(t, err)
	const simulated = `{"module_sha256":%q,"held":%t,"campaign":{"config":{"grids":[{}]},"grids":[]}}`
	for document, want := range map[string]Class{
		"":               NotAReport,
		"%PDF-1.7":       NotAReport,
		string(compared): Failed,

		fmt.Sprintf(simulated, result.Module, true):  Passed,
		fmt.Sprintf(simulated, result.Module, false): Failed,
		fmt.Sprintf(simulated, digest.Zero, true):    OtherModule,

		strings.Replace(string(file), format, formatPrefix+"2", 1): NotAReport,
		strings.Replace(string(file), `"verdict"`, `"Verdict"`, 1): NotAReport,
		strings.Replace(string(file), `"L"`, `"mL"`, 1):            OtherSchema,
	} {
		if got := Classify([]byte(document), termsOf(test)); got.Class != want {
			t.Errorf("%.80q is %s (%s), want %s", document, got.Class, got.Detail, want)
		}
	}
}

func FuzzClassify(f *testing.F) {
	terms := termsOf(newTest(f, nil, ""))
	for _, rows := range []string{goodRows, "", "a,150\nc,1\n"} {
		result, _ := run(f, newTest(f, nil, rows))
		result.Extremes = result.Extremes[:2]
		seed, err := json.Marshal(result.Report)
		check(f, err)
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		finding := Classify(file, terms)
		if finding.Detail == "" || strings.ContainsAny(finding.Detail, "\n\x1b") {
			t.Errorf("the detail is %q", finding.Detail)
		}
		r := finding.Report
		if r != nil && finding.Class == Passed && (len(r.Accuracy.Points) == 0 || finding.Longest.Length() == "") {
			t.Error("a report without a measurement passed")
		}
	})
}
