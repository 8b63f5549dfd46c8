package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/meter"
)

// recordsType is the media type of sealed records.
const recordsType = "text/x-ocmf"

// maxCarried bounds the waiting records that a visit keeps in memory, and therefore the pages of a session.
const maxCarried = 8 * maxBatch

// silentError reports that a gateway or a replica did not give an answer that a visit needs.
type silentError struct{ error }

func (e *silentError) Unwrap() error { return e.error }

// visit is the delivery of one station's queue.
type visit struct {
	*importer

	station *Station
	meter   *meter.Meter
	ledger  charging.Ledger
	waiting []*charging.Record
	keys    map[*charging.Record][]byte // queue keys of the records in memory
	own     int64                       // the station's physical meter, or 0; see meterOf
}

func (im *importer) visit(ctx context.Context, s *Station) (err error) {
	mark, err := im.inbox.get(pendingBucket, []byte(s.ID))
	if err != nil {
		return err
	}
	v := &visit{importer: im, station: s, keys: map[*charging.Record][]byte{}}
	// The meter locks its outbox, so no other process measures for this station until the visit ends.
	if v.meter, err = im.Network.Open(ctx, s); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.meter.Close()) }()
	if err := v.await(ctx, v.meter.Flush); err != nil {
		return err
	}
	if err := v.loadLedger(ctx); err != nil {
		return err
	}
	if err := v.await(ctx, v.evidenceDelivered); err != nil {
		return err
	}
	if err := v.chooseMeter(); err != nil {
		return err
	}
	err = each(im.inbox.database, queueBucket, stationPrefix(s.ID), func(keys [][]byte, records []*queued) error {
		return v.deliver(ctx, keys, records)
	})
	if err != nil {
		return err
	}
	if im.Single {
		gaps := v.ledger.MissingPages(v.waiting)
		im.count(func(s *Summary) { s.Gaps = gaps })
	}
	return im.inbox.Batch(func(tx *bolt.Tx) error {
		if pending := tx.Bucket(pendingBucket); bytes.Equal(pending.Get([]byte(s.ID)), mark) {
			return pending.Delete([]byte(s.ID))
		}
		return nil // more records arrived during the visit
	})
}

// await calls f with the import's timeout.
func (v *visit) await(ctx context.Context, f func(context.Context) error) error {
	bounded, cancel := context.WithTimeout(ctx, v.Timeout)
	defer cancel()
	err := f(bounded)
	if errors.Is(err, context.DeadlineExceeded) {
		return &silentError{v.Network.Explain(v.meter, err)}
	}
	return err
}

// evidenceDelivered waits until the gateway has the meter's evidence.
func (v *visit) evidenceDelivered(ctx context.Context) error {
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 250*time.Millisecond) {
		left, err := v.meter.PendingEvidence()
		if err != nil || len(left) == 0 {
			return err
		}
		if sleep.For(ctx, pause) != nil {
			if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return ctx.Err()
			}
			text := fmt.Sprintf("%s in the outbox of meter %s for the next import",
				plural.Phrase(len(left), "piece of evidence waits", "pieces of evidence wait"), v.station.ID)
			if !v.oneOff() {
				return &silentError{errors.New(text)}
			}
			v.Warn("%s", text)
			return nil
		}
	}
}

// loadLedger collects the station's results from the history, and fetches any missing ones from a replica.
func (v *visit) loadLedger(ctx context.Context) error {
	all, err := v.history.results(v.station.ID)
	if err != nil {
		return err
	}
	known, have := len(all), counters(all)
	for row, err := range v.Network.Measured(ctx, v.station, slices.Clone(have)) {
		if err != nil {
			return &silentError{err}
		}
		all = append(all, measured{row.Counter, row.Measurement.Result})
		have = have.With(measurements.Span{First: row.Counter, Last: row.Counter})
	}
	// The replica may lag behind the receipts that the meter has.
	signed := measurements.Span{First: 1, Last: v.meter.Stats().NextCounter - 1}
	missing := measurements.Counters{}.With(signed).Without(have)
	for refused, err := range v.meter.Refused() {
		if err == nil {
			missing = missing.Without(measurements.Counters{{First: refused.Counter, Last: refused.Counter}})
		}
	}
	if len(missing) > 0 {
		for r, err := range v.meter.Receipts() {
			if err != nil || !missing.Has(r.Counter) {
				continue
			}
			m, err := receipt.Parse(r.Text)
			if err != nil {
				return err
			}
			all = append(all, measured{r.Counter, m.Result})
		}
	}
	if err := v.history.add(v.station, all[known:], nil); err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b measured) int { return cmp.Compare(a.counter, b.counter) })
	for _, m := range all {
		v.ledger.Add(m.result)
		v.own = cmp.Or(meterIn(m.result), v.own) // the latest counts, because the meter may have been renumbered
	}
	return nil
}

// outcome is the result of processing some queued records.
type outcome struct {
	results []measured
	done    map[recordID]bool // true for one record of each session
	entries map[*charging.Record]*Entry
}

func (o *outcome) leave(cause string, records ...*charging.Record) {
	for _, r := range records {
		o.entries[r] = &Entry{Status: leftOut, Cause: cause}
	}
}

