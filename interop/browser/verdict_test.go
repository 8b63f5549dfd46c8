package browser_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// zone is the reader's. It is three hours behind UTC all year.
const zone = "America/Sao_Paulo"

// TestEverySurfaceGivesTheSameAssessment runs every situation through every surface.
func TestEverySurfaceGivesTheSameAssessment(t *testing.T) {
	s := stage{t, browser.Network(t), t.TempDir()}
	inForce := s.table("../../examples/tables/br.json")
	phone := browser.Size{Width: 390, Height: 844}
	check := browser.Open(t, s.site.URL+"check/?lang=en", phone)
	check.In(zone)
	other := browser.Open(t, s.site.URL+"meters/?lang=en", phone)
	other.In(zone)
	other.Expect("503") // the server may have just started, and the page asks again
	t.Run("charging session", func(t *testing.T) { stage{t, s.site, s.dir}.chargingSession(check) })

	all := s.situations(inForce)
	want := map[string]shown{}
	for _, c := range all {
		t.Run("file/"+c.name, func(t *testing.T) {
			s := stage{t, s.site, s.dir}
			want[c.name] = s.fileCommands(c)
			s.checkPage(check, c, want[c.name])
		})
	}
	audit := s.auditReport()
	for _, c := range all {
		// The other situations arise from the files that a person has, which the ledger knows nothing about.
		if found, ok := want[c.name]; ok && c.outcome == c.ledger && c.use != "recalculated" {
			t.Run("ledger/"+c.name, func(t *testing.T) {
				s := stage{t, s.site, s.dir}
				s.listCommands(c, found)
				if got := audit.outcome(c.meter); got != c.ledger {
					t.Errorf("audit report: got %q, want %s", got, c.ledger)
				}
				s.meterPage(other, c, found)
				s.statisticsPage(other, c, found)
			})
		}
	}
	t.Run("typed codes", func(t *testing.T) { stage{t, s.site, s.dir}.typedCodes(check, all[len(all)-1]) })
}

// firstScreen is what a reader sees of the check page without scrolling.
type firstScreen struct {
	Outcome, Headline, Answer string
	Large, Struck             string // the value in large type, and the one that is struck out
	Green, Arithmetic         bool
	Bottom                    float64 // of the outcome, the value and the reason, in screens
}

const readFirstScreen = `(() => {
	const text = (selector) => document.querySelector(selector)?.innerText.replace(/\s+/g, " ") || "";
	const card = document.querySelector("#verdict");
	return { Outcome: card.dataset.outcome, Headline: text("#verdict h2"), Answer: text(".answer"),
		Large: text(".values strong"), Struck: text(".answer del"), Green: card.classList.contains("good"),
		Arithmetic: Boolean(document.querySelector(".sum")),
		Bottom: (document.querySelector(".answer").getBoundingClientRect().bottom + scrollY) / innerHeight };
})()`

func speak(page *browser.Page, language string) {
	browser.Value[bool](page, fmt.Sprintf(`(lacre.language = %q, lacre.redraw(), true)`, language))
}

func upload(page *browser.Page, files []string) {
	browser.Value[bool](page, `!document.querySelector(".verdict")?.remove()`) // that of the files before
	page.Do(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), files, chromedp.NodeReady))
	page.Text("#verdict h2")
}

var speed = regexp.MustCompile(`\d[\d.,]*[ \x{a0}]km/h`)

// lead returns a headline up to its reason or date.
func lead(headline string) string {
	return regexp.MustCompile(`:.*| as of .*`).ReplaceAllString(headline, "")
}

func (s stage) checkPage(page *browser.Page, c situation, want shown) {
	upload(page, c.files)
	for _, language := range []string{"pt-BR", "en"} {
		speak(page, language)
		got := browser.Value[firstScreen](page, readFirstScreen)
		page.Screen("first-" + c.name + "-" + language)
		page.Fits()
		s.Logf("%s: %s | %s", language, got.Headline, got.Answer)
		if got.Outcome != c.outcome || got.Green != (c.outcome == "unchallenged") || got.Bottom > 1 {
			s.Errorf("check page, %s: got %+v, want %s on the first screen", language, got, c.outcome)
		}
		if language == "en" && lead(got.Headline) != lead(want.Assessment.Headline) {
			s.Errorf("the check page says %q, the command %q", got.Headline, want.Assessment.Headline)
		}
		if !sameSpeed(got.Large, want.considered(c.use)) {
			s.Errorf("check page, %s: %q is in large type, want %q", language, got.Large, want.considered(c.use))
		}
		struck := ""
		if c.outcome == "corrected" {
			struck = want.Summary.Considered.NotToBeUsed
		}
		if !sameSpeed(got.Struck, struck) {
			s.Errorf("check page, %s: %q is struck out, want %q", language, got.Struck, struck)
		}
		if want.Assessment.Show != "certified" && got.Arithmetic ||
			want.Assessment.Show == "none" && struck == "" && speed.MatchString(page.Text("main")) {
			s.Errorf("check page, %s: it suggests a value that must not be used:\n%s", language, page.Text("main"))
		}
	}
}

// sameSpeed reports whether a page's text, in either language, has exactly the value of a decimal text.
func sameSpeed(text, decimal string) bool {
	exact := func(number string) string {
		if strings.Contains(number, ".") {
			return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
		}
		return number
	}
	return exact(strings.Replace(strings.TrimSuffix(text, " km/h"), ",", ".", 1)) == exact(decimal)
}

