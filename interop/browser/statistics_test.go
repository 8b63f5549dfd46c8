package browser_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// counted waits until the network's daily files have a measurement, and gives the day.
const counted = `(async () => {
	for (;;) {
		const index = await (await fetch("../daily/index.json")).json(), day = (index.provisional || [])[0];
		if (day && (await (await fetch("../daily/provisional/" + day + "/summary.json")).json()).totals.measured >= 5) {
			return day;
		}
		await new Promise((wait) => setTimeout(wait, 200));
	}
})()`

// What a meter measured today stands on the statistics page, whose cost does not grow with the days.
func TestStatistics(t *testing.T) {
	site := browser.Network(t)
	day := browser.Value[string](browser.Open(t, site.URL+"statistics/?lang=en", browser.Phone), counted)

	page := browser.Open(t, site.URL+"statistics/?lang=en&day="+day, browser.Desk) // another may have begun
	page.Do(chromedp.WaitVisible(chromedp.CSS("#values .chart svg")))
	if text := page.Text(".standing"); !strings.Contains(text, "Not final") {
		t.Errorf("%s stands as %q", day, text)
	}
	// Every tenth vehicle at the meter "road" is faulty, which is the threshold for an outlier. So that meter stands
	// out, for its refusals only, if the module also refuses one of its random good vehicles. Other tests correct
	// meters at other sites.
	road := browser.Open(t, site.URL+"statistics/?lang=en&site=road&day="+day, browser.Desk)
	verdict := road.Text(".verdict")
	refusals := strings.Contains(verdict, "simulated road") && strings.Contains(verdict, "The meter refused")
	if text := page.Text("main"); !strings.Contains(text, "road") ||
		!strings.Contains(verdict, "Nothing stands out") && !refusals {
		t.Errorf("the page says %q, and about the road %q", text, verdict)
	}
	files := 0
	for _, address := range page.Requests() {
		if strings.Contains(address, "/daily/") {
			files++
		}
	}
	if files > 6 {
		t.Errorf("the page read %d files for one day", files)
	}
	page.Shot("statistics")

	// whoever looks for one meter sees its values, and not those of all
	own := browser.Open(t, site.URL+"statistics/?lang=en&site=meter-01&day="+day, browser.Phone)
	if text := own.Text("#values .chart figcaption"); !strings.HasPrefix(text, "meter-01 · ") {
		t.Errorf("the values of one meter are told as %q", text)
	}

	// a filter that matches several meters shows no figures of the whole network
	own.Do(chromedp.Navigate(site.URL + "statistics/?lang=en&site=meter-0&day=" + day))
	if text := own.Text("#values"); !strings.Contains(text, "Choose one meter") || strings.Contains(text, "were refused") {
		t.Errorf("for two meters the page shows %q", text)
	}
	// The verdict appears once the ledger was asked for later statements.
	if text := own.Text(".verdict"); !strings.Contains(text, "Nothing stands out") {
		t.Errorf("for two meters with few recordings the verdict is %q", text)
	}

	none := browser.Open(t, site.URL+"statistics/?lang=pt-BR&day=2020-01-01", browser.Phone)
	none.Do(chromedp.WaitVisible(chromedp.CSS(".choice")))
	if text := none.Text("main"); !strings.Contains(text, "Não há números deste dia") {
		t.Errorf("a day before the network says %q", text)
	}
	none.Fits()
}

// objected waits until the day's file has what was stated against a meter.
const objected = `(async () => {
	for (;;) {
		const index = await (await fetch("../daily/index.json")).json(), day = (index.provisional || [])[0];
		const summary = await (await fetch("../daily/provisional/" + day + "/summary.json")).json();
		if ((summary.objections || []).some((one) => one.meter === "pier-3")) {
			return day;
		}
		await new Promise((wait) => setTimeout(wait, 200));
	}
})()`

// Whoever looks at a meter in the statistics reads that its seal was broken, since when, and who says so.
func TestStatisticsTellOfABrokenSeal(t *testing.T) {
	site := browser.Network(t)
	key, draft := filepath.Join(site.Dir, "keys", "notified-body.pem"), filepath.Join(t.TempDir(), "broken.json")
	browser.Lacre(t, "meter", "keygen", "pier-3", "--network", site.Dir)
	browser.Lacre(t, "meter", "register", "pier-3", "--network", site.Dir, "--key", key, "--site", "Pier 3", "--seal",
		"S-3", "--certificate", "2026/418", "--valid-days", "300")
	browser.Lacre(t, "meter", "status", "seal-broken", "pier-3", "--reason", "found open", "--network", site.Dir, "--out",
		draft)
	var shown struct {
		Digest string `json:"digest"`
	}
	if err := json.Unmarshal([]byte(browser.Lacre(t, "statement", "show", draft, "--json")), &shown); err != nil {
		t.Fatal(err)
	}
	browser.Lacre(t, "statement", "sign", draft, "--key", key, "--digest", shown.Digest, "--network", site.Dir, "--out",
		draft+".signed")
	browser.Lacre(t, "statement", "submit", draft+".signed", "--network", site.Dir)

	browser.Value[string](browser.Open(t, site.URL+"statistics/?lang=en", browser.Phone), objected)
	page := browser.Open(t, site.URL+"statistics/?lang=en&site=pier-3", browser.Phone)
	page.Do(chromedp.WaitVisible(chromedp.CSS("#objections")))
	for _, want := range []string{"Seal broken", "Since ", "found open", "Stated by notified-body"} {
		if text := page.Text("main"); !strings.Contains(text, want) {
			t.Errorf("the page does not say %q:\n%s", want, text)
		}
	}
	page.Fits()
	page.Shot("statistics-seal-phone")
}
