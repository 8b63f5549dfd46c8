package office

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// road registers a meter, and returns a function that lets at least one vehicle pass it.
func (e *examiner) road(id string) (pass func()) {
	e.t.Helper()
	n := network(e.t)
	add := func(ctx context.Context, c approvalv1.ApprovalServiceClient) error {
		return n.AddMeter(ctx, c, id, statement.Ed25519)
	}
	check(e.t, e.Desk.Network.Approver(e.t.Context(), add))
	return func() {
		e.t.Helper()
		passed := errors.New("passed")
		err := n.Drive(e.t.Context(), id, time.Hour, func() error { return passed }, func(error) {})
		if !errors.Is(err, passed) {
			e.t.Fatal(err)
		}
	}
}

// notGreen demands that a page has no green box.
func (e *examiner) notGreen(page answer) answer {
	e.t.Helper()
	if strings.Contains(page.body, "verdict good") || strings.Contains(page.body, "badge good") {
		e.t.Errorf("a refusal is shown in green:\n%s", page.body)
	}
	return page
}

func TestParametersWithTheDefaultTimeSurviveTraffic(t *testing.T) {
	inbox := t.TempDir()
	author, signer := start(t, inbox), start(t, inbox)
	for id, form := range map[string][]string{
		"busy-1": {"form/parameters", "meter=busy-1", "seal=2"},
		"busy-2": {"form/spreadsheet", "change=parameters", "spreadsheet@a.csv=meter;seal\nbusy-2;2\n"},
		"busy-3": {"form/correct-parameters", "meter=busy-3", "spacing=2500", "reason=measured again"},
	} {
		pass := author.road(id)
		pass()
		_, fingerprint := author.saved(author.do("Review", form[0], form[1:]...))
		pass()
		review := signer.firstInInbox()
		signer.do("must be recorded before", review.path)
		signer.do(recorded, review.path, "action=sign", "key=0", "fingerprint="+fingerprint)
	}
}

func TestTheDrafterOfACorrectionDecidesAboutEachNeighbour(t *testing.T) {
	e := start(t, t.TempDir())
	e.do(recorded, e.registration("copied").path, "action=sign", "key=0")
	e.do(recorded, e.do("Review", "form/parameters", "meter=copied", "seal=2").path, "action=sign", "key=0")
	correct := func(want string, decision ...string) answer {
		e.t.Helper()
		return e.do(want, "form/correct-parameters",
			append(decision, "meter=copied", "statement=2", "spacing=2500", "reason=measured again")...)
	}
	correct("Enter 1 in “Statements with the same mistake” or in “Statements in which the value was right”")
	correct("Enter numbers of statements", "also=first")
	correct("this file does not correct it", "keep-statement=1")
	e.do("Tarefas", "tasks?lang=pt-BR")
	correct("Informe 1 em “Declarações com o mesmo erro”")
	e.do("Tasks", "tasks?lang=en")
	review := correct("Review", "also=1")
	if strings.Contains(review.body, "has the same") {
		t.Errorf("a neighbour is left:\n%s", review.body)
	}
	e.do(recorded, review.path, "action=sign", "key=0")
}

func TestOvertakenParametersAreRefusedEarlyAndTheAdviceWorks(t *testing.T) {
	e := start(t, t.TempDir())
	for id, form := range map[string]string{"quiet-1": "form/parameters", "quiet-2": "form/correct-parameters"} {
		pass := e.road(id)
		review := e.do("Review", form, "meter="+id, "spacing=2500", "reason=measured again") // no traffic yet
		pass()
		review = e.notGreen(e.do("OVERLAPPING", review.path, "action=sign", "key=0"))
		if files := e.inboxFiles(); len(files) > 0 || strings.Contains(review.body, `id="sign"`) {
			t.Fatalf("a statement that the ledger refuses can be signed: %q", files)
		}
		review = e.do("Review", review.path, "action=redraft")
		pass()
		e.do(recorded, review.path, "action=sign", "key=0")
	}
}

func TestSignedStatementThatIsRefusedIsNotGreen(t *testing.T) {
	e := start(t, t.TempDir())
	pass := e.road("held-up")
	signed := e.do("Signed", e.do("Review", "form/parameters", "meter=held-up", "seal=2").path, "action=sign", "key=0",
		"hold=on")
	pass()
	e.notGreen(e.do("OVERLAPPING", signed.path, "action=submit"))
	inbox := e.notGreen(e.do("Refused", "inbox"))
	review := e.notGreen(e.do("OVERLAPPING", regexp.MustCompile(`inbox/[0-9a-f]+`).FindString(inbox.body)))
	e.do(recorded, e.do("Review", review.path, "action=redraft").path, "action=sign", "key=0")
	e.do("No statement is waiting", "inbox")
}

