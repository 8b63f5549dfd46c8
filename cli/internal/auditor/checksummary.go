package auditor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/counterproof"
	"github.com/lacre-metrology/lacre/audit/monitor"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// summariseCompleteness returns the summary of "completeness prove" and "completeness verify".
func summariseCompleteness(r *completeness.Result) base.Summary {
	s := base.Summary{Tone: base.ToneOf(base.ExitOf(r.Verdict))}
	if r.Verdict == receipt.Verified {
		s.Verdict = fmt.Sprintf("COMPLETE: no sample is missing from counter %d to %d", r.First, r.Last)
	} else {
		s.Verdict = strings.ToUpper(r.Verdict.String()) + ": completeness is not proven"
		s.Problems = []string{r.Conclusion}
	}
	if r.Meter != "" {
		s.Add("Meter", fmt.Sprintf("%s, counters %d to %d: %s (%d refused, %d late)",
			r.Meter, r.First, r.Last, plural.Count(r.Present, "sample"), r.Refused, r.Late))
	}
	if r.Since != "" {
		s.Add("Captured", toSeconds(r.Since)+" to "+toSeconds(r.Until)+" by the meter's clock")
	}
	var missing []string
	for _, counters := range r.Missing {
		missing = append(missing, counters.String())
	}
	s.Add("Missing", strings.Join(missing, ", "))
	s.Add("Ledger", r.Origin)
	s.Warn(tlog.Development(r.Origin))
	s.Warn(r.Unconfirmed)
	return s
}

// summariseDailyCheck returns the summary of "daily check".
func summariseDailyCheck(r *dailyCheck) base.Summary {
	verdict, conclusion := r.judge()
	label := strings.ToUpper(verdict.String())
	if verdict == receipt.Undecidable {
		label = "NOT CHECKED"
	}
	s := base.Summary{Tone: base.ToneOf(base.ExitOf(verdict)), Verdict: label + ": " + conclusion}
	s.Add("Compared", plural.Count(r.Days, "closed day"))
	for _, name := range r.Different {
		s.Problems = append(s.Problems, name+" differs, is missing or should not exist")
	}
	for _, day := range r.NotCompared {
		s.Warn(day + " is " + notComparedReason)
	}
	s.Warn(r.Unconfirmed)
	s.Warn(r.olderNote())
	for _, note := range r.supplementNotes() {
		s.Warn(note)
	}
	return s
}

// shownCases is the number of examples in the summary of a counter-proof.
const shownCases = 5

// summariseCounterproof returns the summary of "counterproof". It is neither green nor red, because a comparison does
// not show which module is right.
func summariseCounterproof(r *counterproof.Report) base.Summary {
	var s base.Summary
	s.Verdict = fmt.Sprintf("The same result for %d of %s", r.Same, plural.Count(r.Compared, "recording"))
	if r.Compared == 0 {
		s.Tone = screen.Caution
		s.Verdict = "No recording was compared"
	}
	s.Add("Module", r.Module.Name+" "+r.Module.Version)
	if r.Differ > r.Beyond {
		s.Add("Close", plural.Phrase(r.Differ-r.Beyond, "value differs", "values differ")+" within the uncertainties")
	}
	for _, c := range r.Cases[:min(len(r.Cases), shownCases)] {
		s.Add("Example", fmt.Sprintf("%s %d: %s", c.Meter, c.Counter, c.What()))
	}
	warn := func(n uint64, what string) {
		if n > 0 {
			s.Warn(plural.Count(n, "recording") + " " + what)
		}
	}
	warn(r.Beyond, "gave values further apart than both uncertainties")
	warn(r.RefusedHere, "got a refusal where the ledger has a value")
	warn(r.RefusedThere, "got a value where the ledger has a refusal")
	warn(r.Expired, "had expired, and could not be compared")
	warn(r.Other, "of another instrument could not be compared")
	return s
}

