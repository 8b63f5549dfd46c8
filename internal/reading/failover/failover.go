// Package failover chooses the replica that a client asks, and tries another if that one cannot serve the request.
// Requests must be idempotent. Heights are unverified and only select a replica: callers must verify every answer.
//
// Source: docs/reference/present.md, "Which replica is asked".
package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

const (
	surveyEvery = 30 * time.Second       // interval between comparisons of the heights
	patience    = time.Second            // longest wait for a majority's heights, and for a replica to catch up
	moment      = 250 * time.Millisecond // shortest wait for the remaining heights, and the interval between polls
)

// Replica is one of several nodes that give the same answers.
type Replica struct {
	Name   string
	Client ledgerv1.LedgerServiceClient // its calls must have a timeout
	Conn   grpc.ClientConnInterface     // the connection of Client; needed only in a Conn
}

// Over returns the node at the other end of a connection. A node other than a replica answers GetStatus with
// UNIMPLEMENTED, which still shows that it is reachable.
func Over(name string, conn grpc.ClientConnInterface) Replica {
	return Replica{Name: name, Client: ledgerv1.NewLedgerServiceClient(conn), Conn: conn}
}

// Order remembers which replicas to prefer. The zero value is ready for concurrent use.
type Order struct {
	mu       sync.Mutex
	current  string          // the replica that answered last
	fit      map[string]bool // the replicas that were up to date in the last survey, and have not failed since
	floor    uint64          // the height that a replica needs to replace the current one
	surveyed time.Time
}

// Failed reports whether err means that a replica is unreachable, not ready, busy or broken.
func Failed(err error) bool {
	return err != nil && err != io.EOF && !lacks(err) && //nolint:errorlint // a wrapped EOF does not end a stream.
		slices.Contains([]reason.Reason{"", reason.NotReady, reason.Overloaded, reason.NotCertified, reason.DataLoss,
			reason.NotLeader}, reason.Of(err))
}

var errNoReplica = errors.New("there is no replica to ask")

// lacks reports whether err means that a working replica does not have what was requested.
func lacks(err error) bool {
	return reason.Of(err) == reason.NotFound || status.Code(err) == codes.Unimplemented
}

// Try calls ask with one replica's index after another, until it returns nil or a refusal that all would give. It
// returns NOT_FOUND only if no other fit replica has an answer. If all replicas fail, the error has each one's cause.
func (o *Order) Try(ctx context.Context, replicas []Replica, ask func(i int) error) error {
	switch len(replicas) {
	case 0:
		return errNoReplica
	case 1:
		o.locked(func() { o.current = replicas[0].Name })
		return ask(0)
	}
	if err := o.survey(ctx, replicas); err != nil {
		return err
	}
	o.mu.Lock()
	current := o.current
	fit := maps.Clone(o.fit)
	floor := o.floor
	o.mu.Unlock()
	var lacking, failures error
	for pass := range 3 { // the current replica, then the fit ones, then the rest
		for i, r := range replicas {
			if slices.Index([]bool{r.Name == current, fit[r.Name], lacking == nil}, true) != pass {
				continue
			}
			var err error
			if pass > 0 && lacking == nil {
				err = r.reaches(ctx, floor)
			}
			if err == nil {
				err = ask(i)
			}
			switch {
			case err != nil && ctx.Err() != nil:
				return err
			case Failed(err):
				failures = errors.Join(failures, r.named(err))
				o.locked(func() { delete(o.fit, r.Name) })
			case err == nil || lacking == nil:
				o.locked(func() { o.current = r.Name })
				lacking = err
				if !lacks(err) {
					return err
				}
			}
		}
	}
	return cmp.Or(lacking, failures)
}

// Current returns the name of the replica that answered last.
func (o *Order) Current() (name string) {
	o.locked(func() { name = o.current })
	return name
}

// Prefer makes a replica the one that is asked first.
func (o *Order) Prefer(name string) { o.locked(func() { o.current = name }) }

func (o *Order) locked(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
}

// survey finds the replicas that are behind, which give old answers rather than errors. Those at or above the median
// height are fit, so a minority cannot attract clients by overstating its height. It fails if no replica answers.
func (o *Order) survey(ctx context.Context, replicas []Replica) error {
	var due bool
	o.locked(func() { due = time.Since(o.surveyed) > surveyEvery })
	if !due {
		return nil
	}
	heights, err := heightsOf(ctx, replicas)
	if len(heights) == 0 || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.surveyed = time.Now()
	o.fit = map[string]bool{}
	o.floor = slices.Sorted(maps.Values(heights))[len(heights)/2]
	for name, height := range heights {
		o.fit[name] = height >= o.floor
	}
	if !o.fit[o.current] {
		o.current = replicas[slices.IndexFunc(replicas, func(r Replica) bool { return o.fit[r.Name] })].Name
	}
	return nil
}

