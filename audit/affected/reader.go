package affected

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Options configures a Reader.
type Options struct {
	Trust  *trust.Bundle     // required
	Owners map[string]string // by meter; may be nil
	// Progress, if set, is called with the number of parts read, or with the number of counters if
	// there is only one part.
	Progress func(done, of int)
	Start    measurements.Start // distinguishes in-flight counters from missing ones
}

// Total summarises the measurements that were read and whether they are
// complete.
type Total struct {
	CertifiedHeight uint64   `json:"certifiedHeight"` // last block read
	AsOf            string   `json:"asOf"`
	Meters          int      `json:"meters"`
	Measurements    uint64   `json:"measurements"` // includes refused and late ones; excludes rows passed to Have
	Refused         uint64   `json:"refused"`
	Late            uint64   `json:"late"`
	FirstAt         string   `json:"firstAt,omitempty"` // capture times, RFC 3339
	LastAt          string   `json:"lastAt,omitempty"`
	Complete        bool     `json:"complete"`          // nothing is missing, open or unconfirmed
	Missing         []Gap    `json:"missing"`           // counters not on the ledger, or omitted by the replica
	Open            []Gap    `json:"open"`              // other reasons why the list may be incomplete
	Coming          int      `json:"coming"`            // meters that may have newer, unrecorded measurements
	Unowned         []string `json:"unowned,omitempty"` // meters that the list of owners does not name
	// InFlight lists the counters that were still being delivered or certified. They do not make the
	// list incomplete.
	InFlight []Gap                 `json:"inFlight,omitempty"`
	Outcomes measurements.Outcomes `json:"outcomes,omitempty"` // Measurements, broken down by outcome
	Zone     *time.Location        `json:"-"`                  // time zone that String uses; nil means UTC

	first, last int64
	// Unconfirmed is a notice that only replaced keys certify the ledger (rule B6).
	Unconfirmed string `json:"unconfirmed,omitempty"`
}

// Gap describes a place where a list of measurements may be incomplete.
type Gap struct {
	Meter string `json:"meter"`
	Why   string `json:"why"`
}

// Reader reads the measurements in a scope. It is not safe for concurrent use.
type Reader struct {
	Total Total // valid after Rows has ended

	scope  *Scope
	client ledgerv1.LedgerServiceClient
	Options
	have []measurements.Counters // per part: the counters that the output file already has
	// toMatch has, per part, the counters in the output file that were captured outside the period. Only their
	// values show whether they cover it, so they are read again.
	toMatch []measurements.Counters
	earlier [][]measurements.Place // per part: the rows of the output file
	of      map[string][]int       // indices of each meter's parts

	meter string // meter of the part being yielded
}

// Reader returns a Reader for the measurements in s.
func (s *Scope) Reader(client ledgerv1.LedgerServiceClient, o Options) *Reader {
	client = canaries.SourceOf(client) // the readers of all parts share one proof of the tests
	r := &Reader{scope: s, client: client, Options: o, have: make([]measurements.Counters, len(s.Parts)),
		of: map[string][]int{}, earlier: make([][]measurements.Place, len(s.Parts)),
		Total: Total{CertifiedHeight: s.CertifiedHeight, AsOf: s.AsOf, Missing: []Gap{}, Open: []Gap{}}}
	r.Total.Unconfirmed = s.unconfirmed
	r.toMatch = make([]measurements.Counters, len(s.Parts))
	for i, part := range s.Parts {
		r.of[part.Meter] = append(r.of[part.Meter], i)
	}
	return r
}

// Have records that the output file already contains a row. It returns an error if the row was captured
// outside the scope. If the row only covers another period, Rows reports that.
func (r *Reader) Have(p measurements.Place) error {
	captured, err := time.Parse(time.RFC3339Nano, p.CapturedAt)
	if err != nil {
		return err
	}
	at := captured.UnixNano()
	for _, i := range r.of[p.Meter] {
		if part := &r.scope.Parts[i]; at >= part.FromUnixNano && (part.UntilUnixNano == 0 || at < part.UntilUnixNano) {
			counter := measurements.Span{First: p.Counter, Last: p.Counter}
			if part.asked.Contains(at) {
				r.have[i] = r.have[i].With(counter)
			} else {
				r.toMatch[i] = r.toMatch[i].With(counter)
			}
			r.earlier[i] = append(r.earlier[i], p)
			return nil
		}
	}
	return fmt.Errorf("is for meter %.80s and was captured %s, which is outside the request", p.Meter, p.CapturedAt)
}

