package office

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/starter"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/review/dropfolder"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func simulatedReport(module string, held bool) string {
	return fmt.Sprintf(`{"module_sha256":"%x","held":%t,"criteria":[{},{}],`+
		`"campaign":{"config":{"grids":[{}]},"grids":[]}}`, instrument.ModuleNamed(module).Digest, held)
}

// approval drafts the approval of the module "interval", and demands a text on its review page.
func (e *examiner) approval(want, report string) answer {
	e.t.Helper()
	private, err := statement.ReadKey(network(e.t).KeyPath(devnet.Manufacturer))
	check(e.t, err)
	key, err := statement.VerifierKey(private.Public())
	check(e.t, err)
	return e.do(want, "form/approve", "built-in=interval", "test-report@report="+report,
		"manufacturer=maker", fmt.Sprintf("manufacturer-public=%x", key.Raw()))
}

func TestEverySignerIsAskedAboutABadTestReport(t *testing.T) {
	for _, c := range []struct{ report, english, portuguese string }{
		{simulatedReport("energy", true), "the report is about module", "mas a aprovação é para"},
		{"any file", "so it cannot be checked", "não pode ser conferido"},
	} {
		inbox := t.TempDir()
		author := start(t, inbox)
		signer := start(t, inbox)
		draft := author.approval(c.english, c.report)
		author.do("Put in the inbox", draft.path, "action=save", "key=0", "share=yes")
		found, _, err := author.readInbox()
		check(t, err)
		sign := []string{"action=sign", "key=0", "fingerprint=" + found[0].Batch.Digest().String()}
		review := signer.firstInInbox()
		signer.do(c.english, review.path, sign...)

		// The report arrives after the signer has opened the review.
		stored := filepath.Join(inbox, dropfolder.Reports, digest.Plain([]byte(c.report)).String())
		check(t, os.Remove(stored))
		early := signer.do("report not available", signer.firstInInbox().path)
		check(t, os.WriteFile(stored, []byte(c.report), 0o600))
		signer.do(c.english, early.path, append(sign, "intended=on")...)
		if n := countSignedFiles(t, inbox); n != 0 {
			t.Errorf("%s: %d files were signed without an answer", c.english, n)
		}

		signer.do(c.portuguese, review.path+"?lang=pt-BR")
		signer.do(c.portuguese, review.path, append(sign, "intended=on")...)
		if n := countSignedFiles(t, inbox); n != 1 {
			t.Errorf("%s: %d files were signed after the answer, want 1", c.english, n)
		}
	}
}

func TestAModuleThatHasNotPassedIsNotDrafted(t *testing.T) {
	e := start(t, t.TempDir())
	for want, report := range map[string]string{
		"not all criteria were met": simulatedReport("interval", false),
		"reference values failed":   comparisonReport("fail", "m"),
		"the test was inconclusive": comparisonReport("inconclusive", "m"),
	} {
		if got := e.approval(want, report); strings.Contains(got.path, "review") {
			t.Errorf("%s: it was drafted as %s", want, got.path)
		}
	}
	e.do("Tarefas", "tasks?lang=pt-BR")
	e.approval("nem todos os critérios", simulatedReport("interval", false))
	e.approval("só é aprovado depois de passar", simulatedReport("interval", false))
}

func textsOf(c drafting.ReportCheck) []string {
	texts := slices.Clone(c.Findings)
	for _, q := range c.Objections {
		texts = append(texts, q.Text)
	}
	return texts
}

func TestAPassedTestReportNeedsNoAnswer(t *testing.T) {
	e := start(t, t.TempDir())
	const passed = "all 2 criteria were met"
	e.do(passed, e.approval(passed, simulatedReport("interval", true)).path, "action=sign", "key=0")
	if n := countSignedFiles(t, e.Inbox); n != 1 {
		t.Errorf("%d files were signed, want 1", n)
	}
}

func countSignedFiles(t *testing.T, inbox string) int {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(inbox, "*.dsse"))
	check(t, err)
	return len(files)
}