// deliver plans a part of the queue together with the waiting records, and measures the new sessions.
func (v *visit) deliver(ctx context.Context, keys [][]byte, stored []*queued) error {
	records := slices.Clone(v.waiting)
	for i, q := range stored {
		r := new(charging.Record)
		if err := r.UnmarshalBinary(q.Record); err != nil {
			return err
		}
		r.Place = q.Place
		v.keys[r] = keys[i]
		records = append(records, r)
	}
	o := &outcome{done: map[recordID]bool{}, entries: map[*charging.Record]*Entry{}}
	var own []*charging.Record
	for _, r := range records {
		if v.foreign(r) {
			o.entries[r] = &Entry{Status: leftOut, Unrouted: true, Cause: fmt.Sprintf("from another station: the key is the "+
				"same, but the record is from %s; import it into a separate meter, or give --renumbered if only the "+
				"number has changed", r.Station())}
		} else {
			own = append(own, r)
		}
	}
	plan, err := v.ledger.Plan(v.station.Registration.Parameters, own)
	if err != nil {
		return err
	}
	v.count(func(s *Summary) { s.Known += plan.Known })
	for _, left := range plan.Left {
		o.leave(left.Cause, left.Record)
	}
	for _, r := range plan.Waiting {
		o.entries[r] = &Entry{Status: waiting, Queued: v.keys[r],
			Cause: fmt.Sprintf("page %s: another page of its session is missing", clip(ocmf.Member(r.Payload, "PG"), 24))}
	}
	if err := v.measure(ctx, plan.Import, o); err != nil {
		return err
	}
	for _, r := range records {
		id := idAtEnd(v.keys[r])
		if _, imported := o.done[id]; o.entries[r] != nil {
			delete(o.done, id) // one of its two measurements was refused
		} else if !imported { // it was already on the ledger
			o.done[id] = ocmf2.Read(r.Payload).Ends
		}
	}
	if !v.DryRun {
		if err := v.history.add(v.station, o.results, o.done); err != nil {
			return err
		}
	}
	if err := v.settle(records, o); err != nil {
		return err
	}
	v.waiting = plan.Waiting[max(0, len(plan.Waiting)-maxCarried):]
	kept := make(map[*charging.Record][]byte, len(v.waiting))
	for _, r := range v.waiting {
		kept[r] = v.keys[r]
	}
	v.keys = kept
	return nil
}

// measure signs all measurements, and then waits for their receipts and for their evidence to be delivered.
func (v *visit) measure(ctx context.Context, all []charging.Measurement, o *outcome) error {
	all = slices.DeleteFunc(all, func(m charging.Measurement) bool {
		if m.Sealed != "" && !v.Seal {
			o.leave(m.Why+": give --evidence-key, and only its numbers go on the ledger", m.Records...)
			return true
		}
		return false
	})
	if v.DryRun {
		for i := range all {
			v.certified(&all[i], all[i].Result, o)
		}
		return nil
	}
	tickets := make([]meter.Ticket, len(all))
	for i := range all {
		if err := v.await(ctx, func(ctx context.Context) (err error) {
			tickets[i], err = v.record(ctx, &all[i])
			return err
		}); err != nil {
			return err
		}
	}
	for i, ticket := range tickets {
		var r meter.Receipt
		err := v.await(ctx, func(ctx context.Context) (err error) {
			r, err = v.meter.Wait(ctx, ticket)
			return err
		})
		if errors.As(err, new(*meter.RefusedError)) {
			o.leave(fmt.Sprintf("counter %d: refused by the gateway: %v", ticket.Counter, err), all[i].Records...)
			continue
		}
		if err != nil {
			return err
		}
		m, err := receipt.Parse(r.Text)
		if err != nil {
			return err
		}
		o.results = append(o.results, measured{r.Counter, m.Result})
		v.certified(&all[i], m.Result, o)
	}
	return v.await(ctx, v.evidenceDelivered)
}

func (v *visit) record(ctx context.Context, m *charging.Measurement) (_ meter.Ticket, err error) {
	var c meter.Capture
	if c.Channels, err = ocmf.Samples(m.Text); err != nil {
		return meter.Ticket{}, err
	}
	if m.Sealed != "" { // after a kill here, the gateway garbage-collects the unreferenced piece
		piece, err := v.meter.AddEvidence(recordsType, strings.NewReader(m.Sealed))
		if err != nil {
			return meter.Ticket{}, err
		}
		c.Evidence = []sample.Evidence{piece}
	}
	c.CapturedAt = time.Now()
	return v.meter.Record(ctx, c)
}

// certified accounts for a measurement that is on the ledger.
func (v *visit) certified(m *charging.Measurement, result abi.Output, o *outcome) {
	v.ledger.Add(result)
	for i, r := range m.Records {
		id := idAtEnd(v.keys[r])
		o.done[id] = o.done[id] || m.Session && i == len(m.Records)-1
	}
	v.count(func(s *Summary) {
		if !m.Session {
			s.Other++
			return
		}
		s.Imported++
		if m.Sealed != "" {
			s.Sealed++
			if slices.ContainsFunc(m.Records, func(r *charging.Record) bool { return r.Names() != "" }) {
				s.Named++
			}
		}
		if result.Code != abi.CodeValid {
			s.Refused++
		}
	})
}

// settle removes from the queue all records except the waiting ones, and updates the list.
func (v *visit) settle(records []*charging.Record, o *outcome) (err error) {
	for r, e := range o.entries {
		e.Meter = v.station.ID
		e.describe(r)
		if e.Status != waiting {
			if e.Record, err = r.MarshalBinary(); err != nil {
				return err
			}
		}
	}
	defer v.inbox.changed.Store(true)
	v.inbox.shrunk.Store(true)
	return v.inbox.Batch(func(tx *bolt.Tx) (err error) {
		list := tx.Bucket(listBucket)
		for _, r := range records {
			key, e := v.keys[r], o.entries[r]
			if e == nil {
				err = errors.Join(err, list.Delete(idAtEnd(key).listKey()))
			} else {
				err = errors.Join(err, put(list, idAtEnd(key).listKey(), e))
			}
			if e == nil || e.Status != waiting {
				err = errors.Join(err, tx.Bucket(queueBucket).Delete(key))
			}
		}
		return err
	})
}
