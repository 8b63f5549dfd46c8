package browser_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/csv"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

const officePassphrase = "a passphrase for the test"

// An inspector is a browser with an office of its own.
type inspector struct {
	*browser.Page
	t       *testing.T
	root    string
	stop    func()
	printed string   // what the office printed before "ready"
	entered []string // the values of all forms so far
}

func openOffice(t *testing.T, arguments ...string) *inspector {
	t.Helper()
	printed, stop := browser.Start(t, append([]string{"office"}, arguments...)...)
	page := browser.Open(t, regexp.MustCompile(`http://\S+`).FindString(printed), browser.Desk)
	page.Expect("status of 422") // a form with faults
	page.Await(`document.querySelector("#matching")`)
	root := browser.Value[string](page, `location.href`)
	return &inspector{Page: page, t: t, root: root, stop: stop, printed: printed}
}

func (i *inspector) visit(path string) {
	i.t.Helper()
	i.Do(chromedp.Navigate(i.root + path))
}

func (i *inspector) press(selector string) {
	i.t.Helper()
	if !browser.Value[bool](i.Page, fmt.Sprintf(`!!document.querySelector(%q)`, selector)) {
		i.t.Fatalf("no %s on the page:\n%s", selector, i.Text("main"))
	}
	i.Leave(chromedp.Click(chromedp.CSS(selector)))
}

// fill enters values, given as NAME=VALUE. A value that begins with @ is a file.
func (i *inspector) fill(values ...string) {
	i.t.Helper()
	for _, v := range values {
		name, value, _ := strings.Cut(v, "=")
		if file, ok := strings.CutPrefix(value, "@"); ok {
			i.Do(chromedp.SetUploadFiles(chromedp.CSS("#"+name), []string{file}, chromedp.NodeReady))
			continue
		}
		i.entered = append(i.entered, value)
		browser.Value[string](i.Page, fmt.Sprintf(`document.getElementById(%q).value = %q`, name, value))
	}
}

// noDelay fills in a speed meter's channel_delay, whose field is named by a digest of its name and unit.
var noDelay = fmt.Sprintf("parameter-%x=0", sha256.Sum256([]byte("channel_delay\x00us")))

// draft fills in a form and sends it.
func (i *inspector) draft(form string, values ...string) {
	i.t.Helper()
	i.visit("form/" + form)
	i.fill(values...)
	i.press("#go")
}

func (i *inspector) reads(selector string, wanted ...string) {
	i.t.Helper()
	text := browser.Value[string](i.Page, fmt.Sprintf(
		`[...document.querySelectorAll(%q)].map((e) => e.innerText).join("\n")`, selector))
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			i.t.Fatalf("no %q in %s of the page:\n%s", want, selector, i.Text("main"))
		}
	}
}

func (i *inspector) look(name string) {
	i.t.Helper()
	if found := i.Inaccessible(i.entered); len(found) > 0 {
		i.t.Errorf("%s: %q", name, found)
	}
	i.Fits()
	i.Shot("office-" + name + "-" + browser.Value[string](i.Page, `document.documentElement.lang`))
}

// lookTwice checks the page in both languages.
func (i *inspector) lookTwice(name string) {
	i.t.Helper()
	for range 2 {
		i.look(name)
		i.press("#language")
	}
}

// sign signs with the keyboard alone: Enter in the passphrase's field.
func (i *inspector) sign() {
	i.t.Helper()
	i.reads("#sign", "Sign")
	i.Leave(chromedp.SendKeys(chromedp.CSS("#passphrase"), officePassphrase+"\r"))
}

// countersign signs the only statement in the inbox.
func (i *inspector) countersign(fingerprint string) {
	i.t.Helper()
	i.visit("inbox")
	i.press("#waiting a")
	i.fill("fingerprint=" + fingerprint)
	i.sign()
}

// officeNetwork starts a network, which is empty unless the flags say otherwise, and returns its directory.
func officeNetwork(t *testing.T, flags ...string) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "lacre-office-test-") // the network outlives the test
	if err != nil {
		t.Fatal(err)
	}
	browser.RemoveAtEnd(dir)
	network := filepath.Join(dir, "network")
	printed, _ := browser.Start(t, append([]string{"dev", "--network", network}, flags...)...)
	if !strings.Contains(printed, "lacre office --network") {
		t.Errorf("lacre dev does not say how to open the office:\n%s", printed)
	}
	return network
}