// meterOutcome is what a page about a meter can know: it has no measurement that could be refused or late.
func meterOutcome(c situation) string {
	if c.ledger == "refused" || c.ledger == "late" {
		return "unchallenged"
	}
	return c.ledger
}

func (s stage) meterPage(page *browser.Page, c situation, want shown) {
	day := want.Summary.CapturedAt.In(time.FixedZone("", -3*60*60)).Format(time.DateOnly)
	page.Do(chromedp.Navigate(s.site.URL + "meters/?lang=en&id=" + c.meter + "&day=" + day))
	page.Text(".periods")
	got := browser.Value[string](page, fmt.Sprintf(`[...document.querySelectorAll(".periods li")].find(({ dataset }) =>
		Date.parse(dataset.from) <= %[1]d && %[1]d < Date.parse(dataset.until))?.dataset.outcome || ""`,
		want.Summary.CapturedAt.UnixMilli()))
	if got != meterOutcome(c) {
		s.Errorf("the meter page says %q for %s, want %s:\n%s", got, want.Summary.CapturedAt, meterOutcome(c),
			page.Text(".verdict"))
	}
	if c.ledger == meterOutcome(c) {
		for _, language := range []string{"en", "pt-BR"} {
			speak(page, language)
			page.Fits()
			page.Screen("meter-" + c.name + "-" + language)
		}
	}
}

// listed waits until a day's summary has counted a meter's measurements up to a counter, and returns the meter's row.
const listed = `(async () => {
	for (;;) {
		const index = await (await fetch("../daily/index.json")).json();
		const folder = index.provisional?.includes(%[1]q) ? "provisional/" : "days/";
		const known = folder === "provisional/" || index.spans.some(({ last }) => last >= %[1]q);
		const summary = known && await (await fetch("../daily/" + folder + %[1]q + "/summary.json")).json();
		const row = summary?.meters?.find((row) => row.meter === %[2]q);
		if (row && row.measured + row.refused + row.late >= %[3]d) {
			return { Measured: row.measured, Refused: row.refused, Late: row.late };
		}
		await new Promise((wait) => setTimeout(wait, 200));
	}
})()`

// statisticsPage checks the daily files, and the page that shows them.
func (s stage) statisticsPage(page *browser.Page, c situation, want shown) {
	day := want.Summary.CapturedAt.UTC().Format(time.DateOnly)
	row := browser.Value[struct{ Measured, Refused, Late int }](page, fmt.Sprintf(listed, day, c.meter, c.counter))
	if (row.Refused > 0) != (c.ledger == "refused") || (row.Late > 0) != (c.ledger == "late") {
		s.Errorf("the daily file counts %+v, want a measurement that is %s", row, c.ledger)
	}
	if c.ledger != meterOutcome(c) {
		return
	}
	page.Do(chromedp.Navigate(s.site.URL + "statistics/?lang=en&site=" + c.meter + "&day=" + day))
	page.Text("#challenged, .verdict.good, #outliers + .cards")
	if c.ledger != "unchallenged" {
		page.Text("#challenged [data-outcome=" + c.ledger + "]")
	}
	text := page.Text("main")
	if strings.Contains(text, "Nothing stands out") == (c.ledger != "unchallenged") {
		s.Errorf("for a measurement that is %s, the statistics say:\n%s", c.ledger, text)
	}
	page.Shot("statistics-" + c.name)
	if c.ledger == "corrected" {
		page.Do(chromedp.Navigate(s.site.URL + "meters/?lang=en&light=doubt"))
		page.Text(".choices")
		if text := page.Text("main"); !strings.Contains(text, c.meter) {
			s.Errorf("%s is not worth a look:\n%s", c.meter, text)
		}
	}
}

func (s stage) typedCodes(page *browser.Page, c situation) {
	code := strings.TrimSpace(browser.Lacre(s, "receipt", "code", c.files[0]))
	page.Expect("404")
	for _, typed := range []string{
		strings.Replace(strings.ToLower(strings.NewReplacer("/", " ", "-", " ").Replace(code)), " ", "-", 1),
		strings.ReplaceAll(code, "/", "-"), strings.Replace(code, "sp-001", "sp-oo1", 1),
	} {
		browser.Value[bool](page, `!document.querySelector(".verdict").remove()`)
		browser.Value[string](page, fmt.Sprintf(`location.hash = encodeURIComponent(%q)`, typed))
		if got := page.Text(".verdict h2"); lead(got) != "Genuine, and unchallenged" {
			s.Errorf("the code %q gives %q", typed, got)
		}
	}
}

func (s stage) chargingSession(page *browser.Page) {
	upload(page, s.session())
	for _, language := range []string{"pt-BR", "en"} {
		speak(page, language)
		page.Screen("first-session-" + language)
	}
	if got := browser.Value[firstScreen](page, readFirstScreen); !strings.HasSuffix(got.Large, " kWh") {
		s.Errorf("the energy is %q, want kWh", got.Large)
	}
	facts := strings.Join(strings.Fields(page.Text("#verdict .facts")), " ")
	const began = `^Charging began [^(]+ (?:GMT-3|BRT) \([^)]+ UTC\), by the station's clock `
	if !regexp.MustCompile(began + `Charging ended .* Imported `).MatchString(facts) {
		s.Errorf("the page does not give the session's own times, local time first: %s", facts)
	}
}
