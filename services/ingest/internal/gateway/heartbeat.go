package gateway

import (
	"context"

	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/node/election"
)

// Heartbeat submits a meter's heartbeat to the ledger, which checks it, and returns its index in the log.
// Heartbeats need no endorsement and are rare (at most one per meter in 10 s), so each is submitted separately. A
// heartbeat is retried only during an election, because the meter signs a new one.
func (g *Gateway) Heartbeat(ctx context.Context, source Source, leaf []byte) (index uint64, err error) {
	if g.drain.accepting.Err() != nil {
		return 0, stopping()
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return 0, err
	}
	if r.GetHeartbeat() == nil {
		return 0, reason.New(reason.WrongPlace, "a %T is not a heartbeat", r.GetBody())
	}
	h, err := heartbeat.Parse(r.GetHeartbeat().GetHeartbeat())
	if err != nil {
		return 0, err
	}
	if h.NetworkID != g.networkID {
		return 0,
			reason.New(reason.WrongNetwork, "heartbeat is for network %s, this is %s", h.NetworkID.Short(),
				g.networkID.Short())
	}
	snapshot, err := g.ledger.Snapshot()
	if err != nil {
		return 0, err
	}
	meter, err := state.GetMeter(snapshot, h.MeterID)
	if err != nil {
		return 0, err
	}
	if meter == nil {
		return 0, reason.New(reason.UnknownMeter, "meter %q is not registered", h.MeterID)
	}
	if err := g.limits.take(source, h.MeterID); err != nil {
		return 0, err
	}
	response, err := election.Retry(ctx, func() (*ledgerv1.SubmitResponse, error) {
		return g.ledger.Submit(ctx, &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
	})
	if err != nil {
		return 0, err
	}
	outcome := response.GetOutcomes()[0]
	if outcome.GetAccepted() || reason.Reason(outcome.GetReason()) == reason.Duplicate {
		return outcome.GetIndex(), nil
	}
	return 0, refused(outcome)
}
