package web

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// checkpoint is the newest checkpoint that one replica reports.
type checkpoint struct {
	replica     ledgerv1.LedgerServiceClient
	expectedID  string // the node that was last known at the address
	nodeID      string // the node whose TLS key authenticated the response; "" if there is none
	height      uint64
	certificate *tlog.Certificate // nil if the replica did not respond
	proven      bool              // a quorum signed it
	extends     bool              // whether it extends the tree that is being compared
	unanswered  bool              // the request for that proof failed
}

// checkpoints asks all replicas concurrently for their newest checkpoints.
func (s *Server) checkpoints(ctx context.Context) []*checkpoint {
	var shown []*checkpoint
	var asked sync.WaitGroup
	for _, contact := range s.ledger.Contacts() {
		c := &checkpoint{replica: contact.Client, expectedID: contact.NodeID}
		shown = append(shown, c)
		asked.Go(func() {
			// An error means that the replica did not respond, or did not send a certificate.
			_ = s.askOne(ctx, c.replica, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
				var server peer.Peer
				answer, err := replica.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{}, grpc.Peer(&server))
				if err != nil {
					return err
				}
				session, _ := server.AuthInfo.(credentials.TLSInfo)
				if spki, ok := identity.PeerSPKI(session.State); ok {
					c.nodeID = s.nodeWithKey(spki)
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
		if s.mostExtend(ctx, smallest.certificate.Checkpoint, proven[i:]) {
			return &smallest.certificate.Checkpoint
		}
		smallest.extends = false // most replicas have a different ledger; try the next checkpoint
	}
	return nil
}

// mostExtend reports whether most nodes that answer extend a checkpoint, and records the result for each replica. A
// node counts once, however many addresses lead to it.
func (s *Server) mostExtend(ctx context.Context, from tlog.Checkpoint, replicas []*checkpoint) bool {
	var asked sync.WaitGroup
	for _, c := range replicas {
		asked.Go(func() { c.extends, c.unanswered = s.extends(ctx, c, from) })
	}
	asked.Wait()
	answering := map[string]bool{}
	extending := map[string]bool{}
	for _, c := range replicas {
		if !c.unanswered {
			answering[c.nodeID] = true
		}
		if c.extends {
			extending[c.nodeID] = true
		}
	}
	return 2*len(extending) > len(answering)
}

// extends reports whether a replica proves that its tree extends a checkpoint, and whether the request failed.
func (s *Server) extends(ctx context.Context, c *checkpoint, from tlog.Checkpoint) (proved, unanswered bool) {
	to := c.certificate.Checkpoint
	if to.Size == from.Size {
		return to.Root == from.Root, false
	}
	var path []digest.Digest
	err := s.askOne(ctx, c.replica, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		answer, err := replica.GetConsistencyProof(ctx,
			&ledgerv1.GetConsistencyProofRequest{FromSize: from.Size, ToSize: to.Size})
		unanswered = err != nil
		for _, hash := range answer.GetProof() {
			node, err := digest.FromBytes(hash)
			if err != nil {
				return err
			}
			path = append(path, node)
		}
		return err
	})
	return err == nil && tlog.VerifyConsistency(from.Size, to.Size, path, from.Root, to.Root) == nil, unanswered
}

// nodeWithKey returns the id of the node for which the ledger has registered a TLS key, or "". The key may have been
// replaced since: the follower refuses it in new handshakes, but an open connection outlives a renewal.
func (s *Server) nodeWithKey(spki identity.SPKI) string {
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return ""
	}
	subject, err := state.TLSSubject(snapshot, spki[:])
	id, isNode := strings.CutPrefix(subject, record.SubjectNode(""))
	if err != nil || !isNode {
		return ""
	}
	return id
}

// rootText formats a root hash as it appears in checkpoints.
func rootText(c tlog.Checkpoint) string { return base64.StdEncoding.EncodeToString(c.Root[:]) }
