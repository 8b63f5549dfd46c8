// Package bills computes bills from an untrusted replica: those of some meters from their receipts, or those of all
// meters in one pass over the blocks.
//
// Source: docs/reference/measurements.md, "Bills". This package fetches and verifies the measurements, and
// audit/internal/billing applies the rule.
//
// Invariant: a pass gives each meter the same amounts and the same verdict on completeness as its receipts do.
package bills

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/audit/internal/tariff"
	"github.com/lacre-metrology/lacre/audit/internal/withheld"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

type (
	// Options selects the period and the values to bill.
	Options = billing.Options
	// Bill is the bill of one meter, or of meters that replaced one another.
	Bill = billing.Bill
	// Sum holds the amounts of a bill or of one of its steps.
	Sum = billing.Sum
	// Register is one amount of a Sum.
	Register = billing.Register
	// Assumption is something that a bill's amounts depend on, and that the signed data cannot decide.
	Assumption = billing.Assumption
	// AssumptionID names a kind of Assumption, as docs/reference/measurements.md lists them.
	AssumptionID = billing.AssumptionID
	// Every is the length of a bill's steps.
	Every = billing.Every
	// CSV writes bills as a table.
	CSV = billing.CSV
	// Tariffs assigns every local time to a named tariff period. Use ParseTariffs to get one.
	Tariffs = billing.Tariffs
	// TariffRule assigns some hours of some days to a tariff period.
	TariffRule = billing.TariffRule
	// TariffSum is the energy of one tariff period.
	TariffSum = billing.TariffSum
)

// MaxTariffsBytes limits the size of a file of tariff periods.
const MaxTariffsBytes = billing.MaxTariffsBytes

// ParseTariffs reads a file of tariff periods, as docs/reference/tariffs.md describes it. It converts the names to
// Unicode's composed form (NFC), so that two spellings which look the same are one period.
func ParseTariffs(content []byte) (*Tariffs, error) {
	return tariff.ParseNormalising(content, norm.NFC.String)
}

// ParseEvery parses "day", "month", "hour", or a number of minutes that divides an hour, such as "15m".
func ParseEvery(text string) (Every, error) { return billing.ParseEvery(text) }

// NewCSV writes the header of a table of bills. Either all bills must have steps, or none.
func NewCSV(w io.Writer, steps bool) *CSV { return billing.NewCSV(w, steps) }

// NewTariffCSV is like NewCSV, but the table has separate lines for each tariff period, which a column names.
func NewTariffCSV(w io.Writer, steps bool) *CSV { return billing.NewTariffCSV(w, steps) }

// Ledger is an untrusted replica, and the trust bundle that its answers are verified against.
type Ledger struct {
	Client ledgerv1.LedgerServiceClient
	Trust  *trust.Bundle
	// Caller is the SHA-256 of the TLS public key with which Client connects, or zero if it has none.
	Caller digest.Digest
	// Reveals holds further reveals of canary tests. It may be nil, because the ledger's reveals are always proven.
	Reveals *objections.Index
	// Progress, if set, is called with the number of counters or blocks that were read, and their total.
	Progress func(done, total uint64)

	tests *canaries.List // nil until readTests is called
}

// readTests reads the ledger's canary tests, unless l has them. All readers of l then share their proof.
func (l *Ledger) readTests(ctx context.Context) (err error) {
	if l.tests != nil {
		return nil
	}
	l.Client = canaries.SourceOf(l.Client)
	l.tests, err = canaries.Read(ctx, l.Client, l.Trust)
	return err
}

// Read returns one bill for meters that replaced one another, in any order. It verifies the receipt of every
// measurement, and can return the errors of measurements.Reader.Rows. For a meter of intervals or sessions, it also
// searches the blocks for the counters that the replica did not supply, and fails if it finds one. If only observers
// may read the blocks, the bill names an assumption instead.
func (l Ledger) Read(ctx context.Context, meters []string, o billing.Options) (*billing.Bill, error) {
	if len(meters) == 0 {
		return nil, errors.New("a bill needs a meter")
	}
	if err := l.readTests(ctx); err != nil {
		return nil, err
	}
	sources := make([]billing.Source, len(meters))
	anyMeasurement := false
	for i, id := range meters {
		source, err := l.openSource(ctx, id)
		if err != nil {
			return nil, err
		}
		if source.First != nil {
			anyMeasurement = true
		}
		if o.Deliveries {
			if err := l.addEvidence(ctx, &source); err != nil {
				return nil, fmt.Errorf("meter %s: %w", id, err)
			}
		}
		reader := measurements.New(l.Client, measurements.Options{Trust: l.Trust, Meter: id})
		search := &withheld.Search{Client: l.Client, Trust: l.Trust, Meter: id, FromUnixNano: o.FromUnixNano,
			Heartbeat: reader.NewestHeartbeat}
		sources[i] = search.Guard(ctx, source)
	}
	if anyMeasurement {
		if err := confirmEmpty(sources); err != nil {
			return nil, err
		}
	}
	b, err := billing.Read(o, sources...)
	if !anyMeasurement && errors.Is(err, billing.ErrNothing) {
		return nil, &measurements.NoneError{Meter: meters[0]}
	}
	return b, err
}

// confirmEmpty reads the rows of the sources without a first row, which the billing engine skips. That makes their
// guards search for withheld samples.
func confirmEmpty(sources []billing.Source) error {
	for _, source := range sources {
		if source.First != nil {
			continue
		}
		for _, err := range source.Rows(0) {
			if err == nil {
				err = errors.New("its first measurement arrived while the bill was read; run the command again")
			}
			return fmt.Errorf("meter %s: %w", source.ID, err)
		}
	}
	return nil
}

// openSource returns the source of a meter's measurements, and fetches the first of them.
func (l Ledger) openSource(ctx context.Context, meter string) (billing.Source, error) {
	source := billing.Source{
		ID:   meter,
		Rows: func(fromUnixNano int64) iter.Seq2[billing.Row, error] { return l.rows(ctx, meter, fromUnixNano) },
	}
	for row, err := range source.Rows(0) {
		if err != nil {
			return billing.Source{}, err
		}
		source.First = &row
		break
	}
	return source, nil
}

// rows yields the verified measurements that meter captured at or after fromUnixNano, in the order of their counters.
// l must have the canary tests.
func (l Ledger) rows(ctx context.Context, meter string, fromUnixNano int64) iter.Seq2[billing.Row, error] {
	return l.selectedRows(ctx, measurements.Options{Meter: meter, FromUnixNano: fromUnixNano})
}

// selectedRows is like rows for the measurements that o selects.
func (l Ledger) selectedRows(ctx context.Context, o measurements.Options) iter.Seq2[billing.Row, error] {
	o.Trust = l.Trust
	o.Progress = l.Progress
	o.RequireSettled = true
	o.Reveals = l.tests.Reveals(o.Meter)
	if l.Reveals != nil {
		o.Reveals = slices.Concat(o.Reveals, l.Reveals.Reveals(o.Meter))
	}
	return func(yield func(billing.Row, error) bool) {
		reader := measurements.New(l.Client, o)
		for row, err := range reader.Rows(ctx) {
			if err != nil {
				yield(billing.Row{}, reader.Unknown(ctx, err))
				return
			}
			row.Assessment = row.AssessMeasured()
			billed := billing.Row{Measurement: row.Measurement, Record: row.Record, Reading: &row.Reading}
			billed.CanaryRisk, err = l.tests.Risk(ctx, row.Record)
			if !yield(billed, err) || err != nil {
				return
			}
		}
	}
}
