package comparison

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/operate/fit"
)

const (
	// seriesGap is the pause between reference times at which a new series begins. Measurements between two series
	// are not compared.
	seriesGap = 10 * time.Minute
	// maxMeasurements limits the measurements of one comparison.
	maxMeasurements = 2 * MaxRows
	maxTolerance    = time.Hour
	maxClockOffset  = 366 * 24 * time.Hour
)

// Meter compares a meter's certified measurements with the reference table, pairing them by counter or time. It
// verifies every measurement against the trust bundle, and compares the counters or periods that the table covers.
// It returns the same errors as Recordings and measurements.Reader.Rows.
func Meter(ctx context.Context, t *Table, client ledgerv1.LedgerServiceClient, bundle *trust.Bundle, meter string,
	o Options) (*Report, error) {
	if o.Tolerance < 0 || o.Tolerance > maxTolerance || o.ClockOffset.Abs() > maxClockOffset {
		return nil, optionError("--tolerance must be from 0 to 1h, and --clock-offset at most a year")
	}
	l, err := t.layout(&o, ByCounter, ByTime)
	if err != nil {
		return nil, err
	}
	rows, err := l.references(&o)
	if err != nil {
		return nil, err
	}
	r := &ledgerReader{client: client, base: measurements.Options{Trust: bundle, Meter: meter}, layout: l, options: &o,
		rows: rows, terms: map[termsKey]*terms{}}
	read := r.byTime
	if l.by == ByCounter {
		read = r.byCounter
	}
	spans, err := read(ctx)
	if err != nil {
		return nil, err
	}
	r.report.judge(rows, spans, r.list, l.by)
	return r.report, nil
}

// A ledgerReader collects a meter's measurements in counter order, which is also the order of capture (rule S2).
type ledgerReader struct {
	client  ledgerv1.LedgerServiceClient
	base    measurements.Options
	layout  *layout
	options *Options
	rows    []*reference

	// The first measurement sets report and field, because only its approval says what the meter measures.
	report *Report
	field  approval.Field
	terms  map[termsKey]*terms

	list []measurement
	keys []int64 // counter or capture time of each measurement
}

// terms are the statements under which a measurement was computed.
type terms struct {
	contents *receipt.Contents
	limits   *limits
}

type termsKey struct {
	registration, approval digest.Digest
	table                  uint32
}

func (r *ledgerReader) between(least, most int64) span {
	return span{sort.Search(len(r.keys), func(i int) bool { return r.keys[i] >= least }),
		sort.Search(len(r.keys), func(i int) bool { return r.keys[i] > most })}
}

func (r *ledgerReader) byCounter(ctx context.Context) ([]span, error) {
	counters := make([]uint64, len(r.rows))
	for i, ref := range r.rows {
		counters[i] = ref.counter
	}
	slices.Sort(counters)
	counters = slices.Compact(counters)
	for chunk := range slices.Chunk(counters, 1000) { // a Reader's cost per row grows with the spans that it skips
		o, next := r.base, uint64(1)
		for _, counter := range append(chunk, math.MaxInt64+1) { // skip all other counters
			if counter > next {
				o.Have = append(o.Have, measurements.Span{First: next, Last: counter - 1})
			}
			next = counter + 1
		}
		if err := r.read(ctx, measurements.New(r.client, o)); err != nil {
			return nil, err
		}
	}
	first, last := counters[0], counters[len(counters)-1]
	if r.report == nil {
		return nil, fmt.Errorf("meter %s has no certified measurement with any of the table's counters, %d to %d",
			r.base.Meter, first, last)
	}
	if others := last - first + 1 - uint64(len(counters)); others > 0 {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("The table leaves out %d of the counters from %d to %d. "+
			"Those measurements were not read.", others, first, last))
	}
	spans := make([]span, len(r.rows))
	for i, ref := range r.rows {
		spans[i] = r.between(int64(ref.counter), int64(ref.counter))
	}
	return spans, nil
}

// series returns the periods [from, until) in which the rows can have candidates, in ascending order.
func series(rows []*reference, tolerance time.Duration) (periods [][2]int64) {
	times := make([]int64, len(rows))
	for i, ref := range rows {
		times[i] = ref.at.UnixNano()
	}
	slices.Sort(times)
	for _, at := range times {
		from, until := max(1, at-int64(tolerance)), max(2, at+int64(tolerance)+1) // 0 would mean no bound
		if n := len(periods); n > 0 && from-periods[n-1][1] < int64(seriesGap) {
			periods[n-1][1] = until
		} else {
			periods = append(periods, [2]int64{from, until})
		}
	}
	return periods
}

