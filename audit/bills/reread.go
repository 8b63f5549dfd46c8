package bills

// This file bills the meters that a pass cannot bill from the blocks alone.

import (
	"context"
	"fmt"
	"iter"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// billFromReceipts bills a meter as Read does. It returns nil for a station that was out of service and unused.
func (p *pass) billFromReceipts(
	ctx context.Context, id string, entry *statev1.Meter, m *passMeter,
) (*billing.Bill, error) {
	p.summary.Reread++
	ledger := p.ledger
	current := currentBundles{LedgerServiceClient: ledger.Client, minTreeSize: p.register.Head().Size}
	ledger.Client = canaries.SourceOf(ledger.Client).With(current)
	source, err := ledger.openSource(ctx, id)
	if err != nil {
		return nil, err
	}
	if source.First == nil && m.found.recent > 0 {
		return nil, withheldError(0, m.found.recent)
	}
	source.Rows = func(fromUnixNano int64) iter.Seq2[billing.Row, error] {
		return p.requireFound(ledger.rows(ctx, id, fromUnixNano), m.found)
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

// A tally counts the measurements of a meter that are both in the blocks of a pass and among the rows that the billing
// engine asks for.
type tally struct {
	recent    uint64 // captured in the period, shortly before it, or after it
	beforeEnd uint64 // those of them that were captured before the period's end
}

func (t *tally) add(m *receipt.Measurement, o *billing.Options) {
	captured := m.Sample.CapturedAtUnixNano
	if captured < o.FromUnixNano-billing.LookBack {
		return
	}
	t.recent++
	if captured < o.UntilUnixNano {
		t.beforeEnd++
	}
}

// requireFound yields rows, or an error once they lack a measurement that the pass found, which could contradict the
// others. Rows are verified and ascending, so a replica cannot make up the number.
func (p *pass) requireFound(rows iter.Seq2[billing.Row, error], found tally) iter.Seq2[billing.Row, error] {
	return func(yield func(billing.Row, error) bool) {
		var supplied tally
		for row, err := range rows {
			if err != nil {
				yield(row, err)
				return
			}
			// The engine can stop at the first row after the period.
			isAfterEnd := row.Measurement.Sample.CapturedAtUnixNano >= p.options.UntilUnixNano
			if isAfterEnd && supplied.beforeEnd < found.beforeEnd {
				yield(billing.Row{}, withheldError(supplied.beforeEnd, found.beforeEnd))
				return
			}
			wasInPass := row.Record < p.register.Head().Size && p.modules[row.Measurement.Claim.Algorithm] != nil
			if wasInPass {
				supplied.add(row.Measurement, p.options)
			}
			if !yield(row, nil) {
				return
			}
		}
		if supplied.recent < found.recent {
			yield(billing.Row{}, withheldError(supplied.recent, found.recent))
		}
	}
}

func withheldError(supplied, found uint64) error {
	return fmt.Errorf("the replica supplied receipts for only %d of %d measurements in the blocks; "+
		"ask another replica", supplied, found)
}

// currentBundles refuses the bundles of a smaller tree than the pass's, because they can lack an objection that the
// pass has seen. Its callers verify the bundles.
type currentBundles struct {
	ledgerv1.LedgerServiceClient
	minTreeSize uint64
}

func (c currentBundles) GetBundle(
	ctx context.Context, request *ledgerv1.GetBundleRequest, options ...grpc.CallOption,
) (*ledgerv1.GetBundleResponse, error) {
	response, err := c.LedgerServiceClient.GetBundle(ctx, request, options...)
	if err != nil {
		return nil, err
	}
	bundle, err := receipt.ParseBundle(response.GetBundle())
	if err != nil {
		return nil, fmt.Errorf("the replica's bundle: %w", err)
	}
	certified, err := receipt.Parse(bundle.GetReceipt())
	if err != nil {
		return nil, fmt.Errorf("the receipt in the replica's bundle: %w", err)
	}
	if size := certified.Proof.Certificate.Checkpoint.Size; size < c.minTreeSize {
		return nil, fmt.Errorf("the replica's bundle covers %d records, but its blocks had %d; ask another replica",
			size, c.minTreeSize)
	}
	return response, nil
}
