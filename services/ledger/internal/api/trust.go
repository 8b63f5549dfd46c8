package api

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// trustBundle builds the verifier's trust bundle from the configurations on the ledger up to a certified height. A
// configuration is alone in its block (rule C6), and that block is the last one that the previous configuration
// certifies.
func trustBundle(store *storage.Store, networkID digest.Digest, certified uint64) (*trust.Bundle, error) {
	var epochs []trust.Epoch // newest first
	last := uint64(0)        // tree size at which the epoch ends; 0 while it is open
	for height := certified; ; height-- {
		first, err := epoch.ConfigBlock(store, height)
		if err != nil {
			return nil, err
		}
		message, err := epoch.ConfigOf(store, first)
		if err != nil {
			return nil, err
		}
		policy, err := state.PolicyOf(message, networkID)
		if err != nil {
			return nil, err
		}
		epochs = append(epochs, trust.Epoch{Policy: policy, LastSize: last})
		if first.Height == 0 {
			break
		}
		last, height = first.Size, first.Height
		if message.GetRecovery() != nil { // rule C8: the previous replicas did not certify this block
			last = first.FirstIndex
		}
	}
	slices.Reverse(epochs)
	return trust.New(trust.OmitEmpty(epochs)...)
}

// forVerifiers parses a certificate and adapts it for a verifier with a trust bundle. The certificate of a
// configuration block carries the cosignatures of both quorums (rule C6). The bundle expects the old quorum at that
// size and allows no extra cosignature, so forVerifiers keeps only those of the old quorum.
func (s *Server) forVerifiers(c storage.Certificate) (*tlog.Certificate, error) {
	certificate, err := tlog.ParseCertificate(c.Note)
	if err != nil || c.Height == 0 {
		return certificate, err
	}
	before, after, err := epoch.Change(s.Store, c.Height)
	if err != nil || before == nil || after.GetRecovery() != nil { // a recovery has only the new quorum
		return certificate, err
	}
	policy, err := state.PolicyOf(before, s.NetworkID)
	if err != nil {
		return nil, err
	}
	return policy.Assemble(certificate.Checkpoint, certificate.Log, certificate.Cosignatures)
}