// The findings come from real type tests, so this test fails if one of them is reworded without its phrase.
func TestFindingsOnATypeTestAreInPortuguese(t *testing.T) {
	testneed.Packages(t, "clang-19", "lld-19")
	dir := filepath.Join(t.TempDir(), "pump")
	at := func(name string) string { return filepath.Join(dir, name) }
	check(t, starter.Write(dir, "pump"))
	check(t, exec.Command("sh", "../../../algorithms/abi/build.sh", at("pump.c"), at("pump.wasm")).Run())
	schema, err := typeapproval.ReadSchema(at("schema.json"))
	check(t, err)
	test := labtest.Test{Module: []byte(read(t, at("pump.wasm"))),
		Setup: labtest.Setup{Schema: schema, Parameters: []int64{2500, 20}, FuelLimit: 1e6,
			RateMillihertz: 10_000},
		Recordings: []labtest.File{labtest.FileAt(at("delivery.csv"))},
		Read:       func(string, *labtest.Setup, uint64) ([][]int16, error) { return [][]int16{{200, 200}}, nil }}
	module := digest.Plain(test.Module)
	for permissible, want := range map[string]labtest.Class{"1%": labtest.Passed, "0.1%": labtest.Inconclusive,
		"0.05%": labtest.Failed, "": labtest.AccuracyNotTested} {
		test.Method = labtest.Method{Permissible: permissible, Uncertainty: "0.01%"}
		test.Reference = nil
		if permissible != "" {
			test.Reference = new(labtest.FileAt(at("reference.csv")))
		}
		result, err := test.Run(t.Context())
		check(t, err)
		if result.Verdict != want {
			t.Errorf("within %q, the verdict is %s, want %s", permissible, result.Verdict, want)
		}
		report, err := result.JSON()
		check(t, err)
		for i, terms := range []*approval.Approval{{Module: module, Schema: schema, FuelLimit: 1e6},
			{Module: module, Schema: schema, FuelLimit: 10}, {Module: module}, {Schema: schema}} {
			checked := drafting.CheckTestReport(report, terms)
			if sound := i == 0 && want == labtest.Passed; sound != (len(checked.Objections) == 0) {
				t.Errorf("%s, approval %d: the objections are %q", want, i, checked.Objections)
			}
			unsuccessful := i < 3 && (want == labtest.Failed || want == labtest.Inconclusive)
			refuses := func(q statement.Question) bool { return q.Answer == drafting.FailedTest }
			if slices.ContainsFunc(checked.Objections, refuses) != unsuccessful {
				t.Errorf("%s, approval %d: got %+v, want a failed test %t", want, i, checked.Objections, unsuccessful)
			}
			for _, text := range textsOf(checked) {
				if languages()[1].translate("type test of pump 1.0.0: " + text).English {
					t.Errorf("in English: %s", text)
				}
			}
		}
	}
}

func TestFindingsOnASchemaAreInPortuguese(t *testing.T) {
	for _, field := range []approval.Field{{Name: "volume_expanded_uncertainty", Unit: "%"},
		{Name: "mass_expanded_uncertainty", Unit: "L"}, {Name: "uncertainty", Unit: "L"},
		{Name: "begun_at", Unit: "s since 1970"}, {Name: "begun_at", Unit: "s since 1970", Scale: -3}} {
		terms := &approval.Approval{Schema: approval.Schema{Values: []approval.Field{{Name: "volume", Unit: "L"}, field}}}
		objections := drafting.CheckTestReport(nil, terms).Objections
		text := objections[len(objections)-1].Text
		if !strings.Contains(text, field.Name) || languages()[1].translate("type test of pump 1.0.0: "+text).English {
			t.Errorf("%+v: %s", field, text)
		}
	}
}

func TestFindingsOnRefusalsValuesAndRerunsAreInPortuguese(t *testing.T) {
	schema := approval.Schema{Values: []approval.Field{{Name: "volume", Unit: "L"}}}
	run := labtest.Run{Name: "a.csv", Outcome: "measured", Values: []int64{math.MinInt64}}
	report := labtest.Report{Format: "lacre-type-test/2", Verdict: labtest.Passed, Module: digest.Zero.String(),
		Criteria: labtest.Criteria{Accuracy: "pass", Refusals: "pass", Recordings: "pass", Schema: "pass",
			Extremes: "pass", Engines: "not_compared"},
		Setup:      labtest.Setup{Schema: schema, FuelLimit: 1e9},
		Accuracy:   &labtest.Accuracy{Points: []comparison.Point{{Verdict: comparison.Pass}}},
		Refusals:   []comparison.Demand{{Verdict: comparison.Pass}},
		Recordings: []labtest.Recording{{Run: run}},
		Extremes:   []labtest.Run{run, {Outcome: "out_of_fuel", Samples: 9, RateMillihertz: 1000}}}
	file, err := report.JSON()
	check(t, err)

	checked := drafting.CheckTestReport(file, &approval.Approval{Schema: schema, FuelLimit: 1000})
	if len(checked.Objections) != 3 || !strings.Contains(checked.Findings[0], "every demanded refusal") {
		t.Errorf("got %q", checked)
	}
	for _, text := range textsOf(checked) {
		if languages()[1].translate("type test of pump 1.0.0: " + text).English {
			t.Errorf("in English: %s", text)
		}
	}
}
