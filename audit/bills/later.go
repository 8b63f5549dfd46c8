package bills

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// ExamineLater passes the counters after those of a file to [billfile.Verified.ExamineLater]. Call it after Update. It
// verifies the receipt of each later measurement, because an interval can be signed at any time. It then searches the
// blocks for the counters that the replica did not supply.
func (l Ledger) ExamineLater(ctx context.Context, file *billfile.Verified) error {
	if file.Bill == nil {
		return nil
	}
	// The blocks are pinned first, so that a sample which arrives during the listing does not look withheld.
	ledger, err := l.openSince(ctx, file.StatementsTree())
	if err != nil {
		return file.ExamineLater(billfile.LaterRecords{}, err)
	}
	id := file.Claims.Meter
	var later billfile.LaterRecords
	config := ledger.Register.Config()
	later.MayRefuseBlocks = config.Restricted() && config.Observer(l.Caller[:]) == nil
	if later.MayRefuseBlocks {
		if later.MayRefuseRows, err = hasRestrictedModule(ledger, id); err != nil {
			return file.ExamineLater(later, err)
		}
	}

	meter, err := l.Client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: id})
	if err == nil {
		err = l.readTests(ctx)
	}
	if err != nil {
		return file.ExamineLater(later, err)
	}
	inFile := measurements.Counters{{First: 1, Last: file.LastCounter}}
	later.Newest = meter.GetNewestCounter()
	later.Rows = l.selectedRows(ctx, measurements.Options{Meter: id, Have: inFile})
	later.SearchBlocks = func(gaps []billfile.Gap) error { return searchBlocks(ledger, id, gaps) }
	return file.ExamineLater(later, nil)
}

// hasRestrictedModule reports whether the readers of any module that a meter has been registered with are restricted.
func hasRestrictedModule(ledger *period.Ledger, id string) (bool, error) {
	meter, err := state.GetMeter(ledger, id)
	if err != nil {
		return false, err
	}
	starts := []int64{0} // of the registration's parameters, and of each later version
	for _, version := range meter.GetParameters() {
		starts = append(starts, version.GetFromUnixNano())
	}
	for _, start := range starts {
		parameters, err := state.ParametersAt(meter, start)
		if err != nil {
			return false, err
		}
		instrument, err := state.Instrument(ledger, parameters.Algorithm)
		if err != nil {
			return false, err
		}
		if ledger.Register.Config().Audience(instrument) != recordv1.Audience_AUDIENCE_EVERYBODY {
			return true, nil
		}
	}
	return false, nil
}

// openSince pins the replica's newest checkpoint, which must be tree, or a larger one that the newest keys certify.
func (l Ledger) openSince(ctx context.Context, tree tlog.Checkpoint) (*period.Ledger, error) {
	ledger, err := period.Open(ctx, l.Client, l.Trust)
	if errors.Is(err, period.ErrReplay) {
		return nil, errors.New("the replica cannot prove its newest register; update the trust bundle, or ask " +
			"another replica")
	}
	if err != nil {
		return nil, err
	}
	hasGrown := ledger.Head.Size > tree.Size && blocks.Current(l.Trust, ledger.Certificate)
	if ledger.Head.Root != tree.Root && !hasGrown {
		return nil, fmt.Errorf("the replica's checkpoint of %d records is not shown to follow the statements' "+
			"checkpoint of %d; try again, or ask another replica", ledger.Head.Size, tree.Size)
	}
	return ledger, nil
}

// searchBlocks implements [billfile.LaterRecords.SearchBlocks]. It reads no block twice.
func searchBlocks(ledger *period.Ledger, meter string, gaps []billfile.Gap) error {
	var unsupplied measurements.Counters
	for _, gap := range gaps {
		unsupplied = append(unsupplied, measurements.Span{First: gap.First, Last: gap.Last})
	}
	checkBlock := func(b *audit.Block, after state.View) error {
		var withheld uint64
		err := period.EachSign(b, after, func(id string, s period.Signs) {
			if id == meter && unsupplied.Has(s.Measurement.Counter) {
				withheld = s.Measurement.Counter
			}
		})
		if err != nil || withheld == 0 {
			return err
		}
		return fmt.Errorf("the replica did not supply counter %d, which is on the ledger; ask another replica", withheld)
	}

	var firstUnread uint64
	for _, gap := range gaps {
		heights, err := ledger.Captured(gap.FromUnixNano, gap.UntilUnixNano)
		if err != nil {
			return err
		}
		heights.From = max(heights.From, firstUnread)
		if err := ledger.Visit(heights, blocks.Records, checkBlock); err != nil {
			return err
		}
		firstUnread = max(firstUnread, heights.Until)
	}
	return nil
}
