// Package api implements ApprovalService over gRPC.
//
// Source: proto/lacre/approval/v1; the paper, section VI-D (the notified body
// puts fingerprint and policy on the ledger).
//
// Invariants:
//
//   - The service has no authoritative state. Every answer comes from certified state, and gives the height at
//     which it was true.
//   - The service holds no key of a notified body. Statements arrive signed, and the ledger checks them.
//   - Every statement passes through Server.decide, which withholds the parameters that would lose a doubt.
package api

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	defaultPage = 100
	maxPage     = 1000
	// maxPageBytes is the size at which a page ends early, because third-party gRPC clients accept only 4 MiB.
	maxPageBytes = 2 << 20
)

// Ledger is the certified ledger, as the approval service sees it.
type Ledger interface {
	NetworkID() digest.Digest
	Snapshot() (*follower.Snapshot, error)
	// Wait returns the first snapshot at or above a height.
	Wait(ctx context.Context, height uint64) (*follower.Snapshot, error)
	// Statements returns all statements on the subjects up to a snapshot's head, in order.
	Statements(ctx context.Context, s *follower.Snapshot, subjects []string) ([]receipt.Stated, error)
	// Submit returns an outcome for each record.
	Submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error)
}

// Server implements ApprovalService.
type Server struct {
	approvalv1.UnimplementedApprovalServiceServer
	ledger     Ledger
	submitting *semaphore.Weighted // calls of SubmitStatement in progress
	batches    *semaphore.Weighted // calls of SubmitStatements in progress
}

// New returns a Server for ledger.
func New(ledger Ledger) *Server {
	return &Server{ledger: ledger, submitting: semaphore.NewWeighted(maxSubmitting),
		batches: semaphore.NewWeighted(maxBatches)}
}

// GetSubject returns the position in a subject's chain at which the next statement must be added (rule S4).
func (s *Server) GetSubject(_ context.Context,
	request *approvalv1.GetSubjectRequest) (*approvalv1.GetSubjectResponse, error) {
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return nil, err
	}
	sequence, predecessor, err := state.NextStatement(snapshot, request.GetSubject())
	if err != nil {
		return nil, err
	}
	response := &approvalv1.GetSubjectResponse{NetworkId: s.ledger.NetworkID().Bytes(), NextSequence: sequence}
	if !predecessor.IsZero() {
		response.Predecessor = predecessor.Bytes()
	}
	return response, nil
}

// ListApprovals lists the approved algorithms.
func (s *Server) ListApprovals(ctx context.Context,
	request *approvalv1.ListApprovalsRequest) (*approvalv1.ListApprovalsResponse, error) {
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return nil, err
	}
	response := &approvalv1.ListApprovalsResponse{CertifiedHeight: snapshot.Head().Height}
	response.NextPageToken, err = page(ctx, snapshot, state.PrefixAlgorithm, request.GetPageSize(),
		request.GetPageToken(), func(view state.View, id string) (int, error) {
			module, err := digest.Parse(id)
			if err != nil {
				return 0, err
			}
			a, err := state.GetAlgorithm(view, module)
			if err != nil {
				return 0, err
			}
			response.Approvals = append(response.Approvals, &approvalv1.Approval{
				Algorithm: module.Bytes(), Statement: a.GetApproval(), Payload: a.GetApprovalPayload(),
				Suspended: open(a.GetSuspensions()), Withdrawn: a.GetWithdrawn(),
				Suspensions: a.GetSuspensions(), SupersededAtUnixNano: a.GetSupersededAtUnixNano(),
				Successor: a.GetSuccessor(),
			})
			return len(a.GetApprovalPayload()), nil
		})
	if err != nil {
		return nil, err
	}
	return response, nil
}

