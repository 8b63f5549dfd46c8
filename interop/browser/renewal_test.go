package browser_test

import (
	"archive/zip"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

const (
	unsettled    = "Not confirmed: the keys that signed this record have been replaced"
	unchallenged = "Genuine, and unchallenged"
	existed      = "This record existed by 1 Jan 2026, 06:00:01 UTC, according to RSA authority (no legal effect)."
)

// vector returns the path of a file from twenty simulated years.
func vector(t *testing.T, name string) string {
	t.Helper()
	file, err := filepath.Abs("../../core/testdata/renewal/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// openIn2046 opens a check page with the clock and the trust bundle of the vectors.
func openIn2046(t *testing.T, address string) *browser.Page {
	t.Helper()
	page := browser.Open(t, address+"?lang=en", browser.Phone)
	page.In("UTC")
	browser.Value[bool](page, `(Date.now = () => Date.parse("2046-01-16T07:00:00Z"), true)`)
	choose(t, page, vector(t, "newest.trust"))
	return page
}

// chooseAuthorities gives the page a file of authorities, and waits for the given state and the repeated check.
func chooseAuthorities(page *browser.Page, file, state string) {
	browser.Value[bool](page, `document.querySelector(".stamps").open = true`)
	page.Do(chromedp.SetUploadFiles(chromedp.CSS("#authorities"), []string{file}, chromedp.NodeReady))
	page.Text("main:has([data-state=" + state + "]) #verdict")
}

func lacks(t *testing.T, page *browser.Page, pattern string) {
	t.Helper()
	if found := regexp.MustCompile("(?i).*(" + pattern + ").*").FindString(page.Text("main")); found != "" {
		t.Errorf("the page says %q", found)
	}
}

func TestCheckNeverCallsAnUnsettledRecordGenuine(t *testing.T) {
	page := openIn2046(t, browser.Network(t).URL+"check/")
	if title := choose(t, page, vector(t, "forged-0-0.zip")); title != unsettled {
		t.Errorf("the verdict is %q", title)
	}
	// No vector has a second outcome, so the test adds one to the verifier's answer.
	browser.Value[bool](page, `(window.judge = lacre.verifier.judge, true)`)
	for _, outcome := range []string{"unknown", "contested", "corrected", "late", "refused", "canary"} {
		browser.Value[bool](page, fmt.Sprintf(`(lacre.verifier.judge = async (...all) => {
			const a = await judge(...all), outcome = %q;
			if (outcome !== "unknown") {
				a.against = [{ id: "meterSealBroken", of: "m-1", record: 9 }];
				Object.assign(a.assessment, { outcome, also: ["unknown"], objections: a.against });
			}
			return a;
		}, true)`, outcome))
		choose(t, page, vector(t, "forged-0-0.zip"))
		for language, want := range map[string]string{"en": unsettled, "pt-BR": "Autenticidade não confirmada"} {
			speak(page, language)
			got := browser.Value[firstScreen](page, readFirstScreen)
			if !strings.Contains(got.Headline+got.Answer, want) || !strings.Contains(got.Answer, "lacre receipt renew") ||
				got.Green || got.Large != "" || got.Bottom > 1 {
				t.Errorf("%s, %s: the first screen has %+v", outcome, language, got)
			}
			lacks(t, page, "genuine|not altered|intact|unnoticed|autêntic|não foi alterad|íntegro")
			page.Text("#compare")
			page.Fits()
			page.Shot("unsettled-" + outcome + "-" + language)
		}
	}
}

func TestCheckDatesARecordWithTheVisitorsAuthorities(t *testing.T) {
	site := browser.Network(t)
	text := browser.Value[string](browser.Open(t, site.URL, browser.Desk), `fetch("check.html").then((a) => a.text())`)
	file := filepath.Join(t.TempDir(), "check.html")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Logf("the single-file page has %d bytes", len(text))
	for name, address := range map[string]string{"served": site.URL + "check/", "offline": "file://" + file} {
		t.Run(name, func(t *testing.T) {
			page := openIn2046(t, address)
			upload(page, []string{vector(t, "all.pem"), vector(t, "2041.zip")})
			has(t, page, unsettled, "The report inside it was not checked", "No authority is trusted")
			lacks(t, page, "existed by")
			if page.Received() >= 3_000_000 {
				t.Errorf("%d bytes came before any authority was chosen, want less than 3 MB", page.Received())
			}
			chooseAuthorities(page, vector(t, "all.pem"), "Used")
			has(t, page, unsettled, existed, "A forgery can be time-stamped too")
			choose(t, page, vector(t, "forged.retirements"))
			has(t, page, unsettled, "the retirements file is not used")
			choose(t, page, vector(t, "retirements"))
			has(t, page, unchallenged, existed, "--authorities all.pem --retirements retirements")
			lacks(t, page, "intact|unnoticed")
			page.Fits()
			page.Shot("stamped-" + name)

			chooseAuthorities(page, vector(t, "cases.json"), "Invalid")
			has(t, page, unsettled, "it has no certificate")
			chooseAuthorities(page, vector(t, "expired.pem"), "Used")
			has(t, page, unsettled, "No valid time stamp of theirs", "the trust in RSA authority (no legal effect) ended")
			page.Do(chromedp.Click(chromedp.CSS("#distrust")))
			page.Text("main:has([data-state=None]) #verdict")
			lacks(t, page, "existed by|expired.pem|the trust in RSA")
			if asked := page.Requests(); name == "offline" && len(asked) > 0 {
				t.Errorf("the file asks for %v", asked)
			}
		})
	}
}

func TestCheckTakesAnUnpackedCaseFile(t *testing.T) {
	archive, err := zip.OpenReader(vector(t, "2046.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir := t.TempDir() + "/"
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}
	page := openIn2046(t, browser.Network(t).URL+"check/")
	upload(page, []string{dir + "README.txt", dir + "bundle", dir + "bundle.register", dir + "bundle.standing"})
	has(t, page, unsettled)
	choose(t, page, dir+"bundle.renewal")
	has(t, page, unchallenged, "a later proof shows that this record is in the real ledger")
	upload(page, []string{dir + "bundle.renewal", dir + "bundle"})
	has(t, page, unknown)
	upload(page, []string{dir + "bundle.renewal", vector(t, "2026.zip")})
	has(t, page, unsettled, "because a case file has its own")
	choose(t, page, vector(t, "cut.zip"))
	has(t, page, "This ZIP archive is damaged")
}

func TestSitePublishesTimeStampsForRenewal(t *testing.T) {
	site := browser.Network(t)
	page := browser.Open(t, site.URL+"ledger/?lang=en", browser.Desk)
	browser.Value[int](page, `setInterval(() => document.querySelector("#timestamp") ||
		document.querySelector(".verdict button")?.click(), 500)`) // until the feeder has its first stamp
	if card := page.Text("#timestamp"); !strings.Contains(card, "Not verified by this site") {
		t.Errorf("the ledger page says %q", card)
	}
	linked := browser.Value[[]string](page, `Promise.all([...document.querySelectorAll("#timestamp a")].map(
		async (a) => (await fetch(a.href)).text()))`) // a missing file is a console error
	if !strings.HasPrefix(linked[0], "lacre/timestamp/v1\n") {
		t.Errorf("the first link leads to %q", linked[0])
	}
	page.Shot("ledger-stamp")

	file := bundle(t, site, "meter-01", "1")
	browser.Lacre(t, "receipt", "renew", file, "--network", site.Dir, "--timestamps", site.URL)
	page.Do(chromedp.Navigate(site.URL + "check/?lang=pt-BR"))
	upload(page, []string{file, file + ".renewal"})
	chooseAuthorities(page, filepath.Join(site.Dir, "authorities.pem"), "Used")
	has(t, page, "Este registro já existia em ", "(no legal effect).")
	page.Screen("stamped-desk")
}
