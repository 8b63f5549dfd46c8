package browser_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// asksForTheCode matches the texts that ask for the notice code, in both languages.
const asksForTheCode = "code on your notice|código da (sua )?notificação"

// openOnPhone returns the shared network and its check page.
func openOnPhone(t *testing.T) (stage, *browser.Page) {
	t.Helper()
	s := stage{t, browser.Network(t), t.TempDir()}
	return s, browser.Open(t, s.site.URL+"check/?lang=en", browser.Size{Width: 390, Height: 844})
}

// compareWithToday clicks the button, and waits for the new verdict.
func compareWithToday(page *browser.Page) {
	browser.Value[bool](page, `!document.querySelector("#verdict").remove()`)
	page.Do(chromedp.Click(chromedp.CSS("#compare")))
	page.Text("#verdict h2")
}

// enterCode opens the link on the notice of a file's measurement.
func (s stage) enterCode(page *browser.Page, file string) {
	code := strings.TrimSpace(browser.Lacre(s, "receipt", "code", file))
	browser.Value[bool](page, `!document.querySelector("#verdict")?.remove()`)
	browser.Value[string](page, fmt.Sprintf(`location.hash = %q`, code))
	page.Text("#verdict h2")
}

// shows checks the outcome and the value in large type, in both languages.
func (s stage) shows(page *browser.Page, name, outcome, value string) {
	s.Helper()
	for _, language := range []string{"pt-BR", "en"} {
		speak(page, language)
		got := browser.Value[firstScreen](page, readFirstScreen)
		if got.Outcome != outcome || got.Green != (outcome == "unchallenged") || !sameSpeed(got.Large, value) ||
			got.Bottom > 1 {
			s.Errorf("%s, %s: got %+v, want %s and the value %q on the first screen", name, language, got, outcome, value)
		}
		page.Fits()
		page.Shot("today-" + name + "-" + language)
	}
}

// withholdStatements makes the page's next comparison get a proof without today's statements.
const withholdStatements = `(() => {
	const real = lacre.fetch;
	lacre.fetch = (path, body) => {
		if (path !== "/api/current") {
			return real(path, body);
		}
		lacre.fetch = real;
		return real(path, { sizes: body.sizes });
	};
	return true;
})()`

// deduction records a table that deducts a fixed speed, and returns when it takes effect.
func (s stage) deduction(id string, kilometresPerHour int) time.Time {
	s.Helper()
	table := fmt.Sprintf(`{"tableId": %q, "value": "floor(speed)", "unit": "km/h", "scale": -3, "step": "1000",
		"bands": [{"absolute": "%d000"}], "rounding": "ROUNDING_HALF_UP", "source": "a test",
		"sourceStatus": "SOURCE_STATUS_SECONDARY"}`, id, kilometresPerHour)
	if err := os.WriteFile(s.file(id), []byte(table), 0o600); err != nil {
		s.Fatal(err)
	}
	return s.table(s.file(id))
}

func TestCheckAssessesByTodaysStatements(t *testing.T) {
	s, page := openOnPhone(t)
	starts := []time.Time{s.deduction("less-3", 3), s.deduction("less-7", 7)}
	meters := []string{"today-seal", "today-table"}
	for _, meter := range meters {
		s.register(meter, "--table", "less-3", "--site", "Rua Augusta, 12")
	}
	for _, start := range starts {
		<-time.After(time.Until(start))
	}
	for _, meter := range meters {
		s.measure(meter) // 80.119 km/h
	}
	s.followsABrokenSeal(page, meters[0])
	s.followsACorrectedTable(page, meters[1])
}

