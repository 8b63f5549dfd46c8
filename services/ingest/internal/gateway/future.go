package gateway

import (
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	// futureMargin is how far beyond the bound of rule S2 a sample must be dated for the gateway to defer it. The
	// ledger decides all closer cases.
	futureMargin = time.Minute
	// maxFutureDelay limits the retry delay of a deferred sample, in case the network's clocks are corrected.
	maxFutureDelay = 5 * time.Minute
	// futureSlack is added to that delay, because a block's time lags a little behind the replicas' clocks.
	futureSlack = 5 * time.Second
)

// deferFuture returns a transient refusal for a sample that the ledger would certainly refuse as FUTURE_DATED. The
// gateway's clock may be behind, and the newest block may be days old. So the sample must be well ahead of both the
// clock and a current cosignature.
func (g *Gateway) deferFuture(snapshot *follower.Snapshot, s *Sample, now time.Time) error {
	captured := time.Unix(0, s.Parsed.CapturedAtUnixNano)
	if captured.Sub(now) <= futureMargin {
		return nil
	}
	cosigned, known := g.liveness.ledgerTime(now)
	if !known {
		return nil
	}

	bound := time.Duration(snapshot.Config().Message.GetLimits().GetFutureBoundNano())
	early := min(captured.Sub(now), captured.Sub(cosigned))
	if early <= bound || early-bound <= futureMargin {
		return nil
	}
	g.scheduler.Restraints.Note(s.Submitter, "its samples are dated in the future", now)
	err := reason.New(reason.FutureDated, "captured at %s, but the network's time is %s and a capture may be at most "+
		"%s ahead", captured.UTC().Format(time.RFC3339), cosigned.UTC().Format(time.RFC3339), bound)
	delay := early - bound
	if delay <= maxFutureDelay-futureSlack {
		delay += futureSlack
	} else { // the sample must not return within the margin, where it would be computed in vain
		delay = min(delay-2*futureMargin, maxFutureDelay)
	}
	return rpcerror.With(err, rpcerror.RetryAfter(delay))
}
