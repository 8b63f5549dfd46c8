// Package measurements lists a meter's certified measurements as a table of verified rows, for authorities and for
// ticketing or billing systems.
//
// Sources: proto/lacre/ledger/v1, ListMeasuredValues; package core/receipt, the one verifier; rules S2 and S3.
//
// Invariants:
//   - The replica is not trusted. Each row is derived from a receipt that the trust bundle accepts, using the
//     approval, parameters and national table in a verified bundle. The replica's own values, names and times are
//     ignored.
//   - Reading therefore stops with an error at a changed record, value, unit or time, and at a measurement that is a
//     duplicate, has the wrong meter or counter, or is outside the span.
//   - A receipt whose signers have been replaced counts only if today's ledger begins with its tree (rule B6). If the
//     whole source ends under replaced keys, as an old archive does, its rows are unsettled.
//   - The Reader proves the list of all canary tests up to the time of each assessment, so a replica cannot hide a
//     reveal.
//   - No row is returned twice, and rows that arrive late are not skipped.
//
// Known limitations: a replica can omit rows. They appear as missing counters, like samples that never reached the
// ledger, and only a replay of the ledger distinguishes the two (package audit/completeness). A replica can also
// serve an older certified ledger. If it sends no register proof, it can name an older version of the national table,
// which a receipt cannot reveal either (rule S6).
package measurements

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/audit/internal/scanned"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Options selects the measurements to read.
type Options struct {
	Trust                       *trust.Bundle // required
	Meter                       string
	FromUnixNano, UntilUnixNano int64 // capture times; the end is exclusive, 0 means no bound
	Have                        Counters
	// Progress, if set, is called with the last counter read and the meter's newest counter.
	Progress func(counter, newest uint64)
	// Zone is the time zone of a bill's text; nil means UTC.
	Zone *time.Location
	// Start is when the caller began to read. Whole uses it to distinguish in-flight counters from
	// missing ones.
	Start Start
	// Reveals holds further verified reveals of canary tests. It may be nil, because the Reader proves the ledger's
	// reveals itself.
	Reveals []receipt.Stated
	// Unconfirmed, if set, is called with a notice if the source ends under replaced keys (rule B6). Otherwise Whole,
	// Conclude and Recheck fail on such a source.
	Unconfirmed func(notice string)
	// RequireSettled makes Rows fail on such a source, instead of yielding unsettled rows.
	RequireSettled bool
}

// Row is one measurement. Its value is certified.
type Row struct {
	Meter       string `json:"meter"`
	Counter     uint64 `json:"counter"`
	Record      uint64 `json:"record"`      // index in the log
	CapturedAt  string `json:"capturedAt"`  // RFC 3339, UTC, by the meter's clock
	CertifiedAt string `json:"certifiedAt"` // RFC 3339, UTC: median time of the first certificate that covers it
	receipt.Reading

	*Basis
	// Development is a notice that the network is a development network. It is empty otherwise.
	Development string `json:"development,omitempty"`

	CapturedAtUnixNano int64                `json:"-"`
	EndsAtUnixNano     int64                `json:"-"` // end of the last sample's interval, from the sample rate
	First              bool                 `json:"-"` // this is the meter's very first sample
	Measurement        *receipt.Measurement `json:"-"`
	Replaces           *Place               `json:"-"` // set only by Reader.Recheck
}

// Basis describes what a measurement depends on. It is set only in lists of many meters (package
// audit/affected).
type Basis struct {
	Owner       string `json:"owner,omitempty"` // from the caller's list; not on the ledger
	Site        string `json:"site"`
	Module      string `json:"module"`      // name and version
	Algorithm   string `json:"algorithm"`   // its SHA-256
	Parameters  string `json:"parameters"`  // METER/VERSION
	Certificate string `json:"certificate"` // certificate of the verification that covered the capture
}

// RowError indicates that a replica returned something other than the requested certified
// measurement.
type RowError struct {
	Counter uint64
	Verdict receipt.Verdict // Refuted, or Undecidable where the trust bundle may be too old
	Why     string
}

func (e *RowError) Error() string {
	return fmt.Sprintf("the measurement with counter %d is %s: %s", e.Counter, e.Verdict, e.Why)
}

// pageSize limits the size of a page and the time to verify it.
const pageSize = 500

