package browser_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

const (
	billZone    = "Europe/Berlin" // 26 October 2025 has 25 hours there
	billTariffs = `name,days,from,until
peak,mon-fri,18:00,21:00
off-peak,mon-fri,00:00,18:00
off-peak,mon-fri,21:00,24:00
off-peak,sat sun holiday,00:00,24:00
holiday,2025-10-03,,
`
)

// usage is the energy of some quarter hours, in Wh.
type usage struct{ imported, exported int }

// cells returns the amounts as the page's English tables show them.
func (u usage) cells() string { return kWh(u.imported) + " " + kWh(u.exported) }

func kWh(wh int) string { return fmt.Sprintf("%d.%03d", wh/1000, wh%1000) }

// quarterHourAt returns what a house with solar panels measures from a local time on.
func quarterHourAt(at time.Time) usage {
	switch hour := at.Hour(); {
	case hour >= 11 && hour < 15:
		return usage{imported: 7, exported: 41 + 37*(at.Day()%7)}
	case hour >= 17 && hour < 22:
		return usage{imported: 173 + 19*(at.Day()%5) + hour}
	default:
		return usage{imported: 43 + 2*hour + at.Minute()/15}
	}
}

func tariffAt(at time.Time) string {
	isDayOff := at.Weekday() == time.Saturday || at.Weekday() == time.Sunday || at.Day() == 3
	if !isDayOff && at.Hour() >= 18 && at.Hour() < 21 {
		return "peak"
	}
	return "off-peak"
}

func (s stage) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s stage) write(name, content string) string {
	s.Helper()
	s.must(os.WriteFile(s.file(name), []byte(content), 0o600))
	return s.file(name)
}

// sendOctober signs the selected quarter hours of October 2025. It returns their sums under "total", under the names of
// the tariff periods, and under days such as "26/10".
func (s stage) sendOctober(meter string, selected func(time.Time) bool) map[string]usage {
	s.Helper()
	zone, err := time.LoadLocation(billZone)
	s.must(err)
	sums := map[string]usage{}
	table := bytes.NewBufferString("start,import (Wh),export (Wh)\n")
	first := time.Date(2025, time.October, 1, 0, 0, 0, 0, zone)
	for at := first; at.Month() == time.October; at = at.Add(15 * time.Minute) {
		if !selected(at) {
			continue
		}
		u := quarterHourAt(at)
		fmt.Fprintf(table, "%s,%d,%d\n", at.Format(time.RFC3339), u.imported, u.exported)
		for _, name := range []string{"total", tariffAt(at), at.Format("02/01")} {
			sums[name] = usage{sums[name].imported + u.imported, sums[name].exported + u.exported}
		}
	}
	s.lacre("meter", "send", meter, "--recording", s.write("october.csv", table.String()))
	return sums
}

// billFile saves the bill from 1 October 2025 until a date, whether or not it is complete.
func (s stage) billFile(meter, until, name string) string {
	s.Helper()
	_, complaints, _ := s.try("meter", "bill", meter, "--from", "2025-10-01", "--until", until, "--zone", billZone,
		"--tariffs", s.write("tariffs.csv", billTariffs), "--out", s.file(name), "--network", s.site.Dir)
	if _, err := os.Stat(s.file(name)); err != nil {
		s.Fatalf("%v\n%s", err, complaints)
	}
	return s.file(name)
}

// editEntry copies a ZIP archive with one entry changed. If edit returns nil, the entry is left out.
func (s stage) editEntry(file, name, entry string, edit func([]byte) []byte) string {
	s.Helper()
	archive, err := zip.OpenReader(file)
	s.must(err)
	defer archive.Close()
	content, err := fs.ReadFile(archive, entry)
	s.must(err)
	var packed strings.Builder
	w := zip.NewWriter(&packed)
	for _, f := range archive.File {
		if f.Name != entry {
			s.must(w.Copy(f))
		}
	}
	if content = edit(content); content != nil {
		edited, err := w.Create(entry)
		s.must(err)
		_, err = edited.Write(content)
		s.must(err)
	}
	s.must(w.Close())
	return s.write(name, packed.String())
}

// withOtherSigners returns a trust bundle in which the replicas of another network have replaced this network's.
func (s stage) withOtherSigners() string {
	s.Helper()
	own, err := os.ReadFile(s.site.Trust)
	s.must(err)
	other, err := os.ReadFile(golden + "trust.bundle")
	s.must(err)
	logLine := regexp.MustCompile(`(?m)^log .*\n`).Find(own)
	signers := regexp.MustCompile(`(?s)witness .*`).Find(other)
	policy := string(logLine) + string(signers)
	closed := strings.Replace(string(own), "\nepoch 0 ", "\nepoch 1000000 ", 1)
	return s.write("replaced.trust", fmt.Sprintf("%sepoch 0 %d\n%s", closed, strings.Count(policy, "\n"), policy))
}

