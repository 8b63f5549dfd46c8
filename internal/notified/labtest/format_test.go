package labtest

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/formats/wav/wavtest"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	wasm "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// give returns the code with the given value.
func give(code int32, value int64) []byte {
	out := wasm.I32Const(wasm.OutputPtr)
	return wasm.Cat(out, wasm.I32Const(code), wasm.Store(opStore, 0, 0), out, wasm.I32Const(1),
		wasm.Store(opStore, 0, 4), out, wasm.I64Const(value), wasm.Store(opStore64, 0, 8),
		wasm.I32Const(16), wasm.Op(opReturn))
}

// addRecording adds a file to a test's folder and to its recordings.
func addRecording(t *testing.T, test *Test, name, content string) {
	path := filepath.Join(filepath.Dir(test.Recordings[0].Path), name)
	check(t, os.WriteFile(path, []byte(content), 0o600))
	test.Recordings = append(test.Recordings, FileAt(path))
}

const tooHot = "100,99,5\n" // gauge refuses this recording as TEMPERATURE

func TestRulesOfTheSecondFormat(t *testing.T) {
	onB := func(then []byte) []byte { return when(firstChannel, opEqual, 200, then) }
	onZero := func(then []byte) []byte { return when(firstChannel, opEqual, 0, then) }
	for _, c := range []struct {
		name   string
		fault  []byte
		rows   string
		want   Class
		format string
		says   string
	}{
		{"demanded refusal", nil, goodRows + "too hot,TEMPERATURE\n", Passed, format2, "1 demanded refusal, 1 passed"},
		{"demand first", nil, "too hot,TEMPERATURE\n" + goodRows, Passed, format2, "2 reference values, 2 passed"},
		{"measured instead", nil, "a,100\nb,TEMPERATURE\n", Failed, format2, "0 passed, 1 failed"},
		{"another refusal", nil, "a,100\ntoo hot,MALFORMED_INPUT\n", Failed, format2, "0 passed, 1 failed"},
		{"trap instead", onB(wasm.Op(opTrap)), "a,100\nb,TEMPERATURE\n", Failed, format2, "0 passed, 1 failed"},
		{"missing recording", nil, goodRows + "too cold,TEMPERATURE\n", Inconclusive, format2, "1 not judged"},
		{"contradicting rows", nil, goodRows + "a,TEMPERATURE\n", Inconclusive, format2, "1 not judged"},
		{"only refusals", onB(answer(2)), "b,TEMPERATURE\n", Inconclusive, format2, "Of 0 reference values"},
		{"a note", nil, goodRows + "checked by,the examiner\n", Passed, format, "2 passed"},

		{"lowest on a recording", onB(give(0, math.MinInt64)), "a,100\n", Failed, format2, `value, starting with "b.`},
		{"highest without references", onB(give(0, math.MaxInt64)), "", Failed, format2, "a NaN"},
		{"lowest on an extreme input", onZero(give(0, math.MinInt64)), goodRows, Failed, format2, "a NaN"},
		{"highest on an extreme input", onZero(give(0, math.MaxInt64)), goodRows, Failed, format2, "a NaN"},
		{"next to the lowest", onZero(give(0, math.MinInt64+1)), goodRows, Passed, format, "no trap"},
		{"diagnostics of a refusal", onZero(give(2, math.MinInt64)), goodRows, Passed, format, "no trap"},
	} {
		t.Run(c.name, func(t *testing.T) {
			test := newTest(t, c.fault, c.rows)
			addRecording(t, test, "too hot.csv", tooHot)
			result, file := run(t, test)
			finding := Classify(file, termsOf(test))
			if finding.Class != c.want || result.Format != c.format || !strings.Contains(result.Text(), c.says) {
				t.Fatalf("got %s in %s, want %s and %q in:\n%s", finding.Class, result.Format, c.want, c.says,
					result.Text())
			}

			found, err := finding.Report.Find(t.Context(), []string{filepath.Dir(test.Recordings[0].Path)})
			check(t, err)
			verdict, detail := finding.Report.Rerun(t.Context(), test.Module, found, read)
			if verdict != receipt.Verified {
				t.Errorf("the rerun is %s: %s", verdict, detail)
			}
			page, err := result.HTML()
			check(t, err)
			if bytes.Contains(page, []byte("Demanded refusals")) != (len(result.Refusals) > 0) {
				t.Errorf("the page does not match the report's refusals:\n%s", page)
			}
			if relabelled := bytes.Replace(file, []byte(format2), []byte(format), 1); c.format == format2 &&
				Classify(relabelled, termsOf(test)).Class != NotAReport {
				t.Error("the report is accepted under the name of the first format")
			}
		})
	}
}

func TestAMisspeltRefusalIsAnError(t *testing.T) {
	for _, rows := range []string{
		"b,200\na,TEMPRATURE\n",
		"b,200\na,temperature\n",
		"b,200\na,not measured\n",
		"b,200\ntoo hot,TEMPRATURE\n",
		"b,200\ntoo hot.csv,malformed input\n",
		"too hot,TEMPRATURE\nb,200\n",
	} {
		test := newTest(t, nil, rows)
		addRecording(t, test, "too hot.csv", tooHot)
		if _, err := test.Run(t.Context()); err == nil || !strings.Contains(err.Error(), `"TEMPERATURE"`) {
			t.Errorf("%q: %v", rows, err)
		}
	}
}