func (r *ledgerReader) byTime(ctx context.Context) ([]span, error) {
	tolerance := r.options.Tolerance
	periods := series(r.rows, tolerance)
	var missing []string
	for _, period := range periods {
		o := r.base
		o.FromUnixNano, o.UntilUnixNano = period[0], period[1]
		reader := measurements.New(r.client, o)
		if err := r.read(ctx, reader); err != nil {
			return nil, err
		}
		// A missing measurement could be the one that really belongs to a row.
		whole, err := reader.Whole(ctx)
		if err != nil {
			return nil, err
		}
		for _, gap := range slices.Concat(whole.Missing, whole.InFlight) {
			missing = append(missing, "the replica has no measurement for "+gap.String())
		}
		missing = append(missing, whole.Open...)
	}
	captured, err := r.around(ctx, periods)
	if err != nil {
		return nil, err
	}
	if r.report == nil {
		remedy := "check --zone, --clock-offset and --tolerance"
		if len(captured) > 0 {
			remedy += ". " + newTraffic(r.rows, captured, tolerance).estimate(r.options.ClockOffset).proposal()
		}
		return nil, fmt.Errorf("meter %s has no certified measurement at the table's times, %s to %s: %s", r.base.Meter,
			notation.Second(periods[0][0]), notation.Second(periods[len(periods)-1][1]), remedy)
	}
	for _, why := range missing {
		r.report.Reservations = append(r.report.Reservations, "A row may be paired with the wrong measurement: "+why+".")
	}
	r.report.Pairing += ", within " + notation.Duration(tolerance)
	if zone := r.layout.zone; zone != nil {
		r.report.Pairing += "; times without an offset are in " + zone.String()
	}
	if offset := r.options.ClockOffset; offset != 0 {
		r.report.Pairing += "; the meter's clock minus the reference's is " + offset.String()
	}
	if len(periods) > 1 {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("The reference times form %d series. Measurements between "+
			"the series were not compared.", len(periods)))
	}
	return r.pair(captured, len(missing) > 0), nil
}

// around returns the capture times in the periods and within offsetRange of them, in ascending order.
func (r *ledgerReader) around(ctx context.Context, periods [][2]int64) ([]int64, error) {
	captured := slices.Clone(r.keys)
	for _, p := range periods {
		for _, margin := range [][2]int64{{max(1, p[0]-int64(offsetRange)), p[0]}, {p[1], p[1] + int64(offsetRange)}} {
			o := r.base
			o.FromUnixNano, o.UntilUnixNano = margin[0], margin[1]
			reader := measurements.New(r.client, o)
			for row, err := range reader.Rows(ctx) {
				if err != nil {
					return nil, reader.Unknown(ctx, err)
				}
				if captured = append(captured, row.CapturedAtUnixNano); len(captured) > 2*maxMeasurements {
					return nil, fmt.Errorf("over %d measurements are near the times: split the table", 2*maxMeasurements)
				}
			}
		}
	}
	slices.Sort(captured)
	return captured, nil
}

// near returns the measurements that were captured within a tolerance of each row's time.
func (r *ledgerReader) near(rows []*reference, tolerance time.Duration) []span {
	spans := make([]span, len(rows))
	for i, ref := range rows {
		spans[i] = r.between(ref.at.Add(-tolerance).UnixNano(), ref.at.Add(tolerance).UnixNano())
	}
	return spans
}

func (r *ledgerReader) read(ctx context.Context, reader *measurements.Reader) error {
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return reader.Unknown(ctx, err)
		}
		if len(r.list) == maxMeasurements {
			return fmt.Errorf("the table's times cover more than %d measurements: split the table", maxMeasurements)
		}
		t, err := r.termsOf(ctx, row)
		if err != nil {
			return err
		}
		key := row.CapturedAtUnixNano
		if r.layout.by == ByCounter {
			key = int64(row.Counter)
		}
		if n := len(r.keys); n > 0 && key < r.keys[n-1] {
			return fmt.Errorf("counter %d was captured before the preceding measurement: pair by counter", row.Counter)
		}
		r.list, r.keys = append(r.list, r.measurement(row, t)), append(r.keys, key)
	}
	return nil
}

