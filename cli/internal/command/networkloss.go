package command

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// warnOfLoss says what a drafted configuration stops, or leaves with nobody to spare. What cannot be found out keeps
// nobody from drafting.
func (d *changeDraft) warnOfLoss(ctx context.Context, a *app, before *state.Config, next *recordv1.NetworkConfig) {
	causes, err := d.losses(ctx, before, next)
	if err != nil {
		a.say("not checked whether the network can measure after this change: %v", err)
	}
	for _, c := range causes {
		a.say("warning: %s", c.Warning())
	}
}

// warnOfLossIn is warnOfLoss for whoever is to sign a configuration, and follows the ledger.
func (a *app) warnOfLossIn(ctx context.Context, t *target, e *envelope.Envelope, known *signers.Basis) {
	next, err := configurationOf(e)
	if err != nil || next == nil || known == nil || known.Certified == nil {
		return // it is no configuration, or nobody here knows the endorsers
	}
	var causes []health.Cause
	ledger, err := t.withMeters(ctx, known.Certified)
	if err == nil {
		causes, err = health.Leaving(known.Config.Message, next, nil, ledger, time.Now())
	}
	if err != nil {
		a.say("not checked whether the network can measure after this change: %v", err)
	}
	for _, c := range causes {
		a.say("warning: %s", c.Warning())
	}
}

// withMeters returns a ledger that knows which modules the meters use. If the snapshot does not hold the meters, a
// replica counts them; only warnings depend on that.
func (t *target) withMeters(ctx context.Context, snapshot *follower.Snapshot) (ledger health.Ledger, err error) {
	if !snapshot.OnDemand() {
		return snapshot, nil
	}
	err = t.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		ledger, err = endorsing.Count(ctx, client, snapshot)
		return err
	})
	return ledger, err
}

func (d *changeDraft) losses(ctx context.Context, before *state.Config, next *recordv1.NetworkConfig) ([]health.Cause,
	error) {
	if d.history != "" { // without a connection
		return health.Leaving(before.Message, next, nil, nil, time.Now())
	}
	var silent []string
	err := d.from.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		silent = health.NotSigning(status.GetCosigners())
		return err
	})
	if err != nil {
		return nil, err
	}
	var ledger health.Ledger
	if health.EndsNodes(before.Message, next) {
		snapshot, err := d.from.certified(ctx, before.NetworkID.String())
		if err != nil {
			return nil, err
		}
		if ledger, err = d.from.withMeters(ctx, snapshot); err != nil {
			return nil, err
		}
	}
	return health.Leaving(before.Message, next, silent, ledger, time.Now())
}
