package web

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
	// loadedTogether is the number of meters that are fetched in one round trip.
	loadedTogether = 1000
	// updateTimeout limits one update of the directory, which may read the whole register.
	updateTimeout = 30 * time.Minute
)

// listed holds the fields of a meter that lists and searches need, in about 200 bytes. It is never modified.
type listed struct {
	id            string
	text          string // id, seal and place, normalised for searching
	place         *place // nil if the meter has none or is hidden
	hidden        bool
	corrected     bool
	algorithm     unique.Handle[digest.Digest]
	parameters    digest.Digest // the statement that gave the parameters
	standing      state.MeterStanding
	verifiedUntil int64
	correctedFrom int64 // start of the newest parameters of a meter that has a correction, or else the minimum
	due           int64 // when these fields may change without a statement
}

// list returns the summary of a meter at the register's time.
func (r *register) list(m *registered) *listed {
	l := &listed{id: strings.Clone(m.id), place: m.place(), hidden: m.hidden, parameters: m.parameters.Statement,
		algorithm: unique.Make(m.parameters.Algorithm), standing: m.standing, verifiedUntil: r.verifiedUntil(m),
		corrected: m.corrected, correctedFrom: math.MinInt64, due: math.MaxInt64}
	l.text = m.id + "\n" + m.parameters.Seal
	if l.place != nil {
		l.text += "\n" + l.place.Name
	}
	l.text = plain(l.text)
	times := []int64{m.meter.GetDecommissionedAtUnixNano()}
	for _, span := range slices.Concat(m.meter.GetVerifications(), m.meter.GetSuspensions()) {
		times = append(times, span.GetFromUnixNano(), span.GetUntilUnixNano())
	}
	for _, v := range m.meter.GetParameters() {
		times = append(times, v.GetFromUnixNano())
		if m.meter.GetLastCorrection() != nil {
			l.correctedFrom = max(l.correctedFrom, v.GetFromUnixNano())
		}
	}
	for _, at := range times {
		if at > r.atUnixNano {
			l.due = min(l.due, at)
		}
	}
	return l
}

// directory has a summary of every meter. It reads the whole register once. After that it reads only the meters that a
// statement names, and those whose summary has become due.
type directory struct {
	sem    chan struct{}          // guards the other fields
	read   *register              // the snapshot and time of the last update; nil before the first
	hidden map[digest.Digest]bool // whether each module's meters were hidden then
	meters []*listed              // sorted by id; replaced as a whole
}

// listing returns the current register and all its meters, sorted by id. The caller must not modify the list. If ctx
// ends first, the update continues for later callers.
func (s *Server) listing(ctx context.Context) (*register, []*listed, error) {
	d, busy := &s.directory, reason.New(reason.NotReady, "the list of meters is still being read")
	select {
	case d.sem <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, busy
	}
	var r *register
	var meters []*listed
	done := make(chan error, 1)
	go func() {
		defer func() { <-d.sem }()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), updateTimeout)
		defer cancel()
		var err error
		if r, err = s.register(ctx, time.Now()); err == nil {
			meters, err = d.update(ctx, r)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return r, meters, err
	case <-ctx.Done():
		return nil, nil, busy
	}
}

// update brings the directory to the snapshot and time of r, and loads the doubts into r. The caller holds d.sem.
func (d *directory) update(ctx context.Context, r *register) (meters []*listed, err error) {
	if stale, ok := d.stale(r); ok {
		meters, err = r.reread(ctx, d.meters, stale)
	} else {
		d.read = nil
		d.meters = nil
		d.hidden = map[digest.Digest]bool{}
		meters, err = r.all(ctx)
	}
	if err != nil {
		return nil, err
	}
	for algorithm, m := range r.modules {
		d.hidden[algorithm] = m.hidden
	}
	d.read, d.meters = &register{ledger: r.ledger, atUnixNano: r.atUnixNano}, meters
	return meters, r.loadDoubts(ctx)
}

// stale returns the sorted ids of the meters whose summaries are missing or outdated in r. It returns false if all
// summaries may be outdated.
func (d *directory) stale(r *register) (ids []string, ok bool) {
	if d.read == nil || r.atUnixNano < d.read.atUnixNano {
		return nil, false
	}
	for algorithm, hidden := range d.hidden {
		if m, err := r.moduleOf(algorithm); err != nil || m.hidden != hidden {
			return nil, false
		}
	}
	changed, ok := r.ledger.ChangedSince(d.read.ledger)
	for _, key := range changed {
		if id, isMeter := strings.CutPrefix(key, state.PrefixMeter); isMeter {
			ids = append(ids, id)
		}
	}
	for _, m := range d.meters {
		if m.due <= r.atUnixNano {
			ids = append(ids, m.id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), ok
}

// all reads the summaries of all meters, sorted by id.
func (r *register) all(ctx context.Context) (meters []*listed, err error) {
	err = r.ledger.Walk(ctx, state.WithPrefix(state.PrefixMeter), func(key string, value []byte) error {
		m, err := r.findIn(oneMeter{r.ledger, value}, strings.TrimPrefix(key, state.PrefixMeter))
		if err != nil {
			return err
		}
		if err := r.correct(ctx, m); err != nil {
			return err
		}
		meters = append(meters, r.list(m))
		return nil
	})
	return meters, err
}

// oneMeter is a view for decoding a meter's value. It bypasses the follower's caches.
type oneMeter struct {
	state.View
	value []byte
}

// Get implements state.View.
func (v oneMeter) Get([]byte) ([]byte, error) { return v.value, nil }

// reread returns the given summaries, with new ones for the given ids. Both lists are sorted by id.
func (r *register) reread(ctx context.Context, old []*listed, ids []string) ([]*listed, error) {
	if len(ids) == 0 {
		return old, nil
	}
	meters := make([]*listed, 0, len(old)+len(ids))
	err := r.each(ctx, ids, func(m *registered) error {
		if err := r.correct(ctx, m); err != nil {
			return err
		}
		at, found := slices.BinarySearchFunc(old, m.id, func(l *listed, id string) int { return strings.Compare(l.id, id) })
		meters = append(append(meters, old[:at]...), r.list(m))
		old = old[at:]
		if found {
			old = old[1:]
		}
		return nil
	})
	return append(meters, old...), err
}

// each visits the meters with the given ids in order, and fetches many in each round trip.
func (r *register) each(ctx context.Context, ids []string, visit func(*registered) error) error {
	for some := range slices.Chunk(ids, loadedTogether) {
		keys := make([]state.KeyRange, len(some))
		for i, id := range some {
			keys[i] = state.OneKey(state.MeterKey(id))
		}
		if err := r.ledger.Load(ctx, keys...); err != nil {
			return err
		}
		for _, id := range some {
			m, err := r.find(id)
			if err != nil {
				return err
			}
			if err := visit(m); err != nil {
				return err
			}
		}
	}
	return nil
}

// loadDoubts reads all doubts, for a caller that judges many meters.
func (r *register) loadDoubts(ctx context.Context) error {
	r.doubts = map[string]*statev1.Doubts{}
	return r.ledger.Scan(ctx, state.WithPrefix(state.PrefixDoubt), func(key string, _ []byte) (err error) {
		about := strings.TrimPrefix(key, state.PrefixDoubt)
		r.doubts[about], err = state.GetDoubts(r.ledger, about)
		return err
	})
}
