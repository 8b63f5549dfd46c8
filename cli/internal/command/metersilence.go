package command

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// silenceRun is the command line of `meter silence`.
type silenceRun struct {
	replayRun // from: of past silence
	longer    time.Duration
}

func newMeterSilence(a *app) *cobra.Command {
	var r silenceRun
	c := a.reading(&cobra.Command{
		Use:   "silence",
		Short: "List meters that sent nothing for some time, and samples that were never delivered",
		Long: `Lists three kinds of meters:

  - the last measurement or heartbeat is older than --silent
  - a heartbeat says that the meter signed samples which the ledger does not have
  - counters are missing between two measurements

The command verifies every block of the time in question, so a replica cannot hide
or forge a sign of life in it. From record version 5 it reads no earlier blocks:
older gaps and signs of life are then as the replica reports them. Meters that may
not measure, such as suspended ones, are left out.

With --from it also lists silence that has ended since then: from when to when each
meter sent nothing, and the records before and after. A sample that was delivered late
counts for the time at which it was captured.

The answer is true as of the time that the replicas last certified, not as of
this machine's clock. If that time is older than --silent, nothing is known
about now: the replica is behind, or the ledger does not grow.

--ledger names a replica's data directory, or HOST:PORT of a running replica.
The default is the first replica of the network that answers.

Exit code: 0 no meter is listed; 1 some are, or the ledger is not valid; 2 no
block is certified, or the newest certificate is too old.`,
		Example: `  lacre meter silence --silent 10m
  lacre meter silence --silent 24h --from 2026-01-01 --json
  lacre meter silence --ledger nodes/replica-authority/data --trust trust`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runSilence(c.Context(), &r) },
	})
	r.flags(c)
	f := c.Flags()
	durationVar(f, &r.longer, "silent", 10*time.Minute, "list a meter when it was silent for longer than this")
	alias(f, "silent", "longer")
	momentVar(f, &r.from, "from", "list also silence that ended after this time")
	return c
}

func (a *app) runSilence(ctx context.Context, r *silenceRun) error {
	if r.longer <= 0 {
		return usage("--silent is %v; want more than 0", r.longer)
	}
	o := silence.Options{Longer: r.longer}
	if r.from != 0 {
		o.Past = &r.from
	}
	var err error
	if o.Trust, _, err = r.begin(ctx); err != nil {
		return err
	}
	bar := progress.New(a.err, "blocks")
	defer bar.Stop()
	var answer *silence.Answer
	var report *audit.Report
	err = r.read(ctx, func(s, _ audit.Source, blocks uint64) (err error) {
		o.Progress = func(p audit.Progress) { bar.Set(int(min(p.Height+1, blocks)), int(blocks)) }
		if o.Replica = r.seeker; o.Replica != nil {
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
		return &exitError{code: ExitRefuted, err: err}
	}
	if err != nil {
		return err
	}
	if answer == nil {
		a.say("no answer: the ledger is not valid, or none of its blocks is certified:\n%s", report)
		return exit(exitOf(report.Verdict))
	}
	if err := a.print(answer, answer.Text()); err != nil {
		return err
	}
	verdict, behind := answer.Verdict(time.Now(), r.longer)
	if verdict == receipt.Undecidable {
		a.say("this is true as of %s, %v ago; nothing is known about the time since\n       Remedy: ask another "+
			"replica, or give the data directory of one that is not behind", answer.AsOf, behind.Round(time.Second))
	}
	return exit(exitOf(verdict))
}