// summariseSilence returns the summary of "meter silence".
func summariseSilence(r *silence.Answer, verdict receipt.Verdict) base.Summary {
	s := base.Summary{Tone: base.ToneOf(base.ExitOf(verdict))}
	switch verdict {
	case receipt.Verified:
		s.Verdict = "No meter is silent, and no sample is missing"
	case receipt.Refuted:
		s.Verdict = plural.Phrase(len(r.Listed), "meter needs", "meters need") + " attention"
	default:
		s.Verdict = "UNDECIDABLE: the newest certificate is too old"
	}
	s.Add("Checked", plural.Count(r.InService, "meter")+", for signs of life since "+toSeconds(r.Since))
	s.Add("Ledger", fmt.Sprintf("certified up to block %d, as of %s", r.Height, toSeconds(r.AsOf)))
	if r.ReadFrom > 0 {
		s.Add("Unread", fmt.Sprintf("gaps and signs of life before block %d are as the replica reports them; "+
			"--from DATE reads further back", r.ReadFrom))
	}
	if r.Earlier > 0 {
		s.Add("Earlier", plural.Count(r.Earlier, "meter")+" resumed after a silence; --from DATE lists the periods")
	}
	for _, m := range r.Listed {
		s.Problems = append(s.Problems, describeSilence(m))
	}
	return s
}

// describeSilence returns the reasons for which a meter is listed.
func describeSilence(m silence.Meter) string {
	var parts []string
	if m.LastSign == "" {
		parts = append(parts, "never heard")
	} else if m.Silent {
		parts = append(parts, "silent since "+toSeconds(m.LastSign))
	}
	if m.Undelivered > 0 {
		parts = append(parts, plural.Count(m.Undelivered, "newer sample")+" signed but not delivered")
	}
	if m.Missing > 0 {
		parts = append(parts, plural.Count(m.Missing, "older sample")+" missing")
	}
	for _, p := range m.Pauses {
		parts = append(parts, "silent from "+toSeconds(p.From)+" to "+toSeconds(p.Until))
	}
	if m.MorePauses > 0 {
		parts = append(parts, plural.Count(m.MorePauses, "shorter silence"))
	}
	if m.Standing != string(state.MeterInService) {
		parts = append(parts, m.Standing)
	}
	return m.Meter + ": " + strings.Join(parts, "; ")
}

// summariseMonitor returns the summary of one poll. open counts the ongoing conditions, including those that begin in
// found.
func summariseMonitor(found []monitor.Finding, open map[monitor.Kind]int, pollErr error) base.Summary {
	s := base.Summary{Tone: screen.Good, Verdict: "No new findings"}
	if len(found) > 0 {
		s.Tone = screen.Neutral
		s.Verdict = plural.Count(len(found), "new finding")
	}
	begun := map[monitor.Kind]int{}
	for _, f := range found {
		if f.State == monitor.Begins {
			begun[f.Kind]++
		}
		text := strings.Replace(f.String(), string(f.Severity), "", 1) // the label shows the severity
		switch {
		case f.State == monitor.Ends || f.Severity == monitor.Info:
			s.Add("Info", text)
		case f.Severity == monitor.Critical:
			s.Tone = screen.Bad
			s.Problems = append(s.Problems, text)
		default:
			s.Warn(text)
		}
	}
	stillOpen := 0
	for _, kind := range slices.Sorted(maps.Keys(open)) {
		if n := open[kind] - begun[kind]; n > 0 {
			stillOpen += n
			earlier := plural.Phrase(n, "earlier finding is", "earlier findings are")
			s.Warn(fmt.Sprintf("%s: %s still open", kind, earlier))
		}
	}
	if stillOpen > 0 {
		s.Verdict += fmt.Sprintf(", %d still open", stillOpen)
	}
	if pollErr != nil {
		s.Verdict = "UNDECIDABLE: the check is incomplete"
		s.Warn(pollErr.Error())
	}
	return s
}
