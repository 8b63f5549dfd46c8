package change

import (
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Keeping selects the nodes to keep when their organisation gets a new root key. From record version 2 on, the change
// ends the registrations of all the organisation's other nodes. The zero value means that no choice was made.
type Keeping struct {
	Nodes []string // ids of the nodes to keep
	All   string   // keep all nodes in force, if their list still has this fingerprint
	None  bool
	Own   string // keep the nodes whose TLS keys are in this organisation directory
}

// KeepError reports that the choice is missing or does not apply to the change.
type KeepError struct{ text string }

func (e *KeepError) Error() string { return e.text }

func keepError(format string, args ...any) error { return &KeepError{escape.Sprintf(format, args...)} }

// OtherNodesError reports that the nodes in force differ from the list that the operator checked.
type OtherNodesError struct{ text string }

func (e *OtherNodesError) Error() string { return e.text }

// Organisations returns the organisations for which a choice is needed: those that get a new root key and
// that appear in an earlier configuration, and so may have nodes. The error is a *KeepError.
func (k Keeping) Organisations(h *governance.History, next *recordv1.NetworkConfig) ([]string, error) {
	renewed := slices.DeleteFunc(state.NewRootKeys(h.InForce().Message, next), func(id string) bool {
		return !slices.ContainsFunc(h.Configurations, func(c governance.Configuration) bool {
			return (&state.Config{Message: c.Message}).Organisation(id) != nil
		})
	})
	given := len(k.Nodes) > 0 || k.All != "" || k.None || k.Own != ""
	switch {
	case len(renewed) == 0 && given:
		return nil, keepError("no organisation gets a new root key in this change: leave out --keep-node, --keep-own, " +
			"--keep-all and --keep-none")
	case h.InForce().Message.GetRecordVersion() >= 2:
		return renewed, nil
	case len(renewed) > 0 && given:
		return nil, keepError("with record version 1 every node of %s stays registered: revoke a node with \"lacre node "+
			"revoke\", or change the version first (--record-version 2)", strings.Join(renewed, ", "))
	}
	return nil, nil
}

// Apply adds the kept nodes to a drafted configuration. If no choice was made, the error lists the nodes,
// so that the operator sees them before deciding. The error is a *KeepError or an *OtherNodesError.
func (k Keeping) Apply(all *history.Nodes, organisations []string, next *recordv1.NetworkConfig) error {
	if err := k.decide(all.Of(organisations...), organisations, next); err != nil {
		return err
	}
	for _, r := range next.GetReplicas() {
		if slices.Contains(organisations, r.GetOrganisation()) && !slices.ContainsFunc(next.GetKeptNodes(),
			func(n *recordv1.KeptNode) bool { return n.GetNodeId() == r.GetNodeId() }) {
			return keepError("replica %s of %s counts towards the quorum: keep it too, or remove it with --remove-replica",
				r.GetNodeId(), r.GetOrganisation())
		}
	}
	return nil
}

func (k Keeping) decide(list *history.Nodes, organisations []string, next *recordv1.NetworkConfig) error {
	may := keepable(list)
	all, err := history.Kept(may)
	if err != nil {
		return err
	}
	fingerprint, err := history.Fingerprint(all)
	if err != nil {
		return err
	}
	switch {
	case len(may) == 0 || k.None:
		return nil
	case k.All != "" && k.All != fingerprint.String():
		return &OtherNodesError{fmt.Sprintf("the list of nodes has changed since you checked it: its fingerprint is %s, "+
			"but --keep-all is %.80q\n%s", fingerprint, k.All, list)}
	case k.All != "":
		next.KeptNodes = all
		return nil
	case k.Own != "":
		k.Nodes = append(slices.Clone(k.Nodes), ownOf(k.Own, may)...)
		if len(k.Nodes) == 0 {
			return keepError("--keep-own: %s has no TLS key for any of these nodes\n%s", k.Own, escape.Report(list))
		}
	case len(k.Nodes) == 0:
		return keepError("%s gets a new root key: choose which of its nodes to keep; the registrations of all others "+
			"end\n%sCheck with the organisation which of them it runs. Then give --keep-node NODE for each node to "+
			"keep,\n--keep-own to keep those whose keys are in the directory of --network,\n--keep-all %s to keep all %d, "+
			"or --keep-none.",
			strings.Join(organisations, ", "), escape.Report(list), fingerprint, len(may))
	}
	for _, id := range k.Nodes {
		if !slices.ContainsFunc(may, func(n history.Node) bool { return n.ID == id }) {
			return keepError("--keep-node %s: %s has no such node in force\n%s", id, strings.Join(organisations, ", "),
				escape.Report(list))
		}
	}
	next.KeptNodes = slices.DeleteFunc(all, func(n *recordv1.KeptNode) bool {
		return !slices.Contains(k.Nodes,
			n.GetNodeId())
	})
	return nil
}

// ownOf returns the nodes whose registered TLS keys are in an organisation's directory. An attacker with
// the root key could have registered other nodes, but not these.
func ownOf(dir string, nodes []history.Node) (ids []string) {
	for _, n := range nodes {
		own, err := identity.Load(filepath.Join(founding.NodeDir(dir, n.ID), "tls.pem"))
		if err != nil {
			continue // the node runs elsewhere or belongs to another organisation
		}
		if spki := own.SPKI(); hex.EncodeToString(spki[:]) == n.TLSSPKI {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// keepable returns the nodes that a configuration may keep: those in force, and those that lapsed only
// because their organisation left, since it may return.
func keepable(list *history.Nodes) []history.Node {
	return slices.DeleteFunc(slices.Clone(list.Nodes), func(n history.Node) bool {
		return !n.InForce &&
			!n.OrganisationLeft
	})
}
