package web

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// checkpoint is the newest checkpoint that one replica reports.
type checkpoint struct {
	replica     ledgerv1.LedgerServiceClient
	nodeID      string // registered node ID; "" for an unregistered key
	height      uint64
	certificate *tlog.Certificate // nil if the replica did not respond
	proven      bool              // a quorum signed it
	extends     bool              // whether it extends the tree that is being compared
}

// checkpoints asks all replicas concurrently for their newest checkpoints.
func (s *Server) checkpoints(ctx context.Context) []*checkpoint {
	var shown []*checkpoint
	var asked sync.WaitGroup
	for _, contact := range s.ledger.Contacts() {
		c := &checkpoint{replica: contact.Client, nodeID: contact.NodeID}
		shown = append(shown, c)
		asked.Go(func() {
			// An error means that the replica did not respond, or did not send a certificate.
			_ = s.askOne(ctx, c.replica, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
				answer, err := replica.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
				if err != nil {
					return err
				}
				c.height = answer.GetHeight()
				c.certificate, err = tlog.ParseCertificate(answer.GetCertificate())
				return err
			})
			c.proven = c.certificate != nil && s.proves(ctx, c.height, c.certificate)
		})
	}
	asked.Wait()
	return shown
}

// proves reports whether a certificate is valid under the verified configurations. A certificate that fails may
// belong to a configuration that is not known here yet, so proves waits briefly for the follower to reach its
// height and then checks again.
func (s *Server) proves(ctx context.Context, height uint64, c *tlog.Certificate) bool {
	history, err := s.history(ctx)
	if err != nil {
		return false
	}
	if history.Trust.Check(signature.Direct{}, c) == nil {
		return true
	}
	waiting, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if _, err := s.ledger.Wait(waiting, height); err != nil {
		return false
	}
	history, err = s.history(ctx)
	return err == nil && history.Trust.Check(signature.Direct{}, c) == nil
}

// compare finds the tree that the proven checkpoints extend, and marks which replicas extend it. Replicas are never
// at the same block, so each must prove that its tree extends the smallest one (RFC 6962, section 2.1.2). The
// result is nil if no checkpoint is proven.
func (s *Server) compare(ctx context.Context, shown []*checkpoint) *tlog.Checkpoint {
	proven := slices.DeleteFunc(slices.Clone(shown), func(c *checkpoint) bool { return !c.proven })
	slices.SortStableFunc(proven, func(a, b *checkpoint) int {
		return cmp.Compare(a.certificate.Checkpoint.Size, b.certificate.Checkpoint.Size)
	})
	for i, smallest := range proven {
		rest := proven[i:]
		if n := s.continuing(ctx, smallest.certificate.Checkpoint, rest); 2*n > len(rest) || i == len(proven)-1 {
			return &smallest.certificate.Checkpoint
		}
		smallest.extends = false // most replicas have a different ledger; try the next checkpoint
	}
	return nil
}

// continuing counts the replicas whose trees extend a checkpoint, and records the result for each.
func (s *Server) continuing(ctx context.Context, from tlog.Checkpoint, replicas []*checkpoint) (n int) {
	var asked sync.WaitGroup
	for _, c := range replicas {
		asked.Go(func() { c.extends = s.extends(ctx, c, from) })
	}
	asked.Wait()
	for _, c := range replicas {
		if c.extends {
			n++
		}
	}
	return n
}

func (s *Server) extends(ctx context.Context, c *checkpoint, from tlog.Checkpoint) bool {
	to := c.certificate.Checkpoint
	if to.Size == from.Size {
		return to.Root == from.Root
	}
	var path []digest.Digest
	err := s.askOne(ctx, c.replica, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		answer, err := replica.GetConsistencyProof(ctx,
			&ledgerv1.GetConsistencyProofRequest{FromSize: from.Size, ToSize: to.Size})
		for _, hash := range answer.GetProof() {
			node, err := digest.FromBytes(hash)
			if err != nil {
				return err
			}
			path = append(path, node)
		}
		return err
	})
	return err == nil && tlog.VerifyConsistency(from.Size, to.Size, path, from.Root, to.Root) == nil
}

// rootText formats a root hash as it appears in checkpoints.
func rootText(c tlog.Checkpoint) string { return base64.StdEncoding.EncodeToString(c.Root[:]) }
