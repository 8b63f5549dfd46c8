// Package receiptpage renders the report on one measurement as a page for use in court. The HTML needs no other
// file, script or connection, and prints on A4.
//
// Source: docs/reference/receipts.md; package audit/receiptfile, which is the one verifier.
//
// Invariants:
//   - The page makes no decisions: verdict, values and standing come from receiptfile.Verified.
//   - Anything unverified is labelled as a claim.
//   - All text is in one template. A translation is another template with the same fields.
package receiptpage

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/hex"
	"html/template"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/platform/version"
)

// Examination describes the circumstances of the verification.
type Examination struct {
	File   string        // the file that was verified
	Module string        // file or name of the re-executed module; empty for the one in the bundle, if any
	Trust  *trust.Bundle // nil if none was given
	Made   time.Time     // when the page was made
	// Zone is the time zone that is shown before UTC; nil for UTC alone.
	Zone *time.Location
}

//go:embed english.html.tmpl
var english string

//go:embed style.css
var style string

// Style returns the style sheet of the project's self-contained pages.
func Style() template.CSS { return template.CSS(style) } //nolint:gosec // embedded, not user input.

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"spaced": func(name string) string { return strings.ReplaceAll(name, "_", " ") },
	"join":   func(list []string) string { return strings.Join(list, ", ") },
	"inc":    func(i int) int { return i + 1 },
}).Parse(english))

// view is the template's data.
type view struct {
	Style   template.CSS
	Outcome *receiptfile.Verified
	*receipt.Summary
	Examination
	Name     string // name of the file, without its folder
	SHA256   string
	Program  string // version of this program
	Verified bool
	// Assessment determines the top of the page. Use and Show are the assessment's values. Replaced is a certified
	// value that was corrected. Each of these three may be nil.
	Assessment          receipt.Assessment
	Use, Show, Replaced *receipt.Figure
	Failed              []receipt.Step // the refuted steps
	Against             []string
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
		Verified: v.Verdict == receipt.Verified, Assessment: v.Assessment(), Against: v.Against(),
		Repeat: e.command(),
	}
	shown.Zone = cmp.Or(e.Zone, time.UTC)
	shown.Use, shown.Show = v.Summary.Figure(shown.Assessment.Use), v.Summary.Figure(shown.Assessment.Show)
	if shown.Assessment.Applies(receipt.OutcomeCorrected) {
		shown.Replaced = v.Summary.Figure(receipt.CertifiedValue)
	}
	for _, s := range v.Steps {
		if s.Verdict == receipt.Refuted {
			shown.Failed = append(shown.Failed, s)
		}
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
	var out bytes.Buffer
	if err := page.Execute(&out, &shown); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// Found reports whether a step of the report is verified.
func (v *view) Found(step string) bool { return v.Outcome.Step(step).Verdict == receipt.Verified }

// ClockNoted reports whether the objections mention the state of the meter's clock. They omit an importer's clock if
// the charging station's clock was synchronised.
func (v *view) ClockNoted() bool {
	return v.ClockSync == "holdover" ||
		v.ClockSync != "synchronised" && slices.Contains(v.Assessment.Caveats, receipt.CaveatClock)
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
	words := []string{"lacre receipt verify", quoted(filepath.Base(e.File)), "--trust trust"}
	if e.Trust != nil {
		words = append(words, "--pin", e.Trust.Digest().String())
	}
	if e.Module != "" {
		words = append(words, "--module", quoted(filepath.Base(e.Module)))
	}
	return strings.Join(words, " ")
}

// quoted quotes a name for a shell.
func quoted(name string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("._-+", r)
	}
	if strings.TrimFunc(name, plain) == "" && !strings.HasPrefix(name, "-") {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// Line returns the headline of an outcome.
func (v *view) Line(o receipt.Outcome) string {
	return strings.TrimSuffix(v.Assessment.Line(o, v.Zone), ".") + "."
}

// Moment formats an RFC 3339 time for display, first in the page's zone and then in UTC. Other text is returned
// unchanged.
func (v *view) Moment(text string) string {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return text
	}
	const layout = "2006-01-02 15:04:05.999 MST"
	local, utc := t.In(v.Zone), t.UTC()
	switch _, offset := local.Zone(); {
	case offset == 0:
		return utc.Format(layout)
	case local.Day() == utc.Day():
		return local.Format(layout) + utc.Format(" (15:04:05 MST)")
	}
	return local.Format(layout) + utc.Format(" (2006-01-02 15:04:05 MST)")
}

var timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`)

// Moments applies Moment to every time in a sentence.
func (v *view) Moments(text string) string { return timestamp.ReplaceAllStringFunc(text, v.Moment) }