func (s stage) followsABrokenSeal(page *browser.Page, meter string) {
	old := s.get("bundle", meter, "1")
	bare := s.get("receipt", meter, "1")[:1]
	day := func(days int) string { return time.Now().AddDate(0, 0, days).Format(time.DateOnly) }
	s.state(nil, "meter", "correct", meter, "--statement", "1", "--certificate", "right/417", "--from", day(-2),
		"--until", day(200), "--reason", "mistyped")
	upload(page, bare)
	s.shows(page, "bare", "unknown", "")
	has(s.T, page, filepath.Base(bare[0])+".standing")
	upload(page, []string{bare[0] + ".standing", bare[0] + ".register"})
	has(s.T, page, unchallenged, "A receipt has no raw signals")
	upload(page, bare)
	compareWithToday(page)
	s.shows(page, "bare-compared", "unchallenged", "77")
	has(s.T, page, "Verification, as corrected certificate right/417")

	s.state(nil, "meter", "status", "seal-broken", meter, "--reason", "found open")
	upload(page, old)
	s.shows(page, "old", "unchallenged", "77")
	browser.Value[bool](page, withholdStatements)
	compareWithToday(page)
	s.shows(page, "withheld", "unknown", "")
	compareWithToday(page)
	s.shows(page, "contested", "contested", "")
	upload(page, bare)
	compareWithToday(page)
	s.shows(page, "bare-contested", "contested", "")
}

func (s stage) followsACorrectedTable(page *browser.Page, meter string) {
	old := s.get("bundle", meter, "1")
	upload(page, old)
	s.state(nil, "meter", "parameters", meter, "--table", "less-7", "--reason", "another table")
	s.state(nil, "meter", "correct", meter, "--statement", "1", "--right", "2", "--reason", "wrong table")
	compareWithToday(page)
	s.shows(page, "table-compared", "corrected", "73")
	s.enterCode(page, old[0])
	s.shows(page, "table-code", "corrected", "73")
	has(s.T, page, "less-7")

	var saved map[string][]byte
	if err := json.Unmarshal([]byte(browser.Value[string](page, saveAll)), &saved); err != nil {
		s.Fatal(err)
	}
	var file string
	for name, content := range saved {
		if err := os.WriteFile(s.file(name), content, 0o600); err != nil {
			s.Fatal(err)
		}
		if strings.HasSuffix(name, ".bundle") {
			file = s.file(name)
		}
	}
	upload(page, []string{file, file + ".register"})
	s.shows(page, "table-missing", "corrected", "")
	has(s.T, page, ".bundle.table")
	upload(page, []string{file + ".table"})
	s.shows(page, "table-added", "corrected", "73")
}

func TestCheckDoesNotAskForACodeThatWasEntered(t *testing.T) {
	s, page := openOnPhone(t)
	s.register("entered-1")
	s.measure("entered-1")
	// With this spacing, the module refuses to recalculate.
	s.state(nil, "meter", "parameters", "entered-1", "--parameter", "channel_spacing=10 m", "--reason", "measured again")
	s.state(nil, "meter", "correct", "entered-1", "--statement", "1", "--right", "2", "--reason", "wrong spacing")
	doesNotAsk := func() {
		t.Helper()
		for _, language := range []string{"pt-BR", "en"} {
			speak(page, language)
			lacks(t, page, asksForTheCode)
		}
	}
	s.enterCode(page, s.get("receipt", "entered-1", "1")[0])
	s.shows(page, "code-no-value", "corrected", "")
	doesNotAsk()

	browser.Value[bool](page, withholdStatements)
	s.enterCode(page, s.get("receipt", "meter-01", "1")[0])
	has(t, page, unknown, "Try again")
	doesNotAsk()
}

// repackLikeWindows returns a case file's entries in a folder, beside two letters, all with names in CP850.
func repackLikeWindows(t *testing.T, content []byte) []byte {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	must(err)
	const folder = "Notifica\x87\xc6o/"
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for _, f := range archive.File {
		f.Name = folder + f.Name
		must(w.Copy(f))
	}
	for _, name := range []string{"av\xa2.txt", "av\x93.txt"} { // avó and avô
		_, err := w.CreateHeader(&zip.FileHeader{Name: folder + name, NonUTF8: true})
		must(err)
	}
	must(w.Close())
	return packed.Bytes()
}

func TestCheckOpensACaseFileThatWindowsPackedAgain(t *testing.T) {
	s := stage{t, browser.Network(t), t.TempDir()}
	page := openIn2046(t, s.site.URL+"check/")
	upload(page, s.alone(vector(t, "2046.zip"), "Notificação.zip", func(b []byte) []byte {
		return repackLikeWindows(t, b)
	}))
	has(t, page, unchallenged)
}
