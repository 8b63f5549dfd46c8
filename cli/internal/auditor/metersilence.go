package auditor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// silenceRun holds the flags of "meter silence".
type silenceRun struct {
	base.ReplayRun // From is the earliest end of a past silence to list
	longer         time.Duration
}

// NewMeterSilence returns the command "lacre meter silence".
func NewMeterSilence(a *base.App) *cobra.Command {
	var r silenceRun
	c := a.Reading(&cobra.Command{
		Use:   "silence",
		Short: "List silent meters and samples that were never delivered",
		Long: `Verifies the ledger's recent blocks, and lists the meters that have fallen
silent or whose samples are missing.

A meter is listed if:

  - its last measurement or heartbeat is older than --silent
  - a heartbeat shows that it signed samples that are not on the ledger
  - counters are missing between two of its measurements

Meters that are not allowed to measure, such as suspended ones, are omitted.
With --from, the command also lists periods of silence that ended after that
time, with the records before and after each. A sample that was delivered late
counts at its time of capture.

Every block in the period is verified, so a replica cannot hide or forge a
measurement or heartbeat in it. From record version 5, earlier blocks are not
read, and older gaps and activity are shown as the replica reports them.

The result is valid as of the newest certificate, not as of this machine's
clock. If that certificate is older than --silent, the current state is unknown:
either the replica is behind or the ledger has stopped growing.

--ledger is a replica's data directory, or the HOST:PORT of a running replica.
The default is the first replica that responds.

Exit code: 0 if no meter is listed; 1 if a meter is listed or the ledger is
invalid; 2 if no block is certified, the newest certificate is too old, or the
ledger ends under replaced keys.`,
		Example: `  lacre meter silence --silent 10m
  lacre meter silence --silent 24h --from 2026-01-01 --json
  lacre meter silence --ledger nodes/replica-authority/data --trust trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runSilence(c.Context(), a, &r) },
	})
	replayFlags(a, c, &r.ReplayRun)
	f := c.Flags()
	base.DurationVar(f, &r.longer, "silent", 10*time.Minute, "list meters that sent nothing for longer than this")
	base.MomentVar(f, &r.From, "from", "also list periods of silence that ended after this time")
	return a.Summarising(c)
}

func runSilence(ctx context.Context, a *base.App, r *silenceRun) error {
	if r.longer <= 0 {
		return base.Usage("--silent is %v; want more than 0", r.longer)
	}
	o := silence.Options{Longer: r.longer}
	if r.From != 0 {
		o.Past = &r.From
	}
	var err error
	if o.Trust, _, err = r.Begin(ctx); err != nil {
		return err
	}
	bar := progress.New(a.Err, "blocks")
	defer bar.Stop()
	var answer *silence.Answer
	var report *audit.Report
	err = r.Read(ctx, func(s, _ audit.Source, blocks uint64) (err error) {
		o.Progress = func(p audit.Progress) { bar.Set(int(min(p.Height+1, blocks)), int(blocks)) }
		if o.Replica = r.Seeker; o.Replica != nil {
			newest, err := o.Replica.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
			if err != nil {
				return err
			}
			o.Newest = newest.GetCertificate()
		}
		answer, report, err = silence.Of(ctx, s, o)
		return err
	})
	bar.Stop()
	if errors.Is(err, silence.ErrTwoLedgers) {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	if err != nil {
		return err
	}
	if answer == nil {
		a.Say("no answer: the ledger is not valid, or none of its blocks is certified:\n%s", escape.Report(report))
		return base.Exit(base.ExitOf(report.Verdict))
	}
	if report.Unconfirmed != "" && !a.Brief() {
		a.Say("%s", report.Unconfirmed)
	}
	verdict, behind := answer.Verdict(time.Now(), r.longer)
	isStale := verdict == receipt.Undecidable
	summary := summariseSilence(answer, verdict)
	if verdict == receipt.Verified && report.Unconfirmed != "" {
		verdict = receipt.Undecidable
		summary.Tone = base.ToneOf(base.ExitUndecidable)
		summary.Verdict = "UNDECIDABLE: no meter is listed, but the ledger is not confirmed"
	}
	summary.Warn(report.Unconfirmed)
	if err := printResult(a, &r.Trust, answer, escape.Fields(answer).Text(), summary); err != nil {
		return err
	}
	if isStale {
		staleErr := fmt.Errorf("this is true as of %s, %v ago; nothing is known about the time since",
			answer.AsOf, behind.Round(time.Second))
		a.SayError(remedy.With(staleErr, "ask another replica, or give the data directory of one that is not behind"))
	}
	return base.Exit(base.ExitOf(verdict))
}
