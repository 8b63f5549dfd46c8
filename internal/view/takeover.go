package view

// This file lets another replica take over a view whose replica fails.

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

// A replica that takes over may lag by a block. It gets catchUpPolls further attempts to prove the head.
const (
	catchUpPolls = 4
	catchUpPause = 250 * time.Millisecond
)

// connect sets the view's client. Calls go to the chosen replica first. No replica takes over from one whose
// certificate was rejected, because that would hide the fault.
func (v *View) connect(order *failover.Order, replicas []Replica) {
	if v.Ledger == nil || len(replicas) == 1 {
		order = new(failover.Order)
		replicas = []Replica{v.replica}
	}
	client := v.replica.Client
	if v.replica.conn != nil {
		client = ledgerv1.NewLedgerServiceClient(v.failoverConn(order, replicas))
	}
	v.LedgerServiceClient = client
	if v.Ledger != nil {
		v.Ledger = v.Ledger.Through(client)
		v.LedgerServiceClient = guard{client, v.Ledger}
	}
}

func (v *View) failoverConn(order *failover.Order, replicas []Replica) *failover.Conn {
	order.Prefer(v.replica.Name)
	watchers := make(map[string]func(error))
	all := &failover.Conn{Order: order, Watch: func(name string, err error) {
		if watch := watchers[name]; watch != nil {
			watch(err)
		}
	}}
	for _, r := range replicas {
		if r.conn == nil {
			continue
		}
		conn := &standby{view: v, replica: r}
		conn.admitted.Store(r.Name == v.replica.Name)
		watchers[r.Name] = r.Watch
		all.Replicas = append(all.Replicas, failover.Over(r.Name, conn))
	}
	return all
}

// standby is a connection to a replica that must prove a view's head before it may answer.
type standby struct {
	view     *View
	replica  Replica
	admitted atomic.Bool
}

func (s *standby) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if err := s.admit(ctx); err != nil {
		return err
	}
	return s.replica.conn.Invoke(ctx, method, request, reply, options...)
}

func (s *standby) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	if err := s.admit(ctx); err != nil {
		return nil, err
	}
	return s.replica.conn.NewStream(ctx, desc, method, options...)
}

func (s *standby) admit(ctx context.Context) error {
	if s.admitted.Load() {
		return nil
	}
	err := s.proveHead(ctx)
	for poll := 0; poll < catchUpPolls && reason.Of(err) == reason.NotReady; poll++ {
		if err := sleep.For(ctx, catchUpPause); err != nil {
			return err
		}
		err = s.proveHead(ctx)
	}
	s.admitted.Store(err == nil)
	return err
}

func (s *standby) proveHead(ctx context.Context) error {
	own, err := s.view.network.open(ctx, s.replica)
	if err != nil {
		return err
	}
	if got, want := own.Ledger.Head, s.view.Ledger.Head; got.Size < want.Size {
		return Behind("it has block %d, want %d", got.Height, want.Height)
	}
	return nil
}
