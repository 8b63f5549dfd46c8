package auditor

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	collect "github.com/lacre-metrology/lacre/audit/completeness"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	ledgerblocks "github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewCompleteness returns the command "lacre completeness".
func NewCompleteness(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "completeness",
		Short: "Prove that no measurement of a meter is missing",
		Long: `A meter numbers its samples, and each sample contains the digest of the previous
one. A completeness file contains all samples of a period, so that anyone can
verify offline that no measurement is missing.`,
	}, newCompletenessProve(a), newCompletenessVerify(a))
}

// completenessRun holds the flags of "completeness prove".
type completenessRun struct {
	base.ReplayRun // target, trust and ledger
	first, last    bound
	out            string
}

func newCompletenessProve(a *base.App) *cobra.Command {
	var r completenessRun
	c := a.Reading(&cobra.Command{
		Use:   "prove METER",
		Short: "Write a completeness file for a meter and a period",
		Long: `Writes the meter's registration, key changes and measurements, each with an
inclusion proof against the newest certificate. A counter is listed as missing
only after all blocks that could contain it have been searched.

--from and --until are either two counters, both inclusive, or two times on the
meter's clock, with --until exclusive. With times, the file also contains the
samples just before and after the period, to prove that nothing is missing at
either end. A period is open if it has not ended, or if no later sample closes
it. An open period is not complete: the file is written, but it proves only its
counters, and --json gives the reason in "open". A file holds at most 1,024
counters; a longer period is written to FILE.1, FILE.2 and so on.

The times are capture times. Intervals and charging sessions are captured when
they are signed or imported, which can be much later. To prove the intervals of
a period, use "lacre meter bill --out".

Before record version 5, and with --state or --resume, the whole ledger is
replayed. --state FILE saves the replay state, and --resume then replays only
newer blocks. Do not share the state file with other commands.

Exit code: 0 if complete; 1 if the ledger is invalid; 2 if counters are
missing, the period is open, no block is certified, or the ledger ends under
replaced keys.`,
		Example: `  lacre completeness prove my-meter --from 1 --until 500 --out my-meter.complete
  lacre completeness prove my-meter --from 2026-01-01 --until 2026-01-02 --ledger nodes/replica-authority/data --trust trust --out day.complete`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runCompleteness(c.Context(), a, &r, args[0]) },
	})
	replayFlags(a, c, &r.ReplayRun)
	f := c.Flags()
	f.Var(&r.first, "from", "first counter, or earliest capture time")
	f.Var(&r.last, "until", "last counter (inclusive), or end of the period (exclusive)")
	r.StateFlags(c, "lacre-completeness.state", "continue from the saved state")
	f.StringVarP(&r.out, "out", "o", "", "`file` to write; .1, .2 and so on are appended if several files are needed")
	base.Rare(c, "state", "resume")
	return a.Summarising(c)
}

// bound is one end of a range: a counter or a time on the meter's clock.
type bound struct {
	counter  uint64
	unixNano int64
	base.BareDate
}

// Set implements pflag.Value.
func (b *bound) Set(text string) (err error) {
	if b.counter, err = strconv.ParseUint(text, 10, 64); err == nil {
		return nil
	}
	b.BareDate = base.BareDate(text)
	b.unixNano, err = notation.ParseMoment(text)
	return err
}

func (b *bound) String() string {
	switch {
	case b.unixNano != 0:
		return notation.Moment(b.unixNano)
	case b.counter != 0:
		return strconv.FormatUint(b.counter, 10)
	}
	return ""
}

// Type implements pflag.Value.
func (b *bound) Type() string { return "counter|" + notation.KindTime }

func (r *completenessRun) span(o *collect.Options) error {
	switch from, until := r.first, r.last; {
	case from == bound{} || until == bound{}:
		return base.Usage("give --from and --until: two counters from 1, or two times")
	case from.counter > 0 && until.counter >= from.counter:
		o.First, o.Last = from.counter, until.counter
		return nil
	case from.counter > 0 || until.counter > 0:
		return base.Usage("--from %s and --until %s: want two ascending counters from 1, or two times", &from, &until)
	default:
		o.FromUnixNano, o.UntilUnixNano = from.unixNano, until.unixNano
		return drafting.CheckPeriod(from.unixNano, until.unixNano)
	}
}

func runCompleteness(ctx context.Context, a *base.App, r *completenessRun, meter string) error {
	o := collect.Options{Meter: meter}
	if err := r.span(&o); err != nil {
		return err
	}
	if r.out == "" {
		return base.Usage("give --out FILE: the file is binary")
	}
	err := base.CheckOutputs([]string{r.out}, r.Trust.File, r.State)
	if err != nil {
		return err
	}
	if o.Trust, o.Resume, err = r.Begin(ctx); err != nil {
		return err
	}
	files, report, err := base.Replayed(ctx, a, &r.ReplayRun, "no file was written",
		func(s, _ audit.Source, progress func(audit.Progress)) ([][]byte, *audit.Report, error) {
			o.Replica, o.Progress = r.Seeker, progress
			return collect.Of(ctx, s, o)
		})
	if o.First == 0 && reason.Of(err) == reason.NotFound {
		return remedy.Instead(err, emptyPeriodRemedy(o))
	}
	if err != nil {
		return err
	}
	a.SayOpen(report)
	results := make([]*completeness.Result, len(files))
	var measured measuredTimes
	for i, file := range files {
		path := r.out
		if len(files) > 1 {
			path += fmt.Sprintf(".%d", i+1)
		}
		if err := a.WriteFile(path, file); err != nil {
			return err
		}
		results[i] = completeness.Judge{Trust: o.Trust, TrustMayBeOld: true}.Verify(file)
		measured.addFile(file)
	}
	return a.Both(judged(a, &r.Trust, results, measured, r.last), a.KeepState(r.State, report.State))
}

