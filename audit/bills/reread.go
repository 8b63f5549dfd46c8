package bills

// This file bills the meters that a pass cannot bill from the blocks alone.

import (
	"context"
	"fmt"
	"iter"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/receipt"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// billFromReceipts bills a meter as Read does. It returns nil for a station that was out of service and unused.
func (p *pass) billFromReceipts(
	ctx context.Context, id string, entry *statev1.Meter, m *passMeter,
) (*billing.Bill, error) {
	p.summary.Reread++
	source, err := p.ledger.openSource(ctx, id)
	if err != nil {
		return nil, err
	}
	if source.First == nil && m.recent > 0 {
		return nil, withheldError(0, m.recent)
	}
	source.Rows = func(fromUnixNano int64) iter.Seq2[billing.Row, error] {
		return p.requireRecent(p.ledger.rows(ctx, id, fromUnixNano), m.recent)
	}
	b, err := billing.Read(*p.options, source)
	if err != nil {
		return nil, err
	}
	unusedStation := b.Station != nil && len(b.Station.Sessions) == 0
	if unusedStation && !p.wasInService(entry) {
		p.summary.Idle++
		return nil, nil
	}
	return b, nil
}

// isRecent reports whether a measurement was captured late enough to be both in the blocks of the pass and among the
// rows that the billing engine asks for.
func (p *pass) isRecent(m *receipt.Measurement) bool {
	return m.Sample.CapturedAtUnixNano >= p.options.FromUnixNano-billing.LookBack
}

// requireRecent yields rows, and then an error if they had fewer than the recent measurements that the pass found. A
// withheld one could contradict the others. Rows are verified and ascending, so a replica cannot make up the number.
func (p *pass) requireRecent(rows iter.Seq2[billing.Row, error], found uint64) iter.Seq2[billing.Row, error] {
	return func(yield func(billing.Row, error) bool) {
		var supplied uint64
		for row, err := range rows {
			if !yield(row, err) || err != nil {
				return
			}
			if row.Record >= p.register.Head().Size || !p.isRecent(row.Measurement) {
				continue
			}
			if p.modules[row.Measurement.Claim.Algorithm] != nil { // as in addMeasurement
				supplied++
			}
		}
		if supplied < found {
			yield(billing.Row{}, withheldError(supplied, found))
		}
	}
}

func withheldError(supplied, found uint64) error {
	return fmt.Errorf("the replica supplied receipts for only %d of the %d measurements in the blocks; ask another "+
		"replica", supplied, found)
}
