package browser_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lacre-metrology/lacre/interop/browser"
)

const golden = "../../core/testdata/receipts/" // of another network

// unknown is the headline for a genuine file that is checked without its standing file.
const unknown = "Genuine. Later objections could not be checked"

// bundle gets a measurement's bundle from the network, as the command line saves it.
func bundle(t *testing.T, site *browser.Site, meter, counter string) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), meter+"-"+counter+".bundle")
	browser.Lacre(t, "bundle", "get", meter, counter, "--network", site.Dir, "--out", file)
	return file
}

// choose gives a file to the page, and waits for its verdict.
func choose(t *testing.T, page *browser.Page, file string) (title string) {
	t.Helper()
	file, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	browser.Value[bool](page, `!document.querySelector(".verdict")?.remove()`) // that of the file before
	began := time.Now()
	page.Do(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), []string{file}, chromedp.NodeReady))
	title = page.Text(".verdict h2")
	t.Logf("%s: %q after %v", filepath.Base(file), title, time.Since(began).Round(time.Millisecond))
	return title
}

func has(t *testing.T, page *browser.Page, texts ...string) {
	t.Helper()
	shown := strings.Join(strings.Fields(page.Text("main")), " ")
	for _, text := range texts {
		if !strings.Contains(shown, text) {
			t.Errorf("the page does not say %q:\n%s", text, shown)
		}
	}
}

func TestCheckSaysWhatAFileIsWorth(t *testing.T) {
	site := browser.Network(t)
	road := bundle(t, site, "meter-01", "1")
	content, err := os.ReadFile(road)
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string, content []byte) string {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	flipped := bytes.Clone(content)
	flipped[len(flipped)/2] ^= 1
	receipt := filepath.Join(t.TempDir(), "receipt.tlog")
	browser.Lacre(t, "receipt", "get", "meter-01", "1", "--network", site.Dir, "--out", receipt)
	text, err := os.ReadFile(receipt)
	if err != nil {
		t.Fatal(err)
	}

	page := browser.Open(t, site.URL+"check/?lang=en", browser.Desk)
	for _, c := range []struct {
		name, file, title string
		says              []string
	}{
		{"bundle", road, unknown, []string{"km/h", "got exactly the recorded result", "loop 1", "÷",
			"This browser computed the same result", "What this does not prove"}},
		{"receipt", receipt, unknown, []string{"A receipt has no raw signals"}},
		{"flipped", write("flipped.bundle", flipped), "This record is not genuine", []string{"Do not rely on it"}},
		{"foreign", golden + "measurement.bundle", "This record is not genuine",
			[]string{"Independent organisations certified"}},
		{"energy", bundle(t, site, "charger-1", "1"), unknown, []string{"Wh", "voltage 1", "×"}},
		{"windows", write("windows.tlog", bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))),
			"This record cannot be checked",
			[]string{"A program changed this file"}},
		{"other", write("notes.txt", []byte("nothing")), "This file cannot be checked", nil},
	} {
		if got := choose(t, page, c.file); got != c.title {
			t.Errorf("%s: the verdict is %q, want %q", c.name, got, c.title)
		}
		has(t, page, c.says...)
		page.Shot("check-" + c.name)
	}
	t.Logf("%d bytes came, compressed, in %d requests", page.Received(), len(page.Requests()))
	if page.Received() >= 3_000_000 {
		t.Errorf("%d bytes came, want less than 3 MB", page.Received())
	}
	for _, address := range page.Requests() {
		if strings.Contains(address, "/api/") && !strings.HasSuffix(address, "/api/trust") {
			t.Errorf("a dropped file led to the question %s", address)
		}
	}
}

// A recording that the approved software refused has no value, and the page says why. What the place is called cannot
// turn the text around it.
func TestCheckSaysWhyThereIsNoValue(t *testing.T) {
	site := browser.Network(t)
	browser.Lacre(t, "meter", "keygen", "quay-8", "--network", site.Dir)
	browser.Lacre(t, "meter", "register", "quay-8", "--network", site.Dir, "--key",
		filepath.Join(site.Dir, "keys", "notified-body.pem"), "--site", "Quay \u202e<b>8</b>", "--odd-text")
	browser.Lacre(t, "meter", "simulate", "quay-8", "--network", site.Dir, "--passes", "1", "--seed", "1",
		"--fault", "saturation")
	file := bundle(t, site, "quay-8", "1")
	for name, size := range map[string]browser.Size{"desk": browser.Desk, "phone": browser.Phone} {
		page := browser.Open(t, site.URL+"check/?lang=en", size)
		if title := choose(t, page, file); title != "No value: the signal was too strong for the meter" {
			t.Errorf("the verdict is %q", title)
		}
		has(t, page, "Quay [U+202E]<b>8</b>, lane 1")
		page.Fits()
		page.Shot("check-refused-" + name)
	}
}

