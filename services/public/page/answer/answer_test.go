package answer

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/services/public/pages"
)

const golden = "../../../../core/testdata/receipts/"

func read(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(golden + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestFilesGetTheirAnswer(t *testing.T) {
	trusted, receipt := read(t, "trust.bundle"), read(t, "measurement.receipt")
	flipped := read(t, "measurement.bundle")
	flipped[3000] ^= 1
	for name, c := range map[string]struct {
		content, trust []byte
		kind, says     string
	}{
		"receipt":         {receipt, trusted, KindReceipt, `"verdict":"verified","conclusion":"certified`},
		"without trust":   {receipt, nil, KindReceipt, `"verdict":"undecidable"`},
		"bundle":          {read(t, "measurement.bundle"), trusted, KindBundle, `"signals":{"rateHz"`},
		"flipped":         {flipped, trusted, KindBundle, `"verdict":"refuted"`},
		"withdrawn since": {read(t, "standing.bundle"), trusted, KindBundle, `"against":[{"id":"meterSuspended"`},
		"line ends": {bytes.ReplaceAll(receipt, []byte("\n"), []byte("\r\n")), trusted, KindReceipt,
			"line ends were changed from LF to CR LF"},
		"trust bundle":         {trusted, nil, KindTrust, `"trust":{"origin":"test.lacre/`},
		"changed trust bundle": {bytes.ReplaceAll(trusted, []byte("\n"), []byte("\r\n")), nil, KindTrust, "trust bundle was changed"},
		"a note":               {[]byte("nothing"), trusted, KindUnknown, "neither a receipt nor a bundle"},
		"nothing":              {nil, trusted, KindUnknown, `"why"`},
	} {
		text, err := json.Marshal(File("file", c.content, c.trust, nil))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), `{"kind":"`+c.kind+`"`) || !strings.Contains(string(text), c.says) {
			t.Errorf("%s: the answer does not say %s: %.1500s", name, c.says, text)
		}
	}
}

func TestRegisterFileCompletesTheAnswer(t *testing.T) {
	trusted, bundle := read(t, "register.trust"), read(t, "register.bundle")
	register := read(t, "register.bundle.register")
	if a := Files("file", bundle, nil, register, trusted, nil); !a.Summary.Standing.Whole || a.Unused != "" {
		t.Errorf("with the register file: %q, %+v", a.Unused, a.Summary.Standing)
	}
	if a := Files("file", bundle, nil, register[:100], trusted, nil); a.Summary.Standing.Whole || a.Unused == "" {
		t.Errorf("with a truncated register file: %q, %+v", a.Unused, a.Summary.Standing)
	}
}

// Every text of an instrument's explanation is in both languages, and names only quantities that are there.
func TestInstrumentsExplainInEveryLanguage(t *testing.T) {
	explained := 0
	for _, i := range instrument.All() {
		m := i.Current()
		if m.Explain == nil {
			continue
		}
		explained++
		e := m.Explain(input(t, i))
		if e == nil || len(e.Marks) == 0 && e.Text == "" || len(e.ByHand) == 0 {
			t.Errorf("%s explains nothing of a good recording: %+v", i.Name, e)
			continue
		}
		texts := append([]instrument.Words{e.Title}, e.Channels...)
		for _, mark := range e.Marks {
			texts = append(texts, mark.Says)
		}
		for _, sum := range e.ByHand {
			texts = append(texts, sum.Says)
			for name := range sum.Quantities {
				for language, text := range sum.Says {
					if !strings.Contains(text, "{"+name+"}") {
						t.Errorf("%s: %q does not name %s in %s", i.Name, text, name, language)
					}
				}
			}
		}
		for _, text := range texts {
			if text["en"] == "" || text["pt-BR"] == "" {
				t.Errorf("%s: %v is not in both languages", i.Name, text)
			}
		}
	}
	if explained < 3 {
		t.Errorf("%d instruments explain themselves", explained)
	}
}

func TestSessionNamesItsRegister(t *testing.T) {
	m := instrument.Named("ocmf").Current()
	result, err := abi.DecodeOutput(m.Twin(input(t, instrument.Named("ocmf"))))
	if err != nil {
		t.Fatal(err)
	}
	schema := approval.SchemaOf(m.Definition)
	if s := sessionOf(schema.Measured(result)); s == nil || s.Register != "01-00:01.08.00*FF" {
		t.Errorf("session %+v", s)
	}
}

// Pages say in both languages why a module refused, and what was stated against a value.
func TestPagesHaveWordsForWhatIsFinite(t *testing.T) {
	words := func(name string) string {
		text, err := pages.Files.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	refusals, against := words("shared/refusals.js"), words("check/against.js")
	headlines := words("shared/assessment.js")
	for _, i := range instrument.All() {
		for _, refusal := range i.Current().Refusals {
			if strings.Count(refusals, "\n    "+refusal.Name+": ") != 2 {
				t.Errorf("no words for the refusal %s of %s", refusal.Name, i.Name)
			}
		}
	}
	for _, id := range receipt.ObjectionIDs {
		if strings.Count(against, "\n    "+string(id)+": ") != 2 {
			t.Errorf("no words for %s", id)
		}
		a := receipt.Assess(receipt.Facts{Verdict: receipt.Verified, Objections: []receipt.Objection{{ID: id}}})
		reason, contests := strings.CutPrefix(a.Headline, "Contested: ")
		english := strings.ReplaceAll(headlines, "{device}", "meter")
		if contests && (strings.Count(headlines, "\n    "+string(id)+": ") != 2 ||
			!strings.Contains(english, string(id)+`: "`+reason+`"`)) {
			t.Errorf("the pages lack the headline of %s in both languages, in English %q", id, reason)
		}
	}
}
