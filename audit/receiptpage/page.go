// Package receiptpage renders the report on one measurement as a page for use in court. The HTML needs no other
// file, script or connection, and prints on A4.
//
// Source: docs/reference/receipts.md; package audit/receiptfile, which is the one verifier.
//
// Invariants:
//   - The page makes no decisions: verdict, values and standing come from receiptfile.Verified.
//   - Anything unverified is labelled as a claim.
//   - All text is in words.json and phrases.json, in English and in Brazilian Portuguese.
//   - Names and reasons that people wrote are shown as they wrote them.
package receiptpage

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/platform/version"
)

// Examination describes the circumstances of the verification.
type Examination struct {
	File   string        // the file that was verified
	Module string        // file or name of the re-executed module; empty if it is in the bundle or built in
	Trust  *trust.Bundle // nil if none was given
	Made   time.Time     // when the page was made
	// Zone is the time zone that is shown before UTC; nil for UTC alone.
	Zone *time.Location
	// Language is the language of the page: "en" or "pt-BR". The default is English.
	Language string
	// Authorities and Retirements are the files with which time stamps were checked. They may be empty.
	Authorities, Retirements string
}

//go:embed report.html.tmpl
var source string

//go:embed style.css
var style string

// Style returns the style sheet of the project's self-contained pages.
func Style() template.CSS { return template.CSS(style) } //nolint:gosec // embedded, not user input.

// view is the template's data.
type view struct {
	Style   template.CSS
	Outcome *receiptfile.Verified
	*receipt.Summary
	Examination
	language
	Name     string // name of the file, without its folder
	SHA256   string
	Program  string // version of this program
	Verified bool
	// Assessment determines the top of the page. Use and Show are the assessment's values. Replaced is a certified
	// value that was corrected. Each of these three may be nil.
	Assessment          receipt.Assessment
	Use, Show, Replaced *receipt.Figure
	Values              []quantity
	Signals             *signals // nil without the verified raw vector
	// Certifiers is nil if the number of certifiers is unknown.
	Certifiers *receiptcheck.Certifiers
	Repeat     string // the command that repeats the check
}

// quantity is a value with its uncertainty, which is a separate value in the schema.
type quantity struct {
	approval.Value
	Uncertainty string // k = 2, with unit; empty if none is stated
}