// A notice's code in a link works at once, and stands in no address that a server sees.
func TestCheckTakesACode(t *testing.T) {
	site := browser.Network(t)
	var told struct {
		Code string `json:"notice_code"`
	}
	if err := json.Unmarshal([]byte(browser.Lacre(t, "receipt", "code", bundle(t, site, "meter-01", "2"), "--json")), &told); err != nil {
		t.Fatal(err)
	}
	page := browser.Open(t, site.URL+"check/?lang=pt-BR#code="+told.Code, browser.Phone)
	if title := page.Text(".verdict h2"); !strings.HasPrefix(title, "Medição autêntica, sem contestação até ") {
		t.Errorf("the verdict is %q", title)
	}
	has(t, page, "km/h", "Faça a conta", "O que foi conferido", "Que não houve contestação depois de ",
		"As chaves atuais das organizações certificaram um livro que começa com o deste arquivo")
	page.Fits()
	page.Shot("check-code-phone-pt")
	check := told.Code[strings.LastIndex(told.Code, "/")+1:]
	for _, address := range page.Requests() {
		if strings.Contains(address, check) {
			t.Errorf("the code stands in the address %s", address)
		}
	}

	// by keyboard alone, with a code that is wrong
	page.Expect("404")
	wrong := told.Code[:len(told.Code)-1] + "0"
	if wrong == told.Code {
		wrong = told.Code[:len(told.Code)-1] + "1"
	}
	page.Do(chromedp.Navigate(site.URL+"check/?lang=en"), chromedp.WaitReady(chromedp.CSS("input[name=code]")))
	for range 30 {
		page.Do(chromedp.KeyEvent(kb.Tab))
		if browser.Value[string](page, `document.activeElement.getAttribute("name") || ""`) == "code" {
			break
		}
	}
	page.Do(chromedp.KeyEvent(wrong + kb.Enter))
	if title := page.Text(".verdict h2"); !strings.Contains(title, "No measurement has this code") {
		t.Errorf("a wrong code gives %q", title)
	}
	if heard := browser.Value[string](page, `new Promise((resolve) => setTimeout(() =>
		resolve(document.querySelector("[role=status]").textContent)))`); !strings.Contains(heard, "No measurement") {
		t.Errorf("a screen reader hears %q", heard)
	}
	page.Shot("check-wrong-code")
}

func TestCheckComparesAFileWithTodaysLedgerAfterAClick(t *testing.T) {
	site := browser.Network(t)
	page := browser.Open(t, site.URL+"check/?lang=en", browser.Phone)
	asked := func() (n int) {
		for _, address := range page.Requests() {
			n += strings.Count(address, "/api/current")
		}
		return n
	}
	if choose(t, page, bundle(t, site, "meter-01", "1")); asked() != 0 {
		t.Errorf("the page asked before the click: %v", page.Requests())
	}
	page.Fits()
	page.Shot("check-compare-offer")
	page.Do(chromedp.Click(chromedp.CSS("#compare")), chromedp.WaitNotPresent(chromedp.CSS("#compare")),
		chromedp.WaitReady(chromedp.CSS("#verdict")))
	// While the page is still scrolling, the next click can miss its button.
	if y := browser.Value[float64](page, `scrollY`); y != 0 {
		t.Errorf("the verdict appears with the page scrolled by %v pixels", y)
	}
	has(t, page, "certified a ledger that begins with the one in this file", "--today")

	// This server cannot prove anything about another network, and that does not discredit the file.
	choose(t, page, golden+"trust.bundle")
	choose(t, page, golden+"measurement.bundle")
	page.Do(chromedp.Click(chromedp.CSS("#compare")), chromedp.WaitReady(chromedp.CSS(".caveats")))
	has(t, page, unknown, "The server gave no valid proof", "It could not be confirmed that today's ledger")
	if page.Shot("check-compare-unknown"); asked() != 2 {
		t.Errorf("%d requests for a proof, want 2", asked())
	}
}

// The page as one file needs no server: its browser reaches none.
func TestCheckWorksOffline(t *testing.T) {
	site := browser.Network(t)
	served := browser.Open(t, site.URL, browser.Desk)
	text := browser.Value[string](served, `fetch("check.html").then((answer) => answer.text())`)
	file := filepath.Join(t.TempDir(), "check.html")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	page := browser.Open(t, "file://"+file+"?lang=en", browser.Desk)
	if title := choose(t, page, bundle(t, site, "meter-01", "3")); title != unknown {
		t.Errorf("the verdict is %q", title)
	}
	has(t, page, "got exactly the recorded result", "This file does not show that")
	page.Shot("check-offline")
	if asked := page.Requests(); len(asked) > 0 {
		t.Errorf("the file asks for %v", asked)
	}
}

func TestCheckNeverIgnoresATrustBundle(t *testing.T) {
	page := browser.Open(t, browser.Network(t).URL+"check/?lang=en", browser.Desk)
	dir, err := filepath.Abs(golden)
	if err != nil {
		t.Fatal(err)
	}
	files := []string{filepath.Join(dir, "standing.bundle"), filepath.Join(dir, "trust.bundle")}
	page.Do(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), files, chromedp.NodeReady))
	if title := page.Text(".verdict h2"); title != "Nothing was checked" {
		t.Errorf("the verdict is %q", title)
	}
}

// What was stated after the recording stands beside the verdict, in the reader's language. The file is of another
// network, so the reader's own trust bundle judges it.
func TestCheckSaysWhatWasStatedSince(t *testing.T) {
	site := browser.Network(t)
	page := browser.Open(t, site.URL+"check/?lang=pt-BR", browser.Desk)
	if title := choose(t, page, golden+"trust.bundle"); title != "Seu pacote de confiança passa a valer" {
		t.Errorf("a trust bundle gives %q", title)
	}
	title := choose(t, page, golden+"standing.bundle")
	if !strings.HasPrefix(title, "Medição contestada: ") {
		t.Errorf("the verdict is %q", title)
	}
	//nolint:misspell // Portuguese.
	has(t, page, "O medidor m-1 foi suspenso.", "foi revogada", "Motivo declarado: a test")
	page.Shot("check-against-pt")
	page.Print("check-print")
}