// showHours chooses a day, and opens the tables.
func showHours(page *browser.Page, date string) {
	browser.Value[bool](page, fmt.Sprintf(`(() => {
		const menu = document.querySelector("#day");
		menu.value = %q;
		menu.dispatchEvent(new Event("change"));
		document.querySelectorAll("#consumption details").forEach((table) => { table.open = true; });
		return true;
	})()`, date))
}

func countOf(page *browser.Page, selector string) int {
	return browser.Value[int](page, fmt.Sprintf(`document.querySelectorAll(%q).length`, selector))
}

// inspectBill checks what must hold for every outcome in both languages, and leaves the page in English.
func inspectBill(t *testing.T, page *browser.Page, outcome string) {
	t.Helper()
	for _, language := range []string{"pt-BR", "en"} {
		speak(page, language)
		got := browser.Value[firstScreen](page, readFirstScreen)
		usable := outcome == "complete"
		if got.Outcome != outcome || got.Green != usable || (got.Large != "") != usable || got.Bottom > 1 {
			t.Errorf("%s, %s: the first screen has %+v", outcome, language, got)
		}
		lacks(t, page, `undefined|\bNaN\b|\[object`)
		page.Fits()
		page.Shot("bill-" + outcome + "-" + language)
		browser.Value[bool](page, `document.querySelector(".stamps").open = true`) // shows its label
		isLanguageMenu := func(fault string) bool { return strings.HasPrefix(fault, "no visible label: <select aria-") }
		if faults := slices.DeleteFunc(page.Inaccessible(nil), isLanguageMenu); len(faults) > 0 {
			t.Errorf("%s, %s: %q", outcome, language, faults)
		}
	}
}

func TestBillOfAMonthVerifiesWithoutANetwork(t *testing.T) {
	s := stage{t, browser.Network(t), t.TempDir()}
	s.registerHome("home-71", "--site", "Rua \u202e<b>71</b>", "--odd-text")
	sums := s.sendOctober("home-71", func(time.Time) bool { return true })
	file := s.billFile("home-71", "2025-11-01", "bill.zip")

	served := browser.Open(t, s.site.URL, browser.Desk)
	saved := s.write("check.html", browser.Value[string](served, `fetch("check.html").then((answer) => answer.text())`))
	page := browser.Open(t, "file://"+saved+"?lang=en", browser.Phone)
	page.In("America/Sao_Paulo") // the reader's zone must not move the bill's days
	choose(t, page, file)
	inspectBill(t, page, "complete")

	showHours(page, "2025-10-26")
	has(t, page, "Taken from the grid "+strings.TrimRight(kWh(sums["total"].imported), "0")+" kWh",
		"Fed into the grid "+strings.TrimRight(kWh(sums["total"].exported), "0")+" kWh",
		"Counters 1 to 125, statements as of ", "; later counters are not examined", "Prices are not checked",
		"The supplier's claims", "home-71", "Rua [U+202E]<b>71</b>", billZone, "3 October 2025",
		"1 Oct 2025, 00:00 (UTC+02:00)", "1 Nov 2025, 00:00 (UTC+01:00)", "peak: Mon, Tue, Wed, Thu, Fri; 18:00–21:00",
		"An imported table is signed by its sender", "Development network",
		"02:00 UTC+02:00 0.194 0.000 02:00 UTC+01:00 0.194 0.000")
	for name, sum := range sums {
		if name != "total" {
			has(t, page, " "+name+" "+sum.cells())
		}
	}
	for selector, want := range map[string]int{"#days .step": 31, "#hours .step": 25, ".gap, .challenged": 0} {
		if got := countOf(page, selector); got != want {
			t.Errorf("%d elements match %s, want %d", got, selector, want)
		}
	}

	speak(page, "pt-BR")
	has(t, page, "Medições de número 1 a 125", "Por hora, 26 de outubro de 2025",
		"off-peak "+strings.ReplaceAll(sums["off-peak"].cells(), ".", ","))
	showHours(page, "2025-10-26")
	page.Shot("bill-tables-pt-BR")
	page.Do(chromedp.Click(chromedp.CSS("#days .step")))
	has(t, page, "Por hora, 1 de outubro de 2025")
	if asked := page.Requests(); len(asked) > 0 {
		t.Errorf("the saved page asks for %v", asked)
	}
}

