package office

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/review/dropfolder"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	check(t, err)
	return string(content)
}

func comparisonReport(verdict, meter string) string {
	return fmt.Sprintf(`<!doctype html><meta name="lacre-comparison" content="%s meter %s"><p>80 km/h`, verdict, meter)
}

var reportLink = regexp.MustCompile(`review/\w+/[0-9a-f]{64}`)

func TestEverySignerSeesTheReport(t *testing.T) {
	inbox := t.TempDir()
	author, signer := start(t, inbox), start(t, inbox)
	author.do(recorded, author.registration("reported").path, "action=sign", "key=0")
	report, now := "<p>a laboratory's certificate", time.Now().UTC()
	stored := filepath.Join(inbox, dropfolder.Reports, digest.Plain([]byte(report)).String())
	draft := author.do("its verdict and its meter were not checked", "form/verified", "meter=reported", "certificate=C/reported-2",
		"from="+now.AddDate(0, 1, 0).Format(time.DateOnly), "until="+now.AddDate(1, 0, 0).Format(time.DateOnly),
		"report@r.html="+report)
	author.do("measurements that are not public", draft.path)
	author.do("Choose whether the other signers", draft.path, "action=save", "key=0")
	author.do("the report is missing", draft.path, "action=save", "key=0", "share=no")
	if _, err := os.Stat(stored); err == nil {
		t.Fatal("the report is in the inbox without consent")
	}
	author.do("Put in the inbox", draft.path, "action=save", "key=0", "share=yes")

	review := signer.firstInInbox()
	link := reportLink.FindString(signer.do("its verdict and its meter were not checked", review.path).body)
	got := signer.do(report, link+"?view")
	for name, want := range map[string]string{"Content-Disposition": "attachment", "X-Content-Type-Options": "nosniff",
		"Content-Security-Policy": "sandbox", "Content-Type": "application/octet-stream"} {
		if !strings.HasPrefix(got.header.Get(name), want) {
			t.Errorf("%s is %q, want %s", name, got.header.Get(name), want)
		}
	}
	for want, change := range map[string]func() error{
		"was altered":  func() error { return os.WriteFile(stored, []byte(comparisonReport("pass", "reported")), 0o600) },
		"is too large": func() error { return os.Truncate(stored, maxReportBytes+1) },
		"is missing":   func() error { return os.Remove(stored) },
	} {
		check(t, os.WriteFile(stored, []byte(report), 0o600))
		check(t, change())
		signer.do("the report "+want, review.path)
		if got := signer.send(signer.newRequest(link)); got.status != 404 {
			t.Errorf("a report that %s is answered with status %d", want, got.status)
		}
	}
	check(t, os.WriteFile(filepath.Join(inbox, "any name.html"), []byte(report), 0o600))
	signer.do(report, link)
}

func TestSuspensionNamesItsReport(t *testing.T) {
	inbox := t.TempDir()
	author, signer := start(t, inbox), start(t, inbox)
	author.do(recorded, author.registration("failing").path, "action=sign", "key=0")
	report := comparisonReport("fail", "failing")
	inconclusive := "report@r=" + comparisonReport("inconclusive", "failing")
	author.do("the comparison was inconclusive", "form/suspend", "meter=failing", inconclusive)
	author.do("inconclusive, so the report cannot support a verification", "form/verified", "meter=failing",
		"certificate=1", "from=x", "until=x", inconclusive)
	attached := "report" + kept + "=" + author.documents.put(&document{name: "r.html", content: []byte(report)})
	author.do("another", "form/suspend", "meter=failing", "report@r="+comparisonReport("fail", "another"))
	author.do("does not support a suspension", "form/suspend", "meter=failing",
		"report@r="+comparisonReport("pass", "failing"))
	author.do("at most 177 bytes", "form/suspend", "meter=failing", attached, "reason="+strings.Repeat("x", 178))
	author.do("Review", "form/suspend", "meter=failing", attached, "reason="+strings.Repeat("x", 177))
	draft := author.do("Review", "form/suspend", "meter=failing", attached, "reason=too fast")
	author.do("Put in the inbox", draft.path, "action=save", "key=0", "share=yes")
	review := signer.do("too fast report sha256:"+digest.Plain([]byte(report)).String(), signer.firstInInbox().path)
	signer.do(report, reportLink.FindString(review.body))
	b, err := batch.Read(author.inboxFiles()[0])
	check(t, err)
	if got := Reports(inbox, b, nil); len(got) != 1 || got[0].Warning != "" {
		t.Errorf("the reports are %+v", got)
	}
}

func TestKeysHaveNamesFromOutsideTheInbox(t *testing.T) {
	e := start(t, t.TempDir())
	private, err := statement.ReadKey(network(t).KeyPath(devnet.NotifiedBody))
	check(t, err)
	key, err := statement.VerifierKey(private.Public())
	check(t, err)
	shown := fmt.Appendf(nil, "public key  %x\n", key.Raw())
	check(t, os.WriteFile(filepath.Join(e.Inbox, "Pedro.txt"), shown, 0o600))
	e.do(">key "+key.ID()[:8]+"..,", e.registration("named").path)
	label := "Maria (key " + key.ID()[:8] + "..)"
	e.KeyNames = map[string]string{key.ID(): label}
	review := e.registration("named")
	if strings.Count(review.body, label) != 2 {
		t.Errorf("want %s as a choice and as a possible signer:\n%s", label, review.body)
	}
	e.do(label, review.path, "action=sign", "key=0", "hold=on")
	if page := e.do(label, "inbox"); strings.Contains(page.body, "Pedro (") {
		t.Error("a key is named after a file in the inbox")
	}
}
