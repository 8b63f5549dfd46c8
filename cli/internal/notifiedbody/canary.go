package notifiedbody

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
	"github.com/lacre-metrology/lacre/meter"
)

// NewCanary returns the command "lacre canary".
func NewCanary(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "canary",
		Short: "Test the endorsers with signals whose results only the notified body knows",
		Long: `A canary is a secret test of the endorsers. The notified body prepares signals
and their expected results, and records only a digest of them on the ledger. An
ordinary-looking meter then sends the signals. Finally, the notified body
reveals the expected results, and every replica checks the comparison.

  1. lacre canary prepare   then sign and submit the commitment ("lacre statement")
  2. lacre canary send
  3. lacre canary reveal    then sign and submit the reveal

Anyone can use "lacre canary list" to see all canaries of a ledger, including
those that were never revealed.`,
	}, newCanaryPrepare(a), newCanarySend(a), newCanaryReveal(a), newCanaryList(a), newCanaryShow(a))
}

// nextCounter returns the counter of the meter's next sample.
func nextCounter(ctx context.Context, m *metering.MeterFlags, id string) (uint64, *meter.Registration, error) {
	opened, s, err := m.Open(ctx, id, meter.Config{})
	if err != nil {
		return 0, nil, err
	}
	next := opened.Stats().NextCounter
	return next, s, opened.Close()
}
