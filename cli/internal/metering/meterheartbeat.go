package metering

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/meter"
)

// NewMeterHeartbeat returns the command "lacre meter heartbeat".
func NewMeterHeartbeat(a *base.App) *cobra.Command {
	var m MeterFlags
	var timeout time.Duration
	c := a.Reading(&cobra.Command{
		Use:   "heartbeat METER",
		Short: "Send a signed heartbeat with the meter's newest counter",
		Long: `Sends a signed heartbeat through the gateway to the ledger. It reports the
meter's newest counter and clock quality. The SDK sends heartbeats automatically
while the meter is idle. This command also sends any samples pending in the
outbox. The ledger accepts one heartbeat every 10 seconds.

It first waits for the answers to those samples, and exits with 5 if one is still
pending or was refused. With --strict=false, it does not wait.`,
		Example: `  lacre meter heartbeat my-meter`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			return runHeartbeat(c.Context(), a, &m, args[0], timeout)
		},
	})
	m.Flags(c)
	m.receiptsFlag(c)
	m.Trust.Flags(c)
	base.DurationVar(c.Flags(), &timeout, "timeout", time.Minute, "how long to wait for the answer")
	return a.StrictFlag(c)
}

func runHeartbeat(ctx context.Context, a *base.App, m *MeterFlags, id string, timeout time.Duration) (err error) {
	if _, err := m.registration(ctx, id); err != nil { // a silent gateway must not use up the timeout here
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if a.Strict {
		if err := m.deliverPending(ctx, a, id, timeout); err != nil {
			return err
		}
	}
	opened, _, err := m.Open(ctx, id, meter.Config{OnAlarm: sayDamage(a)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	if err := opened.Heartbeat(ctx); err != nil {
		return deliverAfter(ctx, opened, m.unanswered(opened, timeout, err))
	}
	newest := opened.Stats().NextCounter - 1
	return a.Print(struct {
		Meter  string `json:"meter"`
		Newest uint64 `json:"newest_counter"`
	}{id, newest}, escape.Sprintf("heartbeat of %s, newest counter %d\n", id, newest))
}

// deliverPending sends the samples in the outbox, and fails unless all of them are recorded.
func (m *MeterFlags) deliverPending(ctx context.Context, a *base.App, id string, timeout time.Duration) error {
	var refused atomic.Bool
	opened, _, err := m.Open(ctx, id, meter.Config{OnAlarm: func(alarm meter.Alarm) {
		sayDamage(a)(alarm)
		if alarm.Kind == meter.AlarmRefused && alarm.Counter > 0 { // evidence has no counter
			refused.Store(true)
		}
	}})
	if err != nil {
		return err
	}
	if err = opened.Flush(ctx); err != nil {
		err = m.unanswered(opened, timeout, err)
	}
	closeErr := opened.Close() // no alarm follows
	if err == nil && refused.Load() {
		err = fmt.Errorf(`a pending sample was refused; "lacre meter outbox %s" shows why`, id)
	}
	if err != nil {
		return &base.ExitError{Code: base.ExitUndelivered, Err: errors.Join(err, closeErr)}
	}
	return closeErr
}
