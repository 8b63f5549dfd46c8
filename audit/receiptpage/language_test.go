package receiptpage

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the tests do not depend on the machine's zones

	_ "github.com/lacre-metrology/lacre/algorithms/all"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// inEnglish labels a text that has no Portuguese.
const inEnglish = "(em inglês)"

var brasilia = time.FixedZone("-03", -3*3600)

func portuguese(t testing.TB) *view {
	t.Helper()
	if err := loadTexts(); err != nil {
		t.Fatal(err)
	}
	return &view{Examination: Examination{Language: "pt-BR"},
		language: language{column: 1, device: "medidor", zone: brasilia}}
}

// sources returns the concatenated files that match a pattern.
func sources(t *testing.T, pattern string) string {
	t.Helper()
	names, err := filepath.Glob(pattern)
	if err != nil || len(names) == 0 {
		t.Fatalf("no files match %s: %v", pattern, err)
	}
	var all []byte
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, content...)
	}
	return string(all)
}

// constants returns the values of the string constants of a core package whose declaration matches a pattern. It reads
// the source, so that a new constant is tested without being listed here.
func constants(t *testing.T, pkg, declaration string, atLeast int) (values []string) {
	t.Helper()
	pattern := regexp.MustCompile(`(?m)^\t` + declaration + ` += "([^"]+)"`)
	for _, found := range pattern.FindAllStringSubmatch(sources(t, "../../core/"+pkg+"/*.go"), -1) {
		values = append(values, found[1])
	}
	if len(values) < atLeast {
		t.Fatalf("found only %q for %s", values, declaration)
	}
	return values
}

func TestEveryOutcomeObjectionCaveatAndCheckHasPortuguese(t *testing.T) {
	v := portuguese(t)
	translated := func(english, got string) {
		t.Helper()
		if strings.Contains(got, inEnglish) || strings.Contains(got, "{") || got == "" || strings.HasPrefix(got, english) {
			t.Errorf("%q has no Portuguese: got %q", english, got)
		}
	}
	has := func(key string) {
		t.Helper()
		if both := words[key]; both[0] == "" || both[1] == "" {
			t.Errorf("words.json has %q for %q", both, key)
		}
	}
	for _, id := range constants(t, "receipt", `\w+ +ObjectionID`, 20) {
		if id != string(receipt.MeterUnverified) { // its text is a phrase
			has("objection." + id)
		}
		for _, name := range constants(t, "receipt", `\w+ +Outcome`, 9) {
			o := receipt.Outcome(name)
			for _, a := range []receipt.Assessment{{Outcome: o, Show: receipt.RecalculatedValue}, {}} {
				a.Objections, a.AsOf = []receipt.Objection{{ID: receipt.ObjectionID(id)}}, "2026-03-01T01:00:00Z"
				v.Assessment = a
				translated(a.Line(o, brasilia), v.Line(o))
			}
		}
	}
	for _, step := range constants(t, "receipt", `Step\w+`, 16) {
		has("step." + step)
	}
	for _, verdict := range []receipt.Verdict{receipt.Verified, receipt.Refuted, receipt.Undecidable} {
		has("verdict." + verdict.String())
	}
	for _, name := range recordv1.Rounding_name {
		has(name)
	}
	for _, name := range recordv1.SourceStatus_name {
		has("source." + strings.ToLower(strings.TrimPrefix(name, "SOURCE_STATUS_")))
	}
	texts := constants(t, "state", `\w+ +(?:Meter)?Standing`, 11)
	for _, caveat := range constants(t, "receipt", `\w+ +Caveat`, 8) {
		texts = append(texts, receipt.Caveat(caveat).Text())
	}
	for _, english := range texts {
		translated(english, v.translate(english))
	}
}

func TestEveryInstrumentHasPortuguese(t *testing.T) {
	v := portuguese(t)
	for _, i := range instrument.All() {
		for _, m := range i.Modules {
			for _, f := range slices.Concat(m.Values, m.Parameters) {
				if v.name(f.Name) == strings.ReplaceAll(f.Name, "_", " ") &&
					(slices.Contains(m.Parameters, f) || !strings.HasSuffix(f.Name, approval.UncertaintySuffix)) {
					t.Errorf("%s %s: %s has no Portuguese", m.Name, m.Version, f.Name)
				}
			}
			for _, r := range m.Refusals {
				if v.word("refusal."+r.Name, "") == "" {
					t.Errorf("%s %s: refusal %s has no Portuguese", m.Name, m.Version, r.Name)
				}
			}
		}
	}
}

