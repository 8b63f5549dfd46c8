package metering

// This file decides the exit code of a command that signs samples, under --strict.

import (
	"context"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/meter"
)

const (
	assessTimeout = 30 * time.Second       // bounds the reading of the recorded samples' assessments
	assessEvery   = 200 * time.Millisecond // interval for polling a replica that is behind the gateway
)

// strictHelp ends the help of the commands that show the values of the samples that they sign.
const strictHelp = `Exit code with --strict, which also asks a replica for the assessments: 0 all are
recorded and usable; 1 all are recorded, but one is not usable; 2 all are
recorded, but their use is unknown; 3 nothing was signed; 5 a sample is signed,
but not known to be recorded. Repeat the command only after 3.`

// A delivery is how far SendBeside got.
type delivery struct {
	planned  int // samples to sign
	signed   int
	answered []SentSample // recorded, or refused by the gateway
}

// isRecorded reports whether every planned sample has a receipt.
func (d *delivery) isRecorded() bool {
	for _, one := range d.answered {
		if one.Refused != "" {
			return false
		}
	}
	return len(d.answered) == d.planned
}

// StrictFlag adds --strict to a command that calls SendBeside for the meter in its first argument. The exit code then
// also tells a script whether it may repeat the command.
func (m *MeterFlags) StrictFlag(a *base.App, c *cobra.Command) {
	a.StrictFlag(c)
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		err := run(c, args)
		if !a.Strict {
			return err
		}
		return m.judgeDelivery(c.Context(), a, args[0], err)
	}
}

// judgeDelivery returns the exit status of a run that ended with runErr, which may be nil.
func (m *MeterFlags) judgeDelivery(ctx context.Context, a *base.App, id string, runErr error) error {
	d := &m.delivery
	if d.signed == 0 {
		if code := base.Finish(io.Discard, runErr); code == base.ExitRefuted || code == base.ExitUndecidable {
			return &base.ExitError{Code: base.ExitFailed, Err: runErr} // those two codes would mean "recorded"
		}
		return runErr
	}
	if !d.isRecorded() {
		err := remedy.With(fmt.Errorf("signed %d of %d, but not all are recorded: %w", d.signed, d.planned, runErr),
			fmt.Sprintf(`do not sign these recordings again: "lacre meter outbox %s" shows their samples, and `+
				`"lacre meter heartbeat %[1]s --strict" sends those that are pending`, id))
		return &base.ExitError{Code: base.ExitUndelivered, Err: err}
	}
	if runErr != nil { // it concerns something else, such as the samples of an earlier run
		a.Say("warning: %v", runErr)
	}
	if m.Canaries {
		return nil
	}

	var result base.Result
	if err := m.assessRecorded(ctx, id, &result); err != nil {
		result.Incomplete = fmt.Sprintf("no replica gave the assessments: %v", err)
	}
	verdict := a.Judge(&result, base.ExitOK)
	if verdict != nil {
		a.Say("every sample is recorded, so do not send it again")
	}
	return verdict
}

// assessRecorded adds the assessment of each recorded sample to result. A receipt shows a refusal, but only a replica
// knows the objections and the national table.
func (m *MeterFlags) assessRecorded(ctx context.Context, id string, result *base.Result) error {
	var unread measurements.Counters
	for _, one := range m.delivery.answered {
		if one.Code != schemaless.CodeName(abi.CodeValid) {
			refusal := receipt.Assess(receipt.Facts{Verdict: receipt.Verified, Refusal: one.Code})
			result.Add(sampleName(one.Counter), &refusal)
			return nil
		}
		unread = unread.With(measurements.Span{First: one.Counter, Last: one.Counter})
	}

	ctx, cancel := context.WithTimeout(ctx, assessTimeout)
	defer cancel()
	ledger, err := m.ownLedger(id)
	if err != nil {
		return err
	}
	open, err := ledger.Connect(ctx)
	if err != nil {
		return err
	}
	everyCounter := measurements.Counters{{First: 1, Last: math.MaxUint64 - 1}} // Counters adds 1 to a counter
	for {
		v, err := open()
		if err != nil {
			return err
		}
		options := measurements.Options{Trust: v.Trust, Meter: id, Have: everyCounter.Without(unread)}
		for row, err := range measurements.New(v, options).Rows(ctx) {
			if err != nil {
				return err
			}
			result.Add(sampleName(row.Counter), &row.Assessment)
			unread = unread.Without(measurements.Counters{{First: row.Counter, Last: row.Counter}})
		}
		if len(unread) == 0 {
			return nil
		}
		if err := sleep.For(ctx, assessEvery); err != nil {
			return fmt.Errorf("the replica does not list %s: %w", sampleName(unread[0].First), err)
		}
	}
}

func sampleName(counter uint64) string { return fmt.Sprintf("sample %d", counter) }

// ownLedger returns the present ledger for reading a meter's measurements. Without a reader's key, it authenticates
// as the meter.
func (m *MeterFlags) ownLedger(id string) (base.Ledger, error) {
	replicas := m.Directory() // --server is a gateway here
	pinned, err := m.Trust.Required(replicas)
	if err != nil {
		return base.Ledger{}, err
	}
	reader, err := replicas.Reader()
	if err != nil {
		return base.Ledger{}, err
	}
	if reader == nil {
		dir, err := m.At(id)
		if err != nil {
			return base.Ledger{}, err
		}
		replicas.As = filepath.Join(dir, meter.TLSKeyFile)
	}
	return replicas.Present().Trusting(pinned), nil
}