// ListMeters lists the registered meters in their current state.
func (s *Server) ListMeters(ctx context.Context,
	request *approvalv1.ListMetersRequest) (*approvalv1.ListMetersResponse, error) {
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return nil, err
	}
	response, now := &approvalv1.ListMetersResponse{CertifiedHeight: snapshot.Head().Height}, time.Now().UnixNano()
	response.NextPageToken, err = page(ctx, snapshot, state.PrefixMeter, request.GetPageSize(), request.GetPageToken(),
		func(view state.View, id string) (int, error) {
			m, err := state.GetMeter(view, id)
			if err != nil {
				return 0, err
			}
			current, err := state.ParametersAt(m, now)
			if err != nil {
				return 0, err
			}
			response.Meters = append(response.Meters, &approvalv1.Meter{
				MeterId: id, Registration: m.GetRegistrationPayload(),
				InService: !m.GetBarred() && m.GetDecommissionedAtUnixNano() == 0 && !open(m.GetSuspensions()),
				Site:      current.Site, Seal: current.Seal, Algorithm: current.Algorithm.Bytes(), Parameters: current.Values,
				Standing: string(state.MeterStandingAt(m, now)),
			})
			return len(m.GetRegistrationPayload()), nil
		})
	if err != nil {
		return nil, err
	}
	return response, nil
}

// open reports whether the last span has no end.
func open(spans []*statev1.Span) bool {
	return len(spans) > 0 && spans[len(spans)-1].GetUntilUnixNano() == 0
}

// page visits, in ascending order, the IDs that have the given prefix and come after the page token, and returns the
// token of the next page. The callback gets a view that has the item, and returns the item's size in bytes.
func page(ctx context.Context, snapshot *follower.Snapshot, prefix string, size uint32, token string,
	visit func(view state.View, id string) (int, error)) (next string, err error) {
	after, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(after) > record.MaxIDBytes {
		return "", reason.New(reason.Malformed, "page token %.32q was not issued by this service", token)
	}
	if size > maxPage {
		return "", reason.New(reason.Malformed, "page size %d, at most %d", size, maxPage)
	}
	size = cmp.Or(size, defaultPage)
	ids, view, err := firstItems(ctx, snapshot, prefix, string(after), int(size)+1)
	if err != nil {
		return "", err
	}
	bytes := 0
	for i, id := range ids {
		if i > 0 && (i == int(size) || bytes > maxPageBytes) {
			return base64.RawURLEncoding.EncodeToString([]byte(ids[i-1])), nil
		}
		n, err := visit(view, id)
		if err != nil {
			return "", err
		}
		bytes += n
	}
	return "", nil
}

var errEnough = errors.New("the page is full")

// firstItems is like lowestIDs for any snapshot. It also returns a view that has the values of these IDs.
func firstItems(ctx context.Context, snapshot *follower.Snapshot, prefix, after string, n int) (ids []string,
	_ state.View, err error) {
	if !snapshot.OnDemand() {
		return lowestIDs(snapshot, prefix, after, n), snapshot, nil
	}
	items := listedItems{snapshot, make(map[string][]byte, n)}
	keys := state.WithPrefix(prefix)
	keys.From = state.OneKey(prefix + after).Until
	err = snapshot.Walk(ctx, keys, func(key string, value []byte) error {
		ids = append(ids, key[len(prefix):])
		items.values[key] = value
		if len(ids) == n {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return ids, items, err
}

// listedItems is a view with the values of one page.
type listedItems struct {
	state.View
	values map[string][]byte
}

// Get implements state.View.
func (l listedItems) Get(key []byte) ([]byte, error) { return l.values[string(key)], nil }

// lowestIDs returns, in ascending order, the n lowest IDs under a prefix that are greater than the given ID. It does
// not sort the remaining IDs.
func lowestIDs(snapshot *follower.Snapshot, prefix, after string, n int) (ids []string) {
	limit := "" // if set, n IDs below this one have been found
	snapshot.Keys(prefix, func(key string) {
		if id := key[len(prefix):]; id > after && (limit == "" || id < limit) {
			if ids = append(ids, id); len(ids) == 2*n {
				slices.Sort(ids)
				ids, limit = ids[:n], ids[n]
			}
		}
	})
	slices.Sort(ids)
	return ids[:min(len(ids), n)]
}
