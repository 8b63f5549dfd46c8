package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
)

// connection is a gRPC connection that is replaced when a call gets no answer in time. After a NAT or a mobile link
// changes, TCP retransmits for a quarter of an hour before it gives up. Keepalives would notice sooner, but cause
// traffic on an idle link (ADR 36).
//
// It is also replaced when the gateway keeps the meter waiting for reconnectAfter. That gateway may reach no replica,
// and a load balancer can then choose another. A connection is safe for concurrent use.
type connection struct {
	open    func() (*grpc.ClientConn, error)
	current atomic.Pointer[grpc.ClientConn]

	receipts wait // for a final answer to any sample
	position wait // for the meter's position, without which the meter sends no sample
}

const reconnectAfter = time.Minute

// wait times a series of calls that had no useful answer. It is safe for concurrent use.
type wait struct {
	since atomic.Pointer[time.Time] // when the first of the calls began; nil after a useful answer
}

// begin records the start of a call. It reports whether the wait has lasted for reconnectAfter, and if so restarts it.
func (w *wait) begin() bool {
	now := time.Now()
	since := w.since.Load()
	if since == nil {
		w.since.CompareAndSwap(nil, &now)
		return false
	}
	return now.Sub(*since) >= reconnectAfter && w.since.CompareAndSwap(since, &now)
}

// end records a useful answer.
func (w *wait) end() { w.since.Store(nil) }

// newConnection returns a connection that calls open now, and again for each replacement.
func newConnection(open func() (*grpc.ClientConn, error)) (*connection, error) {
	first, err := open()
	if err != nil {
		return nil, err
	}
	c := &connection{open: open}
	c.current.Store(first)
	return c, nil
}

// Invoke implements grpc.ClientConnInterface.
func (c *connection) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	waiting := c.waitOf(request)
	if waiting != nil && waiting.begin() {
		if err := c.replace(c.current.Load()); err != nil {
			return fmt.Errorf("reconnect after %v without progress: %w", reconnectAfter, err)
		}
	}

	used := c.current.Load()
	err := used.Invoke(ctx, method, request, reply, options...)
	if waiting != nil && err == nil && isUseful(reply) {
		waiting.end()
	}
	if status.Code(err) == codes.DeadlineExceeded {
		if err := c.replace(used); err != nil {
			return fmt.Errorf("reconnect after an unanswered call: %w", err)
		}
	}
	return err
}

// waitOf returns the wait to which a request belongs, or nil.
func (c *connection) waitOf(request any) *wait {
	switch request := request.(type) {
	case *ingestv1.SubmitRequest:
		return &c.receipts
	case *ingestv1.GetHeadRequest:
		if request.GetMeterId() != "" {
			return &c.position
		}
	}
	return nil
}

// isUseful reports whether a reply is a final answer to a sample, or has the meter's position.
func isUseful(reply any) bool {
	switch reply := reply.(type) {
	case *ingestv1.SubmitResponse:
		return reply.GetReceipt() != nil || reply.GetRefusal().GetPermanent()
	case *ingestv1.GetHeadResponse:
		return reply.GetPlace().GetTold()
	}
	return false
}

// replace opens a connection in place of used.
func (c *connection) replace(used *grpc.ClientConn) error {
	if used.GetState() != connectivity.Ready {
		return nil // gRPC is already trying to connect
	}
	fresh, err := c.open()
	if err != nil {
		return err
	}
	obsolete := used
	if !c.current.CompareAndSwap(used, fresh) { // another call has already replaced it
		obsolete = fresh
	}
	_ = obsolete.Close() // its other calls fail, and are retried
	return nil
}

// NewStream implements grpc.ClientConnInterface.
func (c *connection) NewStream(context.Context, *grpc.StreamDesc, string,
	...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("the relay makes only unary calls")
}

// Close closes the current connection.
func (c *connection) Close() error { return c.current.Load().Close() }
