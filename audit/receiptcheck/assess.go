package receiptcheck

import (
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// Assessment returns the assessment of the file's value: whether it may be used
// and, if not, why. It also brings the considered values in v.Summary into line with that assessment.
func (v *Verified) Assessment() receipt.Assessment {
	a := v.Summary.Assess(&v.Report)
	if !a.BeyondEpoch() { // no companion file would help
		a.Missing = v.missing(&a)
	}
	return a
}

// Lead returns the lines that open a command's output. The first has the outcome, the reason and the value to use.
func (v *Verified) Lead(zone *time.Location) string {
	a := v.Assessment()
	var b strings.Builder
	b.WriteString(strings.TrimSuffix(a.HeadlineIn(zone), ".") + ".")
	switch f := v.Summary.Figure(a.Use); {
	case f == nil && a.Outcome == receipt.OutcomeUnknown:
		b.WriteString(" There is no value to use.")
	case f == nil:
	case a.Use == receipt.RecalculatedValue:
		fmt.Fprintf(&b, " Value to use, recalculated here and not endorsed: %s.", f)
	default:
		fmt.Fprintf(&b, " Value to use: %s.", f)
	}
	b.WriteString("\n")
	for _, outcome := range a.Also {
		escape.Fprintf(&b, "Also: %s.\n", a.Line(outcome, zone))
	}
	for _, caveat := range a.Caveats {
		fmt.Fprintf(&b, "Note: %s\n", caveat.Text())
	}
	for _, file := range a.Missing {
		fmt.Fprintf(&b, "Missing: %s\n", missingTexts[file])
	}
	if e := v.Existed; e != nil {
		escape.Fprintf(&b, "This record existed by %s, according to %s.\n",
			e.By.In(zone).Format("2 January 2006, 15:04:05 MST"), e.Authority)
	}
	return b.String()
}

// Recalculate runs the module again with corrected parameters, if the given histories (lives) contain a correction
// that names any. It needs a bundle that includes the raw vector, and uses the built-in module if the bundle does not
// include the module.
func (v *Verified) Recalculate(runner receipt.Runner, lives *receipt.Lives) {
	defer v.Summary.Assess(&v.Report)
	v.Summary.Recalculated = nil
	if v.Contents == nil {
		return
	}
	contents := *v.Contents
	if _, builtIn := instrument.ByModule(v.Receipt.Claim.Algorithm); contents.Module == nil && builtIn != nil {
		contents.Module = builtIn.Bytes()
	}
	v.Summary.Recalculated = receipt.Verifier{Runner: runner}.Recalculate(&contents, lives)
}
