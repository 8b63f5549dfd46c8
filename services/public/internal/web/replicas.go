package web

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	maxCalls    = 32              // concurrent calls to replicas, regardless of the number of visitors
	callTimeout = 5 * time.Second // time limit of one call to one replica
)

// calls limits concurrent calls to the replicas, and remembers which replica responded last.
type calls struct {
	order failover.Order
	slots chan struct{}
}

func newCalls() *calls { return &calls{slots: make(chan struct{}, maxCalls)} }

// ask waits for a free call slot, and then calls one replica after another. It does not verify the response.
//
// It prefers the replicas that have the answer's snapshot. If all of them fail, it calls the newest of the others, and
// dates the answer by that replica's certificate.
func (s *Server) ask(ctx context.Context, call func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	size, _ := basisOf(ctx).get()
	if size == 0 {
		snapshot, err := s.snapshot(ctx)
		if err != nil {
			return err
		}
		size = snapshot.Head().Size
	}
	select {
	case s.calls.slots <- struct{}{}:
		defer func() { <-s.calls.slots }()
	case <-ctx.Done():
		return reason.New(reason.Overloaded, "%d calls to replicas are already in flight", maxCalls)
	}

	replicas := s.network.Candidates()
	listed := make([]failover.Replica, len(replicas))
	for i, r := range replicas {
		listed[i] = failover.Replica{Name: r.Name, Client: r.Client}
	}
	var fallback ledgerv1.LedgerServiceClient
	var fallbackAsOf time.Time
	err := s.calls.order.Try(ctx, listed, func(i int) error {
		newest := s.network.Newest(ctx, callTimeout, replicas[i], size)
		if newest.Err != nil { // its reason is not that of the call
			return reason.New(reason.NotReady, "no verified checkpoint: %v", newest.Err)
		}
		if have := newest.Certificate.Checkpoint.Size; have < size {
			if newest.AsOf.After(fallbackAsOf) {
				fallback = replicas[i].Client
				fallbackAsOf = newest.AsOf
			}
			return view.Behind("it has %d records, want %d", have, size)
		}
		return s.askOne(ctx, replicas[i].Client, call)
	})
	if !failover.Failed(err) || fallback == nil {
		return err
	}
	if s.askOne(ctx, fallback, call) != nil {
		return err // a replica that is behind may lack what exists
	}
	basisOf(ctx).add(size, fallbackAsOf)
	return nil
}

// askOne calls one replica for at most callTimeout, and counts the outcome.
func (s *Server) askOne(ctx context.Context, replica ledgerv1.LedgerServiceClient,
	call func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := rpcerror.FromStatus(call(ctx, replica))
	outcome := "answered"
	switch {
	case failover.Failed(err):
		outcome = "failed"
	case err != nil:
		outcome = "refused"
	}
	s.counted.calls.WithLabelValues(outcome).Inc()
	return err
}