// Reader reads the measurements of one meter. It is not safe for concurrent
// use.
type Reader struct {
	client   ledgerv1.LedgerServiceClient
	scanned  *scanned.Meter // nil unless client has the results of a scan
	tests    *canaries.Source
	options  Options
	verifier receipt.Verifier
	settler  blocks.Settler
	have     Counters // counters that were read, or found to be outside the span
	read     Counters // counters read by this Reader or in an earlier run
}

// New returns a Reader.
func New(client ledgerv1.LedgerServiceClient, o Options) *Reader {
	found, _ := client.(*scanned.Meter)
	return &Reader{client: client, scanned: found, tests: canaries.SourceOf(client), options: o,
		have: slices.Clone(o.Have), read: slices.Clone(o.Have),
		verifier: receipt.Verifier{Trust: o.Trust,
			TrustMayBeOld: true, Certificates: new(tlog.Certificates), Brief: true}}
}

// Extend replaces the reader's trust bundle with one that also covers later configurations.
func (r *Reader) Extend(bundle *trust.Bundle) {
	r.options.Trust = bundle
	r.verifier.Trust = bundle
	r.settler = blocks.Settler{}
}

// Rows yields the certified measurements that have not been read yet, in counter order. A later call yields
// those that arrived since, including ones that fill gaps. Errors are a *RowError, a *receipt.BundleError or
// the replica's.
func (r *Reader) Rows(ctx context.Context) iter.Seq2[*Row, error] {
	return func(yield func(*Row, error) bool) {
		figures := r.newInterpreter() // there may be new statements since the last call
		meter, err := r.meter(ctx)
		if err != nil {
			yield(nil, err)
			return
		}
		all := Counters{{First: 1, Last: meter.GetNewestCounter()}} // empty if there is no measurement
		for _, gap := range meter.GetMissing() {
			all = all.Without(Counters{{gap.GetFirst(), gap.GetLast()}})
		}
		for _, span := range all.Without(r.have) {
			if !r.span(ctx, span, meter.GetNewestCounter(), figures, yield) {
				return
			}
			r.have = r.have.With(span)
		}
	}
}

// span yields the rows in a range of counters. It returns false if iteration
// must stop.
func (r *Reader) span(ctx context.Context, wanted Span, newest uint64, figures *interpreter,
	yield func(*Row, error) bool) bool {
	if r.scanned != nil {
		return r.scannedSpan(wanted, newest, yield)
	}
	request := &ledgerv1.ListMeasuredValuesRequest{MeterId: r.options.Meter,
		FromCounter: wanted.First, UntilCounter: wanted.Last,
		FromCapturedAtUnixNano: r.options.FromUnixNano, UntilCapturedAtUnixNano: r.options.UntilUnixNano,
		PageSize: pageSize, WithReceipts: true}
	for {
		page, err := r.client.ListMeasuredValues(ctx, request)
		if err != nil {
			yield(nil, err)
			return false
		}
		r.settler.Prepare(ctx, r.client, r.options.Trust, r.replacedTrees(page))
		for _, listed := range page.GetMeasurements() {
			row, err := r.row(ctx, listed, wanted, figures)
			if err != nil {
				yield(nil, err)
				return false
			}
			r.advance(row.Counter, newest)
			wanted.First = row.Counter + 1
			if !yield(row, nil) {
				return false
			}
		}
		request.PageToken = page.GetNextPageToken()
		if request.GetPageToken() == "" {
			return true
		}
	}
}

// advance records that a counter was read, and reports the progress.
func (r *Reader) advance(counter, newest uint64) {
	r.have = r.have.With(Span{counter, counter})
	r.read = r.read.With(Span{counter, counter})
	if r.options.Progress != nil {
		r.options.Progress(counter, newest)
	}
}

// inPeriod reports whether a capture time is in the requested period.
func (r *Reader) inPeriod(capturedAtUnixNano int64) bool {
	afterEnd := r.options.UntilUnixNano != 0 && capturedAtUnixNano >= r.options.UntilUnixNano
	return capturedAtUnixNano >= r.options.FromUnixNano && !afterEnd
}