// heightsOf asks all replicas at once. When a majority has answered, it waits about as long again for the others.
func heightsOf(ctx context.Context, replicas []Replica) (heights map[string]uint64, failures error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	heights = map[string]uint64{}
	results := make(chan func(), len(replicas))
	began := time.Now()
	var enough <-chan time.Time
	for _, r := range replicas {
		go func() {
			s, err := r.Client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
			results <- func() {
				if Failed(err) {
					failures = errors.Join(failures, r.named(err))
				} else if heights[r.Name] = s.GetCertifiedHeight(); len(heights) == len(replicas)/2+1 {
					enough = time.After(time.Since(began) + moment)
				} else if len(heights) == 1 {
					enough = time.After(patience)
				}
			}
		}()
	}
	for range replicas {
		select {
		case record := <-results:
			record()
		case <-enough:
			return heights, failures
		}
	}
	return heights, failures
}

// reaches returns an error unless the replica has the given height, now or within a short time.
func (r Replica) reaches(ctx context.Context, floor uint64) error {
	ctx, cancel := context.WithTimeout(ctx, 6*patience) // long enough for a connection attempt to report its cause
	defer cancel()
	for began := time.Now(); floor > 0; <-time.After(moment) {
		switch s, err := r.Client.GetStatus(ctx, &ledgerv1.GetStatusRequest{}); {
		case Failed(err):
			return err
		case s == nil || s.GetCertifiedHeight() >= floor: // an approval service reports no height
			return nil
		case time.Since(began) >= patience:
			return reason.New(reason.NotReady, "behind: it has block %d, want %d", s.GetCertifiedHeight(), floor)
		}
	}
	return nil
}

// named adds the replica's name to an error that lacks it.
func (r Replica) named(err error) error {
	if strings.Contains(err.Error(), r.Name) {
		return err
	}
	return fmt.Errorf("%s: %w", r.Name, err)
}

// Conn is one gRPC connection to several replicas. A replica replaces a failed one only if it has the newest block
// reported so far, so that a later page or stream does not end before an earlier head.
type Conn struct {
	*Order
	Replicas []Replica
	Watch    func(name string, err error) // if set, receives the result of each call and of each streamed block
}

// Invoke implements grpc.ClientConnInterface.
func (c *Conn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	return c.Try(ctx, c.Replicas, func(i int) error {
		return c.saw(i, reply, c.Replicas[i].Conn.Invoke(ctx, method, request, reply, options...))
	})
}

// saw records a replica's reply, and returns err.
func (c *Conn) saw(i int, reply any, err error) error {
	if r, ok := reply.(interface{ GetCertifiedHeight() uint64 }); ok && err == nil {
		c.locked(func() { c.floor = max(c.floor, r.GetCertifiedHeight()) })
	} else if r, ok := reply.(interface{ GetHeight() uint64 }); ok && err == nil {
		c.locked(func() { c.floor = max(c.floor, r.GetHeight()) })
	}
	if c.Watch != nil {
		c.Watch(c.Replicas[i].Name, err)
	}
	return err
}

// NewStream implements grpc.ClientConnInterface for blocks.Stream, which enforces the request's limit. The first
// RecvMsg opens the stream. If it breaks, another replica continues with the next block.
func (c *Conn) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream,
	error) {
	return &stream{conn: c, ctx: ctx}, nil
}

type stream struct {
	grpc.ClientStream
	at   int // index of the replica that serves ClientStream
	conn *Conn
	ctx  context.Context              //nolint:containedctx // RecvMsg has no context.
	rest ledgerv1.StreamBlocksRequest // the blocks that were not received yet
}

func (s *stream) CloseSend() error { return nil }

func (s *stream) SendMsg(request any) error {
	proto.Merge(&s.rest, request.(proto.Message)) //nolint:errcheck // gRPC requests are messages.
	return nil
}

func (s *stream) RecvMsg(block any) (err error) {
	if s.ClientStream != nil {
		err = s.conn.saw(s.at, block, s.ClientStream.RecvMsg(block))
	}
	if broken, at := err, s.at; s.ClientStream == nil || Failed(broken) {
		err = s.conn.Try(s.ctx, s.conn.Replicas, func(i int) (err error) {
			if s.at = i; i == at && broken != nil {
				return broken
			}
			if s.ClientStream, err = s.conn.Replicas[i].Client.StreamBlocks(s.ctx, proto.CloneOf(&s.rest)); err == nil {
				err = s.ClientStream.RecvMsg(block)
			}
			return s.conn.saw(i, block, err)
		})
	}
	s.rest.FromHeight++ // an error ends the stream
	return err
}
