package drafting

import (
	"context"

	"github.com/lacre-metrology/lacre/core/notation"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// Equivocations describes the proofs that a meter's keys signed a counter twice.
type Equivocations struct {
	Events []Equivocation `json:"events"` // in the order of the ledger
	// Contesting reports that every new measurement is contested, until a re-verification gives the meter a new key.
	Contesting bool `json:"contesting"`
	Unproven   bool `json:"unproven,omitempty"` // see receipt.Equivocations
}

// Equivocation is one such proof.
type Equivocation struct {
	Record    uint64 `json:"record"`
	Counter   uint64 `json:"counter"`
	BlockTime string `json:"block_time"` // RFC 3339
}

// Equivocations reads a meter's equivocations up to the block of its life.
func (d *Desk) Equivocations(ctx context.Context, life *MeterLife) (*Equivocations, error) {
	var all *objections.Equivocations
	err := d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		all, err = objections.TrackerOf(client).At(ctx, client, life.Snapshot.Head())
		return err
	})
	if err != nil {
		return nil, err
	}
	found := all.Of(life.ID)
	described := &Equivocations{Events: []Equivocation{}, Unproven: found.Unproven}
	for _, e := range found.List {
		described.Events = append(described.Events,
			Equivocation{Record: e.Index, Counter: e.Counter, BlockTime: notation.Moment(e.BlockTimeUnixNano)})
	}
	described.Contesting, err = objections.StillContested(life.ID, life.Stated(), found.List)
	return described, err
}
