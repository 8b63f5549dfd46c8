package web

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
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
func (s *Server) ask(ctx context.Context, call func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	select {
	case s.calls.slots <- struct{}{}:
		defer func() { <-s.calls.slots }()
	case <-ctx.Done():
		return reason.New(reason.Overloaded, "%d calls to replicas are already in flight", maxCalls)
	}
	contacts := s.ledger.Contacts()
	replicas := make([]failover.Replica, len(contacts))
	for i, c := range contacts {
		replicas[i] = failover.Replica{Name: c.Endpoint.Address, Client: c.Client}
	}
	return s.calls.order.Try(ctx, replicas, func(i int) error { return s.askOne(ctx, contacts[i].Client, call) })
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
