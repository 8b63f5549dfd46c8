package bills

import (
	"context"
	"errors"
	"time"

	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// ErrNotDeliveries indicates that Options.Deliveries contradicts a meter's module.
var ErrNotDeliveries = billing.ErrNotDeliveries

// clockLead is how far the capture time of a conflicting sample is assumed to be ahead of the ledger's time, at most.
const clockLead = time.Minute

// addEvidence adds the newest heartbeat and the equivocations of a meter, which a bill of deliveries needs.
func (l Ledger) addEvidence(ctx context.Context, source *billing.Source) (err error) {
	reader := measurements.New(l.Client, measurements.Options{Trust: l.Trust, Meter: source.ID})
	if source.Heartbeat, err = reader.NewestHeartbeat(ctx); err != nil {
		return err
	}
	wanted := events.Options{
		Trust:   l.Trust,
		Kinds:   []string{"METER_EQUIVOCATION"},
		Subject: record.SubjectMeter(source.ID),
	}
	list, err := events.Proven(ctx, l.Client, wanted)
	if errors.Is(err, follower.ErrNoRegister) { // before record version 5, nothing proves that the list is complete
		list, err = events.Listed(ctx, l.Client, wanted)
	}
	if err != nil {
		return err
	}
	source.ConflictsUnproven = list.Unverified
	for _, event := range list.Events {
		recorded, err := time.Parse(time.RFC3339Nano, event.BlockTime)
		if err != nil {
			return err
		}
		source.Conflicts = append(source.Conflicts,
			billing.Conflict{Counter: event.Counter, LatestUnixNano: recorded.Add(clockLead).UnixNano()})
	}
	return nil
}
