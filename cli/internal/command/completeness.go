package command

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	collect "github.com/lacre-metrology/lacre/audit/completeness"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

func newCompleteness(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "completeness",
		Short: "Prove that no measurement of a meter is missing",
		Long: `A meter counts its samples, and each sample names the digest of the one before it. A
completeness file has all samples of a period, so that anyone can check offline that no
measurement is missing.`,
	}, newCompletenessProve(a), newCompletenessVerify(a))
}

// completenessRun is the command line of `completeness prove`.
type completenessRun struct {
	replayRun   // target, trust and ledger
	first, last bound
	out         string
}

func newCompletenessProve(a *app) *cobra.Command {
	var r completenessRun
	c := a.reading(&cobra.Command{
		Use:   "prove METER",
		Short: "Write a completeness file for a meter and a period",
		Long: `Writes the meter's registration, key changes and measurements, each with its inclusion proof
to the newest certificate. Missing counters are listed, after a search of all blocks that could
have them. Below record version 5, and with --state or --resume, it replays the whole ledger.

--from and --until are two counters, both included, or two dates of the meter's clock, the
second not included. For dates the file also contains the sample before and the sample after
the period, which shows that nothing is missing at its ends. A file has at most 1,024
counters; a longer period is written to FILE.1, FILE.2 and so on.

--state FILE saves the state of the replay; --resume then replays only newer blocks. Use a
separate file for each command.

Exit code: 0 complete, 1 the ledger is invalid, 2 counters are missing or no part of the
ledger is certified.`,
		Example: `  lacre completeness prove my-meter --from 1 --until 500 --out my-meter.complete
  lacre completeness prove my-meter --from 2026-01-01 --until 2026-01-02 --ledger nodes/replica-authority/data --trust trust --out day.complete`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runCompleteness(c.Context(), &r, args[0]) },
	})
	r.flags(c)
	f := c.Flags()
	f.Var(&r.first, "from", "first counter, or earliest capture time")
	f.Var(&r.last, "until", "last counter, or end of the period, not included")
	alias(f, "until", "to")
	r.stateFlags(c, "lacre-completeness.state", "continue from the saved state")
	f.StringVar(&r.out, "out", "", "file to write; .1, .2 and so on are appended if one is not enough")
	return c
}

// bound is an end of a span: a counter, or a time of the meter's clock.
type bound struct {
	counter  uint64
	unixNano int64
	bareDate
}

// Set implements pflag.Value.
func (b *bound) Set(text string) (err error) {
	if b.counter, err = strconv.ParseUint(text, 10, 64); err == nil {
		return nil
	}
	b.bareDate = bareDate(text)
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
		return usage("give --from and --until: two counters from 1, or two times")
	case from.counter > 0 && until.counter >= from.counter:
		o.First, o.Last = from.counter, until.counter
		return nil
	case from.counter > 0 || until.counter > 0:
		return usage("--from %s and --until %s: want two ascending counters from 1, or two times", &from, &until)
	default:
		o.FromUnixNano, o.UntilUnixNano = from.unixNano, until.unixNano
		return checkPeriod(from.unixNano, until.unixNano)
	}
}

func (a *app) runCompleteness(ctx context.Context, r *completenessRun, meter string) error {
	o := collect.Options{Meter: meter}
	if err := r.span(&o); err != nil {
		return err
	}
	if r.out == "" {
		return usage("give --out FILE: the file is binary")
	}
	err := checkOutputs([]string{r.out}, r.trust.file, r.state)
	if err != nil {
		return err
	}
	if o.Trust, o.Resume, err = r.begin(ctx); err != nil {
		return err
	}
	files, report, err := replayed(ctx, a, &r.replayRun, "no file was written",
		func(s, _ audit.Source, progress func(audit.Progress)) ([][]byte, *audit.Report, error) {
			o.Replica, o.Progress = r.seeker, progress
			return collect.Of(ctx, s, o)
		})
	if err != nil {
		return err
	}
	a.sayOpen(report)
	results := make([]*completeness.Result, len(files))
	for i, file := range files {
		path := r.out
		if len(files) > 1 {
			path += fmt.Sprintf(".%d", i+1)
		}
		if err := a.writeFile(path, file); err != nil {
			return err
		}
		results[i] = completeness.Judge{Trust: o.Trust, TrustMayBeOld: true}.Verify(file)
	}
	return a.both(a.judged(results), a.keepState(r.state, report.State))
}

// judged prints what files of one span show together.
func (a *app) judged(results []*completeness.Result) error {
	result := completeness.Join(results)
	if err := a.print(result, result.String()); err != nil {
		return err
	}
	return exit(exitOf(result.Verdict))
}

// completeForm is the form of a completeness file.
var completeForm = userfile.Form{Accepts: func(b []byte) bool { _, err := completeness.Parse(b); return err == nil }}

func newCompletenessVerify(a *app) *cobra.Command {
	var t trustFlags
	c := a.reading(&cobra.Command{
		Use:   "verify FILE...",
		Short: "Verify completeness files, offline",
		Long: `Verifies the certificate, every inclusion proof and every signature, and that each sample
names the one before it. It needs only the files and the trust bundle. Several files, in any
order, are verified as one period.

Exit code: 0 complete, 1 refuted, 2 counters are missing, or no trust bundle was given.`,
		Example: `  lacre completeness verify my-meter.complete --trust trust
  lacre completeness verify my-meter.complete.1 my-meter.complete.2 --trust trust`,
		Args: atLeastOne,
		RunE: func(_ *cobra.Command, args []string) error {
			trusted, err := t.read(nil)
			if err != nil {
				return err
			}
			results := make([]*completeness.Result, len(args))
			for i, path := range args {
				file, err := userfile.Read(path, completeness.MaxBytes)
				if err != nil {
					return err
				}
				if _, changed := completeForm.Restore(file); changed != "" {
					return &userfile.ChangedError{File: path, Changed: changed}
				}
				results[i] = completeness.Judge{Trust: trusted, TrustMayBeOld: true}.Verify(file)
			}
			return a.judged(results)
		},
	})
	t.flags(c)
	return c
}
