package change

import (
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/connect/roster"
)

// Unkept returns the ids of an organisation's currently registered nodes that the next configuration does not keep.
// From record version 2 on, their registrations end if that configuration gives the organisation a new root key. The
// callback visits the state keys that have a prefix.
func Unkept(keys func(prefix string, visit func(key string)), view state.View, organisation string,
	next *recordv1.NetworkConfig) ([]string, error) {
	config, err := state.GetConfig(view)
	if err != nil {
		return nil, err
	}
	var ids []string
	var failed error
	keys(state.PrefixNode, func(key string) {
		id := strings.TrimPrefix(key, state.PrefixNode)
		node, err := state.GetNode(view, id)
		if err != nil {
			failed = err
			return
		}
		kept := slices.ContainsFunc(next.GetKeptNodes(), func(n *recordv1.KeptNode) bool { return n.GetNodeId() == id })
		if node.GetOrganisation() == organisation && !kept && config.Lapsed(node) == nil {
			ids = append(ids, id)
		}
	})
	slices.Sort(ids)
	return ids, failed
}

// Removed reports whether a change or a recovery took a replica out of the configuration after its newest
// registration, which has the given record index. The registration of such a replica stays in force until its
// organisation revokes it, which a lost organisation never does. The configurations are in ascending order.
func Removed(configurations []governance.Configuration, id string, registered uint64) bool {
	return roster.Removed(configurations, id, registered)
}
