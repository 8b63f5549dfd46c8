package casefile

import (
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Tone returns the colour of an assessment, which may be nil. It is good only for an unchallenged value that may be
// used and has no caveat, except the one that every interval meter has.
func Tone(a *receipt.Assessment) screen.Tone {
	switch {
	case a == nil:
		return screen.Caution
	case a.Outcome == receipt.OutcomeForged:
		return screen.Bad
	case a.Outcome != receipt.OutcomeUnchallenged, a.Use == receipt.NoValue:
		return screen.Caution
	}
	for _, caveat := range a.Caveats {
		if caveat != receipt.CaveatCountsOnly {
			return screen.Caution
		}
	}
	return screen.Good
}

// WhyNotRecomputed returns why the result of a file that has its raw vector was not recomputed. It returns "" if the
// result was recomputed, or if the file has no raw vector.
func WhyNotRecomputed(checked *receiptcheck.Verified) string {
	step := checked.Step(receipt.StepReExecution)
	switch {
	case checked.Contents == nil, checked.Contents.RawVector == nil, step.Verdict == receipt.Verified:
		return ""
	case checked.Contents.Module == nil:
		return "the result was not recomputed, because its module is missing; give --module FILE"
	}
	return "the result was not recomputed: " + step.Detail
}