func TestBillHasLargeAmountsOnlyIfComplete(t *testing.T) {
	s := stage{t, browser.EmptyNetwork(t), t.TempDir()} // a broken seal would show in the shared network's statistics
	s.approveInterval()
	s.register("home-72", "--module", "interval")
	s.sendOctober("home-72", func(at time.Time) bool {
		isInOutage := (at.Day() == 4 && at.Hour() >= 16) || at.Day() == 5
		return at.Day() < 8 && !isInOutage
	})
	complete := s.billFile("home-72", "2025-10-04", "complete.zip")
	incomplete := s.billFile("home-72", "2025-10-08", "incomplete.zip")
	sample := bundle(t, s.site, "home-72", "1")
	s.state(nil, "meter", "status", "seal-broken", "home-72", "--reason", "<i>lacre</i> aberto")
	contested := s.billFile("home-72", "2025-10-04", "contested.zip")

	server := newTap(t, s.site)
	page := browser.Open(t, server.URL+"check/?lang=en", browser.Phone)
	choose(t, page, sample)
	if asked := requestsFor(page, "bill.wasm"); len(asked) > 0 {
		t.Errorf("checking a bundle downloads %v", asked)
	}
	server.take()
	before := page.Received()
	choose(t, page, complete)
	inspectBill(t, page, "complete")
	lacks(t, page, "assumption")
	if size := page.Received() - before; size >= 3_000_000 {
		t.Errorf("the checker for bills has %d bytes, want less than 3 MB", size)
	}

	choose(t, page, incomplete)
	inspectBill(t, page, "incomplete")
	showHours(page, "2025-10-04")
	has(t, page, "4 Oct 2025, 16:00 to 6 Oct 2025, 00:00: measurements are missing", "05/10 Incomplete – –")
	for selector, want := range map[string]int{"#days .step .gap": 2, "#hours .step .gap": 8} {
		if got := countOf(page, selector); got != want {
			t.Errorf("%d elements match %s, want %d", got, selector, want)
		}
	}

	choose(t, page, contested)
	inspectBill(t, page, "contested")
	has(t, page, "The seal of meter home-72 was reported broken", "<i>lacre</i> aberto", "For information only")

	flip := func(b []byte) []byte {
		b[len(b)/2] ^= 1
		return b
	}
	markUp := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(billZone), []byte("<img src=x>")) }
	splitInterval := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("18:00"), []byte("18:05")) }
	for _, c := range []struct{ outcome, file, says string }{
		{"forged", s.editEntry(complete, "forged.zip", "bill.records.1", flip), "Do not rely on it"},
		{"unreadable", s.editEntry(complete, "zone.zip", "bill.json", markUp), "<img src=x>"},
		{"uncheckable", s.editEntry(complete, "split.zip", "bill.tariffs", splitInterval), "inside the interval"},
	} {
		choose(t, page, c.file)
		inspectBill(t, page, c.outcome)
		has(t, page, c.says)
		lacks(t, page, "kWh|statements as of")
	}

	choose(t, page, s.editEntry(complete, "old.zip", "bill.offsets", func([]byte) []byte { return nil }))
	inspectBill(t, page, "complete")
	has(t, page, "Complete, if the assumptions below hold", "This page has the right rules for the time zone")
	speak(page, "pt-BR")
	has(t, page, "Completo, se as premissas", "Esta página tem as regras corretas")
	speak(page, "en")

	onWinterTime := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("+7200"), []byte("+3600")) }
	choose(t, page, s.editEntry(complete, "offsets.zip", "bill.offsets", onWinterTime))
	inspectBill(t, page, "unconfirmed")
	has(t, page, "the tariff periods cannot be checked", " 2025, 22:00 UTC, the time zone "+billZone+
		" is UTC+01:00 for the supplier but UTC+02:00 for this page")
	lacks(t, page, "keys that certified")
	if got := countOf(page, "#tariffs, #consumption"); got != 0 {
		t.Errorf("with other zone data, %d sections have amounts by local time", got)
	}
	speak(page, "pt-BR")
	has(t, page, "é UTC+01:00 para a distribuidora, mas UTC+02:00 para esta página")
	speak(page, "en")

	choose(t, page, s.withOtherSigners())
	choose(t, page, complete)
	inspectBill(t, page, "unconfirmed")
	lacks(t, page, "genuine")
	if asked := server.take(); len(asked) != 1 || !strings.HasPrefix(asked[0], "GET /check/bill.wasm.gz ") {
		t.Errorf("the bill files led to the requests %q", asked)
	}
	compareWithToday(page) // the other signers have not certified this server's ledger
	has(t, page, "Not confirmed", "newest keys have not certified", "The server gave no valid proof")
	onlySizes := regexp.MustCompile(`(?s)^POST /api/current .*\r\n\{"sizes":\[\d+\]\}$`)
	if asked := server.take(); len(asked) != 1 || !onlySizes.MatchString(asked[0]) {
		t.Errorf("the comparison led to the requests %q", asked)
	}

	// The network keeps its keys, so the test changes the first answer to get a comparison that succeeds.
	choose(t, page, s.site.Trust)
	browser.Value[bool](page, `(window.judge = lacre.verifier.judge, lacre.verifier.judge = async (...all) => {
		lacre.verifier.judge = judge;
		return { ...await judge(...all), billOutcome: "unconfirmed" };
	}, true)`)
	choose(t, page, complete)
	compareWithToday(page)
	has(t, page, "Complete: ")

	// The programs share a worker, and the first still answers.
	if title := choose(t, page, sample); title != unknown {
		t.Errorf("after the bills, a bundle gives %q", title)
	}
}