// HTML renders the page.
func HTML(v *receiptfile.Verified, e Examination) ([]byte, error) {
	shown := view{
		Style:   Style(),
		Outcome: v, Summary: v.Summary, Examination: e,
		Name: filepath.Base(e.File), SHA256: hex.EncodeToString(v.SHA256[:]), Program: version.String(),
		Verified: v.Verdict == receipt.Verified, Assessment: v.Assessment(), Repeat: e.command(),
	}
	if err := shown.setLanguage(); err != nil {
		return nil, err
	}
	shown.Use, shown.Show = v.Summary.Figure(shown.Assessment.Use), v.Summary.Figure(shown.Assessment.Show)
	if shown.Assessment.Applies(receipt.OutcomeCorrected) {
		shown.Replaced = v.Summary.Figure(receipt.CertifiedValue)
	}
	if v.Summary != nil {
		shown.Values = quantities(v.Summary.Measured)
	}
	if shown.Verified {
		shown.Certifiers = receiptcheck.CertifiersOf(v, e.Trust)
		var err error
		if shown.Signals, err = signalsOf(v); err != nil {
			return nil, err
		}
	}
	page, err := template.New("page").Funcs(template.FuncMap{
		"say": shown.say, "word": shown.word, "translate": shown.translate, "name": shown.name, "time": shown.moment,
		"limit": shown.limit, "quantity": shown.quantity, "sum": shown.sum, "minus": minus, "refusal": shown.refusal,
		"degrees": shown.degrees,
		"rules":   func(c receipt.Considered) any { return c.Rules() },
		"decimal": func(n int64, scale int32) string { return approval.ShortDecimal(n, int(scale)) },
		"percent": func(ppm uint32) string { return approval.ShortDecimal(int64(ppm), -4) + " %" },
		"join":    strings.Join, "after": strings.TrimPrefix, "hasPrefix": strings.HasPrefix,
		"duration": func(ns int64) string { return strings.Replace(time.Duration(ns).String(), "h0m0s", " h", 1) },
	}).Parse(source)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if err := page.Execute(&out, &shown); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// setLanguage prepares v.language for the examination and the measurement.
func (v *view) setLanguage() (err error) {
	v.Language, v.zone = cmp.Or(v.Language, "en"), cmp.Or(v.Zone, time.UTC)
	if v.column = slices.Index([]string{"en", "pt-BR"}, v.Language); v.column < 0 {
		return fmt.Errorf("the report does not exist in the language %q; want en or pt-BR", v.Language)
	}
	err = loadTexts()
	v.device = v.word("device", "")
	if r := v.Outcome.Receipt; r != nil {
		known, _ := instrument.ByModule(r.Claim.Algorithm)
		v.foreign = known == nil
		if known != nil {
			v.device = v.word(known.Name+"Device", v.device)
		}
		v.until = time.Unix(0, r.Sample.CapturedAtUnixNano)
		v.from = v.until
		if v.Period != nil && v.Period.From != "" && err == nil {
			v.from, err = time.Parse(time.RFC3339Nano, v.Period.From)
		}
	}
	return err
}

// Found reports whether a step of the report is verified.
func (v *view) Found(step string) bool { return v.Outcome.Step(step).Verdict == receipt.Verified }

// minus returns the exact difference of two decimal numbers, without trailing zeros.
func minus(a, b string) (string, error) {
	var x, y big.Rat
	_, err := fmt.Sscan(a+" "+b, &x, &y)
	digits, _ := x.Sub(&x, &y).FloatPrec()
	return x.FloatString(digits), err
}

// quantities pairs each value with its uncertainty.
func quantities(values []approval.Value) []quantity {
	var list []quantity
	for _, v := range values {
		if v.Name != "" && strings.HasSuffix(v.Name, approval.UncertaintySuffix) {
			continue
		}
		q := quantity{Value: v}
		if u, ok := approval.Uncertainty(values, v); ok && v.Name != "" {
			q.Uncertainty = u.Quantity()
		}
		list = append(list, q)
	}
	return list
}

// command returns the shell command that repeats the check.
func (e *Examination) command() string {
	words := []string{"lacre receipt verify", shell.Path(filepath.Base(e.File)), "--trust trust"}
	if e.Trust != nil {
		words = append(words, "--pin", e.Trust.Digest().String())
	}
	for _, flag := range [][2]string{{"--module", e.Module}, {"--authorities", e.Authorities},
		{"--retirements", e.Retirements}} {
		if flag[1] != "" {
			words = append(words, flag[0], shell.Path(filepath.Base(flag[1])))
		}
	}
	return strings.Join(words, " ")
}

// noValueColour is the CSS class of an unchallenged measurement that has no value to use.
const noValueColour = "unusable"

// Colour returns the CSS class of the verdict.
func (v *view) Colour() string {
	if v.Assessment.Outcome == receipt.OutcomeUnchallenged && v.Assessment.Use == receipt.NoValue {
		return noValueColour
	}
	return string(v.Assessment.Outcome)
}

// Line returns the headline of an outcome. In English, it is the same as on the command line.
func (v *view) Line(o receipt.Outcome) string {
	line := strings.TrimSuffix(v.Assessment.Line(o, v.zone), ".")
	hasOwnLine := line != receipt.HeadlineBeyondEpoch && v.Colour() != noValueColour
	if own := v.word("line."+string(o), ""); own != "" && hasOwnLine {
		asOf, _ := time.Parse(time.RFC3339Nano, v.Assessment.AsOf) // only an outcome that has this time shows it
		line = v.fill(own, v.format(asOf.In(v.zone), "day"))
	} else if v.column != 0 {
		line = v.translate(line)
	}
	return line + "."
}
