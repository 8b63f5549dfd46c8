package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// meterLife is a meter on the certified ledger.
type meterLife struct {
	snapshot  *follower.Snapshot
	meter     *statev1.Meter
	id        string
	chronicle *history.Chronicle
}

// meterLife follows the ledger and finds the meter.
func (t *target) meterLife(ctx context.Context, networkID, id string) (*meterLife, error) {
	c := history.NewChronicle(history.NoRecord, append(history.SubjectsAbout(id), record.SubjectNetwork)...)
	if err := checkMeterID(id); err != nil {
		return nil, err
	}
	snapshot, err := t.certified(ctx, networkID, c)
	if err != nil {
		return nil, err
	}
	meter, err := state.GetMeter(snapshot, id)
	if err != nil {
		return nil, err
	}
	if meter == nil {
		return nil, fmt.Errorf("meter %s is not registered (as of block %d)", id, snapshot.Head().Height)
	}
	return &meterLife{snapshot, meter, id, c}, nil
}

func newMeterHistory(a *app) *cobra.Command {
	var t target
	var networkID string
	var when int64 // Unix nanoseconds
	c := a.reading(&cobra.Command{
		Use:   "history METER",
		Short: "Show a meter's status, and every statement about it",
		Long: `Shows whether a measurement of the meter counts if it is captured now, or at the
time --at: the status of the meter, of its verification and of its module. Then
lists every statement about the meter: when it was recorded, which notified body
signed it with which of its keys, and what it changes. "lacre key uses KEY" tells
what else a key signed.

The command verifies every statement, and that none is missing, so a replica cannot
hide or change one.`,
		Example: `  lacre meter history my-meter
  lacre meter history my-meter --at 2026-03-01T12:00:00Z --json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			l, err := t.meterLife(c.Context(), networkID, args[0])
			if err != nil {
				return err
			}
			shown, err := history.OfMeter(l.snapshot, l.id, l.stated(), orNow(when),
				l.chronicle.On(record.SubjectNetwork, l.snapshot.Head().Height)...)
			if err != nil {
				return err
			}
			return a.print(shown, shown.String())
		},
	})
	t.flags(c)
	digestVar(c.Flags(), &networkID, "network-id",
		"digest of the genesis configuration; needed without a network directory")
	momentVar(c.Flags(), &when, "at", "show the status for this capture time (default: now)")
	return c
}

// stated are all statements about the meter.
func (l *meterLife) stated() []receipt.Stated {
	return l.chronicle.About(l.id, l.snapshot.Head().Height)
}
