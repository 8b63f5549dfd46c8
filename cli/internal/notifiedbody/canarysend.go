package notifiedbody

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/meter"
)

func newCanarySend(a *base.App) *cobra.Command {
	m := metering.MeterFlags{Canaries: true}
	var secret string
	var beside metering.Attached
	var every, timeout time.Duration
	c := a.Reading(&cobra.Command{
		Use:   "send METER",
		Short: "Send the secret signals from the meter, like any others",
		Long: `Sends the signals with the meter's next counters. To keep endorsers and gateways
from noticing the test, space the signals out: --every sets the mean of a random
interval.

If the meter usually sends evidence, give --evidence-key. Each signal then gets
evidence like that of a recent measurement in number, type and size, or of the
size of the file in --evidence. Its content is never a picture, but an encrypted
mark that makes "lacre notice --key" withhold the notice.

Exit code: 0 all signals are recorded; 3 none was signed; 5 one is signed,
but not known to be recorded.`,
		Example: `  lacre canary send my-meter --secret secret.json
  lacre canary send my-meter --secret secret.json --every 20s --evidence-key HEX --timeout 1h`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			m.Wait = timeout
			if secret == "" {
				return base.Usage("give --secret FILE, which \"lacre canary prepare\" wrote")
			}
			t, err := canary.Read(secret)
			if err != nil {
				return err
			}
			next, s, err := nextCounter(c.Context(), &m, args[0])
			if err != nil {
				return err
			}
			if t.Meter != args[0] || next != t.Vectors[0].Counter {
				return fmt.Errorf("%s begins with counter %d of meter %s, but the next counter of meter %s is %d: "+
					"prepare a new test",
					secret, t.Vectors[0].Counter, t.Meter, args[0], next)
			}
			life, err := readMeterLife(c.Context(), m.History(), s.NetworkID.String(), args[0])
			if err != nil {
				return err
			}
			if err := canary.Ready(life.Snapshot, life.Meter, t, secret, time.Now()); err != nil {
				return err
			}
			usual := func() ([][]sample.Evidence, error) { return usualEvidence(c.Context(), &m.Target, args[0], next) }
			if err := beside.ForCanaries(a, usual); err != nil {
				return err
			}
			if err := learn(c.Context(), &m, args[0], life.Snapshot.Head().Height, timeout); err != nil {
				return err
			}
			return metering.SendBeside(c.Context(), a, &m, &beside, args[0], timeout, len(t.Vectors),
				func(_ *meter.Registration, i int) (metering.SentSample, [][]int16, error) {
					if i > 0 && every > 0 {
						pause := time.Duration(rand.ExpFloat64() * float64(every)) //nolint:gosec // when a vehicle passes is no secret.
						if sleep.For(c.Context(), pause) != nil {
							return metering.SentSample{}, nil, c.Context().Err()
						}
					}
					return metering.SentSample{}, t.Vectors[i].Channels, nil
				})
		},
	})
	m.Flags(c)
	m.Trust.Flags(c)
	beside.Flags(c)
	c.Flags().Lookup("evidence").Usage = "example of the meter's evidence; only its size is used"
	c.Flags().StringVar(&secret, "secret", "", "secret `file` that \"lacre canary prepare\" wrote")
	base.DurationVar(c.Flags(), &every, "every", 0, "mean time between two signals (default: none)")
	base.DurationVar(c.Flags(), &timeout, "timeout", time.Minute, "how long to send, and to wait for the receipts")
	m.JudgeDelivery(a, a.StrictFlag(c))
	return c
}

// usualEvidence returns the evidence of each of a meter's measurements shortly before a counter, in random order.
func usualEvidence(ctx context.Context, t *base.Target, id string,
	next uint64) (lists [][]sample.Evidence, err error) {
	const recent = 100
	err = t.History().Replica(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		page, err := replica.ListMeasurements(ctx,
			&ledgerv1.ListMeasurementsRequest{MeterId: id, FromCounter: next - min(next, recent), PageSize: recent})
		for _, listed := range page.GetMeasurements() {
			m, err := receipt.ParseMeasurement(listed.GetRecord())
			if err != nil {
				return err
			}
			lists = append(lists, m.Sample.Evidence)
		}
		return err
	})
	// The order only keeps the signals from repeating the sizes of earlier measurements in sequence.
	rand.Shuffle(len(lists), func(i, j int) { lists[i], lists[j] = lists[j], lists[i] })
	return lists, err
}

// learn waits until the meter has seen a block at the given height, so that the block named in its samples proves that
// they were signed after the commitment.
func learn(ctx context.Context, m *metering.MeterFlags, id string, height uint64, timeout time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	opened, _, err := m.Open(ctx, id, meter.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	for opened.Stats().Known.Height < height {
		if sleep.For(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("meter %s has not yet seen the commitment: it knows block %d, and the commitment "+
				"is in block %d: %w", id, opened.Stats().Known.Height, height, ctx.Err())
		}
	}
	return nil
}
