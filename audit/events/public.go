package events

import (
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// ForObservers reports whether an error from Of means that only observers may read the records and
// the caller is not one. Such a caller can use Public instead.
func ForObservers(err error) bool { return reason.Of(err) == reason.PermissionDenied }

// Public holds the publicly available events: a replica's unverified list of reports, and the statements
// on who may act, which a follower verifies from genesis.
type Public struct {
	NetworkID digest.Digest
	Seen      *history.Chronicle // must see every followed block before List is called
	reports   *List
	options   Options
}

// Told fetches the reports from a replica, which must belong to the trust bundle's network.
func Told(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options) (*Public, error) {
	status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return nil, err
	}
	id, err := digest.FromBytes(status.GetNetworkId())
	if err != nil {
		return nil, err
	}
	reports, err := Listed(ctx, client, o)
	if err != nil {
		return nil, err
	}
	if err := tlog.CheckOrigin(o.Trust.Origin(), id); err != nil {
		return nil, err
	}
	seen := o.chronicle()
	return &Public{NetworkID: id, Seen: seen, reports: reports, options: o}, nil
}

// List returns the reports and the statements seen up to a certified height. view is the state at that
// height.
func (p *Public) List(view state.View, height uint64) (*List, error) {
	list := *p.reports
	list.Events = slices.Clone(list.Events)
	err := list.Administrative(p.Seen.All(height), view, p.options)
	return &list, err
}
