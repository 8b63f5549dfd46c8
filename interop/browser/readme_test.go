package browser_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

var update = flag.Bool("update", false, "write docs/check.png and the text that it shows")

// varying matches what differs between runs: dates with their times of day, and how many replicas signed the block.
var varying = regexp.MustCompile(`\d+ [A-Z][a-z]+ \d{4}(, \d\d:\d\d(:\d\d)?)?|\d of 4`)

// The README's picture shows the first vehicle of `lacre dev --ready`, which is the same in every network. Pixels
// depend on the fonts and the date, so the test compares the text that the page had when the picture was taken.
func TestPictureOfTheREADME(t *testing.T) {
	const pictureFile, textFile = "../../docs/check.png", "testdata/check.txt"
	site := &browser.Site{Dir: filepath.Join(t.TempDir(), "network")} // other tests change the shared network
	started, stop := browser.Start(t, "dev", "--ready", "--network", site.Dir)
	t.Cleanup(stop)
	site.URL = regexp.MustCompile(`web site (\S+)`).FindStringSubmatch(started)[1]
	var notice struct {
		Code string `json:"notice_code"`
	}
	printed := browser.Lacre(t, "receipt", "code", bundle(t, site, "road", "1"), "--json")
	if err := json.Unmarshal([]byte(printed), &notice); err != nil {
		t.Fatal(err)
	}
	page := browser.Open(t, site.URL+"check/?lang=en#code="+notice.Code, browser.Desk)
	page.In("UTC")
	page.Text(".verdict h2") // waits for the verdict
	if shown := page.Text("main"); !strings.Contains(shown, "Calculate it by hand") {
		t.Fatalf("the page shows no signals:\n%s", shown)
	}
	const signals = ".card:has(.sum)" // the last card in the picture
	text := page.Text("#verdict") + "\n" + page.Text(signals)
	text = varying.ReplaceAllString(strings.ReplaceAll(text, "\n\n", "\n"), "...") + "\n"

	if *update {
		height := browser.Value[int64](page,
			`Math.ceil(document.querySelector("`+signals+`").getBoundingClientRect().bottom + scrollY) + 10`)
		page.Do(chromedp.EmulateViewport(browser.Desk.Width, height),
			chromedp.Evaluate[chromedp.Void](`document.activeElement.blur(); scrollTo(0, 0)`))
		if err := os.WriteFile(pictureFile, browser.Get(page, chromedp.CaptureScreenshot()), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(textFile, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	pictured, err := os.ReadFile(textFile)
	if err != nil {
		t.Fatal(err)
	}
	if text != string(pictured) {
		t.Errorf("docs/check.png is stale: run make browser TESTFLAGS='-run PictureOfTheREADME -update', and check "+
			"its description in the README.\nThe picture shows:\n%s\nThe page shows:\n%s", pictured, text)
	}
}
