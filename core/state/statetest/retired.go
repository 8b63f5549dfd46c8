package statetest

import (
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
)

// RetiredTrust returns a trust bundle in which all replicas are replaced after the newest block (rule B6).
func (n *Network) RetiredTrust() *trust.Bundle {
	n.TB.Helper()
	next := proto.CloneOf(n.Config)
	for i, r := range next.GetReplicas() {
		next.Replicas[i] = NewReplica("new-"+r.GetNodeId(), r.GetOrganisation()).Message()
	}
	before, err := state.PolicyOf(n.Config, n.ID)
	n.must(err)
	after, err := state.PolicyOf(next, n.ID)
	n.must(err)
	b, err := trust.New(trust.Epoch{Policy: before, LastSize: n.Store.Head().Size}, trust.Epoch{Policy: after})
	n.must(err)
	return b
}
