package standing

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/testseed"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

const python = testneed.Python

func needPython(t *testing.T) {
	t.Helper()
	testshort.StartsProcesses(t)
	testneed.Packages(t, "python3-cryptography")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
}

func TestPythonAgreesOnGeneratedHistories(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	exploreWith(t, anyInstrument, 4, func(tb testing.TB, instrument string, version uint32) (*world, func(bool)) {
		s := serve(tb, instrument, version)
		return s.world, func(last bool) {
			if last {
				s.checkPython()
			}
		}
	})
}

// applyTables is a Python program that judges the result on each line of its input under that line's table.
const applyTables = `
import json, sys
import assessment
for line in sys.stdin:
    case = json.loads(line)
    result = assessment.Result(0, case["values"], case["fields"])
    choice = assessment.Choice() if result.refused() else assessment.apply_table("certified", result, case["table"])
    considered = choice.value and choice.value["considered"] or 0
    print(json.dumps([result.refused(), choice.use, choice.too_uncertain, considered]).replace(" ", ""))
`

// A history takes seconds in Python, so this test gives it many more schemas and results without a ledger.
func TestPythonAgreesOnGeneratedResults(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	d := diceFor(testseed.New(t))
	var cases, want []string
	for range 5000 {
		fields := d.values()
		table := &statement{value: fields[0], deduct: 7000, ppm: d.Int64N(2) * 23_457, stated: d.oneIn(6)}
		o := d.output(fields, 120_000, table)
		a := answer{use: "none"}
		if o.measured() {
			a = answer{use: "certified"}.under(table, o)
		}
		want = append(want, fmt.Sprintf("[%t,%q,%t,%d]", !o.measured(), a.use, a.uncertain, a.considered))

		band := map[string]int64{"up_to": 0, "absolute": table.deduct, "relative_ppm": table.ppm}
		if table.ppm != 0 {
			band["absolute"] = 0
		}
		line, err := json.Marshal(map[string]any{
			"fields": approval.SchemaOf(schema.Definition{Values: fields}).Values, "values": o.numbers,
			"table": map[string]any{"value": table.value.Name, "unit": table.value.Unit, "scale": table.value.Scale,
				"bands": []any{band}, "rounding": recordv1.Rounding_ROUNDING_DOWN, "step": tableStep,
				"error_only_stated": table.stated}})
		if err != nil {
			t.Fatal(err)
		}
		cases = append(cases, string(line))
	}

	cmd := exec.CommandContext(t.Context(), python, "-B", "-X", "utf8", "-c", applyTables)
	cmd.Dir = "../../../examples/verify-py"
	cmd.Stdin = strings.NewReader(strings.Join(cases, "\n"))
	out, err := cmd.CombinedOutput()
	got := strings.Fields(string(out))
	if err != nil || len(got) != len(want) {
		t.Fatalf("%d answers to %d cases: %v\n%s", len(got), len(want), err, out[max(0, len(out)-1000):])
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("%s\nrefused, use, too uncertain and considered: got %s, want %s", cases[i], got[i], want[i])
		}
	}
}

func TestPythonRecalculatesACorrectionOfACorrection(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	s := serve(t, "speed", state.RecordVersion)
	m := s.register("m-1", "km 7", always)
	vehicle := s.pass(m, 2)
	s.replace(m, s.replace(m, vehicle.parameters, 1, "km 7"), 2, "km 7")
	s.agree("the model", vehicle, s.want(vehicle).use, "recalculated")
	s.checkPython()
}

func TestPythonReadsAHistoryWithoutItsCorrection(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	s := serve(t, "interval", state.RecordVersion)
	m := s.register("m-1", "km 7", always)
	s.pass(m, 0)
	s.correct(s.status(m, sealBroken, 0, span{}), nil, span{})
	s.status(m, sealBroken, 0, span{})
	s.checkPython()
}

func TestPythonReliesOnTheLedgerForAnEarlierSuspension(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	s := serve(t, "speed", state.RecordVersion)
	m := s.register("m-1", "km 7", always)
	s.correct(s.status(m, suspend, s.now(), span{}), nil, span{})
	s.agree("the model", nil, s.want(s.pass(m, 2)).outcome, "unchallenged")
	s.checkPython()
}

// A finding is what both verifiers must say about a file.
type finding struct {
	Verdict    string
	Steps      []struct{ Name, Verdict string }
	Assessment struct {
		Outcome    receipt.Outcome
		Also       []receipt.Outcome
		Use        receipt.ValueKind
		Caveats    []receipt.Caveat
		Missing    []string
		AsOf       string
		Objections []struct {
			ID     receipt.ObjectionID
			Record uint64
		}
	}
	Value struct {
		Measured   []int64
		Considered json.Number
	}
	ignored bool // lacre used none of the file's statements
}