// measurement converts a row. Its assessment alone decides whether the value is judged.
func (r *ledgerReader) measurement(row *measurements.Row, t *terms) measurement {
	header := row.Measurement.Sample
	a := row.AssessMeasured()
	values := t.contents.Approval.Schema.Measured(row.Measurement.Result)
	m := measurement{label: fmt.Sprintf("counter %d, %s", row.Counter, row.CapturedAt), digest: header.Digest.String(),
		limits: t.limits, value: valueOf(values, r.field), stated: statedUncertainty(values, r.field),
		captured: notation.Second(row.CapturedAtUnixNano)}
	for _, caveat := range a.Caveats {
		r.report.Notes = appendNew(r.report.Notes, caveat.Text())
	}
	switch {
	case row.Refused:
		m.kind, m.cause = Refused, refusalText(row.CodeName, fit.Cause(row.Measurement.Claim.Algorithm, row.CodeName,
			fit.Shape{Channels: int(header.Channels), Samples: int(header.SamplesPerChannel),
				RateMillihertz: header.SampleRateMillihertz}, t.contents.Parameters.Values))
	case a.Use != receipt.CertifiedValue:
		m.kind = string(measurements.CountedAs(&a))
		m.cause = strings.Join(append([]string{a.Headline}, row.Against...), "; ")
		if a.Show == receipt.CertifiedValue && m.value != nil {
			m.cause += " (Certified value, not to be used: " + withUnit(exact(m.value), r.field.Unit) + ".)"
		}
	case m.value == nil:
		m.kind, m.cause = Refused, fmt.Sprintf("its module gives no %s in %s", r.field.Name, r.field.Unit)
	}
	return m
}

// termsOf returns the statements under which a measurement was computed. It takes them from a verified bundle, and
// caches them for later measurements with the same statements.
func (r *ledgerReader) termsOf(ctx context.Context, row *measurements.Row) (*terms, error) {
	key := termsKey{registration: row.Measurement.Claim.Registration, approval: row.Measurement.Approval}
	if table := row.Considered.Table; table != nil {
		key.table = table.Version
	}
	if t := r.terms[key]; t != nil && !row.Assessment.Unsettled() {
		return t, nil
	}
	response, err := r.client.GetBundle(ctx, &ledgerv1.GetBundleRequest{WithoutRawVector: true,
		Measurement: &ledgerv1.MeasurementKey{MeterId: row.Meter, Counter: row.Counter}})
	if err != nil {
		return nil, err
	}
	verifier := receipt.Verifier{Trust: r.base.Trust, TrustMayBeOld: true, Brief: true}
	c, checked := verifier.BundleWithRegister(response.GetBundle(), nil)
	switch {
	case checked.Verdict != receipt.Verified:
		return nil, &receipt.BundleError{Counter: row.Counter, Verdict: checked.Verdict, Why: checked.Conclusion}
	case row.Assessment.Unsettled() || checked.Step(receipt.StepSigners).Name != "":
		return nil, &receipt.BundleError{Counter: row.Counter, Verdict: receipt.Undecidable, Why: blocks.Unconfirmed}
	case c.Receipt.Sample.Digest != row.Measurement.Sample.Digest || c.Table.GetVersion() != key.table ||
		c.Approval == nil || c.Parameters == nil:
		return nil, &receipt.BundleError{Counter: row.Counter, Verdict: receipt.Refuted,
			Why: "it does not match the measurement that the replica listed"}
	}
	if r.report == nil {
		if err := r.begin(c); err != nil {
			return nil, err
		}
	}
	t := &terms{contents: c}
	if t.limits, err = r.options.limits(r.field); err != nil {
		return nil, err
	}
	r.terms[key] = t
	r.report.Permissible = appendNew(r.report.Permissible, t.limits.text(r.field.Unit))

	shown := c.Parameters
	if lives := row.Lives; lives != nil {
		if shown, _, err = objections.AsCorrected(shown, slices.Concat(lives.Meter, lives.Corrections)); err != nil {
			return nil, err
		}
	}
	for _, fact := range []Fact{
		{"Site", cmp.Or(shown.Site.GetName(), "not named")},
		{"Seal", shown.Seal},
		{"Module", c.Approval.ModuleName + " " + c.Approval.ModuleVersion},
		{"Module SHA-256", c.Approval.Module.String()},
		{fmt.Sprintf("Parameters, version %d", c.Parameters.Version),
			parametersText(&c.Approval.Schema, c.Parameters.Values)},
	} {
		r.report.Instrument = appendNew(r.report.Instrument, fact)
	}
	return t, nil
}

// begin starts the report and reads the reference values.
func (r *ledgerReader) begin(c *receipt.Contents) (err error) {
	if r.field, err = r.options.field(&c.Approval.Schema, c.Table); err != nil {
		return err
	}
	r.report = newReport(r.layout, r.options, r.field)
	r.report.Meter = r.base.Meter
	r.report.Subject = "meter " + r.base.Meter
	r.report.Instrument = []Fact{{"Measurements", "certified for " + r.report.Subject + ", each verified"},
		{"Ledger", r.base.Trust.Origin()}}
	return r.layout.readValues(r.options, r.field, r.rows, r.report)
}
