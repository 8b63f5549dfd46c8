package operator

import (
	"context"
	"strconv"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// warnOfLoss warns if a drafted configuration stops measurements or leaves no redundancy. A failure of this check does
// not prevent drafting.
func warnOfLoss(a *base.App, causes []health.Cause, err error) {
	if err != nil {
		a.Say("not checked whether the network can measure after this change: %v", err)
	}
	for _, c := range causes {
		a.Say(warn.Operation+"%s", escape.Block(c.Warning()))
	}
}

// warnOfGapLimit warns if a drafted max-missing-ranges is below the default, for which gateways are designed (ADR 64).
func warnOfGapLimit(a *base.App, limit uint32) {
	safe := founding.DefaultLimits().MaxMissingRanges
	if limit >= safe {
		return
	}
	a.Say(warn.Operation+
		"max-missing-ranges is %d, so a late backlog can lose samples: they overtake each other, and the "+
		"ledger permanently gives up a late gap beyond this limit; draft again with %d or more", limit, safe)
}

// warnOfLossIn calls warnOfLoss for a signer who is connected to the ledger.
func warnOfLossIn(ctx context.Context, a *base.App, t *base.Target, e *envelope.Envelope, known *signers.Basis) {
	next, err := configdiff.ConfigurationOf(e)
	if err != nil || next == nil || known == nil || known.Certified == nil {
		return // not a configuration, or the endorsers are not known locally
	}
	var causes []health.Cause
	ledger, err := withMeters(ctx, t, known.Certified)
	if err == nil {
		causes, err = health.Leaving(known.Config.Message, next, nil, ledger, time.Now())
	}
	warnOfLoss(a, causes, err)
}

// withMeters returns a ledger that knows which modules the meters use. If the snapshot does not include the meters, it
// asks a replica to count them. Only warnings depend on those counts.
func withMeters(ctx context.Context, t *base.Target, snapshot *follower.Snapshot) (ledger health.Ledger, err error) {
	if !snapshot.OnDemand() {
		return snapshot, nil
	}
	err = t.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		ledger, err = endorsing.Count(ctx, client, snapshot)
		return err
	})
	return ledger, err
}

func (d *changeDraft) losses(ctx context.Context, before *state.Config, next *recordv1.NetworkConfig) ([]health.Cause,
	error) {
	if d.history != "" { // working offline
		return health.Leaving(before.Message, next, nil, nil, time.Now())
	}
	return lossesOnLedger(ctx, &d.from, before, next)
}

// lossesOnLedger asks the replicas what the network would lose if next replaced before.
func lossesOnLedger(ctx context.Context, t *base.Target, before *state.Config,
	next *recordv1.NetworkConfig) ([]health.Cause, error) {
	var silent []string
	err := t.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		silent = health.NotSigning(status.GetCosigners())
		return err
	})
	if err != nil {
		return nil, err
	}
	var ledger health.Ledger
	if health.EndsNodes(before.Message, next) {
		snapshot, err := t.History().Certified(ctx, before.NetworkID.String())
		if err != nil {
			return nil, err
		}
		if ledger, err = withMeters(ctx, t, snapshot); err != nil {
			return nil, err
		}
	}
	return health.Leaving(before.Message, next, silent, ledger, time.Now())
}

// warnOfBodies warns if a configuration leaves subjects without a responsible body in the network (rule S13).
func (d *changeDraft) warnOfBodies(ctx context.Context, a *base.App, before, next *state.Config) {
	had, has := before.Message.GetNotifiedBodies(), len(next.Message.GetNotifiedBodies())
	raises := before.Message.GetRecordVersion() < state.ResponsibleSince
	if next.Message.GetRecordVersion() < state.ResponsibleSince || has == 1 && (raises || len(had) == 1) {
		return
	} else if raises && len(had) > 1 {
		a.Say(warn.Operation +
			"with several notified bodies, any of them can still decide about the existing meters, modules " +
			"and tables; each should run \"lacre responsibility claim\" as soon as this change is recorded")
		return
	}
	for _, body := range had {
		id, count := body.GetId(), "not counted"
		if next.NotifiedBody(id) != nil {
			continue
		} else if d.history == "" && !raises {
			if ledger, err := d.from.History().Certified(ctx, before.NetworkID.String()); err == nil {
				if by, err := drafting.Subjects(ctx, ledger); err == nil {
					count = strconv.Itoa(len(by[id]))
				}
			}
		}
		if count != "0" {
			a.Say(warn.Operation+
				"%s stays responsible for its meters, modules and tables (%s), so no body can decide about "+
				"them until \"lacre responsibility transfer body/%[1]s --to BODY\"", id, count)
		}
	}
}