func TestOfficeForms(t *testing.T) {
	i := openOffice(t, "--network", officeNetwork(t))
	i.visit("tasks")
	i.lookTwice("tasks")
	forms := browser.Value[[]string](i.Page, `[...document.querySelectorAll("main a")].map((a) => a.href)`)
	for _, form := range forms {
		i.Do(chromedp.Navigate(form))
		i.lookTwice("form-" + filepath.Base(form))
	}
}

// An examiner registers a meter with the keyboard and in usual units, and then opens the forms that change it.
func TestOfficeRegistration(t *testing.T) {
	network := officeNetwork(t, "--ready", "--every", "0")
	browser.Lacre(t, "meter", "keygen", "km-41", "--network", network)
	i := openOffice(t, "--network", network, "--key", filepath.Join(network, "keys", "notified-body.pem"))
	isOpen := func() bool { return browser.Value[bool](i.Page, `document.querySelector("#section-rare").open`) }
	maxSpeed := fmt.Sprintf("parameter-%x", sha256.Sum256([]byte("max_speed\x00mm/s")))

	i.visit("form/register")
	i.reads("label", "Loop spacing (mm) (required)")
	if isOpen() {
		t.Error("the rarely changed parameters are not folded away")
	}
	i.Tabs()
	i.lookTwice("registration")
	i.Do(chromedp.EmulateViewport(browser.Phone.Width, browser.Phone.Height))
	i.lookTwice("registration-phone")
	i.Do(chromedp.EmulateViewport(browser.Desk.Width, browser.Desk.Height))

	i.press("#language")
	i.fill("meter=km-41", "site=km 41", "spacing=1,8 m", "rate=10 kHz", noDelay, "certificate=K-1",
		"until="+time.Now().AddDate(1, 0, 0).Format(time.DateOnly))
	i.Do(chromedp.Focus(chromedp.CSS("#section-rare summary")), chromedp.KeyEvent("\r"))
	i.Leave(chromedp.SendKeys(chromedp.CSS("#"+maxSpeed), "200 km/h\r"))
	i.reads("#section-rare .fault", "200 km/h", "200,0016 km/h")
	i.look("registration-inexact")
	i.press("#go")
	i.reads(".changes", "200,0016 km/h", "1,8 m")
	i.look("registration-review")
	i.press("#sign")

	for _, form := range []string{"parameters", "correct-parameters"} {
		i.visit("form/" + form + "?meter=km-41&lang=en")
		i.reads(".empty", "it stays 1800 mm", "it stays 200.0016 km/h")
		i.lookTwice("registered-" + form)
	}
}

func TestOfficePageSendsNoPassphraseToAnotherServer(t *testing.T) {
	i := openOffice(t, "--network", officeNetwork(t), "--signer", "false")
	table, err := filepath.Abs("../../examples/tables/br.json")
	if err != nil {
		t.Fatal(err)
	}
	i.draft("national-table", "table-file=@"+table, "from="+time.Now().UTC().AddDate(0, 1, 0).Format(time.DateOnly))
	address := browser.Value[string](i.Page, `location.host`)
	i.stop()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	var asked atomic.Bool
	other := &httptest.Server{Listener: listener, Config: &http.Server{ReadHeaderTimeout: time.Minute,
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			asked.Store(true)
			if r.Method != http.MethodGet || r.URL.RawQuery != "" {
				t.Errorf("the other server received %s %s", r.Method, r.URL)
			}
		})}}
	other.Start()
	defer other.Close()
	i.Do(chromedp.SendKeys(chromedp.CSS("#passphrase"), officePassphrase+"\r"))
	i.Await(`!document.forms.length`)
	i.reads("#stopped", "your passphrase was not sent")
	i.Shot("office-stopped")
	if !asked.Load() {
		t.Error("the page did not reach the other server")
	}
}

