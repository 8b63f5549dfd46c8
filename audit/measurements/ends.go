package measurements

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Conclude determines whether the totals include every measurement of the span. Counters are consecutive and
// capture times never decrease (rules S2 and S3), so the measurements just before and after the span prove its
// ends. If there is no later measurement, the meter's newest heartbeat shows whether it had signed more. Each of
// these records is verified. The error is a *NoneError if no measurement of the span was read, now or earlier.
func (r *Reader) Conclude(ctx context.Context, t *Totals) error {
	if t.first == nil {
		if len(t.counters) > 0 {
			return nil
		}
		return r.none(ctx)
	}
	if first := t.first.Counter; !t.first.First && !t.counters.Has(first-1) {
		why, err := r.before(ctx, first)
		if err != nil {
			return err
		}
		t.open(why)
	}
	why, _, err := r.after(ctx, t.counters[len(t.counters)-1].Last, t.last.CapturedAtUnixNano)
	if err != nil {
		return err
	}
	t.open(why)
	hasPeriod := r.options.FromUnixNano != 0 || r.options.UntilUnixNano != 0
	if hasPeriod && (receipt.StatesPeriod(t.first.Fields) || receipt.StatesPeriod(t.last.Fields)) {
		t.open("intervals or sessions of this period may have been captured later, and those listed may be of another")
		t.Note = captureTimesNote
	}
	if err := r.findRepeats(ctx, t); err != nil {
		return err
	}
	t.conclude()
	return nil
}

// captureTimesNote explains what a period selects of a meter of intervals or sessions.
const captureTimesNote = "the period selects capture times, and intervals or sessions are captured when they are " +
	`signed or imported; "lacre meter bill" selects them by their own times`

// signsLater reports whether module is a built-in module for intervals or charging sessions.
func signsLater(module digest.Digest) bool {
	builtIn, _ := instrument.ByModule(module)
	return builtIn != nil && (builtIn.Intervals || builtIn.Session != nil)
}

func (t *Totals) open(why string) {
	if why != "" {
		t.Open = append(t.Open, why)
	}
}

// before returns the reason why the span may contain a measurement before the given first counter, or "" if it cannot.
func (r *Reader) before(ctx context.Context, first uint64) (why string, err error) {
	before, err := r.receipt(ctx, first-1)
	switch {
	case err != nil:
		return "", err
	case before == nil:
		return fmt.Sprintf("counter %d, just before the first one listed, is missing and may belong to this period",
			first-1), nil
	case before.Sample.CapturedAtUnixNano >= r.options.FromUnixNano:
		return r.leftOut(before), nil
	}
	return "", nil
}

// leftOut describes a measurement of the span that the replica did not list.
func (r *Reader) leftOut(m *receipt.Receipt) string {
	return fmt.Sprintf("counter %d, captured %s, is on the ledger too: it arrived while the list was being read, or "+
		"the replica left it out",
		m.Sample.Counter, notation.Moment(m.Sample.CapturedAtUnixNano))
}

// after is like its counterpart (before), but checks the end of the span. The second result is true if no later
// measurement is on the ledger, but the meter may have taken one or may still do so.
func (r *Reader) after(ctx context.Context, last uint64,
	capturedAtUnixNano int64) (why string, coming bool, err error) {
	until := r.options.UntilUnixNano
	next, err := r.receipt(ctx, last+1)
	if err != nil {
		return "", false, err
	}
	if next != nil {
		if captured := next.Sample.CapturedAtUnixNano; until == 0 || captured < until {
			return r.leftOut(next), false, nil
		}
		return "", false, nil
	}
	meter, err := r.meter(ctx)
	if err != nil {
		return "", false, err
	}
	if meter.GetNewestCounter() > last {
		return fmt.Sprintf("counter %d, just after the last one listed, is missing and may belong to this period",
			last+1), false, nil
	}
	sign, err := r.heartbeat(ctx, meter)
	switch {
	case err != nil:
		return "", false, err
	case sign == nil || sign.AtUnixNano < capturedAtUnixNano:
		return "the meter has sent no heartbeat since its last measurement, so it may have measured more", true, nil
	case sign.NewestCounter > last:
		return fmt.Sprintf("the meter signed counters up to %d, which are not on the ledger", sign.NewestCounter), false, nil
	case until == 0 || sign.AtUnixNano < until:
		return fmt.Sprintf("the meter was last heard from at %s, and may have measured more since",
				notation.Moment(sign.AtUnixNano)),
			true, nil
	}
	return "", false, nil
}

// fetchReceipt returns the verified receipt of a counter, or nil if the replica has none.
func (r *Reader) fetchReceipt(ctx context.Context, counter uint64) (*receipt.Receipt, error) {
	response, err := r.client.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{
		Measurement: &ledgerv1.MeasurementKey{MeterId: r.options.Meter, Counter: counter}})
	if reason.Of(err) == reason.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	certified, err := r.certified(counter, response.GetReceipt())
	if err == nil && certified.Sample.Counter != counter {
		err = &RowError{counter, receipt.Refuted, fmt.Sprintf("the replica sent counter %d", certified.Sample.Counter)}
	}
	if err == nil {
		err = r.settle(ctx, counter, certified.Proof.Certificate, r.options.Unconfirmed)
	}
	return certified, err
}