func TestTableWhoseTimeHasPassedCanBeDraftedAgain(t *testing.T) {
	e := start(t, t.TempDir())
	review := e.notGreen(e.do("OVERLAPPING", "form/national-table", "from=2020-01-01",
		"table-file@br.json="+read(t, "../../../examples/tables/br.json")))
	e.do("“Effective from”", review.path, "action=redraft")
	review = e.do(`id="sign"`, review.path, "action=redraft", "at="+time.Now().AddDate(0, 1, 0).Format(time.DateOnly))
	e.do("Signed", review.path, "action=sign", "key=0", "hold=on")
}

func TestCorrectionOfAParameterIsOneFile(t *testing.T) {
	e := start(t, t.TempDir())
	e.do(recorded, e.registration("mistyped").path, "action=sign", "key=0")
	e.do(recorded, e.do("Review", "form/parameters", "meter=mistyped", "seal=2").path, "action=sign", "key=0")
	const form, preselected = "form/correct-parameters", `<option value="2" selected>`
	e.do(preselected, form+"?meter=mistyped")
	e.do("not registered", form, "meter=unknown", "spacing=2500", "reason=x")
	e.do(preselected, form, "meter=mistyped", "spacing=2500", "reason=x")
	e.do("Choose one of the options", form, "meter=mistyped", "statement=3", "spacing=2500", "reason=x")
	review := e.do("statement 1 has the same channel_spacing", form, "meter=mistyped", "statement=2", "spacing=2500",
		"reason=tape", "keep-statement=1")
	e.do("Signed", review.path, "action=sign", "key=0", "hold=on")

	b, err := batch.Read(e.inboxFiles()[0])
	if err != nil || len(b) != 2 {
		t.Fatalf("%d statements: %v", len(b), err)
	}
	_, err = e.Desk.SubmitAll(t.Context(), b[:1], false) // an interrupted submission
	check(t, err)
	e.do(recorded, e.firstInInbox().path, "action=submit")
	_, err = e.Desk.SubmitAll(t.Context(), b, false)
	check(t, err)
	life, err := e.Desk.MeterLife(t.Context(), "mistyped")
	if err != nil || len(life.Stated()) != 4 {
		t.Fatalf("want each statement once: %v", err)
	}
}

func TestTheRegisterShowsACorrectionBeforeItsValuesBegin(t *testing.T) {
	e := start(t, t.TempDir())
	e.road("misplaced")() // the new values of an active meter are scheduled
	review := e.do("Review", "form/correct-parameters", "meter=misplaced", "site=Right Road", "reason=mistyped")
	e.do(recorded, review.path, "action=sign", "key=0")

	for _, path := range []string{"?search=Right+Road", "meter/misplaced"} {
		e.do(">Right Road<", path)
		e.do("Data as corrected", path)
	}
	e.do(",Right Road,", "export/register.csv")
}

func TestCorrectionOfAnOldStatementResumesFromTheInbox(t *testing.T) {
	e := start(t, t.TempDir())
	e.do(recorded, e.registration("relaid").path, "action=sign", "key=0")
	e.do(recorded, e.do("Review", "form/parameters", "meter=relaid", "spacing=2300").path, "action=sign", "key=0")
	const form = "form/correct-parameters"
	review := e.do("from its registration until", form, "meter=relaid", "statement=1", "lane=7", "reason=mistyped",
		"keep-statement=2")
	e.do("Signed", review.path, "action=sign", "key=0", "hold=on")

	b, err := batch.Read(e.inboxFiles()[0])
	check(t, err)
	_, err = e.Desk.SubmitAll(t.Context(), b[:2], false) // the doubt and the carrier
	check(t, err)
	e.do(recorded, e.firstInInbox().path, "action=submit")
	e.do("already has these values", form, "meter=relaid", "statement=1", "lane=7", "reason=again")
	e.do("already has these values", form, "meter=relaid", "statement=2", "spacing=2300", "reason=again")

	e.do(recorded, e.do("Review", "form/seal-broken", "meter=relaid").path, "action=sign", "key=0")
	e.do("record a doubt about meter relaid", form, "meter=relaid", "statement=1", "lane=8", "reason=barred")
}
