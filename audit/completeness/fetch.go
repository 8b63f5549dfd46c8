package completeness

import (
	"cmp"
	"context"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// fetch makes the files from the records that the replica lists for the meter.
func fetch(ctx context.Context, l *period.Ledger, o Options) ([][]byte, error) {
	c := &collector{Options: o, measurements: map[uint64]item{}}
	meter, err := state.GetMeter(l, o.Meter)
	if err != nil {
		return nil, err
	}
	if meter != nil {
		c.registration.index = meter.GetRegistrationIndex()
		c.firstCounter = state.FirstCounter(meter)
		for _, key := range meter.GetKeys()[1:] {
			c.rollovers = append(c.rollovers, item{index: key.GetIndex()})
		}
		l.Progress = c.Progress
		if err := c.list(l); err != nil {
			return nil, err
		}
		if err := c.searchMissing(l); err != nil {
			return nil, err
		}
	}
	// Prefer the stored certificate, so that the file is reproducible. The newest certificate is re-signed
	// every second.
	stored, err := o.Replica.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{Height: &l.Head.Height})
	if err != nil {
		return nil, err
	}
	tree := certified{height: l.Head.Height, size: l.Head.Size, text: stored.GetCertificate()}
	if s, err := tlog.ParseCertificate(tree.text); err != nil || s.Checkpoint.Root != l.Head.Root ||
		o.Trust.Check(signature.Direct{}, s) != nil {
		tree.text = l.Certificate
	}
	return c.build(tree, func(at item) (*recordv1.ProvenRecord, error) {
		if at.sign.Index > 0 {
			leaf, path, err := l.Prove(o.Meter, at.sign)
			return receipt.Prove(leaf, at.index, path), err
		}
		leaf, path, err := l.Ledger.Record(ctx, at.index)
		return receipt.Prove(leaf, at.index, path), err
	})
}

// list collects the measurements of the span.
func (c *collector) list(l *period.Ledger) error {
	selected := period.Selection{Meter: c.Meter, First: c.First, Last: c.Last}
	if c.First == 0 {
		selected = period.Selection{Meter: c.Meter, FromUnixNano: c.FromUnixNano}
	} else if c.Last-c.First >= MaxFiles*completeness.MaxMeasurements {
		return nil // span reports the error
	}
	lowest := uint64(0)
	for s, err := range l.Listed(selected) {
		if err != nil {
			return err
		}
		c.take(s)
		lowest = cmp.Or(lowest, s.Counter)
		if c.after > 0 || len(c.measurements) > MaxFiles*completeness.MaxMeasurements {
			break
		}
	}
	if c.First > 0 {
		return nil
	}
	before, err := l.Below(c.Meter, lowest, l.Head.Size)
	if err != nil {
		return err
	}
	c.take(before)
	if c.after > 0 && (c.before > 0 || lowest == c.firstCounter) {
		return nil
	}
	// Without a sample on each side, only the period's blocks can prove that the replica omitted nothing at
	// either end.
	return c.scan(l, c.FromUnixNano, c.UntilUnixNano)
}

// searchMissing proves that the counters which the replica did not list are not on the ledger. Their samples can
// arrive LATE, so it reads every block since the sample that precedes the first missing counter.
func (c *collector) searchMissing(l *period.Ledger) error {
	missing, last, counters, err := c.span(l.Head.Size)
	if err != nil {
		return err
	}
	for ; len(counters) > 0 && counters[0] == missing; counters = counters[1:] {
		missing++
	}
	if missing > last {
		return nil
	}
	before, err := l.Below(c.Meter, missing, l.Head.Size)
	if err != nil {
		return err
	}
	return c.scan(l, before.AtUnixNano, 0)
}

// scan collects the span's measurements from the blocks that can have captures of a period.
func (c *collector) scan(l *period.Ledger, fromUnixNano, untilUnixNano int64) error {
	r, err := l.Captured(fromUnixNano, untilUnixNano)
	if err != nil {
		return err
	}
	return l.Visit(r, blocks.Records, func(b *audit.Block, after state.View) error {
		return period.EachSign(b, after, func(meter string, s period.Signs) {
			if meter == c.Meter {
				c.take(s.Measurement)
			}
		})
	})
}

// take collects a measurement if it belongs to the span.
func (c *collector) take(s period.Sign) {
	if s.Index > 0 && c.wants(s.Counter, s.AtUnixNano) {
		c.measurements[s.Counter] = item{index: s.Index, sign: s}
	}
}
