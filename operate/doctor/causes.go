package doctor

// This file separates causes from their consequences, so that "lacre status" can show each cause once, with one next
// step. It removes no finding, and changes no level or verdict.

import (
	"errors"
	"fmt"
	"net"
	"slices"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/operate/health"
)

// findConsequences marks the items and causes that another finding explains. Call it after all checks.
func (x *examination) findConsequences(contacts []*contact) {
	silent := silentNodes(contacts)
	if cause, found := x.unfinishedRecovery(contacts); found {
		x.explainCertification(cause)
	} else if cause, found := x.cutOff(silent); found {
		x.explainCertification(cause)
	}
	for i, item := range x.items {
		x.items[i].Consequence = item.Consequence || x.isConsequence(item, silent)
	}
}

// silentNodes returns a contact of each node that accepts connections at none of its addresses.
func silentNodes(contacts []*contact) map[string]*contact {
	silent := make(map[string]*contact)
	for _, c := range slices.Backward(contacts) {
		silent[c.ID] = c
	}
	for _, c := range contacts {
		if c.probed.dial == nil {
			delete(silent, c.ID)
		}
	}
	return silent
}

// isConsequence reports whether an item only follows from a cause in the answer, or from a node's silence. If no cause
// names a silent node, the check of its port remains as the finding.
func (x *examination) isConsequence(item Item, silent map[string]*contact) bool {
	if item.Level == OK {
		return false
	}
	isSilent := silent[item.Node] != nil
	isNamed := x.hasCause(func(c health.Cause) bool { return slices.Contains(c.Nodes, item.Node) })
	switch item.Check {
	case "port":
		return isSilent && isNamed
	case "lock", "admin", "evidence":
		return isSilent && item.Level != Fail
	case "cosigner":
		return isSilent || isNamed
	case "cosigners":
		return slices.ContainsFunc(x.items, func(other Item) bool { return other.Check == "cosigner" })
	case "leader":
		return x.lacksQuorum()
	case "recovery":
		return x.hasCause(func(c health.Cause) bool { return c.Part == "recovery" })
	case "ready":
		if item.Remedy == seeAnswer {
			return len(x.answer.Causes) > 0
		}
		return item.Level == Warn && item.Remedy != awaitHistory && x.lacksQuorum() // no node is ready without one
	}
	return x.hasCause(func(c health.Cause) bool { return c.Part == item.Check && c.Found == item.Found })
}

// lacksQuorum reports whether certification has stopped, or is not confirmed.
func (x *examination) lacksQuorum() bool {
	return x.hasCause(func(c health.Cause) bool { return c.Part == "certification" && len(c.Needed) == 0 })
}

func (x *examination) hasCause(matches func(health.Cause) bool) bool {
	return slices.ContainsFunc(x.answer.Causes, matches)
}

// cutOff returns the cause for a machine that reaches no other. One unreachable host is more probably down itself, and
// a host that refuses a connection was reached.
func (x *examination) cutOff(silent map[string]*contact) (_ health.Cause, found bool) {
	hosts := make(map[string]bool)
	var remote []string
	for _, known := range x.book.nodes {
		c := silent[known.ID]
		reached := c == nil || errors.Is(c.probed.dial, portable.ErrConnectionRefused)
		if x.hasEnded(known.ID) {
			continue
		}
		if reached && x.localNode(known.ID) == nil {
			return health.Cause{}, false
		}
		if reached {
			continue
		}
		host, _, _ := net.SplitHostPort(c.Address) // the port check reports a malformed address
		hosts[host] = true
		remote = append(remote, c.ID)
	}
	if len(hosts) < 2 || x.answered == 0 {
		return health.Cause{}, false
	}
	return health.Cause{
		Part:   "reach",
		Needed: []string{},
		Nodes:  remote,
		Found: fmt.Sprintf("this machine reaches none of the %d nodes on other machines, which may be working (%s)",
			len(remote), silent[remote[0]].failure().Cause().What),
		Remedy: "repair this machine's network connection; until then, run this command on another machine",
	}, true
}

// explainCertification puts a cause first in the answer. The causes about the quorum, about gateways that run, and
// about the same nodes become its consequences and get its remedy.
func (x *examination) explainCertification(cause health.Cause) {
	isOther := func(id string) bool { return !slices.Contains(cause.Nodes, id) }
	hasSameNodes := func(c health.Cause) bool { return len(c.Nodes) > 0 && !slices.ContainsFunc(c.Nodes, isOther) }
	x.answer.Causes = slices.DeleteFunc(x.answer.Causes, func(c health.Cause) bool {
		return c.Part == "reach" && cause.Part == "reach" && hasSameNodes(c) // cause replaces it
	})
	for i := range x.answer.Causes {
		c := &x.answer.Causes[i]
		gatewayRuns := c.Part == "gateways" && len(c.Nodes) == 0
		if c.Part == "certification" || gatewayRuns || hasSameNodes(*c) {
			c.Consequence = true
			c.Remedy = cause.Remedy
			cause.Stops = cause.Stops || c.Stops
		}
	}
	for i := range x.items {
		item := &x.items[i]
		advisesStart := item.Check == "port" || item.Check == "lock" || item.Check == "cosigner"
		if advisesStart && item.Level != OK && !isOther(item.Node) {
			item.Remedy = cause.Remedy
		}
	}

	at := 0
	if !cause.Stops { // causes that stop measuring come first
		for at < len(x.answer.Causes) && x.answer.Causes[at].Stops {
			at++
		}
	}
	x.answer.Causes = slices.Insert(x.answer.Causes, at, cause)
}

// localNode returns the node with an id whose configuration is on this machine, or nil.
func (x *examination) localNode(id string) *node {
	if at := slices.IndexFunc(x.nodes, func(n *node) bool { return n.ID == id }); at >= 0 {
		return x.nodes[at]
	}
	return nil
}

func (x *examination) hasEnded(id string) bool {
	return slices.ContainsFunc(x.items, func(i Item) bool { return i.Node == id && i.Check == "ended" })
}

// startRemedy returns the remedy for a node that is not running.
func (x *examination) startRemedy(role recordv1.Role, id string) string {
	return fmt.Sprintf("start %s (%s)", id, x.Installation.Start(role, id))
}
