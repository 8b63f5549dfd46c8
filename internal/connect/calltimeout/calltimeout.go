// Package calltimeout gives every call on a gRPC connection a timeout, and names the node that does not respond.
package calltimeout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// UnreachedError reports that a node could not be reached, so its answer is unknown. It never unwraps to a cancelled
// context, which would look like an interruption by the user.
type UnreachedError struct {
	Address string
	Waited  time.Duration
	Silent  bool              // the call timed out without a response
	Cause   string            // the transport's error; "" if unknown
	why     *cause.Connection // the diagnosed cause, if the connection was probed
}

func (e *UnreachedError) Error() string {
	text := fmt.Sprintf("%s cannot be reached (tried for %s)", e.Address, e.Waited.Round(100*time.Millisecond))
	if e.Silent {
		text = fmt.Sprintf("%s did not answer within %s", e.Address, e.Waited)
	}
	if e.Cause == "" {
		return text
	}
	return text + ": " + e.Cause
}

// As supports errors.As for *cause.Connection.
func (e *UnreachedError) As(target any) bool { return e.why != nil && errors.As(e.why, target) }

// Unreached reports whether err means that the node did not respond.
func Unreached(err error) bool {
	var e *UnreachedError
	var remote *rpcerror.Error
	return errors.As(err, &e) || errors.As(err, &remote) && remote.Reason == "" && remote.Code == codes.Unavailable
}

// Wrap returns a connection on which wait limits the duration of a unary call, and the idle time of a stream.
func Wrap(connection grpc.ClientConnInterface, address string, wait time.Duration) grpc.ClientConnInterface {
	return &timedConn{connection, address, wait}
}

// timedConn is a connection on which every call has a timeout.
type timedConn struct {
	grpc.ClientConnInterface
	address string
	wait    time.Duration
}

// attempt is one call. It has two contexts: caller ends on an interruption, and bounded also ends on the timeout.
type attempt struct {
	*timedConn
	caller, bounded context.Context
	began           time.Time
}

// explain converts a transport error to one that names the address and the time waited. Errors returned by the node
// are unchanged.
func (a *attempt) explain(err error) error {
	var remote *rpcerror.Error
	switch {
	case err == nil || errors.Is(err, io.EOF):
		return err
	case a.caller.Err() != nil:
		return a.caller.Err()
	case errors.As(err, &remote) && remote.Reason != "":
		return err
	case a.bounded.Err() != nil:
		return UnreachedBy(&UnreachedError{Address: a.address, Waited: a.wait, Silent: true}, err)
	case remote != nil && remote.Code == codes.Unavailable:
		return UnreachedBy(&UnreachedError{Address: a.address, Waited: time.Since(a.began), Cause: remote.Detail}, err)
	}
	return err
}

// UnreachedBy adds the connection diagnosis in err to e.
func UnreachedBy(e *UnreachedError, err error) error {
	if errors.As(err, &e.why) {
		e.Cause = e.why.Cause().What
	}
	return e
}

// Invoke implements grpc.ClientConnInterface.
func (c *timedConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	bounded, cancel := context.WithTimeout(ctx, c.wait)
	defer cancel()
	a := &attempt{c, ctx, bounded, time.Now()}
	return a.explain(c.ClientConnInterface.Invoke(bounded, method, request, reply, options...))
}

// NewStream implements grpc.ClientConnInterface. The stream's resources are released when ctx ends.
func (c *timedConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	bounded, end := context.WithCancel(ctx)
	s := &timedStream{attempt: attempt{c, ctx, bounded, time.Now()}, quiet: time.AfterFunc(c.wait, end)}
	var err error
	s.ClientStream, err = c.ClientConnInterface.NewStream(bounded, desc, method, options...)
	s.quiet.Stop()
	if err != nil {
		err = s.explain(err)
		end()
		return nil, err
	}
	return s, nil
}

// timedStream is a stream with an idle timeout. Time that the caller spends between messages does not count.
type timedStream struct {
	grpc.ClientStream
	attempt
	quiet *time.Timer
}

// RecvMsg implements grpc.ClientStream.
func (s *timedStream) RecvMsg(message any) error {
	defer s.patiently()()
	return s.explain(s.ClientStream.RecvMsg(message))
}

// SendMsg implements grpc.ClientStream.
func (s *timedStream) SendMsg(message any) error {
	defer s.patiently()()
	return s.explain(s.ClientStream.SendMsg(message))
}

func (s *timedStream) patiently() (done func() bool) {
	s.began = time.Now()
	s.quiet.Reset(s.wait)
	return s.quiet.Stop
}
