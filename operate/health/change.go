package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/platform/endorsing"
)

// Leaving returns the risks that the next configuration adds compared with the previous one: what the change stops,
// and what it leaves without redundancy. The given ids are those of the replicas that are currently not signing. Every
// registered endorser is assumed to work. If ledger is nil, only the replicas are assessed.
func Leaving(before, next *recordv1.NetworkConfig, silent []string, ledger Ledger, at time.Time) ([]Cause, error) {
	causes := []Cause{}
	if c := leavingReplicas(before, next, silent); c != nil {
		causes = append(causes, *c)
	}
	if ledger == nil {
		return causes, nil
	}
	approvals, err := endorsing.Approvals(ledger, at)
	if err != nil {
		return nil, err
	}
	gone, err := endedEndorsers(ledger, before, next)
	if err != nil {
		return nil, err
	}
	for _, a := range approvals {
		for i := range a.Endorsers {
			a.Endorsers[i].Standing = endorsing.Endorses
		}
		a.Count()
		today := a.Losses
		a.Endorsers = slices.DeleteFunc(a.Endorsers, func(e endorsing.Endorser) bool { return slices.Contains(gone, e.ID) })
		a.Count()
		if a.Losses >= today || a.Losses > 1 {
			continue
		}
		c, _ := endorsementOf(&a, new(Network))
		if c.Part == "approval" {
			continue // the approval is not in force, regardless of this change
		}
		c.Remedy = "first add an endorser of another organisation that the policy names, or renew the approval with a " +
			"policy that names the remaining organisations (docs/operate/approvals.md)"
		causes = append(causes, *c)
	}
	return causes, nil
}

// leavingReplicas compares how many replicas may fail before and after a change. It returns nil if the
// change leaves a spare replica or does not reduce the margin.
func leavingReplicas(before, next *recordv1.NetworkConfig, silent []string) *Cause {
	spare := func(c *recordv1.NetworkConfig) (signing []string, spare int) {
		for _, r := range c.GetReplicas() {
			if !slices.Contains(silent, r.GetNodeId()) {
				signing = append(signing, r.GetNodeId())
			}
		}
		return signing, len(signing) - int(c.GetQuorum())
	}
	_, today := spare(before)
	signing, after := spare(next)
	if after > 0 || after >= today {
		return nil
	}
	c := &Cause{Stops: after < 0, Part: "certification", Needed: []string{},
		Found: fmt.Sprintf("%d of %d replicas are signing; the quorum is %d",
			len(signing), len(next.GetReplicas()), next.GetQuorum()),
		Remedy: "add a replica in the same change (--add-replica), or first start the replicas that are not signing now"}
	if after == 0 {
		c.Needed = signing
	}
	return c
}

// endedEndorsers returns the currently registered nodes whose registrations the next configuration ends. This happens
// if their organisation leaves, or gets a new root key without keeping them.
func endedEndorsers(ledger Ledger, before, next *recordv1.NetworkConfig) ([]string, error) {
	var gone []string
	renewed := state.NewRootKeys(before, next)
	for _, o := range before.GetOrganisations() {
		left := (&state.Config{Message: next}).Organisation(o.GetId()) == nil
		if !left && (before.GetRecordVersion() < 2 || !slices.Contains(renewed, o.GetId())) {
			continue
		}
		ids, err := change.Unkept(ledger.Keys, ledger, o.GetId(), next)
		if err != nil {
			return nil, err
		}
		gone = append(gone, ids...)
	}
	return gone, nil
}

// Warning formats the cause as a warning about a change that is not yet signed.
func (c Cause) Warning() string {
	if c.Stops {
		return fmt.Sprintf("this change STOPS measuring: %s\n  Do: %s", c.Found, c.Remedy)
	}
	return fmt.Sprintf("after this change the loss of %s would stop measuring: %s\n  Do: %s", or(c.Needed), c.Found,
		c.Remedy)
}

// EndsNodes reports whether the next configuration might end the registrations of current nodes. If so, Leaving needs
// the ledger.
func EndsNodes(before, next *recordv1.NetworkConfig) bool {
	return len(state.NewRootKeys(before, next)) > 0 || slices.ContainsFunc(before.GetOrganisations(),
		func(o *recordv1.Organisation) bool {
			return (&state.Config{Message: next}).Organisation(o.GetId()) == nil
		})
}
