package office

import (
	"fmt"
	"html"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	gaugeFile      = "../../../services/compute/testdata/constant.wasm"
	gaugeRecording = "1,2\n5,7\n3,4\n"
)

// testGauge runs a type test of a module that is not built in, on gaugeRecording in a file "a.csv".
func testGauge(t *testing.T, module string) *labtest.Result {
	t.Helper()
	recording := filepath.Join(t.TempDir(), "a.csv")
	check(t, os.WriteFile(recording, []byte(gaugeRecording), 0o600))
	schema := approval.Schema{Values: []approval.Field{{Name: "pressure", Unit: "hPa"}, {Name: "ripple", Unit: "%"},
		{Name: "sign", Unit: "1"}}}
	test := labtest.Test{Module: []byte(module), Recordings: []labtest.File{labtest.FileAt(recording)},
		Setup: labtest.Setup{Schema: schema, FuelLimit: 1e6, RateMillihertz: 10_000},
		Read:  base.LabReader(io.Discard, false)}
	result, err := test.Run(t.Context())
	check(t, err)
	return result
}

func TestAnApprovalFromAReportIsShownAndThenNamesTheInstallation(t *testing.T) {
	module := read(t, gaugeFile)
	result := testGauge(t, module)
	report, err := result.JSON()
	check(t, err)
	private, err := statement.ReadKey(network(t).KeyPath(devnet.Manufacturer))
	check(t, err)
	key, err := statement.VerifierKey(private.Public())
	check(t, err)
	form := []string{"module-file@gauge.wasm=" + module, "test-report@report.json=" + string(report),
		"notified-body=" + devnet.NotifiedBody, "manufacturer=maker", fmt.Sprintf("manufacturer-public=%x", key.Raw()),
		"policy=2 of institute, operator, university", "disclosure=public"}
	with := func(more ...string) []string { return slices.Concat(form, more) }
	const tested = "recording@a.csv=" + gaugeRecording

	inbox := t.TempDir()
	author := start(t, inbox)
	author.do("choose whether it is public or withheld", "form/approve", slices.Clone(form[:len(form)-1])...)
	author.do(`recording "a.csv" is missing: upload`, "form/approve", form...)
	author.do("a.csv is not the recording that was tested", "form/approve", with("recording@a.csv=1,2\n")...)
	author.do("Recordings are checked only if", "form/approve", with(tested, "fuel-limit=5000", "schema@s.json={}")...)
	author.do("Tarefas", "tasks?lang=pt-BR")
	author.do(`falta a gravação "a.csv"`, "form/approve", form...)
	author.do("a.csv não é a gravação ensaiada", "form/approve", with("recording@a.csv=1,2\n")...)
	edited := strings.Replace(form[1], `"samples": 3,`, `"samples": 30,`, 1)
	author.do("foi repetido com outro resultado", "form/approve",
		slices.Concat([]string{form[0], edited, tested}, form[2:])...)
	draft := author.do("todas as gravações do relatório (1 ao todo)", "form/approve", with(tested)...)
	author.do("Colocada", draft.path, "action=save", "key=0", "share=yes")

	body, err := KeyFile(network(t).KeyPath(devnet.NotifiedBody), true)
	check(t, err)
	maker, err := KeyFile(network(t).KeyPath(devnet.Manufacturer), true)
	check(t, err)
	signer := start(t, inbox, body, maker)
	review := signer.firstInInbox()
	fuel := fmt.Sprint(result.ProposedFuelLimit(), " for one run")
	for _, want := range []string{"pressure, in steps of 1 hPa", fuel, `the report lists the recording "a.csv"`,
		result.Recordings[0].SHA256} {
		if !strings.Contains(html.UnescapeString(review.body), want) {
			t.Errorf("the signer does not see %q", want)
		}
	}
	const install = "lacre module install"
	if strings.Contains(review.body, install) {
		t.Error("the review names the installation before the approval is recorded")
	}

	found, _, err := signer.readInbox()
	check(t, err)
	half := signer.do("Signed", review.path, "action=sign", "key=0", "intended=on",
		"fingerprint="+found[0].Batch.Digest().String())
	done := signer.do(recorded, half.path, "action=sign", "key=1", "intended=on")
	if !strings.Contains(done.body, install) {
		t.Error("the office does not name the installation")
	}
}

func TestAReviewCountsTheRecordingsThatItDoesNotList(t *testing.T) {
	module := read(t, gaugeFile)
	result := testGauge(t, module)
	result.Recordings = slices.Repeat(result.Recordings, 1001)
	report, err := result.JSON()
	check(t, err)
	terms := &approval.Approval{Module: digest.Plain([]byte(module)), Schema: result.Schema, FuelLimit: 1e6}
	findings := drafting.CheckTestReport(report, terms).Findings
	const want = "estas são as primeiras 1000 das 1001 gravações do relatório"
	if got := languages()[1].translate(findings[len(findings)-1]).Text; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
