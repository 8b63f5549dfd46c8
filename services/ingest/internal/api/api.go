// Package api implements IngestService over gRPC.
//
// Source: proto/lacre/ingest/v1; architecture, rule N2.
//
// Invariants:
//
//   - The refusal of a sample is an answer, not a gRPC error. An error status concerns the call itself.
//   - PENDING is always explicit. A sample whose answer is unknown when the call ends is neither accepted nor
//     refused.
//   - A stopping gateway answers every sample that it accepted, and then ends the stream with NOT_READY.
package api

import (
	"context"
	"errors"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ingest/internal/gateway"
)

const (
	// pendingAfter is how long a stream keeps a meter waiting before it answers PENDING.
	pendingAfter = 20 * time.Second
	// maxInStream bounds the samples of one stream that have no answer yet.
	maxInStream = 1024
)

// Server implements IngestService.
type Server struct {
	ingestv1.UnimplementedIngestServiceServer
	gateway      *gateway.Gateway
	pendingAfter time.Duration // tests override this and maxInStream
	maxInStream  int
}

// New returns a Server for g.
func New(g *gateway.Gateway) *Server {
	return &Server{gateway: g, pendingAfter: pendingAfter, maxInStream: maxInStream}
}

// Submit submits one sample. It answers PENDING if the deadline expires first.
func (s *Server) Submit(ctx context.Context, request *ingestv1.SubmitRequest) (*ingestv1.SubmitResponse, error) {
	answers := make(chan gateway.Answer, 1)
	id, err := s.gateway.Submit(sourceOf(ctx), request, func(a gateway.Answer) { answers <- a })
	if err != nil {
		return refusal(id, err), nil
	}
	select {
	case a := <-answers:
		return answer(a), nil
	case <-ctx.Done():
		return pending(id), nil
	}
}

// sourceOf returns the caller as registered on the ledger.
func sourceOf(ctx context.Context) gateway.Source {
	caller := rpcserver.PeerFrom(ctx)
	return gateway.Source{ID: caller.ID, Relays: caller.Role != identity.RoleMeter}
}

// SubmitHeartbeat submits one heartbeat.
func (s *Server) SubmitHeartbeat(ctx context.Context,
	request *ingestv1.SubmitHeartbeatRequest) (*ingestv1.SubmitHeartbeatResponse, error) {
	index, err := s.gateway.Heartbeat(ctx, sourceOf(ctx), request.GetRecord())
	if err != nil {
		return nil, err
	}
	return &ingestv1.SubmitHeartbeatResponse{Index: index}, nil
}

// GetHead returns a proof of the newest certified block, for the next sample's header. On request it also returns a
// meter's position on the ledger. The position contains measurements, and replicas show all measurements to a gateway.
// So GetHead returns the position only to callers to whom the replicas would show it.
func (s *Server) GetHead(ctx context.Context, request *ingestv1.GetHeadRequest) (*ingestv1.GetHeadResponse, error) {
	caller := rpcserver.PeerFrom(ctx)
	if caller.Role == identity.RoleMeter && request.Backlog != nil {
		s.gateway.Backlog(caller.ID, request.GetBacklog())
	}
	snapshot, err := s.gateway.Head()
	if err != nil {
		return nil, err
	}
	proof, err := snapshot.HeadProof()
	if err != nil {
		return nil, err
	}
	response := &ingestv1.GetHeadResponse{Proof: proof}
	config, err := state.GetConfig(snapshot)
	if err != nil {
		return nil, err
	}
	if request.GetWithDelivery() {
		d := s.gateway.Delivery()
		response.Delivery = &ingestv1.Delivery{Active: uint64(d.Active), Stuck: uint64(d.Stuck),
			HeldBack: uint64(s.gateway.HeldBack())}
	}
	if id := request.GetMeterId(); id != "" && (caller.Role == identity.RolePublic || caller.ReadsMeter(id) ||
		!config.Restricted()) {
		if response.Place, err = s.gateway.Place(ctx, sourceOf(ctx), id, request.GetCounter()); err != nil {
			return nil, err
		}
	}
	return response, nil
}

// GetNetwork returns proofs of the network's configurations and gateways.
func (s *Server) GetNetwork(ctx context.Context, request *ingestv1.GetNetworkRequest) (*ingestv1.GetNetworkResponse,
	error) {
	return s.gateway.Network(ctx, request)
}

// GetRegistration returns a proof of a meter's registration.
func (s *Server) GetRegistration(ctx context.Context,
	request *ingestv1.GetRegistrationRequest) (*ingestv1.GetRegistrationResponse, error) {
	return s.gateway.Registration(ctx, rpcserver.PeerFrom(ctx), request)
}

// AwaitChange waits for a change that an idle meter needs to know about.
func (s *Server) AwaitChange(ctx context.Context,
	request *ingestv1.AwaitChangeRequest) (*ingestv1.AwaitChangeResponse, error) {
	version, err := s.gateway.AwaitChange(ctx, request.GetMeterId(), request.GetVersion())
	if err != nil {
		return nil, err
	}
	return &ingestv1.AwaitChangeResponse{Version: version}, nil
}

func answer(a gateway.Answer) *ingestv1.SubmitResponse {
	if a.Err != nil {
		return refusal(a.Sample, a.Err)
	}
	return &ingestv1.SubmitResponse{Sample: a.Sample.Bytes(),
		Answer: &ingestv1.SubmitResponse_Receipt{Receipt: &ingestv1.Receipt{Receipt: a.Receipt}}}
}

func pending(id digest.Digest) *ingestv1.SubmitResponse {
	return &ingestv1.SubmitResponse{Sample: id.Bytes(),
		Answer: &ingestv1.SubmitResponse_Pending{Pending: &ingestv1.Pending{}}}
}

// refusal builds the refusal for err. An error without a reason is a failure of this gateway, and is transient.
func refusal(id digest.Digest, err error) *ingestv1.SubmitResponse {
	refused := &ingestv1.Refusal{Reason: string(reason.Of(err)), Detail: detail(err),
		Permanent: rpcerror.IsPermanent(err)}
	if refused.GetReason() == "" {
		refused.Reason = string(reason.NotReady)
	}
	if delay := rpcerror.Delay(err); delay > 0 && !refused.GetPermanent() { // without a delay, the meter backs off
		refused.RetryAfterMillis = uint32(max(delay, time.Millisecond).Milliseconds())
	}
	return &ingestv1.SubmitResponse{Sample: id.Bytes(), Answer: &ingestv1.SubmitResponse_Refusal{Refusal: refused}}
}

func detail(err error) string {
	var refused *reason.Error
	if errors.As(err, &refused) {
		return refused.Detail
	}
	return err.Error()
}