// row verifies a listed measurement and converts it to a Row.
func (r *Reader) row(ctx context.Context, listed *ledgerv1.MeasuredValues, wanted Span,
	figures *interpreter) (*Row, error) {
	certified, err := r.certified(listed.GetCounter(), listed.GetReceipt())
	if err != nil {
		return nil, err
	}
	counter, captured := certified.Sample.Counter, certified.Sample.CapturedAtUnixNano
	refuted := func(format string, args ...any) (*Row, error) {
		return nil, &RowError{counter, receipt.Refuted, fmt.Sprintf(format, args...)}
	}
	switch {
	case counter < wanted.First || counter > wanted.Last:
		return refuted("the replica was asked for counters %d to %d", wanted.First, wanted.Last)
	case !r.inPeriod(captured):
		return refuted("it was captured %s, outside the requested period", notation.Moment(captured))
	}
	reading, err := figures.read(ctx, certified.Measurement, certified.Proof.Index,
		listed.GetConsidered().GetTableVersion())
	if err == nil && !reading.Assessment.Unsettled() {
		err = r.settle(ctx, counter, certified.Proof.Certificate, nil)
	} else if err == nil && r.options.RequireSettled {
		err = &RowError{counter, receipt.Undecidable, blocks.Unconfirmed}
	}
	if err != nil {
		return nil, err
	}
	certifiedAt := certified.Proof.Certificate.MedianTimeUnixNano()
	return r.newRow(certified.Measurement, certified.Proof.Index, certifiedAt, reading), nil
}

// newRow returns the row of the verified measurement at an index.
func (r *Reader) newRow(m *receipt.Measurement, index uint64, certifiedAtUnixNano int64,
	reading *receipt.Reading) *Row {
	captured := m.Sample.CapturedAtUnixNano
	return &Row{
		Meter: r.options.Meter, Counter: m.Sample.Counter, Record: index, CapturedAt: notation.Moment(captured),
		CertifiedAt: notation.Moment(certifiedAtUnixNano),
		Reading:     *reading, Development: tlog.Development(r.options.Trust.Origin()),
		CapturedAtUnixNano: captured, EndsAtUnixNano: captured + durationNano(&m.Sample.Header),
		First: m.Sample.Previous.IsZero(), Measurement: m,
	}
}

// certified verifies a receipt and checks that it belongs to the meter.
func (r *Reader) certified(counter uint64, text []byte) (*receipt.Receipt, error) {
	certified, report := r.verifier.Receipt(text)
	if report.Verdict != receipt.Verified {
		return nil, &RowError{counter, report.Verdict, report.Conclusion}
	}
	if meter := certified.Sample.MeterID; meter != r.options.Meter {
		return nil, &RowError{counter, receipt.Refuted, fmt.Sprintf("the replica sent a measurement of meter %s", meter)}
	}
	return certified, nil
}

// replacedTrees returns the trees of a page that will need to be settled if their receipts verify.
func (r *Reader) replacedTrees(page *ledgerv1.ListMeasuredValuesResponse) (trees []tlog.Checkpoint) {
	if r.options.Trust == nil {
		return nil
	}
	for _, listed := range page.GetMeasurements() {
		if policy, err := r.options.Trust.Policy(listed.GetIndex() + 1); err != nil ||
			policy == r.options.Trust.Newest().Policy {
			continue
		}
		if p, err := tlog.ParseProof(listed.GetReceipt()); err == nil && r.options.Trust.Replaced(p.Certificate) {
			trees = append(trees, p.Certificate.Checkpoint)
		}
	}
	return trees
}

// settle returns an error if the signers of a valid certificate have been replaced, unless the replica proves that
// today's ledger begins with its tree. unconfirmed is as in Options.
func (r *Reader) settle(ctx context.Context, counter uint64, c *tlog.Certificate, unconfirmed func(string)) error {
	if !r.options.Trust.Replaced(c) {
		return nil
	}
	err := r.settler.Settle(ctx, r.client, r.options.Trust, c.Checkpoint)
	switch {
	case errors.Is(err, blocks.ErrRefuted):
		return &RowError{counter, receipt.Refuted, err.Error()}
	case errors.Is(err, trust.ErrReplaced) && unconfirmed != nil:
		unconfirmed(blocks.Unconfirmed)
		return nil
	case errors.Is(err, trust.ErrReplaced), errors.Is(err, blocks.ErrUntrusted):
		return &RowError{counter, receipt.Undecidable, err.Error()}
	}
	return err
}

// durationNano returns the duration of a raw vector, counting one sampling interval per sample.
func durationNano(h *sample.Header) int64 {
	return int64(uint64(h.SamplesPerChannel) * 1_000_000_000_000 / h.SampleRateMillihertz)
}
