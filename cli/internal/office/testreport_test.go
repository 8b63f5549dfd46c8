package office

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/operate/statement"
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
		"notified-body="+devnet.NotifiedBody, "manufacturer=maker", fmt.Sprintf("manufacturer-public=%x", key.Raw()),
		"policy=2 of institute, operator, university")
}

func TestEverySignerIsAskedAboutABadTestReport(t *testing.T) {
	for _, c := range []struct{ report, english, portuguese string }{
		{simulatedReport("interval", false), "not all criteria were met", "nem todos os critérios"},
		{simulatedReport("energy", true), "the report is about module", "mas a aprovação é para"},
		{comparisonReport("fail", "m"), "reference values failed", "declara reprovação"},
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
		stored := filepath.Join(inbox, reportsFolder, digest.Plain([]byte(c.report)).String())
		check(t, os.Remove(stored))
		early := signer.do("report not available", signer.firstInInbox().path)
		check(t, os.WriteFile(stored, []byte(c.report), 0o600))
		signer.do(c.english, early.path, sign...)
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