// ahead is the number of parts that are read concurrently, to hide network latency.
const ahead = 8

// rowsAhead is the number of rows that each of these parts can have ready.
const rowsAhead = 64

// found is one result of reading a part: a row, a fatal error or, last, the completeness result.
type found struct {
	unconfirmed string
	row         *measurements.Row
	err         error
	whole       *measurements.Whole
}

// Rows yields the verified measurements, ordered by meter and then by counter. After each part, it yields the rows that
// replace those of the output file; see Have. It yields the same errors as measurements.Reader.
func (r *Reader) Rows(ctx context.Context) iter.Seq2[*measurements.Row, error] {
	return func(yield func(*measurements.Row, error) bool) {
		var reading sync.WaitGroup
		defer reading.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		streams := make([]chan found, len(r.scope.Parts))
		scanner := &scanner{scope: r.scope, client: r.client, trust: r.Trust, minTreeSize: r.Start.TreeSize}
		begin := func(i int) {
			if i >= len(streams) {
				return
			}
			stream := make(chan found, rowsAhead)
			streams[i] = stream
			client, err := scanner.clientOf(ctx, r.scope.Parts[i].Meter)
			if err != nil {
				stream <- found{err: err}
				return
			}
			reading.Go(func() { r.read(ctx, client, i, stream) })
		}
		for i := range ahead {
			begin(i)
		}
		for i := range r.scope.Parts {
			if !r.part(i, streams[i], yield) {
				return
			}
			streams[i] = nil // frees its buffer
			if r.Progress != nil && len(r.scope.Parts) > 1 {
				r.Progress(i+1, len(r.scope.Parts))
			}
			begin(i + ahead)
		}
		r.Total.Complete = len(r.Total.Missing) == 0 && len(r.Total.Open) == 0 && r.Total.Unconfirmed == ""
	}
}

// read sends the results of part i to the given channel.
func (r *Reader) read(ctx context.Context, client ledgerv1.LedgerServiceClient, i int, out chan<- found) {
	defer close(out)
	send := func(f found) bool {
		select {
		case out <- f:
			return f.err == nil
		case <-ctx.Done():
			return false
		}
	}
	part := &r.scope.Parts[i]
	o := measurements.Options{Trust: r.Trust, Meter: part.Meter, FromUnixNano: part.FromUnixNano,
		UntilUnixNano: part.UntilUnixNano, Have: r.have[i], Start: r.Start}
	if r.Progress != nil && len(r.scope.Parts) == 1 {
		o.Progress = func(counter, newest uint64) { r.Progress(int(counter), int(newest)) }
	}
	var unconfirmed string
	o.Unconfirmed = func(notice string) { unconfirmed = notice }
	reader := measurements.New(client, o)
	for row, err := range reader.Rows(ctx) {
		if !send(found{row: row, err: err}) {
			return
		}
	}
	whole, err := reader.Whole(ctx)
	if err != nil {
		send(found{err: err})
		return
	}
	for row, err := range reader.Recheck(ctx, r.earlier[i]) {
		if !send(found{row: row, err: err}) {
			return
		}
	}
	send(found{whole: whole, unconfirmed: unconfirmed})
}

// part yields the rows of part i. It returns false if iteration must stop.
func (r *Reader) part(i int, rows <-chan found, yield func(*measurements.Row, error) bool) bool {
	part := &r.scope.Parts[i]
	if part.Meter != r.meter {
		r.meter = part.Meter
		r.Total.Meters++
	}
	owner := r.owner(part.Meter)
	for f := range rows {
		if f.err == nil && f.row != nil {
			f.row.Basis, f.err = part.basis(r.scope, f.row, owner)
		}
		switch {
		case f.err != nil:
			yield(nil, fmt.Errorf("meter %s: %w", part.Meter, f.err))
			return false
		case f.whole != nil:
			r.Total.conclude(part.Meter, f.whole)
			r.Total.Unconfirmed = cmp.Or(r.Total.Unconfirmed, f.unconfirmed)
			return true
		case f.row.Basis == nil && r.toMatch[i].Has(f.row.Counter):
			yield(nil, fmt.Errorf("the output file has counter %d of meter %s, which is outside the request: "+
				"write a new file", f.row.Counter, part.Meter))
			return false
		case f.row.Basis == nil:
			continue
		case f.row.Replaces != nil:
		case r.toMatch[i].Has(f.row.Counter):
			continue
		default:
			r.Total.add(f.row)
		}
		if !yield(f.row, nil) {
			return false
		}
	}
	yield(nil, context.Canceled) // nothing else ends a part early
	return false
}

