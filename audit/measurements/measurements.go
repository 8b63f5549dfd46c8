// Package measurements lists a meter's certified measurements in figures, each row verified: the table
// that an authority, a ticketing or a billing system needs.
//
// Sources: proto/lacre/ledger/v1, ListMeasuredValues; package core/receipt, the one verifier; rules S2 and S3.
//
// Invariants:
//   - The replica is not trusted. A row is read from its receipt, which the trust bundle accepts, by the
//     approval, the parameters and the national table that a verified bundle shows. What the replica itself
//     says of values, names and times is not looked at.
//   - So these are found, and end the reading: a changed record, value, unit or time; a measurement of another
//     meter, of another counter, outside the span, or twice.
//   - No row is given twice, and none is passed over that came late.
//
// Known holes: a replica can leave rows out. They show as missing counters, as samples do that never reached
// the ledger; which of the two they are only a replay of the ledger tells (package audit/completeness). It can
// serve an older certified ledger. If it sends no register proof, it can name an older version of the national table,
// which no receipt can show either (rule S6).
package measurements

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Options say what is wanted.
type Options struct {
	Trust                       *trust.Bundle // needed
	Meter                       string
	FromUnixNano, UntilUnixNano int64 // capture times; the end is not included, 0 is open
	Have                        Counters
	// Progress is told the counter that was read last and the meter's newest; it may be nil.
	Progress func(counter, newest uint64)
	// Zone is the time zone of a bill's text; nil means UTC.
	Zone *time.Location
	// Start is when the caller began to read. Whole uses it to tell counters in flight from missing ones.
	Start Start
}

// Row is one measurement. Its value is certified.
type Row struct {
	Meter       string `json:"meter"`
	Counter     uint64 `json:"counter"`
	Record      uint64 `json:"record"`      // its place in the log
	CapturedAt  string `json:"capturedAt"`  // RFC 3339, UTC, by the meter's clock
	CertifiedAt string `json:"certifiedAt"` // RFC 3339, UTC: median time of the first certificate that covers it
	receipt.Reading

	*Basis
	// Development says in words that the network is one for development; it is empty for any other.
	Development string `json:"development,omitempty"`

	CapturedAtUnixNano int64                `json:"-"`
	EndsAtUnixNano     int64                `json:"-"` // when the sample after its last was due, by the sample rate
	First              bool                 `json:"-"` // the meter's very first sample
	Measurement        *receipt.Measurement `json:"-"`
}

// Basis says what a measurement rests on, for lists of many meters (package audit/affected); nil in others.
type Basis struct {
	Owner       string `json:"owner,omitempty"` // by the list that the caller brings; the ledger has none
	Site        string `json:"site"`
	Module      string `json:"module"`      // name and version
	Algorithm   string `json:"algorithm"`   // its SHA-256
	Parameters  string `json:"parameters"`  // METER/VERSION
	Certificate string `json:"certificate"` // of the verification that covered the capture
}

// RowError says that a replica gave something else than the certified measurement that was asked for.
type RowError struct {
	Counter uint64
	Verdict receipt.Verdict // Refuted, or Undecidable where the trust bundle may be too old
	Why     string
}

func (e *RowError) Error() string {
	return fmt.Sprintf("the measurement with counter %d is %s: %s", e.Counter, e.Verdict, e.Why)
}

// ErrEarlier says that a replica's build has no ListMeasuredValues.
var ErrEarlier = errors.New("the replica runs an earlier release, which gives no table of values: ask another replica")

// pageSize keeps a page and the time that its verification takes small.
const pageSize = 500

// Reader reads the measurements of one meter. It is used by one goroutine.
type Reader struct {
	client   ledgerv1.LedgerServiceClient
	options  Options
	verifier receipt.Verifier
	have     Counters // read, or looked for in vain outside the span
	read     Counters // now or before
}

// New prepares a reader.
func New(client ledgerv1.LedgerServiceClient, o Options) *Reader {
	return &Reader{client: client, options: o, have: slices.Clone(o.Have), read: slices.Clone(o.Have),
		verifier: receipt.Verifier{Trust: o.Trust,
			TrustMayBeOld: true, Certificates: new(tlog.Certificates), Brief: true}}
}

// Extend has the reader go on under a trust bundle that answers for later configurations too.
func (r *Reader) Extend(bundle *trust.Bundle) {
	r.options.Trust, r.verifier.Trust = bundle, bundle
}