// The reason contains a number and a time, which must stay as the signer wrote them.
func TestStatementsHavePortugueseAndKeepTheirReason(t *testing.T) {
	const reason, at = "2.5 m of 3; since 2026-03-01T00:00:00Z", 1_800_000_000_000_000_000
	period := &recordv1.Verification{Certificate: "7/1", ValidFromUnixNano: at, ValidUntilUnixNano: 2 * at}
	statements := []receipt.StatementOnMeter{
		&recordv1.MeterParameters{Version: 2, EffectiveAtUnixNano: at, Seal: "S-1", Reason: reason},
		&recordv1.MeterReverification{Verification: period, Seal: "S-2", Reason: reason},
		&recordv1.MeterReverification{Verification: period, Key: []byte{1}, FirstCounter: 9, Reason: reason},
		&recordv1.Correction{Reason: reason},
		&recordv1.Correction{Verification: period, Reason: reason},
		&recordv1.Doubt{About: "meter/m", Reason: reason},
		&recordv1.Doubt{About: "meter/m", Reason: reason,
			Spans: []*recordv1.CaptureSpan{{FromUnixNano: at, UntilUnixNano: at + 1}, {FromUnixNano: 2 * at}}},
	}
	for number := range recordv1.MeterAction_name {
		s := &recordv1.MeterStatus{Action: recordv1.MeterAction(number), EffectiveAtUnixNano: at, Reason: reason}
		switch s.Action {
		case recordv1.MeterAction_METER_ACTION_UNSPECIFIED:
			continue
		case recordv1.MeterAction_METER_ACTION_VERIFIED:
			s.EffectiveAtUnixNano, s.Verification = 0, period
		case recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED:
			s.EffectiveAtUnixNano = 0
		}
		statements = append(statements, s)
	}
	v := portuguese(t)
	for _, s := range statements {
		if got := v.translate(receipt.SayMeter(s)); strings.Contains(got, inEnglish) || !strings.HasSuffix(got, reason) {
			t.Errorf("%q became %q", receipt.SayMeter(s), got)
		}
	}
	const unverified = "meter m has no verification from 2026-03-01T00:00:00Z until 2026-04-01T03:00:00Z, which " +
		"concerns the period that this measurement covers"
	if got := v.translate(unverified); !strings.Contains(got, "01/03/2026 00:00 UTC até 01/04/2026 00:00 UTC-03:00") {
		t.Errorf("got %q", got)
	}
}

// Placeholders are filled in order, so both languages must have the same ones in the same order.
func TestTextsHaveTheSamePlaceholders(t *testing.T) {
	portuguese(t)
	in := func(text string) []string {
		return placeholder.FindAllString(strings.ReplaceAll(text, "{device}", ""), -1)
	}
	rows := slices.Clone(phrases)
	for key, both := range words {
		if !strings.HasPrefix(key, "line.") { // the English headlines are those of core/receipt
			rows = append(rows, both[:])
		}
	}
	for _, row := range rows {
		for _, text := range row[1:] {
			if !slices.Equal(in(row[0]), in(text)) || text == "" && row[0] != "" {
				t.Errorf("%q does not match %q", text, row[0])
			}
		}
	}
	for _, found := range regexp.MustCompile(`say "([^"]+)"`).FindAllStringSubmatch(source, -1) {
		if _, ok := words[found[1]]; !ok {
			t.Errorf("the template uses %q, which words.json lacks", found[1])
		}
	}
}

// A reader may hold the report beside the check page, so the texts that both have must be the same.
func TestTextsAgreeWithTheCheckPage(t *testing.T) {
	portuguese(t)
	same := strings.NewReplacer("{device}", "medidor").Replace
	pages := same(regexp.MustCompile(`" \+\s+"`).ReplaceAllString(sources(t, "../../services/public/pages/*/*.js"), ""))
	own := []string{"refusal.other", "refusal.VALID", "step.re-execution", "objection.parametersCorrected"}
	for key, both := range words {
		kind, _, _ := strings.Cut(key, ".")
		if slices.Contains([]string{"objection", "refusal", "step", "verdict"}, kind) && !slices.Contains(own, key) {
			for _, text := range both {
				if !strings.Contains(pages, `"`+same(text)+`"`) {
					t.Errorf("%s: the pages do not have %q", key, text)
				}
			}
		}
	}
}

func TestADayKeepsItsDate(t *testing.T) {
	v := portuguese(t)
	saoPaulo, err := time.LoadLocation("America/Sao_Paulo")
	if err != nil {
		t.Fatal(err)
	}
	v.zone, v.until = saoPaulo, time.Date(2026, 6, 1, 1, 0, 0, 0, time.UTC)
	v.from = v.until.AddDate(0, 0, -10)
	for limit, want := range map[string]string{
		"2026-03-01T00:00:00Z":   "01/03/2026 00:00 UTC",
		"2026-03-01T03:00:00Z":   "01/03/2026 00:00 UTC-03:00",
		"2018-11-04T03:00:00Z":   "04/11/2018 01:00 UTC-02:00", // the clocks skipped midnight
		"2026-06-01T00:00:00Z":   "01/06/2026 00:00 UTC (isto é, 31/05/2026 21:00 UTC-03:00)",
		"2026-05-22T00:00:00Z":   "22/05/2026 00:00 UTC (isto é, 21/05/2026 21:00 UTC-03:00)",
		"2026-06-03T00:00:00Z":   "03/06/2026 00:00 UTC",
		"2026-03-01T00:00:00.5Z": "28/02/2026 21:00:00,5 UTC-03:00 (01/03/2026 00:00:00,5 UTC)",
		"2026-03-01T12:00:00Z":   "01/03/2026 09:00:00 UTC-03:00 (12:00:00 UTC)",
	} {
		if got := v.limit(limit); got != want {
			t.Errorf("%s: got %q, want %q", limit, got, want)
		}
	}
}

func FuzzTranslateKeepsAReason(f *testing.F) {
	for _, seed := range []string{"", "{} {device} {x}", "a): b", "1.5 of 2026-03-01T00:00:00Z\n"} {
		f.Add(seed)
	}
	v := portuguese(f)
	f.Fuzz(func(t *testing.T, reason string) {
		if got := v.translate("withdraw: " + reason); got != "revogação: "+reason {
			t.Errorf("got %q", got)
		}
	})
}