// A longer year than TestOfficeTutorial's, with two inspectors and in both languages. The command line is used only
// for what the notified body does not do: founding the network, installing the software and measuring.
func TestOfficeYear(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	network, inbox := officeNetwork(t), filepath.Join(dir, "inbox")
	lacre := func(arguments ...string) string {
		t.Helper()
		return browser.Lacre(t, append(arguments, "--network", network)...)
	}
	keys := twoInspectors(t, dir, network, write("passphrase", officePassphrase))
	first := openOffice(t, "--network", network, "--inbox", inbox, "--key", keys[0])
	second := openOffice(t, "--network", network, "--inbox", inbox, "--key", keys[1])
	both := func() {
		t.Helper()
		first.sign()
		first.reads("#state", "1 missing")
		second.countersign(first.Text("#own-fingerprint"))
		second.reads("#state", "Recorded on the ledger")
	}
	day := func(months int) string { return time.Now().UTC().AddDate(0, months, 0).Format(time.DateOnly) }

	t.Log("the type test and the approval, which the manufacturer signs offline")
	first.draft("type-test", "built-in=speed")
	first.reads("#verdict", "Passed")
	first.lookTwice("type-test")
	first.press(`[id="link.approve"]`)
	first.press("#go")
	first.lookTwice("review-approval")
	first.sign()
	fingerprint := first.Text("#own-fingerprint")
	files, err := filepath.Glob(filepath.Join(inbox, "*.dsse"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the inbox has %q: %v", files, err)
	}
	if shown := browser.Lacre(t, "statement", "show", files[0]); !strings.Contains(shown, fingerprint) {
		t.Errorf("the command line does not show the fingerprint %s:\n%s", fingerprint, shown)
	}
	approval, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	manufacturer := filepath.Join(network, "keys", "example-manufacturer.pem")
	lacre("statement", "sign", files[0], "--key", manufacturer, "--fingerprint", fingerprint,
		"--out", filepath.Join(inbox, "manufacturer.dsse"))
	write("inbox/agenda.txt", "not a statement")
	second.visit("inbox")
	second.lookTwice("inbox")
	second.countersign(strings.Repeat("12345 ", 8))
	second.reads("#faults", "not the fingerprint")
	second.look("wrong-fingerprint")
	second.countersign(fingerprint)
	second.reads("#state", "Recorded on the ledger")
	second.lookTwice("recorded")
	lacre("module", "install", "speed")
	first.visit("approvals")
	first.lookTwice("approvals")
	module := first.Text("dd code")

	t.Log("a national table, and a meter that is compared with a reference")
	table, err := filepath.Abs("../../examples/tables/br.json")
	if err != nil {
		t.Fatal(err)
	}
	first.draft("national-table", "table-file=@"+table, "from="+day(1))
	first.lookTwice("review-table")
	both()
	lacre("meter", "keygen", "km-41")
	first.draft("register", "meter=km-41", "rate=fast")
	first.reads("#faults", "Certificate: This is required")
	first.look("form-faults")
	if focus := browser.Value[string](first.Page, `document.activeElement.id`); focus != "faults" {
		t.Errorf("the focus is on %q, not on the summary of faults", focus)
	}
	first.Tabs()
	first.fill("model=LX 2", "site=km 41", "seal=4711", "table=br", "rate=1000", "channels=2", "spacing=2000",
		noDelay, "certificate=K-1", "from="+day(0), "until="+day(2))
	first.press("#go")
	first.lookTwice("review-registration")
	both()
	lacre("meter", "simulate", "km-41", "--passes", "3", "--value", "80", "--seed", "1")
	first.draft("compare", "meter=km-41", "uncertainty=0.3 km/h", "permissible=3 km/h",
		"reference=@"+write("radar.csv", "counter,reference (km/h)\n1,80.1\n2,79.8\n3,80.0\n"))
	first.reads("#verdict", "Passed")
	first.lookTwice("comparison")
	comparison := browser.Value[string](first.Page, `location.href`)
	report := fetched(t, browser.Value[string](first.Page, `document.getElementById("link.save").href`))
	first.press(`[id="link.view"]`)
	first.Shot("office-report")
	first.Do(chromedp.Navigate(comparison))
	first.press(`[id="link.verify"]`)
	first.fill("certificate=K-2", "from="+day(1), "until="+day(13))
	first.press("#go")
	first.reads(".changes", fmt.Sprintf("%x", sha256.Sum256([]byte(report))))
	first.lookTwice("review-verification")
	first.fill("share=yes")
	first.sign()
	second.visit("inbox")
	second.press("#waiting a")
	if fetched(t, browser.Value[string](second.Page, `document.querySelector("#reports a").href`)) != report {
		t.Error("the second signer gets another report")
	}
	second.lookTwice("report-of-verification")
	second.countersign(first.Text("#own-fingerprint"))
	second.reads("#state", "Recorded on the ledger")

	t.Log("new parameters, which a suspension overtakes")
	first.draft("parameters", "meter=km-41", "seal=4712", "spacing=2010", "reason=loops replaced")
	first.reads(".changes del", "4711")
	first.reads(".changes ins", "4712")
	first.lookTwice("review-parameters")
	first.Tabs()
	overtaken := browser.Value[string](first.Page, `location.href`)
	first.draft("suspend", "meter=km-41", "reason=under examination")
	both()
	first.Do(chromedp.Navigate(overtaken))
	first.press("#save")
	first.visit("inbox")
	first.press("#waiting a")
	first.reads("#state", "Overtaken")
	first.lookTwice("overtaken")
	first.press("#redraft")
	first.sign()
	first.lookTwice("signed")
	fingerprint = first.Text("#own-fingerprint")
	second.visit("inbox")
	second.press("#waiting a")
	second.lookTwice("countersign")
	second.Tabs()
	second.countersign(fingerprint)
	second.reads("#state", "Recorded on the ledger")
	first.draft("resume", "meter=km-41")
	both()

	t.Log("a wrong spacing is corrected while vehicles pass")
	lacre("meter", "keygen", "km-42")
	first.draft("register", "meter=km-42", "site=km 42", "seal=4721", "rate=1000", "channels=2", "spacing=2000",
		noDelay, "certificate=L-1", "from="+day(0), "until="+day(12))
	both()
	lacre("meter", "simulate", "km-42", "--passes", "1", "--seed", "1")
	first.draft("correct-parameters", "meter=km-42", "spacing=2500", "reason=measured again")
	first.lookTwice("review-corrected-parameters")
	lacre("meter", "simulate", "km-42", "--passes", "1", "--seed", "2")
	both()

	t.Log("sixty meters from a spreadsheet with faults")
	meters := "Meter;Site;Seal No.;Spacing (mm);Rate (Hz);Certificate no.;Valid from;Valid until;" +
		"Public key;Channel delay\n"
	for n := 1; n <= 60; n++ {
		seed := sha256.Sum256([]byte{byte(n)})
		meters += fmt.Sprintf("BR-%d;BR-101 km %d;47%d;2500;1000;C/%d;%s;%s;%x;0\n", n, n, n, n, day(0), day(2),
			ed25519.NewKeyFromSeed(seed[:]).Public())
	}
	faulty := strings.NewReplacer(";473;2500;", ";473;2.500;", ";C/12;", ";;", "BR-20;", "BR-19;").Replace(meters)
	first.draft("spreadsheet", "change=register", "spreadsheet=@"+write("meters.csv", faulty))
	first.reads("td.wrong", "2.500", "This is required", "BR-19")
	first.reads("#faults a", "Cell D4", "Cell F13", "Cell A21")
	for range 2 {
		first.look("spreadsheet-faults")
		first.press("#language")
		first.draft("spreadsheet", "change=register", "spreadsheet=@"+filepath.Join(dir, "meters.csv"))
	}
	first.fill("spreadsheet=@" + write("meters.csv", meters))
	first.press("#go")
	first.lookTwice("review-batch")
	first.press("[rel=next]")
	first.reads(".each", "Meter br-60")
	both()

	t.Log("a seal reported for the wrong meter, a re-sealing, and a doubt")
	first.draft("seal-broken", "meter=br-7", "reason=found open")
	both()
	first.visit("?standing=barred")
	first.reads("main", "Meters: 1 of 62", "br-7")
	first.press("tbody a")
	first.press(`a[href$="statement=2"]`)
	first.fill("reason=it was the seal of br-17")
	first.press("#go")
	first.lookTwice("review-correction")
	both()
	first.draft("seal-broken", "meter=br-17", "last-intact="+day(0), "reason=found open")
	both()
	first.visit("?search=km+1")
	first.lookTwice("register")
	first.Tabs()
	first.draft("resealed", "meter=br-17", "seal=5017", "certificate=C/517", "until="+day(12))
	first.lookTwice("review-resealing")
	both()
	first.visit("?standing=in+service")
	first.reads("#matching", "62 of 62")
	first.draft("doubt", "meter=km-41", "from="+day(-1), "reason=the road is examined")
	first.lookTwice("review-doubt")
	both()
	first.visit("meter/km-41")
	first.reads("main", "4712", "In doubt", "the road is examined")
	first.lookTwice("meter")

	t.Log("what expires soon is exported, edited and uploaded")
	first.visit("")
	first.press("#soon")
	exported := fetched(t, browser.Value[string](first.Page, `document.getElementById("csv").href`))
	rows, err := csv.NewReader(strings.NewReader(exported)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	rows = slices.DeleteFunc(rows, func(row []string) bool { return row[0] == "km-41" }) // it is renewed already
	for n, row := range rows[1:] {
		row[2], row[3], row[4] = fmt.Sprint("D/", n), day(1), day(13)
	}
	var edited strings.Builder
	if err := csv.NewWriter(&edited).WriteAll(rows); err != nil {
		t.Fatal(err)
	}
	first.draft("spreadsheet", "change=verified", "spreadsheet=@"+write("renewals.csv", edited.String()))
	first.reads("#changes", "all 59 statements")
	first.lookTwice("review-renewals")
	both()

	t.Log("a new version is tested, tried on a recording and approved")
	browser.Lacre(t, "module", "export", filepath.Join(dir, "speed.wasm"))
	wasm, err := os.ReadFile(filepath.Join(dir, "speed.wasm"))
	if err != nil {
		t.Fatal(err)
	}
	next := write("next.wasm", strings.Replace(string(wasm), "3.0.0", "3.0.1", 1))
	recording, err := filepath.Abs("../../meter/testdata/example.csv")
	if err != nil {
		t.Fatal(err)
	}
	first.draft("compare-recordings", "recordings=@"+recording, "built-in=speed", "rate=1000", "table-file=@"+table,
		"parameters=channel_spacing=2 m", "uncertainty=0.1 km/h",
		"reference=@"+write("bench.csv", "file,reference (km/h)\nexample.csv,72\nlost.csv,50\n"))
	first.reads("tbody", "Passed", "Unpaired")
	first.lookTwice("recordings")
	first.press("#language")
	first.reads("main", "Inconclusivo", "Valores de referência: 2. Aprovados: 1", "nenhuma medição tem este nome", "0,1")
	first.press("#language")
	first.draft("type-test", "module-file=@"+next)
	first.press(`[id="link.approve"]`)
	first.fill("schema=@"+write("first.dsse", string(approval)), "fuel-limit=100000000", "disclosure=public")
	first.press("#go")
	first.reads(".changes", "speed 3.0.1")
	first.sign()
	fingerprint = first.Text("#own-fingerprint")
	second.countersign(fingerprint)
	maker := openOffice(t, "--network", network, "--inbox", inbox, "--key", manufacturer)
	maker.visit("inbox")
	maker.press("#waiting a")
	maker.fill("fingerprint="+fingerprint, "module-file=@"+next)
	maker.press("#sign")
	maker.reads("#state", "Recorded on the ledger")

	t.Log("the old version is withdrawn")
	first.draft("module-status", "module="+module, "change=withdraw", "reason=wrong below 20 km/h")
	first.reads(".changes", "speed 3.0.0, "+module)
	first.lookTwice("review-withdrawal")
	both()
	first.draft("affected", "module="+module)
	first.reads("tbody", "km-41", "Contested", "wrong below 20 km/h")
	first.lookTwice("affected")
	second.visit("inbox")
	second.reads("main", "No statement is waiting")
	second.Expect("status of 404")
	second.visit("review/forgotten")
	second.lookTwice("error")
	second.Do(chromedp.EmulateViewport(browser.Phone.Width, browser.Phone.Height))
	second.visit("?search=km+2")
	second.look("register-phone")
}

// twoInspectors gives the notified body two encrypted keys, which must both sign, and returns their files.
func twoInspectors(t *testing.T, dir, network, passphrase string) (keys []string) {
	t.Helper()
	change, signed := filepath.Join(dir, "body.json"), filepath.Join(dir, "body.dsse")
	sign := []string{"statement", "sign", change, "--network", network, "--passphrase-file", passphrase, "--out", signed}
	var public []string
	for _, name := range []string{"inspector-1.pem", "inspector-2.pem"} {
		key := filepath.Join(dir, name)
		// Unlike a key from "lacre key new --encrypt", this one does not take a second to open at each signature.
		out, err := exec.CommandContext(t.Context(), "openssl", "genpkey", "-algorithm", "ed25519", "-aes256",
			"-pass", "file:"+passphrase, "-out", key).CombinedOutput()
		if err != nil {
			t.Fatalf("openssl: %v\n%s", err, out)
		}
		made := browser.Lacre(t, "key", "show", key, "--passphrase-file", passphrase)
		public = append(public, regexp.MustCompile(`public key +(\w+)`).FindStringSubmatch(made)[1])
		keys, sign = append(keys, key), append(sign, "--key", key)
	}
	browser.Lacre(t, "network", "change", "draft", "--network", network, "--out", change,
		"--notified-body", "notified-body@authority="+strings.Join(public, ",")+":2")
	for _, organisation := range []string{"authority", "institute", "university"} {
		sign = append(sign, "--key", filepath.Join(network, "keys", organisation+".pem"))
	}
	digest := strings.TrimSpace(browser.Lacre(t, "statement", "show", change, "--digest"))
	browser.Lacre(t, append(sign, "--digest", digest)...)
	browser.Lacre(t, "statement", "submit", signed, "--network", network)
	browser.Lacre(t, "trust", "update", "--network", network)
	return keys
}

// fetched returns what a link of the office downloads.
func fetched(t *testing.T, link string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, link, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := new(http.Transport).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %v\n%s", response.Status, err, content)
	}
	return string(content)
}