// Rows are the measurements that are certified by now and were not read before, in the order of their counters.
// Called again it gives those that came meanwhile, also into gaps. Errors are *RowError, *receipt.BundleError,
// or the replica's.
func (r *Reader) Rows(ctx context.Context) iter.Seq2[*Row, error] {
	return func(yield func(*Row, error) bool) {
		meter, err := r.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.options.Meter})
		if err != nil {
			yield(nil, err)
			return
		}
		all := Counters{{First: 1, Last: meter.GetNewestCounter()}} // empty before the first
		for _, gap := range meter.GetMissing() {
			all = all.Without(Counters{{gap.GetFirst(), gap.GetLast()}})
		}
		// What the meter is under may have changed since the last call.
		figures := &receipt.Reader{Verifier: r.verifier, BundleWithRegister: r.bundle}
		for _, span := range all.Without(r.have) {
			if !r.span(ctx, span, meter.GetNewestCounter(), figures, yield) {
				return
			}
			r.have = r.have.With(span)
		}
	}
}

// span gives the rows among some counters; false when the reading ended.
func (r *Reader) span(ctx context.Context, wanted Span, newest uint64, figures *receipt.Reader,
	yield func(*Row, error) bool) bool {
	request := &ledgerv1.ListMeasuredValuesRequest{MeterId: r.options.Meter,
		FromCounter: wanted.First, UntilCounter: wanted.Last,
		FromCapturedAtUnixNano: r.options.FromUnixNano, UntilCapturedAtUnixNano: r.options.UntilUnixNano,
		PageSize: pageSize, WithReceipts: true}
	for {
		page, err := r.client.ListMeasuredValues(ctx, request)
		if status.Code(err) == codes.Unimplemented {
			err = ErrEarlier
		}
		if err != nil {
			yield(nil, err)
			return false
		}
		for _, listed := range page.GetMeasurements() {
			row, err := r.row(ctx, listed, wanted, figures)
			if err != nil {
				yield(nil, err)
				return false
			}
			r.have, r.read = r.have.With(Span{row.Counter, row.Counter}), r.read.With(Span{row.Counter, row.Counter})
			wanted.First = row.Counter + 1
			if r.options.Progress != nil {
				r.options.Progress(row.Counter, newest)
			}
			if !yield(row, nil) {
				return false
			}
		}
		if request.PageToken = page.GetNextPageToken(); request.GetPageToken() == "" {
			return true
		}
	}
}

// row verifies a measurement that a replica lists, and reads it.
func (r *Reader) row(ctx context.Context, listed *ledgerv1.MeasuredValues, wanted Span,
	figures *receipt.Reader) (*Row, error) {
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
	case captured < r.options.FromUnixNano, r.options.UntilUnixNano != 0 && captured >= r.options.UntilUnixNano:
		return refuted("it was captured %s, outside of the time that was asked for", notation.Moment(captured))
	}
	reading, err := figures.Read(ctx, certified.Measurement, certified.Proof.Index,
		listed.GetConsidered().GetTableVersion())
	if err != nil {
		return nil, err
	}
	return &Row{
		Meter: r.options.Meter, Counter: counter, Record: certified.Proof.Index, CapturedAt: notation.Moment(captured),
		CertifiedAt: notation.Moment(int64(min(certified.Proof.Certificate.MedianTime(), 1<<33)) * int64(time.Second)),
		Reading:     *reading, Development: tlog.Development(r.options.Trust.Origin()),
		CapturedAtUnixNano: captured, EndsAtUnixNano: captured + durationNano(&certified.Sample.Header),
		First: certified.Sample.Previous.IsZero(), Measurement: certified.Measurement,
	}, nil
}

// certified wants a receipt to be verified, and of the meter.
func (r *Reader) certified(counter uint64, text []byte) (*receipt.Receipt, error) {
	certified, report := r.verifier.Receipt(text)
	if report.Verdict != receipt.Verified {
		return nil, &RowError{counter, report.Verdict, report.Conclusion}
	}
	if meter := certified.Sample.MeterID; meter != r.options.Meter {
		return nil, &RowError{counter, receipt.Refuted, fmt.Sprintf("the replica gave a measurement of meter %s", meter)}
	}
	return certified, nil
}

func (r *Reader) bundle(ctx context.Context, m *receipt.Measurement) (bundle, registerProof []byte, err error) {
	response, err := r.client.GetBundle(ctx,
		&ledgerv1.GetBundleRequest{WithoutRawVector: true, WithStanding: true, WithCorrections: true,
			WithRegisterProof: true,
			Measurement:       &ledgerv1.MeasurementKey{MeterId: m.Sample.MeterID, Counter: m.Sample.Counter}})
	return response.GetBundle(), response.GetRegisterProof(), err
}

// durationNano is how long a raw vector lasts: each of its samples stands for the time up to the next.
func durationNano(h *sample.Header) int64 {
	return int64(uint64(h.SamplesPerChannel) * 1_000_000_000_000 / h.SampleRateMillihertz)
}
