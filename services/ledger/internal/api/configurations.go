package api

import (
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
)

// maxHistoryBytes limits the size of a response, because third-party gRPC clients accept 4 MiB.
const maxHistoryBytes = 2 << 20

// ListConfigurations returns the certified configurations, starting at a sequence number. Each comes with an
// inclusion proof under the certificate of its own block.
func (s *Server) ListConfigurations(_ context.Context,
	request *ledgerv1.ListConfigurationsRequest) (*ledgerv1.ListConfigurationsResponse, error) {
	blocks, err := s.configurationBlocks(s.Collector.Newest().Block.Height)
	if err != nil {
		return nil, err
	}
	first := max(request.GetFromSequence(), 1)
	if first > uint64(len(blocks)) {
		return nil, reason.New(reason.NotFound, "configuration %d was requested, but the newest certified one is %d",
			first, len(blocks))
	}
	history := &recordv1.ConfigurationHistory{}
	response := &ledgerv1.ListConfigurationsResponse{}
	size := 0
	for i := first - 1; i < uint64(len(blocks)); i++ {
		item, err := s.certifiedConfiguration(blocks[i])
		if err != nil {
			return nil, err
		}
		if size += len(item.GetConfiguration().GetRecord()) + len(item.GetCertificate()); size > maxHistoryBytes &&
			i > first-1 {
			response.NextSequence = i + 1
			break
		}
		history.Configurations = append(history.Configurations, item)
	}
	response.History, err = governance.Encode(history)
	return response, err
}

// MissingCertificates returns the certified blocks with a configuration whose own certificate this replica lacks.
// ListConfigurations fails while there is one.
func (s *Server) MissingCertificates() ([]state.BlockRef, error) {
	blocks, err := s.configurationBlocks(s.Collector.Newest().Block.Height)
	if err != nil {
		return nil, err
	}
	var missing []state.BlockRef
	for _, block := range blocks[1:] { // any certificate proves the genesis block
		_, _, err := s.ofBlock(block)
		if reason.Of(err) == reason.NotCertified {
			missing = append(missing, block)
		} else if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// configurationBlocks returns the blocks up to a height that contain a configuration.
func (s *Server) configurationBlocks(height uint64) ([]state.BlockRef, error) {
	var blocks []state.BlockRef // newest first
	for {
		first, err := epoch.ConfigBlock(s.Store, height)
		if err != nil {
			return nil, err
		}
		blocks = append(blocks, first)
		if first.Height == 0 {
			slices.Reverse(blocks)
			return blocks, nil
		}
		height = first.Height - 1
	}
}

func (s *Server) certifiedConfiguration(block state.BlockRef) (*recordv1.CertifiedConfiguration, error) {
	certificate, size, err := s.ofBlock(block)
	if err != nil {
		return nil, err
	}
	path, err := tlog.InclusionProof(s.Store, block.FirstIndex, size)
	if err != nil {
		return nil, err
	}
	leaf, err := s.Store.Record(block.FirstIndex)
	if err != nil {
		return nil, err
	}
	return &recordv1.CertifiedConfiguration{Configuration: receipt.Prove(leaf, block.FirstIndex, path),
		Certificate: certificate}, nil
}

// ofBlock returns the certificate, by both quorums, of exactly the block that contains a configuration. The
// certificate is in the archive or, by rule C6, in the header of the next block. For the genesis block, the earliest
// available certificate is used. A recovery's header has no certificate, and the block before it may never have had
// one. The recovery's own certificate then proves that block, unless that block is a recovery too.
func (s *Server) ofBlock(block state.BlockRef) (note []byte, size uint64, err error) {
	c, ok, err := s.Certificates.From(block.Height)
	if err != nil {
		return nil, 0, err
	}
	switch {
	case ok && c.Height == block.Height:
		return c.Note, block.Size, nil
	case block.Height == 0 && ok:
		certificate, err := s.forVerifiers(c)
		if err != nil {
			return nil, 0, err
		}
		return certificate.Text(), certificate.Checkpoint.Size, nil
	}
	next, found, err := s.Store.Block(block.Height + 1)
	if err != nil {
		return nil, 0, err
	}
	if found {
		leaf, err := s.Store.Record(next.Size - 1)
		if err != nil {
			return nil, 0, err
		}
		r, err := record.Parse(leaf)
		if err != nil {
			return nil, 0, err
		}
		if h := r.GetBlockHeader(); h.GetCertifiedHeight() == block.Height && len(h.GetCertificate()) > 0 {
			return h.GetCertificate(), block.Size, nil
		}
		own, following, err := epoch.Change(s.Store, next.Height)
		if err != nil {
			return nil, 0, err
		}
		if following.GetRecovery() != nil && own.GetRecovery() == nil {
			return s.ofBlock(next)
		}
	}
	return nil, 0, reason.New(reason.NotCertified, "this replica does not have the certificate of block %d; try "+
		"another replica",
		block.Height)
}
