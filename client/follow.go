package client

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/view"
)

// The pause between two rounds of following doubles while there is no measurement. Each round asks the next replica.
const (
	busyPoll = 250 * time.Millisecond
	idlePoll = 2 * time.Second
)

// FollowAll yields every measurement after a cursor exactly once, in ledger order, and then waits for more. If the
// network restricts its readers, Config.KeyFile must have the key of an observer.
//
// It reads whole blocks and proves that they are the certified ledger. A replica therefore cannot omit, repeat,
// reorder or alter a measurement; it can only delay it.
//
// It polls every 250 ms, and slows to every 2 s while there is no measurement.
//
// Before its first measurement, it reads the statements on all meters and modules, and keeps them in memory. It then
// reads only new statements, and no request depends on the number of meters. docs/performance.md has the figures.
//
// To process each measurement once across restarts, store its Cursor in the same transaction as its effect.
//
// Each assessment is at most Config.MaxAge old when it is yielded. While the replicas are unreachable, older than that
// or behind the cursor, FollowAll logs warnings and keeps trying. Any other error ends the sequence: the end of ctx, a
// missing permission, a [*DroppedError], or answers that do not verify. CatchUp ends where FollowAll would wait.
func (c *Client) FollowAll(ctx context.Context, after Cursor) iter.Seq2[*Measurement, error] {
	return func(yield func(*Measurement, error) bool) {
		c.subscribe("", after, yield, func(s *subscription) error { return s.follow(ctx) })
	}
}

// Follow is like FollowAll for one meter. The meter's own TLS key may read it, and the cost does not depend on other
// meters.
//
// Its guarantee is weaker, because the ledger has no proof that a list of one meter's measurements is complete. A
// replica can hide a measurement, which then looks like a sample that has not arrived. Follow therefore asks each
// replica in turn for every counter that it lacks, and the cursor remembers those counters. It loses nothing as long
// as it reaches one honest replica. A hidden measurement arrives late, out of ledger order, with a warning in the log.
// A program that needs proof of completeness must filter FollowAll.
func (c *Client) Follow(ctx context.Context, meter string, after Cursor) iter.Seq2[*Measurement, error] {
	return func(yield func(*Measurement, error) bool) {
		if err := checkMeter(meter); err != nil {
			yield(nil, err)
			return
		}
		c.subscribe(meter, after, yield, func(s *subscription) error { return s.follow(ctx) })
	}
}

func checkMeter(id string) error {
	if err := record.CheckID(id); err != nil {
		return reason.New(reason.Malformed, "the meter's id: %v", err)
	}
	return nil
}

// A source delivers the measurements of a view that the subscription has not delivered yet.
type source interface {
	read(ctx context.Context, v *replicaView, s *subscription) error
}

// errStopped reports that the caller has left the loop.
var errStopped = errors.New("the caller stopped following")

// subscription is the state of one call of Follow, FollowAll or CatchUp.
type subscription struct {
	*position
	client    *Client
	source    source
	yield     func(*Measurement, error) bool
	delivered uint64
}

// subscribe calls run with a subscription to a meter, or to all meters if meter is empty. It yields run's error.
func (c *Client) subscribe(meter string, after Cursor, yield func(*Measurement, error) bool,
	run func(*subscription) error) {
	at, err := after.resume(c.network.Configurations().NetworkID, meter)
	if err != nil {
		yield(nil, err)
		return
	}
	s := &subscription{position: at, client: c, source: new(blockSource), yield: yield}
	if meter != "" {
		s.source = &meterSource{statements: statementIndex{meter: meter}}
	}
	if err := run(s); err != nil && !errors.Is(err, errStopped) {
		yield(nil, err)
	}
}

// follow reads from one replica after another, so that none can withhold measurements for long. It returns only
// errors.
func (s *subscription) follow(ctx context.Context) error {
	replicas := &pool{nodes: s.client.replicas.nodes}
	pause := busyPoll
	for {
		before := s.delivered
		if _, err := s.readToEnd(ctx, replicas, untilCancelled); err != nil {
			return err
		}

		replicas.ring.Add(1)
		if s.delivered > before {
			pause = busyPoll
		}
		if err := sleep.For(ctx, pause); err != nil {
			return ctx.Err()
		}
		pause = min(2*pause, idlePoll)
	}
}

// readToEnd delivers measurements until a round reaches the end of a replica's view. It returns that replica.
func (s *subscription) readToEnd(ctx context.Context, replicas *pool, wait persistence) (*node, error) {
	c := s.client
	for {
		var roundErr error
		before := s.delivered
		used, err := c.readFrom(ctx, replicas, wait, c.present(), func(v *replicaView) error {
			roundErr = s.round(ctx, v)
			if isFinal(roundErr) {
				return nil
			}
			return c.unlessProgress(ctx, roundErr, s.delivered > before)
		})
		if err != nil {
			return nil, err
		}
		if roundErr == nil || isFinal(roundErr) {
			return used, roundErr
		}
		replicas.ring.Add(1)
	}
}

// isFinal reports whether no other replica can change the error of a round.
func isFinal(err error) bool { return errors.Is(err, errStopped) || errors.As(err, new(*DroppedError)) }

// round delivers what a view has after the position.
func (s *subscription) round(ctx context.Context, v *replicaView) error {
	if err := s.checkHistory(v.history); err != nil {
		return err
	}
	if s.started() {
		if v.Ledger.Head.Size <= s.Index {
			return view.Behind("it lacks record %d, which the cursor names", s.Index)
		}
		leaf, _, err := v.Ledger.Record(ctx, s.Index)
		if err != nil {
			return err
		}
		if tlog.LeafHash(leaf) != s.Leaf { // the quorum has certified two histories
			return &DroppedError{}
		}
	}
	return s.source.read(ctx, v, s)
}

// deliver advances the position past a measurement of a view, and yields it. height is the measurement's block,
// which only FollowAll needs.
func (s *subscription) deliver(ctx context.Context, v *replicaView, m *Measurement, height uint64) (err error) {
	if err := s.client.ended(ctx); err != nil {
		return err
	}
	if m.Index >= s.Index {
		if err := s.moveTo(v.history, m.Index, m.Record.Record, m.Record.Config); err != nil {
			return err
		}
	}
	s.Height = height
	if s.Meter != "" {
		s.Counters = s.Counters.With(measurements.Span{First: m.Counter, Last: m.Counter})
	}

	if m.Cursor, err = s.encode(); err != nil {
		return err
	}
	s.delivered++
	if !s.yield(m, nil) {
		return errStopped
	}
	return nil
}
