// Package withheld proves that a replica has listed every sample that can change a bill of intervals or sessions.
//
// Source: docs/reference/measurements.md, "Withheld samples".
//
// Such a sample can be signed at any time after its period, under a new counter. That is no security event, and the
// register has no counters, so only the blocks can show that there is none.
package withheld

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// maxLag is how much older the searched checkpoint may be than the bill's assessments, beyond the time that has passed
// since it was fetched.
const maxLag = time.Minute

// A Search checks the samples that a replica lists for one meter. It is not safe for concurrent use.
type Search struct {
	Client       ledgerv1.LedgerServiceClient
	Trust        *trust.Bundle
	Meter        string
	FromUnixNano int64 // the start of the bill's period, or 0
	// Heartbeat returns the newest verified heartbeat that the replica names, or nil.
	Heartbeat func(context.Context) (*heartbeat.Heartbeat, error)

	refused bool // the network shows its blocks only to observers
}

// Guard returns source with rows that end with an error if the ledger has a sample that they lack.
func (s *Search) Guard(ctx context.Context, source billing.Source) billing.Source {
	rows := source.Rows
	hasOwnTimes := source.First != nil && receipt.StatesPeriod(source.First.Fields)
	source.Rows = func(fromUnixNano int64) iter.Seq2[billing.Row, error] {
		list := listing{fromUnixNano: max(0, s.FromUnixNano-billing.LookBack), hasOwnTimes: hasOwnTimes}
		return s.guard(ctx, rows(fromUnixNano), list)
	}
	source.MayLackRows = func() bool { return s.refused }
	return source
}

func (s *Search) guard(ctx context.Context, rows iter.Seq2[billing.Row, error],
	list listing) iter.Seq2[billing.Row, error] {
	return func(yield func(billing.Row, error) bool) {
		// The checkpoint is pinned first, so that a sample which arrives during the listing does not look withheld.
		ledger, openErr := blocks.Open(ctx, s.Client, s.Trust)
		pinnedAt := time.Now()
		for row, err := range rows {
			if !yield(row, err) || err != nil {
				return
			}
			list.add(row)
		}
		if list.hasOnlyWindows() {
			return
		}

		err := openErr
		if err == nil {
			err = s.checkPinned(ledger, list.knownUnixNano-int64(time.Since(pinnedAt)))
		}
		if err == nil {
			err = s.search(ctx, ledger, &list)
		}
		if err != nil {
			yield(billing.Row{}, fmt.Errorf("search for withheld samples: %w", err))
		}
	}
}

// checkPinned returns an error unless ledger was the newest one at about the given time.
func (s *Search) checkPinned(ledger *blocks.Ledger, unixNano int64) error {
	if !blocks.Current(s.Trust, ledger.Certificate) {
		return fmt.Errorf("the replica's newest checkpoint: %w; ask another replica", trust.ErrReplaced)
	}
	if ledger.AsOfUnixNano < unixNano-int64(maxLag) {
		return errors.New("the replica's newest checkpoint is older than its bundles; ask another replica")
	}
	return nil
}

// A gap is a range of counters that were not listed, and the capture times that they can have.
type gap struct {
	first, last uint64
	captures    receipt.Span
}

// A listing summarises the rows of a meter.
type listing struct {
	fromUnixNano  int64 // earlier captures cannot change the bill
	gaps          []gap // before the last row, ascending
	counter       uint64
	captured      int64 // of the row with that counter
	knownUnixNano int64 // the latest time that an assessment states
	hasOwnTimes   bool  // a row has intervals or a session
}

func (l *listing) add(row billing.Row) {
	s := row.Measurement.Sample
	isMetersFirst := l.counter == 0 && s.Previous.IsZero()
	if s.Counter > l.counter+1 && !isMetersFirst && s.CapturedAtUnixNano >= l.fromUnixNano {
		captures := receipt.Span{From: max(l.captured, l.fromUnixNano), Until: s.CapturedAtUnixNano + 1}
		l.gaps = append(l.gaps, gap{first: l.counter + 1, last: s.Counter - 1, captures: captures})
	}
	l.counter = s.Counter
	l.captured = s.CapturedAtUnixNano
	l.hasOwnTimes = l.hasOwnTimes || receipt.StatesPeriod(row.Fields)
	if row.Lives != nil {
		l.knownUnixNano = max(l.knownUnixNano, row.Lives.KnownUnixNano)
	}
}

// hasOnlyWindows reports whether all rows are captured when they begin. The bill then shows every gap by itself.
func (l *listing) hasOnlyWindows() bool { return l.counter > 0 && !l.hasOwnTimes }

