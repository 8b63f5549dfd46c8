package measurementcmd

// This file lays out bills, sums and tables for a terminal.

import (
	"fmt"
	"io"
	"strings"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

const incompleteHeadline = "Incomplete: this total is not proven for the whole period\n"

// printTotal prints a bill or a sum, whose text opens with the assessment of its records, if there is one. An
// incomplete total gets another first line, unless the assessment already forbids its use.
func printTotal(a *base.App, total fmt.Stringer, complete bool, assessment *receipt.Assessment) error {
	text := escape.Fields(total).String()
	tone := casefile.Tone(assessment)
	if !complete && (assessment == nil || assessment.Use != receipt.NoValue) {
		text = incompleteHeadline + text
		tone = screen.Caution
	}
	if !a.Brief() {
		return a.Print(total, text)
	}
	_, err := io.WriteString(a.Out, screen.Of(a.Out).FoldVerdict(tone, base.Plain(text)))
	return err
}

// sayTotals prints the counts that follow the rows to stderr.
func sayTotals(a *base.App, totals measurements.Totals, afterTable bool) {
	if afterTable && screen.Of(a.Out).Terminal {
		totals.Development = "" // the table's first line has it
	}
	text := strings.TrimSuffix(escape.Fields(&totals).String(), "\n")
	if on := screen.Of(a.Err); on.Terminal {
		text = on.Fold(text)
	}
	a.Say("%s", escape.Block(text))
}