// checkPython compares examples/verify-py with "lacre receipt verify" on each measurement's bundle. Every third
// measurement is also compared as a receipt, and as a bundle without its companion files.
func (s *served) checkPython() {
	if len(s.measurements) == 0 {
		return
	}
	s.lacre("trust update")
	module := s.write("module.wasm", s.instrument.Current().Bytes())
	var files []string
	for i, m := range s.measurements {
		name := fmt.Sprint("record-", m.index)
		s.lacre("bundle get %s %d --module %s --out @/%s.bundle", m.meter, m.counter, module, name)
		if files = append(files, s.path(name+".bundle")); i%3 == 0 {
			s.lacre("receipt get %s %d --out @/%s.receipt", m.meter, m.counter, name)
			files = append(files, s.path(name+".receipt"), s.write(name+".alone", s.read(name+".bundle")))
		}
	}
	for i, got := range s.runPython(files) {
		file := files[i]
		want := s.findingOf(file)
		if a := got.Assessment; want.ignored && strings.HasSuffix(file, ".alone") && slices.Contains(a.Also, "unknown") {
			// The bundle lacks a correction that its history depends on. docs/formats.md lets lacre ignore that
			// history, whereas Python still reports its objections.
			want.Assessment, want.Value = a, got.Value
		}
		got.ignored = want.ignored
		s.agree("verify.py "+filepath.Base(file), nil, got, want)
	}
}

// runPython returns what examples/verify-py says about each file.
func (s *served) runPython(files []string, flags ...string) []finding {
	var said bytes.Buffer
	cmd := exec.CommandContext(s.ctx, python, slices.Concat([]string{"-B", "../../../examples/verify-py/verify.py"},
		files, flags, []string{"--trust", s.path("trust"), "--json"})...)
	cmd.Stderr = &said
	out, exit := cmd.Output()
	answers := json.NewDecoder(bytes.NewReader(out))
	findings := make([]finding, len(files))
	for i, file := range files {
		if err := answers.Decode(&findings[i]); err != nil {
			s.TB.Fatalf("verify.py %s: %v, %v\n%s", file, err, exit, &said)
		}
	}
	wantExit := 0
	for _, found := range slices.Backward(findings) { // the first file that is not usable decides
		recomputable := slices.ContainsFunc(found.Steps, func(step struct{ Name, Verdict string }) bool {
			return step.Name == receipt.StepRawVector && step.Verdict == "verified"
		})
		recomputed := slices.Contains(found.Steps, struct{ Name, Verdict string }{receipt.StepReExecution, "verified"})
		switch a := found.Assessment; {
		case a.Outcome == receipt.OutcomeUnknown:
			wantExit = 2
		case a.Use != receipt.CertifiedValue:
			wantExit = 1
		case recomputable && !recomputed:
			wantExit = 2
		}
	}
	s.agree("the exit code of verify.py", nil, cmd.ProcessState.ExitCode(), wantExit)
	return findings
}

// result converts a finding for the comparison with the model.
func (f *finding) result() result {
	found := f.Assessment
	a := receipt.Assessment{Outcome: found.Outcome, Also: found.Also, Use: found.Use, Caveats: found.Caveats,
		Missing: found.Missing}
	for _, o := range found.Objections {
		a.Objections = append(a.Objections, receipt.Objection{ID: o.ID, Record: o.Record})
	}
	r := resultOf(&a, nil)
	if len(f.Value.Measured) > 0 {
		r.value = f.Value.Measured[0]
		r.considered = number(f.Value.Considered.String())
	}
	return r
}

// findingOf returns what lacre says about a file.
func (s *served) findingOf(file string) finding {
	v := one[struct {
		finding
		Summary receipt.Summary
	}](s, "receipt verify %s", file)
	v.ignored = v.Summary.Standing == nil
	measured, considered := v.Summary.Measured, v.Summary.Considered
	switch v.Assessment.Use {
	case receipt.CertifiedValue:
	case receipt.NoValue:
		return v.finding
	case receipt.RecalculatedValue:
		measured, considered = v.Summary.Recalculated.Measured, v.Summary.Recalculated.Considered
	}
	for _, value := range measured {
		v.Value.Measured = append(v.Value.Measured, value.Number)
	}
	if considered.Considered != "" {
		v.Value.Considered = json.Number(fmt.Sprint(number(considered.Considered)))
	}
	return v.finding
}
