package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

// connection is a gRPC connection that is replaced when a call gets no answer in time. After a NAT or a mobile link
// changes, TCP retransmits for a quarter of an hour before it gives up. Keepalives would notice sooner, but cause
// traffic on an idle link (ADR 36). A connection is safe for concurrent use.
type connection struct {
	open    func() (*grpc.ClientConn, error)
	current atomic.Pointer[grpc.ClientConn]
}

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
	used := c.current.Load()
	err := used.Invoke(ctx, method, request, reply, options...)
	// In any other state, gRPC is already trying to connect.
	if status.Code(err) != codes.DeadlineExceeded || used.GetState() != connectivity.Ready {
		return err
	}

	fresh, openErr := c.open()
	if openErr != nil {
		return fmt.Errorf("reconnect after an unanswered call: %w", openErr)
	}
	obsolete := used
	if !c.current.CompareAndSwap(used, fresh) { // another call has already replaced it
		obsolete = fresh
	}
	_ = obsolete.Close() // its other calls fail, and are retried
	return err
}

// NewStream implements grpc.ClientConnInterface.
func (c *connection) NewStream(context.Context, *grpc.StreamDesc, string,
	...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("the relay makes only unary calls")
}

// Close closes the current connection.
func (c *connection) Close() error { return c.current.Load().Close() }
