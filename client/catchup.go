package client

// This file lets a job begin at the ledger's end, and end there.

import (
	"context"
	"fmt"
	"iter"

	"github.com/lacre-metrology/lacre/audit/measurements"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// AllMeters selects every meter in CatchUp and Now. It is not a valid id.
const AllMeters = "*"

// CatchUp is like Follow, or like FollowAll if meter is AllMeters, and shares their cursors. Instead of waiting for
// more measurements, it ends. If it ends without an error, it has yielded every measurement up to a certified block
// that was at most Config.MaxAge old during the call.
//
// It does not wait for a replica for longer than Config.Timeout. Nothing proves that the list of one meter is
// complete, so for one meter CatchUp reads more replicas to their end than can be faulty: two of four.
func (c *Client) CatchUp(ctx context.Context, meter string, after Cursor) iter.Seq2[*Measurement, error] {
	return func(yield func(*Measurement, error) bool) {
		selected, err := selectMeter(meter)
		if err != nil {
			yield(nil, err)
			return
		}
		c.subscribe(selected, after, yield, func(s *subscription) error { return s.catchUp(ctx) })
	}
}

// catchUp delivers the measurements up to a recent block.
func (s *subscription) catchUp(ctx context.Context) error {
	c := s.client
	read := func(replicas *pool) (*node, error) { return s.readToEnd(ctx, replicas, untilTimeout) }
	if s.Meter != "" {
		return c.confirm(read)
	}
	defer c.replicas.ring.Add(1)
	_, err := read(&c.replicas)
	return err
}

// Now returns a cursor for a meter or for AllMeters that skips the measurements that are certified so far. A
// measurement that is certified later follows the cursor, even if it was captured earlier.
//
// For one meter, the cursor skips only the counters that more replicas report than can be faulty. If one of those
// replicas is faulty or behind, an earlier measurement can therefore follow the cursor too.
func (c *Client) Now(ctx context.Context, meter string) (Cursor, error) {
	selected, err := selectMeter(meter)
	if err != nil {
		return "", err
	}
	at := &position{Network: c.network.Configurations().NetworkID, Meter: selected}
	if selected != "" {
		if at.Counters, err = c.certifiedCounters(ctx, selected); err != nil {
			return "", err
		}
	}

	err = c.read(ctx, c.present(), func(v *replicaView) error {
		head := v.Ledger.Head
		header, _, err := v.Ledger.Record(ctx, head.Size-1)
		if err != nil {
			return err
		}
		if selected == "" {
			at.Height = head.Height
		}
		return at.moveTo(v.history, head.Size-1, header, head.Config)
	})
	if err != nil {
		return "", err
	}
	return at.encode()
}

// selectMeter returns the id of a meter, or "" for AllMeters.
func selectMeter(meter string) (string, error) {
	if meter == AllMeters {
		return "", nil
	}
	return meter, checkMeter(meter)
}

// certifiedCounters returns counters of a meter that at least one honest replica has.
func (c *Client) certifiedCounters(ctx context.Context, meter string) (measurements.Counters, error) {
	common := everyCounter
	err := c.confirm(func(replicas *pool) (*node, error) {
		return c.readFrom(ctx, replicas, untilTimeout, c.present(), func(v *replicaView) error {
			lacking, err := v.lackingCounters(ctx, meter)
			if err != nil {
				return err
			}
			common = common.Without(lacking)
			return nil
		})
	})
	return common, err
}

// lackingCounters returns the counters of a meter that have no measurement, according to the replica.
func (v *replicaView) lackingCounters(ctx context.Context, meter string) (measurements.Counters, error) {
	status, err := v.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: meter})
	if err != nil {
		return nil, err
	}
	newest := status.GetNewestCounter()
	if newest > maxCounter {
		return nil, fmt.Errorf("%w: it reports counter %d", blocks.ErrRefuted, newest)
	}
	var lacking measurements.Counters
	for _, gap := range status.GetMissing() {
		lacking = lacking.With(measurements.Span{First: gap.GetFirst(), Last: min(gap.GetLast(), newest)})
	}
	return lacking.With(measurements.Span{First: newest + 1, Last: maxCounter}), nil
}