// Release 0.5.0 left these rows out as footers, and the tests passed.
func TestANoteOnARecordingStaysAFooter(t *testing.T) {
	for row, warnings := range map[string]int{
		"too hot.csv,not measured": 1,
		"too hot,OVERHEATED":       1,
		"too hot.csv":              0,
		"checked by,the examiner":  0,
	} {
		test := newTest(t, nil, goodRows+row+"\n")
		addRecording(t, test, "too hot.csv", tooHot)
		result, _ := run(t, test)
		if result.Verdict != Passed || result.Format != format || len(result.Comparison.Warnings) != warnings {
			t.Errorf("%s: %s in %s, with the warnings %q", row, result.Verdict, result.Format,
				result.Comparison.Warnings)
		}
	}
}

func TestAnEditedDemandIsRefuted(t *testing.T) {
	test := newTest(t, nil, "a,100\nb,TEMPERATURE\n")
	for _, result := range []string{"VALID", "TEMPERATURE"} {
		r, _ := run(t, test)
		r.Refusals[0].Verdict = comparison.Pass
		r.Refusals[0].Result = result
		r.Criteria.Refusals = pass
		r.Verdict = Passed
		file, err := r.JSON()
		check(t, err)
		if verdict, detail := verify(t, test, file); verdict != receipt.Refuted {
			t.Errorf("%s: %s: %s", result, verdict, detail)
		}
	}
}

// releasedTest returns a test that only the first format passes. The module gives the lowest int64, and the table's
// last row counts as a footer.
func releasedTest(t *testing.T) *Test {
	test := newTest(t, when(firstChannel, opEqual, 0, give(0, math.MinInt64)), goodRows+"too hot,MALFORMED_INPUT\n")
	addRecording(t, test, "too hot.csv", tooHot)
	return test
}

// Release 0.5.0 wrote the report, from the files of releasedTest.
func TestAReleasedReportKeepsItsRules(t *testing.T) {
	file, err := os.ReadFile("testdata/report-0.5.0.json")
	check(t, err)
	test := releasedTest(t)
	if result, _ := run(t, test); result.Criteria.Extremes != fail || result.Criteria.Refusals != fail {
		t.Errorf("a new test gives %+v", result.Criteria)
	}

	addRecording(t, test, "a.wav", wavtest.PCM(3, 10, 16, 1, 20, 5))
	if verdict, detail := verify(t, test, file); verdict != receipt.Verified {
		t.Errorf("%s: %s", verdict, detail)
	}
	if Classify(file, termsOf(test)).Report.InvalidRun() == "" {
		t.Error("the lowest int64 is not noticed")
	}
}

func TestTheProposedFuelLimitAllowsARerun(t *testing.T) {
	for _, c := range []struct {
		limit, used, want uint64
		note              bool
	}{
		{100_000_000, 1000, 4000, false},
		{extremeFuel, 1000, 4000, false},
		{extremeFuel + 1, 1000, extremeFuel + 1, true},
		{1_000_000_000, 700_000_000, 2_800_000_000, false},
		{2_800_000_000, 2_100_000_000, 8_400_000_000, false},
		{10_000_000_000, 2_100_000_000, 10_000_000_000, true},
	} {
		r := Result{Report: &Report{Verdict: Passed, Setup: Setup{FuelLimit: c.limit},
			Extremes: []Run{{Outcome: measured, Fuel: c.used}}}}
		if got := r.ProposedFuelLimit(); got != c.want || r.ExceedsFuel(got) || (r.FuelNote() != "") != c.note {
			t.Errorf("%+v: got %d and %q", c, got, r.FuelNote())
		}
	}
}

func TestAPassStatesWhatItDoesNotShowAboutLongInputs(t *testing.T) {
	// Fuel is charged for the no-ops, which take no time.
	endless := wasm.Block(opLoop, wasm.Void, bytes.Repeat([]byte{0x01}, 5000), wasm.Idx(opBranch, 0))
	const opAbove = 0x4b
	for _, c := range []struct {
		name      string
		fault     []byte
		exhausted bool
		note      string
	}{
		{"all lengths", nil, false, ""},
		{"padding refused", when(sampleCount, opAbove, gaugeCapacity-3, answer(1)), false, ""},
		{"long inputs refused", when(sampleCount, opAbove, 32, answer(1)), false, "longer than 32 samples"},
		{"long inputs costly", when(sampleCount, opAbove, 32, endless), true, "ran out at 47 samples"},
	} {
		test := newTest(t, c.fault, goodRows)
		result, file := run(t, test)
		if note := result.FuelNote(); !strings.Contains(note, c.note) || (note == "") != (c.note == "") {
			t.Errorf("%s: the note is %q, want %q", c.name, note, c.note)
		}

		finding := Classify(file, termsOf(test))
		if finding.Class != Passed || strings.Contains(finding.Detail, "ran out of fuel") != c.exhausted {
			t.Errorf("%s: %s: %s", c.name, finding.Class, finding.Detail)
		}
	}
}