// owner returns the owner of a meter, or "" if there is no list of owners.
func (r *Reader) owner(meter string) string {
	if r.Owners == nil {
		return ""
	}
	if owner := r.Owners[meter]; owner != "" {
		return owner
	}
	if n := len(r.Total.Unowned); n == 0 || r.Total.Unowned[n-1] != meter { // a meter's parts are adjacent
		r.Total.Unowned = append(r.Total.Unowned, meter)
	}
	return account.Unlisted
}

func (t *Total) add(r *measurements.Row) {
	t.Measurements++
	t.Outcomes.Add(&r.Assessment)
	if r.Refused {
		t.Refused++
	}
	if r.Late {
		t.Late++
	}
	if t.first == 0 || r.CapturedAtUnixNano < t.first {
		t.first, t.FirstAt = r.CapturedAtUnixNano, r.CapturedAt
	}
	if r.CapturedAtUnixNano >= t.last {
		t.last, t.LastAt = r.CapturedAtUnixNano, r.CapturedAt
	}
}

func (t *Total) conclude(meter string, w *measurements.Whole) {
	for _, gap := range w.Missing {
		t.Missing = append(t.Missing, Gap{meter, gap.String()})
	}
	for _, why := range w.Open {
		t.Open = append(t.Open, Gap{meter, why})
	}
	for _, span := range w.InFlight {
		t.InFlight = append(t.InFlight, Gap{meter, span.String()})
	}
	if w.Coming != "" {
		t.Coming++
	}
}

func many(n uint64, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

// String formats the total for display.
func (t *Total) String() string {
	var b strings.Builder
	if t.Unconfirmed != "" {
		fmt.Fprintln(&b, t.Unconfirmed)
	}
	fmt.Fprintf(&b, "%s of %s verified, %d refused, %d late", many(t.Measurements, "measurement"),
		many(uint64(t.Meters), "meter"), t.Refused, t.Late)
	if t.FirstAt != "" {
		local := func(at int64) string { return time.Unix(0, at).In(cmp.Or(t.Zone, time.UTC)).Format(time.RFC3339Nano) }
		fmt.Fprintf(&b, "; captured from %s to %s", local(t.first), local(t.last))
	}
	meters := "is complete according to"
	if t.Unconfirmed != "" {
		meters = "is taken from"
	}
	fmt.Fprintf(&b, "\nthe list of meters %s the ledger's statements up to block %d of %s\n",
		meters, t.CertifiedHeight, t.AsOf)
	if t.Measurements > 0 {
		fmt.Fprintf(&b, "assessment: %s\n", &t.Outcomes)
	}
	for _, gap := range t.InFlight {
		fmt.Fprintf(&b, "in flight, not listed yet: meter %s, %s\n", gap.Meter, gap.Why)
	}
	for _, gap := range t.Missing {
		fmt.Fprintf(&b, "missing: meter %s, %s\n", gap.Meter, gap.Why)
	}
	for _, gap := range t.Open {
		fmt.Fprintf(&b, "not known to be complete: meter %s: %s\n", gap.Meter, gap.Why)
	}
	switch {
	case t.Unconfirmed != "":
		b.WriteString("not known to be complete: the ledger is not confirmed\n")
	case t.Complete:
		b.WriteString("complete: no counter of these meters is missing\n")
	}
	if t.Coming > 0 {
		fmt.Fprintf(&b, "%s may have further measurements that are not on the ledger yet\n",
			many(uint64(t.Coming), "meter"))
	}
	return b.String()
}
