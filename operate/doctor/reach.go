package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// weigh corrects an answer that is not yes. A node that this machine cannot reach may work for everybody else, so it
// counts as lost only if its obstacle is certain, or if its port refuses connections and no measurement is being
// certified.
func (x *examination) weigh(ctx context.Context, n health.Network, contacts []*contact, s *follower.Snapshot) {
	measured := x.answer.Verdict != health.Partly && len(n.Approvals) > 0 && x.measures(ctx, contacts, s)
	down, unseen := map[string]bool{}, []string{}
	for _, c := range contacts {
		down[c.ID] = down[c.ID] || !measured && errors.Is(c.probed.dial, portable.ErrConnectionRefused)
	}
	for id, o := range x.obstacles {
		down[id] = down[id] || o.certain
	}
	// A quorum may be certifying out of sight, unless it would need a replica that is down or stands still.
	able := slices.DeleteFunc(slices.Clone(n.Replicas), func(r health.Replica) bool {
		return down[r.ID] || r.SignsFrom > 0 || x.reports.by[r.ID].GetStandsStill()
	})
	for i, r := range n.Replicas {
		if len(able) >= n.Quorum && !r.Answers && !down[r.ID] {
			n.Replicas[i] = health.Replica{ID: r.ID, Signs: true, Unconfirmed: true, Why: "it does not answer here"}
			unseen = append(unseen, r.ID)
			n.Leaderless = false
			n.Diverged = false
		}
	}
	n.Approvals = slices.Clone(n.Approvals)
	for i, a := range n.Approvals {
		n.Approvals[i].Endorsers = slices.Clone(a.Endorsers)
		for j, e := range a.Endorsers {
			if e.Standing == endorsing.Silent && !down[e.ID] {
				unseen, n.Approvals[i].Endorsers[j].Standing = append(unseen, e.ID), endorsing.Unasked
			}
		}
	}
	for _, id := range s.IDs(state.PrefixNode) { // the ledger has no addresses, so a gateway may be unknown here
		entry, err := state.GetNode(s, id)
		if err == nil && entry.GetRole() == int32(recordv1.Role_ROLE_GATEWAY) && s.Config().Ended(entry) == nil &&
			!down[id] && !slices.ContainsFunc(n.Gateways, func(g health.Gateway) bool { return g.ID == id && g.Answers }) {
			unseen, n.Gateways = append(unseen, id), append(n.Gateways, health.Gateway{ID: id, Answers: true})
		}
	}
	for _, id := range unseen {
		delete(n.Obstacles, id) // the node's items still report it
	}
	a := health.Judge(n)
	if measured {
		a.Verdict, a.Rests = health.Partly, []string{"measurements were certified while this command ran"}
		a.Causes = slices.DeleteFunc(a.Causes, func(c health.Cause) bool { return !c.Stops || c.Part == "certification" })
	}
	if measured && len(a.Causes) == 0 {
		a.Verdict = health.Yes
	} else if a.Verdict == health.Yes || a.Verdict == health.Fragile {
		a.Verdict = health.Unknown
	}
	slices.Sort(unseen)
	unseen = slices.Compact(unseen)
	if len(unseen) > 0 {
		a.Causes = append(a.Causes, health.Cause{Part: "reach", Needed: []string{}, Nodes: unseen,
			Found: "this machine cannot reach " + strings.Join(unseen, ", ") + ", which may be working",
			Remedy: "run this command on another machine too; `lacre network learn` lists nodes whose address is unknown, " +
				"and `lacre network sync` adds them"})
	}
	count := slices.IndexFunc(x.items, func(i Item) bool { return i.Check == "cosigners" && i.Level == Fail })
	x.answer = a
	if count >= 0 && a.Verdict != health.No {
		x.items[count].Level, x.items[count].Found = Warn, "as far as this machine sees, "+x.items[count].Found
	}
}

// measures waits for Options.Timeout, and reports whether a replica then proves a measurement in a recent block that
// is newer than the snapshot.
func (x *examination) measures(ctx context.Context, contacts []*contact, s *follower.Snapshot) (found bool) {
	policy, err := state.PolicyOf(s.Config().Message, s.Config().NetworkID)
	waiting, stop := context.WithTimeout(ctx, x.Timeout)
	defer stop()
	<-waiting.Done()
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	look := func(client ledgerv1.LedgerServiceClient) error {
		ledger, err := blocks.Open(ctx, client, policy)
		if err != nil || x.Now().Sub(time.Unix(0, ledger.Head.BlockTimeUnixNano)) > time.Minute {
			return err
		}
		head := ledger.Head.Height
		for b, err := range ledger.Read(ctx, max(s.Head().Height+1, head-min(head, warnLagBlocks)), head+1, blocks.Records) {
			if found = err == nil && slices.ContainsFunc(b.Leaves, isMeasurement); found || err != nil {
				return err
			}
		}
		return nil
	}
	return err == nil && slices.ContainsFunc(contacts,
		func(c *contact) bool { return c.status != nil && x.asReader(c, look) == nil && found })
}

func isMeasurement(leaf state.Leaf) bool {
	r, err := record.Parse(leaf.Record)
	return err == nil && r.GetMeasurement() != nil
}
