package receiptpage

import (
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// situation verifies a file in testdata, which a development network wrote. With rerun, it recomputes the result.
func situation(t *testing.T, name string, rerun bool) (*receiptfile.Verified, Examination) {
	t.Helper()
	certifiers, err := trust.Parse([]byte(sources(t, "testdata/trust")))
	if err != nil {
		t.Fatal(err)
	}
	o := receiptfile.Options{Trust: certifiers, Schema: receiptcheck.BuiltIn}
	engine, err := runner.New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close()
	if rerun {
		o.Runner = engine
	}

	file, err := receiptfile.Open("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	v, err := receiptcheck.Verify(file, o)
	if err != nil {
		t.Fatal(err)
	}
	if !rerun { // the module still runs with any corrected parameters
		whole, _ := situation(t, name, true)
		v.Summary.Recalculated = whole.Summary.Recalculated
	}
	return v, Examination{File: name, Trust: certifiers, Made: time.Unix(1_800_000_000, 0), Zone: brasilia}
}

// textOf returns the text of a report's first page, and of the whole report without the raw data.
func textOf(t *testing.T, v *receiptfile.Verified, e Examination, language string) (first, all string) {
	t.Helper()
	e.Language = language
	plain := func(markup string) string {
		markup = regexp.MustCompile(`(?s)<style>.*?</style>|<pre>.*?</pre>|<[^>]*>`).ReplaceAllString(markup, " ")
		return strings.Join(strings.Fields(html.UnescapeString(markup)), " ")
	}
	page := pageOf(t, v, e)
	first, _, _ = strings.Cut(page, "</section>")
	return plain(first), plain(page)
}

// foreign matches what a Portuguese report must not have: an ISO date, a decimal point, or untranslated text.
var foreign = regexp.MustCompile(`\d{4}-\d\d-\d\d|\d\.\d+ (km/h|k?Wh?|m|s|%)|em inglês|\{|\b(is|was|with|not)\b`)

// quotation matches what people wrote.
var quotation = regexp.MustCompile(`“[^”]*”`)

func TestPageOneInEverySituation(t *testing.T) {
	//nolint:misspell // Portuguese.
	for _, c := range []struct {
		file        string
		rerun       bool
		en, pt, not string // separated by |
	}{
		{"plain.bundle", true, "108.147 km/h → 108 km/h|7 % × 108 km/h = 7.56 km/h|100.44 km/h → 100 km/h|" +
			"from 2026-12-01 00:00 UTC until 2027-12-01 00:00 UTC.|development network|secondary sources|was run again",
			"sem contestação até 27/12/2026|108 km/h − 7,56 km/h = 100,44 km/h|de 01/12/2026 00:00 UTC até|do radar",
			"21:00|recalculated|not run"},
		{"plain.bundle", false, "was not run again for this report; the file has", "não foi executado de novo", "lacks"},
		{"corrected.bundle", true, "recalculated 79 km/h|2 m instead of 2.5 m|86 km/h − 7 km/h = 79 km/h|" +
			"also run with the wrong parameters", "2 m em vez de 2,5 m|recalculado 86,518 km/h", "not re-executed|not run"},
		{"corrected.bundle", false, "recalculated 79 km/h|run only with the corrected parameters",
			"apenas com os parâmetros corrigidos", "not re-executed|not run"},
		{"corrected.receipt", false, "has no corrected value|lacks the meter's raw data|2 m instead of 2.5 m",
			"não traz valor corrigido|2 m em vez de 2,5 m", "recalculated|→"},
		{"everything.bundle", true, "was suspended|2026-12-27 00:00 UTC (that is, 2026-12-26 21:00 UTC-03:00)|" +
			"Also: Corrected|In all, 3 statements|For information only, not to be used: considered value 79 km/h",
			"O radar corrected foi suspenso|Ao todo, 3 declarações", "not run"},
		{"doubted.bundle", true, "from 2026-12-20 00:00 UTC-03:00 until 2026-12-28 00:00 UTC-03:00.",
			"de 20/12/2026 00:00 UTC-03:00 até 28/12/2026 00:00 UTC-03:00.|“obras na pista”", "03:00:00"},
		{"expired.bundle", true, "expired only after this measurement", "só venceu depois", "Contested"},
		{"canary.bundle", true, "Test signal|sent in the name of the meter", "Sinal de teste", "Captured|km/h"},
		{"refused.bundle", true, "the signal was too strong", "o sinal estava forte demais", "km/h"},
		{"late.bundle", true, "The deadline was 1ms after|For information only", "fora do prazo|80,093 km/h", "→"},
		{"energy.bundle", true, "2 % × 0.064016 Wh = 0.00128032 Wh|does not deduct it", "não a desconta|do medidor", "−"},
		{"interval.bundle", true, "names no national table|covers the time from 2026-12-27 04:30:00",
			"não indica tabela nacional|conversão de pulsos", "Captured"},
		{"session.bundle", true, "60.834 kWh|Signed on 2026-12-27|covers the time from 2026-01-01 03:00:00",
			"60,834 kWh|até 01/01/2026 03:44:09", "Captured"},
	} {
		t.Run(c.file, func(t *testing.T) {
			v, e := situation(t, c.file, c.rerun)
			english, _ := textOf(t, v, e, "")
			first, all := textOf(t, v, e, "pt-BR")
			for page, wanted := range map[string]string{english: c.en, first: c.pt} {
				for text := range strings.SplitSeq(wanted, "|") {
					if !strings.Contains(page, text) {
						t.Errorf("page 1 lacks %q:\n%s", text, page)
					}
				}
			}
			if found := regexp.MustCompile(c.not).FindString(english); found != "" {
				t.Errorf("page 1 has %q:\n%s", found, english)
			}
			if found := foreign.FindAllString(quotation.ReplaceAllString(all, ""), -1); found != nil {
				t.Errorf("the Portuguese report has %q:\n%s", found, all)
			}
		})
	}
}

func TestTheInstrumentsArithmeticIsInPortuguese(t *testing.T) {
	for file, want := range map[string]string{
		"plain.bundle":    "O mesmo para a traseira: 2,500 m ÷ 0,08",
		"energy.bundle":   "e uma hora tem 3600 s",
		"interval.bundle": "777 imp ÷ 1000 imp/kWh × 1 = 0,777 kWh",
		"session.bundle":  "1060,834 kWh − 1000,0 kWh = 60,834 kWh",
	} {
		v, e := situation(t, file, false)
		if _, all := textOf(t, v, e, "pt-BR"); !strings.Contains(all, want) {
			t.Errorf("%s lacks %q:\n%s", file, want, all)
		}
	}
}

func TestTheArithmeticFollowsTheTable(t *testing.T) {
	v, e := situation(t, "plain.bundle", false)
	table := v.Contents.Table
	shows := func(want ...string) {
		t.Helper()
		first, _ := textOf(t, v, e, "en")
		for _, text := range want {
			if !strings.Contains(first, text) {
				t.Errorf("page 1 lacks %q:\n%s", text, first)
			}
		}
	}
	check := func(measured int64, want ...string) {
		t.Helper()
		v.Receipt.Result.Values[0] = measured
		v.Summary.Considered = receipt.Describe(v.Receipt, v.Contents).Considered
		shows(want...)
	}
	check(107_971, "rounded down to a multiple of 1 km/h: 107.971 km/h → 107 km/h", "Above 100 km/h, the tolerance",
		"7 % × 107 km/h = 7.49 km/h", "107 km/h − 7.49 km/h = 99.51 km/h", "nearest multiple", "99.51 km/h → 100 km/h")
	check(100_999, "Up to 100 km/h, the tolerance (maximum permissible error) is: 7 km/h", "= 93 km/h when and where")
	check(5_200, "5 km/h − 7 km/h = -2 km/h", "never below zero or above the measured value: -2 km/h → 0 km/h")
	table.Value = "round(speed)"
	check(100_500, "(a tie is rounded up): 100.500 km/h → 101 km/h", "7 % × 101 km/h")
	table.Value, table.Rounding, table.Step = "speed", recordv1.Rounding_ROUNDING_UP, 500
	table.Bands = []*recordv1.ErrorBand{{UpTo: 50_000, Absolute: 3000},
		{UpTo: 90_000, RelativePpm: 25_000}, {Absolute: 9000}}
	check(80_100, "Above 50 km/h and up to 90 km/h", "2.5 % × 80.1 km/h = 2.0025 km/h", "up to a multiple of 0.5 km/h")
	table.Version++ // the file has another version than the one that was applied
	shows("The tolerance (maximum permissible error) is: 2.0025 km/h", "rounded as the table prescribes")
}

func TestPageOneReportsWhatTheCorrectionGives(t *testing.T) {
	v, e := situation(t, "corrected.bundle", true)
	for want, r := range map[string]*receipt.Recalculated{
		"the software refuses to measure, so there is no corrected value": {Code: 2, CodeName: "SATURATION"},
		"The calculation with the corrected parameters failed":            {Why: "out of fuel"},
	} {
		v.Summary.Recalculated = r
		if first, _ := textOf(t, v, e, "en"); !strings.Contains(first, want) || strings.Contains(first, "requires the") {
			t.Errorf("want %q, got %s", want, first)
		}
	}
}

func TestPageOneNamesEveryCorrectedField(t *testing.T) {
	v, e := situation(t, "plain.bundle", false)
	v.Summary.Standing.Changes = []receipt.Change{
		{What: "site", From: "41.5 km", To: "14.5 km"},
		{What: "lane", To: "2"},
		{What: "coordinates", From: "-22.8°, -43.1°"},
		{What: "seal", From: "1.1", To: "1.2"},
		{What: "table", From: "uy", To: "br"},
		{What: "rate", From: "999.5 Hz", To: "1000 Hz"},
		{What: "module", From: "0a1b", To: "2c3d"},
	}
	for language, wanted := range map[string]string{
		"en": "Corrected site: 14.5 km instead of 41.5 km.|lane: 2 instead of (none).|seal: 1.2 instead of 1.1.|" +
			"(none) instead of -22.8°; -43.1°.|table: br instead of uy.|rate: 1000 Hz instead of 999.5 Hz.|" +
			"software: 2c3d instead of 0a1b.",
		"pt-BR": "“local”: 14.5 km em vez de 41.5 km.|“faixa”: 2 em vez de (não consta).|-22,8°; -43,1°.|999,5 Hz",
	} {
		first, _ := textOf(t, v, e, language)
		for text := range strings.SplitSeq(wanted, "|") {
			if !strings.Contains(first, text) {
				t.Errorf("page 1 lacks %q:\n%s", text, first)
			}
		}
	}
}

func TestAnUnknownLanguageIsRefused(t *testing.T) {
	v, e := situation(t, "corrected.receipt", false)
	e.Language = "de"
	if _, err := HTML(v, e); err == nil || !strings.Contains(err.Error(), "want en or pt-BR") {
		t.Errorf("got %v", err)
	}
}
