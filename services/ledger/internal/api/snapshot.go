package api

import (
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ledger/internal/snapshot"
)

// Snapshot gives a new replica the state after a certified block. A replica that has not verified its own snapshot
// against the history vouches for none.
func (r *Replica) Snapshot(stream snapshot.ServerStream) error {
	s := r.server
	if err := s.Store.HasHistory(0); err != nil {
		return err
	}
	height := s.Collector.Newest().Block.Height
	if _, err := state.WritesDigest(s.Store, height); err != nil {
		return err
	}
	if height == 0 {
		return reason.New(reason.UnsupportedVersion, "the ledger has only the genesis block")
	}
	history, err := s.allConfigurations(height)
	if err != nil {
		return err
	}
	configurations, err := governance.Encode(history)
	if err != nil {
		return err
	}
	return s.Snapshots.Serve(s.falsify(stream), rpcserver.PeerFrom(stream.Context()).ID, configurations)
}

// allConfigurations returns the history of the configurations up to a certified height.
func (s *Server) allConfigurations(height uint64) (*recordv1.ConfigurationHistory, error) {
	blocks, err := s.configurationBlocks(height)
	if err != nil {
		return nil, err
	}
	history := new(recordv1.ConfigurationHistory)
	for _, block := range blocks {
		item, err := s.certifiedConfiguration(block)
		if err != nil {
			return nil, err
		}
		history.Configurations = append(history.Configurations, item)
	}
	return history, nil
}
