package command

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// checkDrafts refuses statements on meters that the ledger would refuse, before anybody signs them. It lets a module
// pass that is not approved yet, because its approval may be signed together with the statements.
func checkDrafts(ctx context.Context, ledger *follower.Snapshot, known *batch.Known, messages ...proto.Message) error {
	var ranges []state.KeyRange
	for _, m := range messages {
		ranges = append(ranges, state.MeterDraftRanges(m)...)
	}
	if err := ledger.Load(ctx, ranges...); err != nil {
		return err
	}
	for _, m := range messages {
		about, ok := m.(interface{ GetMeterId() string })
		if !ok {
			continue
		}
		var chain *statev1.MeterChain
		if listed := known.Meters[about.GetMeterId()]; listed != nil {
			chain = &statev1.MeterChain{NewestCounter: listed.GetNewestCounter(),
				NewestCapturedAtUnixNano: listed.GetNewestCapturedAtUnixNano()}
		}
		err := state.CheckMeterDraft(ledger, m, chain, time.Now().UnixNano())
		if err != nil && reason.Of(err) != reason.UnknownAlgorithm {
			return fmt.Errorf("nothing was drafted, because the ledger would refuse the statement on meter %s: %w",
				about.GetMeterId(), err)
		}
	}
	return nil
}

// checkDraft is checkDrafts for a command that needs only the approval service. It checks nothing if the command line
// does not lead to a replica, and only warns if none answers.
func (t *target) checkDraft(ctx context.Context, a *app, known *batch.Known, m proto.Message) error {
	if network, err := t.network(); err != nil || network == nil || t.server != "" {
		return err
	}
	ledger, err := t.certified(ctx, "")
	if err != nil {
		a.say("warning: not checked whether the ledger would accept the statement: %v", err)
		return nil
	}
	return checkDrafts(ctx, ledger, known, m)
}
