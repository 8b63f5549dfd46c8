package doctor

import (
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/connect/roster"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// followRenewals replaces outdated pins with the keys that the certified ledger registers, and looks at those nodes
// again. It reports nothing: the check of a port fails if the key still differs.
func (x *examination) followRenewals(ctx context.Context, contacts []*contact) {
	differs := func(c *contact) bool { return c.probed.spki != "" && c.probed.spki != c.SPKI }
	if !slices.ContainsFunc(contacts, differs) {
		return
	}
	registered, err := x.readRoster(ctx, contacts)
	if err != nil {
		return
	}
	var renewed []*contact
	for _, c := range contacts {
		if key := registered.Current(c.SPKI); key != c.SPKI {
			c.close()
			c.SPKI = key
			c.status = nil
			c.blocked = nil
			renewed = append(renewed, c)
		}
	}
	x.look(ctx, renewed)
}

func (x *examination) readRoster(ctx context.Context, contacts []*contact) (*roster.Roster, error) {
	networkID, err := digest.ParseTyped(x.book.networkID)
	if err != nil {
		return nil, err
	}
	query := roster.Query{NetworkID: networkID, Timeout: quietFactor * x.Timeout}
	query.Trust, _ = change.ReadTrust(x.book.trustFile) // another check reports a bundle that cannot be read
	query.State = func(ctx context.Context, client ledgerv1.LedgerServiceClient,
		progress func(uint64)) (*follower.Snapshot, error) {
		return history.Replica{Client: client, Cache: x.Cache, Progress: progress}.Current(ctx, networkID)
	}
	for _, c := range contacts {
		query.Pins = append(query.Pins, c.SPKI)
		if c.Role == recordv1.Role_ROLE_REPLICA && c.probed.spki != "" {
			query.Replicas = append(query.Replicas, c.Address)
		}
	}
	return query.Read(ctx)
}
