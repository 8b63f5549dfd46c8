package replica

import (
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/internal/settings"
)

// Peer holds the addresses of another replica. Its keys are on the ledger.
type Peer struct {
	NodeID      string `yaml:"node_id" doc:"its id, as registered on the ledger"`
	Address     string `yaml:"address" doc:"host:port of its gRPC server"`
	RaftAddress string `yaml:"raft_address" doc:"host:port of its ordering engine"`
	SPKI        string `yaml:"spki" doc:"SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal: trusted until this replica's ledger has the node's registration; empty for a node of the genesis file"`
}

// ValidatePeers reports every wrong field of a list of peers.
func ValidatePeers(list []Peer) error {
	var p settings.Problems
	seen := make(map[string]bool)
	for i, peer := range list {
		key := fmt.Sprintf("peers[%d].", i)
		p.Add(key+"node_id", record.CheckID(peer.NodeID))
		p.If(seen[peer.NodeID], key+"node_id", "%q is listed twice", peer.NodeID)
		seen[peer.NodeID] = true
		p.Add(key+"address", config.CheckAddressOf(peer.Address, config.LedgerPort))
		p.Add(key+"raft_address", config.CheckAddressOf(peer.RaftAddress, config.RaftPort))
		if peer.SPKI != "" {
			_, err := digest.ParseTyped(peer.SPKI)
			p.Add(key+"spki", err)
		}
	}
	return errors.Join(p...)
}