// search returns an error if ledger has a sample in a gap of list, or after its last row.
func (s *Search) search(ctx context.Context, ledger *blocks.Ledger, list *listing) error {
	gaps := list.gaps
	if len(gaps) > 0 && gaps[0].first == 1 && s.precedes(ctx, ledger, gaps[0].last, list.fromUnixNano) {
		gaps = gaps[1:]
	}
	later := receipt.Span{From: max(list.captured, list.fromUnixNano), Until: math.MaxInt64}
	sign, err := s.Heartbeat(ctx)
	if err != nil {
		return err
	}
	// The ledger refuses a heartbeat that a sample has overtaken, so any higher counter is recorded after it.
	if sign != nil && sign.NewestCounter <= list.counter {
		later.From = max(later.From, sign.AtUnixNano)
	}
	gaps = append(gaps, gap{first: list.counter + 1, last: math.MaxUint64, captures: later})

	rules, err := s.readRules(ctx)
	if err != nil {
		return err
	}
	var firstUnread uint64
	for _, g := range gaps {
		from, until, err := rules.heightsOf(ctx, ledger, g.captures)
		if err != nil {
			return err
		}
		for block, err := range ledger.Read(ctx, max(from, firstUnread), until, blocks.Records) {
			if rules.restricted && reason.Of(err) == reason.PermissionDenied {
				s.refused = true
				return nil
			}
			if err == nil {
				err = s.checkBlock(block, gaps, list.fromUnixNano)
			}
			if err != nil {
				return err
			}
		}
		firstUnread = max(firstUnread, until)
	}
	return nil
}

// precedes reports whether the replica proves that a counter, and so every lower one, was captured before a time.
// After any failure, the blocks must show that instead.
func (s *Search) precedes(ctx context.Context, ledger *blocks.Ledger, counter uint64, unixNano int64) bool {
	response, err := s.Client.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{
		Measurement: &ledgerv1.MeasurementKey{MeterId: s.Meter, Counter: counter}})
	if err != nil {
		return false
	}
	unverified, err := receipt.Parse(response.GetReceipt())
	if err != nil {
		return false
	}
	leaf, _, err := ledger.Record(ctx, unverified.Proof.Index)
	if err != nil {
		return false
	}
	m, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return false
	}
	return m.Sample.MeterID == s.Meter && m.Sample.Counter == counter && m.Sample.CapturedAtUnixNano < unixNano
}

// checkBlock returns an error if a block has a sample in one of the gaps that was captured from the given time on.
func (s *Search) checkBlock(block *blocks.Block, gaps []gap, fromUnixNano int64) error {
	for _, leaf := range block.Leaves {
		if record.Kind(leaf.Record) != record.KindMeasurement {
			continue
		}
		r, err := record.Parse(leaf.Record)
		if err != nil {
			return fmt.Errorf("block %d: %w", block.Height, err)
		}
		header, err := sample.Parse(r.GetMeasurement().GetHeader())
		if err != nil {
			return fmt.Errorf("block %d: %w", block.Height, err)
		}
		if header.MeterID != s.Meter || header.CapturedAtUnixNano < fromUnixNano {
			continue
		}
		for _, g := range gaps {
			if g.first <= header.Counter && header.Counter <= g.last {
				return fmt.Errorf("the replica did not supply counter %d, which is on the ledger; ask another replica",
					header.Counter)
			}
		}
	}
	return nil
}

// rules holds what a search needs from the network's configurations.
type rules struct {
	futureNano, latenessNano int64 // the largest bounds ever configured
	restricted               bool  // the configuration in force hides some measurements
}

func (s *Search) readRules(ctx context.Context) (rules, error) {
	var found rules
	configurations, err := canaries.SourceOf(s.Client).Statements().History(ctx, s.Trust, record.SubjectNetwork)
	if err != nil {
		return found, fmt.Errorf("read the configurations: %w", err)
	}
	for _, entry := range configurations.Entries {
		config := &state.Config{Message: new(recordv1.NetworkConfig)}
		if err := record.Decode(entry.Envelope.Payload, record.MaxBytes, config.Message); err != nil {
			return found, fmt.Errorf("configuration in record %d: %w", entry.Index, err)
		}
		found.futureNano = max(found.futureNano, config.Message.GetLimits().GetFutureBoundNano())
		found.latenessNano = max(found.latenessNano, config.Message.GetLimits().GetLatenessBoundNano())
		found.restricted = config.Restricted()
	}
	return found, nil
}

// heightsOf returns the blocks that can have the given captures, unless those are late and so cannot be billed.
func (r rules) heightsOf(ctx context.Context, ledger *blocks.Ledger, captures receipt.Span) (from, until uint64,
	err error) {
	if from, err = ledger.Search(ctx, captures.From-r.futureNano); err != nil {
		return 0, 0, err
	}
	if captures.Until > math.MaxInt64-r.latenessNano {
		return from, ledger.Head.Height + 1, nil
	}
	until, err = ledger.Search(ctx, captures.Until+r.latenessNano)
	return from, until, err
}