// NewestHeartbeat fetches and verifies the meter's newest heartbeat. It returns nil if the replica lists none.
func (r *Reader) NewestHeartbeat(ctx context.Context) (*heartbeat.Heartbeat, error) {
	meter, err := r.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.options.Meter})
	if err != nil {
		return nil, err
	}
	return r.heartbeat(ctx, meter)
}

// heartbeat fetches and verifies the newest heartbeat that the replica lists for the
// meter. It returns nil if there is none.
func (r *Reader) heartbeat(ctx context.Context, meter *ledgerv1.GetMeterResponse) (*heartbeat.Heartbeat, error) {
	if newest := r.scannedNewest(); newest != nil {
		return newest.Heartbeat, nil
	}
	if meter.GetHeartbeatIndex() == 0 {
		return nil, nil
	}
	refuted := func(err error) error {
		return fmt.Errorf("the heartbeat that the replica names, record %d, is refuted: %w", meter.GetHeartbeatIndex(),
			err)
	}
	response, err := r.client.GetRecord(ctx, &ledgerv1.GetRecordRequest{Index: meter.GetHeartbeatIndex()})
	if err != nil {
		return nil, err
	}
	certificate, err := tlog.ParseCertificate(response.GetCertificate())
	if err == nil {
		err = r.options.Trust.Check(signature.Direct{}, certificate)
	}
	if err != nil {
		return nil, refuted(err)
	}
	path := make([]digest.Digest, len(response.GetProof()))
	for i, hash := range response.GetProof() {
		if path[i], err = digest.FromBytes(hash); err != nil {
			return nil, refuted(err)
		}
	}
	if err := tlog.VerifyInclusion(tlog.LeafHash(response.GetRecord()), meter.GetHeartbeatIndex(),
		certificate.Checkpoint.Size, path, certificate.Checkpoint.Root); err != nil {
		return nil, refuted(err)
	}
	leaf, err := record.Parse(response.GetRecord())
	if err != nil {
		return nil, refuted(err)
	}
	sign, err := heartbeat.Parse(leaf.GetHeartbeat().GetHeartbeat())
	if err == nil && sign.MeterID != r.options.Meter {
		err = fmt.Errorf("it belongs to meter %s", sign.MeterID)
	}
	if err != nil {
		return nil, refuted(err)
	}
	return sign, r.settle(ctx, sign.NewestCounter, certificate, r.options.Unconfirmed)
}

// NoneError indicates that a meter has no measurement in a span. First and Last are the
// capture times of its first and last measurements overall.
type NoneError struct {
	Meter       string
	First, Last string // RFC 3339; empty if the meter never measured

	signedLater bool // the meter measures intervals or charging sessions
}

func (e *NoneError) Error() string {
	if e.First == "" {
		return fmt.Sprintf("meter %s has no certified measurement yet", e.Meter)
	}
	text := fmt.Sprintf("meter %s has no certified measurement in this period; its first was captured %s, and its "+
		"last %s", e.Meter, e.First, e.Last)
	if e.signedLater {
		text += "; " + captureTimesNote
	}
	return text
}

func (r *Reader) none(ctx context.Context) error {
	e := &NoneError{Meter: r.options.Meter}
	meter, err := r.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.options.Meter})
	if err != nil || meter.GetNewestCounter() == 0 {
		return errors.Join(err, e)
	}
	page, err := r.client.ListMeasuredValues(ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: r.options.Meter,
		PageSize: 1, WithReceipts: true})
	if err != nil {
		return err
	}
	for _, listed := range page.GetMeasurements() {
		first, err := r.certified(listed.GetCounter(), listed.GetReceipt())
		if err != nil {
			return err
		}
		last, err := r.receipt(ctx, meter.GetNewestCounter())
		if err != nil {
			return err
		}
		if last == nil {
			last = first
		}
		e.First = notation.Moment(first.Sample.CapturedAtUnixNano)
		e.Last = notation.Moment(last.Sample.CapturedAtUnixNano)
		e.signedLater = signsLater(last.Claim.Algorithm)
	}
	return e
}

// UnknownMeterError indicates that a meter is not registered, and lists
// registered ones.
type UnknownMeterError struct {
	Meter string
	Known []string // the first ones, by id
	More  bool
}

func (e *UnknownMeterError) Error() string {
	switch list := strings.Join(e.Known, ", "); {
	case len(e.Known) == 0:
		return fmt.Sprintf("meter %s is not registered, and the ledger has no registered meters", e.Meter)
	case e.More:
		return fmt.Sprintf("meter %s is not registered; the registered meters include %s", e.Meter, list)
	default:
		return fmt.Sprintf("meter %s is not registered; the registered meters are %s", e.Meter, list)
	}
}

// listedMeters is the maximum number of meters in an error message.
const listedMeters = 20

// Unknown converts a replica's error to an *UnknownMeterError if the meter is unknown or its id is invalid, for
// example because it has capitals. It returns other errors unchanged.
func (r *Reader) Unknown(ctx context.Context, refusal error) error {
	if reason.Of(refusal) != reason.NotFound && record.CheckID(r.options.Meter) == nil {
		return refusal
	}
	page, err := r.client.ListMeters(ctx, &ledgerv1.ListMetersRequest{PageSize: listedMeters})
	if err != nil {
		return refusal
	}
	e := &UnknownMeterError{Meter: r.options.Meter, More: page.GetNextPageToken() != ""}
	for _, m := range page.GetMeters() {
		e.Known = append(e.Known, m.GetMeterId())
	}
	return e
}
