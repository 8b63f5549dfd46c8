package metering

// This file decides the exit code of a command that signs samples.

import (
	"context"
	"errors"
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
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/meter"
)

const (
	assessTimeout = 30 * time.Second       // bounds the reading of the recorded samples' assessments
	assessEvery   = 200 * time.Millisecond // interval for polling a replica that is behind the gateway
)

// strictHelp ends the help of the commands that show the values of the samples that they sign.
const strictHelp = `0 all are recorded in time, with a value; 1 all are recorded, but one has no
value or is late; 3 nothing was signed; 5 a sample is signed, but not known to be
recorded. If you give --strict, a replica must also assess the values: 1 then
also means that one is not usable, and 2 that this is unknown.`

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

// whyUnusable returns why the receipts alone show that a sample has no value to use, or "".
func (d *delivery) whyUnusable() string {
	for _, one := range d.answered {
		facts := receipt.Facts{Verdict: receipt.Verified, Late: one.Late}
		if one.Code != schemaless.CodeName(abi.CodeValid) {
			facts.Refusal = one.Code
		}
		if a := receipt.Assess(facts); a.Outcome != receipt.OutcomeUnknown { // a receipt shows no later statements
			return sampleName(one.Counter) + ": " + a.Headline
		}
	}
	return ""
}

// JudgeDelivery makes the exit code of a command show how far its samples got, unless --strict is off. The command has
// that flag, and calls SendBeside for the meter in its first argument.
func (m *MeterFlags) JudgeDelivery(a *base.App, c *cobra.Command) {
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
		err := fmt.Errorf("signed %d of %d, but not all are recorded: %w", d.signed, d.planned, runErr)
		if m.recordings == nil && !hasIntervals(m.current) { // otherwise a repetition signs nothing twice
			err = remedy.With(err, fmt.Sprintf(`do not sign these recordings again: "lacre meter outbox %s" shows their `+
				`samples, and "lacre meter heartbeat %[1]s" sends those that are pending`, id))
		}
		return &base.ExitError{Code: base.ExitUndelivered, Err: err}
	}
	if errors.Is(runErr, errSentBefore) {
		return runErr
	}
	if runErr != nil { // it concerns something else, such as the samples of an earlier run
		a.Say(warn.Operation+"%v", runErr)
	}
	if m.Canaries {
		return nil
	}

	result := base.Result{Unusable: d.whyUnusable()}
	if a.StrictGiven && result.Unusable == "" {
		if err := m.assessRecorded(ctx, id, &result); err != nil {
			result.Incomplete = fmt.Sprintf("no replica gave the assessments: %v", err)
		}
	}
	verdict := a.Judge(&result, base.ExitOK)
	if verdict != nil {
		a.Say("every sample is recorded, so do not send it again")
	}
	return verdict
}

// assessRecorded adds the assessment of each recorded sample to result. Only a replica knows the objections and the
// national table.
func (m *MeterFlags) assessRecorded(ctx context.Context, id string, result *base.Result) error {
	var unread measurements.Counters
	for _, one := range m.delivery.answered {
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
