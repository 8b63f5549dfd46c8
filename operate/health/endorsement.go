package health

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/endorsing"
)

// Approval is an approved module that meters need, and who can endorse its results.
type Approval = endorsing.Approval

// Ledger is a follower's view of the certified administrative state.
type Ledger = endorsing.Ledger

// endorsementOf returns the cause that stops measuring with a module, or that would stop it after the loss of one more
// node. It returns nil if there is no such cause. The second result is false if the answer depends on endorsers that
// were not queried.
func endorsementOf(a *Approval, n *Network) (_ *Cause, known bool) {
	c := &Cause{Stops: true, Part: "approval", Needed: []string{}}
	if a.Standing != state.InForce {
		c.Found = fmt.Sprintf("the approval of %s is %s%s", a.Module, a.Standing, needs(a))
		c.Remedy = approvalRemedy(a.Standing) + " (docs/operate/approvals.md)"
		return c, true
	}
	if known := a.Count(); !known || a.Losses > 1 {
		return nil, known || a.Losses > 0
	}
	c.Part = "endorsement"
	c.Found = strings.Join(append([]string{count(a)}, missingEndorsers(a, n.Obstacles)...), "; ")
	c.Remedy, c.Nodes = bringBack(a, n)
	if a.Losses == 0 {
		c.Found += needs(a)
		return c, true
	}
	c.Stops, c.Needed = false, a.Needed()
	return c, true
}

// approvalRemedy returns the remedy for an approval that is not in force.
func approvalRemedy(standing state.Standing) string {
	const replace = "to give the meters another module"
	switch standing {
	case state.Expired:
		return "ask the notified body to renew the approval, or " + replace
	case state.Suspended:
		return "ask the notified body to resume the approval, or " + replace
	case state.NotYetValid:
		return "wait until the approval is valid, or ask the notified body " + replace
	default:
		return "ask the notified body " + replace
	}
}

// needs formats the number of meters that need the module.
func needs(a *Approval) string {
	switch a.Meters {
	case 0:
		return ""
	case 1:
		return "; 1 meter needs it"
	}
	return fmt.Sprintf("; %d meters need it", a.Meters)
}

// count describes the working endorsers and the endorsement policy.
func count(a *Approval) string {
	here, verb := a.Endorsing(), "endorse"
	switch len(here) {
	case 0:
		return fmt.Sprintf("no organisation endorses results of %s, which need %s", a.Module, a.Policy)
	case 1:
		verb = "endorses"
	}
	return fmt.Sprintf("%s %s results of %s, which need %s", and(here), verb, a.Module, a.Policy)
}

// missingEndorsers describes each endorser that cannot endorse now.
func missingEndorsers(a *Approval, o obstacles) []string {
	var missing []string
	for _, e := range a.Endorsers {
		if obstacle, ok := o[e.ID]; ok {
			missing = append(missing, e.ID+" "+obstacle.Found)
		} else if e.Standing != endorsing.Endorses {
			missing = append(missing, e.ID+" "+string(e.Standing))
		}
	}
	return missing
}

// bringBack returns the remedy for restoring or replacing a missing endorser, and the endorsers that it covers.
func bringBack(a *Approval, n *Network) (remedy string, covered []string) {
	for _, e := range a.Endorsers {
		if _, ok := n.Obstacles[e.ID]; ok {
			return obstacles(n.Obstacles).advise([]string{e.ID}, ""), []string{e.ID}
		}
		switch e.Standing {
		case endorsing.Silent:
			silent := silentEndorsers(a, n.Obstacles)
			return "start " + and(silent) + " (" + n.Installation.Start(recordv1.Role_ROLE_ENDORSER, e.ID) +
				"), or repair its network connection", silent
		case endorsing.Lacks:
			return "run lacre module install FILE.wasm on the machine with the gateway's key to send the module to " +
				e.ID, []string{e.ID}
		}
	}
	return "add an endorser (docs/operate/change.md#add-a-node), or renew the approval with a policy that names " +
		"more organisations (docs/operate/approvals.md)", nil
}

// silentEndorsers returns the endorsers that do not answer, and may simply have been stopped.
func silentEndorsers(a *Approval, o obstacles) []string {
	var silent []string
	for _, e := range a.Endorsers {
		if e.Standing == endorsing.Silent {
			silent = append(silent, e.ID)
		}
	}
	return o.unexplained(silent)
}
