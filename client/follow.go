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
// Decoding takes one bundle for each meter, and another after any statement. The client keeps the bundles of 4,096 to
// 8,192 meters. With more meters or frequent statements, nearly every measurement therefore costs two round trips and
// 24 kB. On loopback with two cores, that lowers the rate from over 15,000 to about 500 measurements a second. A round
// trip of 10 ms would leave about 45, so run such a program near the replicas.
//
// To process each measurement once across restarts, store its Cursor in the same transaction as its effect.
//
// While the replicas are unreachable or behind the cursor, FollowAll logs warnings and keeps trying. Any other error
// ends the sequence: the end of ctx, a missing permission, a [*DroppedError], or answers that do not verify.
func (c *Client) FollowAll(ctx context.Context, after Cursor) iter.Seq2[*Measurement, error] {
	return func(yield func(*Measurement, error) bool) {
		c.follow(ctx, "", after, new(blockSource), yield)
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
		if err := record.CheckID(meter); err != nil {
			yield(nil, reason.New(reason.Malformed, "the meter's id: %v", err))
			return
		}
		c.follow(ctx, meter, after, new(meterSource), yield)
	}
}

// A source delivers the measurements of a view that the subscription has not delivered yet.
type source interface {
	read(ctx context.Context, v *view, s *subscription) error
}

// errStopped reports that the caller has left the loop.
var errStopped = errors.New("the caller stopped following")

// subscription is the state of one call of Follow or FollowAll.
type subscription struct {
	*position
	client    *Client
	source    source
	yield     func(*Measurement, error) bool
	delivered uint64
}

func (c *Client) follow(ctx context.Context, meter string, after Cursor, from source,
	yield func(*Measurement, error) bool) {
	at, err := after.resume(c.configurations().NetworkID, meter)
	if err == nil {
		s := &subscription{position: at, client: c, source: from, yield: yield}
		err = s.run(ctx)
	}
	if !errors.Is(err, errStopped) {
		yield(nil, err)
	}
}

// run reads from one replica after another, so that none can withhold measurements for long. It returns only errors.
func (s *subscription) run(ctx context.Context) error {
	c := s.client
	replicas := &pool{nodes: c.replicas.nodes}
	pause := busyPoll
	for {
		var final error // no other replica can change it
		before := s.delivered
		err := c.ask(ctx, replicas, untilCancelled, func(n *node) error {
			err := s.round(ctx, n)
			if errors.Is(err, errStopped) || errors.As(err, new(*DroppedError)) {
				final = err
				return nil
			}
			return c.unlessProgress(ctx, err, s.delivered > before)
		})
		if err := errors.Join(final, err); err != nil {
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

// round delivers what one replica has after the position.
func (s *subscription) round(ctx context.Context, n *node) error {
	v, err := s.client.view(ctx, n)
	if err != nil {
		return err
	}
	if err := s.checkHistory(v.history); err != nil {
		return err
	}
	if s.started() {
		if v.ledger.Head.Size <= s.Index {
			return behind("it lacks record %d, which the cursor names", s.Index)
		}
		leaf, _, err := v.ledger.Record(ctx, s.Index)
		if err != nil {
			return err
		}
		if tlog.LeafHash(leaf) != s.Leaf { // the quorum has certified two histories
			return &DroppedError{}
		}
	}
	s.client.raiseFloor(v)
	return s.source.read(ctx, v, s)
}

// deliver advances the position past a measurement of a view, and yields it. height is the measurement's block,
// which only FollowAll needs.
func (s *subscription) deliver(ctx context.Context, v *view, m *Measurement, height uint64) (err error) {
	if err := s.client.ended(ctx); err != nil {
		return err
	}
	if m.Index >= s.Index {
		at := indexOfConfig(v.history, m.Record.Config)
		if at < 0 {
			return behind("record %d names configuration %s, which it does not list", m.Index, m.Record.Config.Short())
		}
		s.Index = m.Index
		s.Leaf = tlog.LeafHash(m.Record.Record)
		s.Config = m.Record.Config
		s.ConfigUnixNano = v.history.Configurations[at].Message.GetHeader().GetIssuedAtUnixNano()
		s.Recoveries = len(recoveriesIn(v.history.Configurations[:at+1]))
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