// completenessReport is the JSON output of "completeness prove" and "completeness verify".
type completenessReport struct {
	*completeness.Result
	// Open lists the reasons why the period may have samples after the last counter.
	Open []string `json:"open,omitempty"`
}

// judgeCompleteness combines the results of the files of one period. end is the value of --until, or zero if the
// command has no such flag.
func judgeCompleteness(results []*completeness.Result, end bound, now time.Time) completenessReport {
	r := completenessReport{Result: completeness.Join(results)}
	if r.Verdict != receipt.Refuted && end.unixNano != 0 {
		r.Open = whyOpen(r.Result, time.Unix(0, end.unixNano), now)
	}
	if r.Verdict == receipt.Verified && len(r.Open) > 0 {
		r.Verdict = receipt.Undecidable
		r.Conclusion = fmt.Sprintf("open period: %s; only counters %d to %d are proven", strings.Join(r.Open, ", and "),
			r.First, r.Last)
	}
	r.Verdict, r.Conclusion = ledgerblocks.Qualify(r.Verdict, r.Conclusion, r.Unconfirmed)
	return r
}

// judged prints the combined result of the files of one period and returns its exit status. end is as in
// judgeCompleteness.
func judged(a *base.App, trust *base.TrustFlags, results []*completeness.Result, measured measuredTimes,
	end bound) error {
	report := judgeCompleteness(results, end, time.Now())
	if report.Verdict != receipt.Refuted {
		measured.sayNote(a)
	}

	s := summariseCompleteness(report.Result)
	if report.Verdict == receipt.Verified && end == (bound{}) {
		s.Warn(fmt.Sprintf("nothing is proven after %s; if your period ends later, it may have more samples",
			toSeconds(report.Until)))
	}
	if len(report.Open) > 0 {
		if len(report.Missing) == 0 {
			s.Verdict = "OPEN PERIOD: completeness is not proven"
		}
		s.Warn(openPeriodRemedy)
		if !a.Brief() {
			a.Say("warning: %s", openPeriodRemedy)
		}
	}
	if trust.Source() == "" {
		s.Next = []string{"give the network's trust bundle with --trust FILE or " + base.TrustVariable}
	}
	if err := printResult(a, trust, report, escape.Fields(report).String(), s); err != nil {
		return err
	}
	return base.Exit(base.ExitOf(report.Verdict))
}

// completeForm recognises a completeness file.
var completeForm = userfile.Form{Accepts: func(b []byte) bool { _, err := completeness.Parse(b); return err == nil }}

func newCompletenessVerify(a *base.App) *cobra.Command {
	var t base.TrustFlags
	c := a.Reading(&cobra.Command{
		Use:     "verify FILE...",
		Aliases: []string{"show"},
		Short:   "Verify completeness files, offline",
		Long: `Verifies the certificate, every inclusion proof and signature, and the link from
each sample to the previous one. Only the files and the trust bundle are needed.
Several files, given in any order, are verified as one period.

A file states counters, not times. It proves a period of time complete only if
its last sample was captured at or after the period's end, and its first sample
was captured before the period or is the meter's first.

Exit code: 0 if complete; 1 if refuted; 2 if counters are missing, no trust
bundle was given, or the keys that signed a file have been replaced.`,
		Example: `  lacre completeness verify my-meter.complete --trust trust
  lacre completeness verify my-meter.complete.1 my-meter.complete.2 --trust trust`,
		Args: base.AtLeastOne,
		RunE: func(_ *cobra.Command, args []string) error {
			trusted, err := t.Read(nil)
			if err != nil {
				return err
			}
			results := make([]*completeness.Result, len(args))
			var measured measuredTimes
			for i, path := range args {
				file, err := userfile.Read(path, completeness.MaxBytes)
				if err != nil {
					return err
				}
				if receiptcheck.IsBill(file) {
					return base.Usage(`%s is a bill file: check it with "lacre receipt verify"`, path)
				}
				if _, changed := completeForm.Restore(file); changed != "" {
					return &userfile.ChangedError{File: path, Changed: changed}
				}
				results[i] = completeness.Judge{Trust: trusted, TrustMayBeOld: true}.Verify(file)
				measured.addFile(file)
			}
			return judged(a, &t, results, measured, bound{})
		},
	})
	t.Flags(c)
	return a.Summarising(c)
}
