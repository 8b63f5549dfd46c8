// Package indexer makes the daily files of a ledger (package audit/daily).
//
// Source: docs/reference/daily.md; docs/architecture.md, rules C4, S3 and S6.
//
// Invariants:
//   - Every byte that is counted is a leaf of a tree that the quorum certified, in the network whose genesis the
//     trust bundle pins. That the quorum judged the records rightly is its word: signatures of meters and endorsers
//     are not verified again, which `lacre audit` does.
//   - Nothing is handed out of blocks that no certificate covers.
//   - Memory is bounded by meters times the days that can still change, not by measurements.
//   - Cores and their number do not show in the files. The clock is read only to space provisional days.
package indexer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/internal/outcome"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Options say what is read. Trust is needed.
type Options struct {
	Trust       *trust.Bundle
	From, Until time.Time // days; the end is not included, zero is open
	// Every, if it is not 0, has the reading go on: so long after it came to the ledger's end it looks for more. What
	// keeps it from reading then is told to Failed, and it tries again.
	Every  time.Duration
	Failed func(error)
	// Kept is what Day.Kept gave before: reading goes on there if no earlier day is wanted.
	Kept     []byte
	Progress func(Progress) // may be nil
}

// Progress is how far the reading is.
type Progress struct {
	Height, Newest uint64 // of the newest block read, and of the newest when the reading began
	Measurements   uint64
	Day            string
}

// Day is a day of all meters.
type Day struct {
	Origin  string // of the log
	Summary *daily.Summary
	Meters  []*daily.Meter // those of Summary, in its order
	Kept    []byte         // from which the next day can be read; nil of a provisional one

	Assessments *daily.Assessments
}

// Read hands out each wanted day once it is closed, in their order, and then the days that can still change. It ends
// with the ledger's newest certified block, with the last wanted day, or, where it goes on, with the context.
func Read(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options, take func(*Day) error) error {
	newest, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
	if err != nil {
		return err
	}
	r := &run{Options: o, client: client, take: take, newest: newest.GetHeight(), closed: -1, until: math.MaxInt64,
		days: map[int64]*day{}, starts: map[int64][]byte{}, modules: map[digest.Digest]*module{}}
	if !o.From.IsZero() {
		r.from = dayOf(o.From.UnixNano())
	}
	if !o.Until.IsZero() {
		r.until = dayOf(o.Until.UnixNano())
	}
	if err := r.begin(ctx); err != nil {
		return err
	}
	if err := r.approach(ctx); err != nil {
		return err
	}
	for {
		done, err := r.follow(ctx)
		var refused *refusedError
		switch {
		case o.Every == 0 || done || errors.As(err, &refused):
			return err
		case err != nil && ctx.Err() == nil:
			o.Failed(err)
		}
		select {
		case <-ctx.Done():
			return nil // who goes on ends it so
		case <-time.After(o.Every):
		}
	}
}

// refusedError says that trying again is of no use: of the ledger, or of who takes the days.
type refusedError struct{ error }

func (e *refusedError) Unwrap() error { return e.error }

// run is one reading.
type run struct {
	Options
	client      ledgerv1.LedgerServiceClient
	network     digest.Digest
	take        func(*Day) error
	from, until int64 // wanted days
	newest      uint64
	chain       *follower.Chain

	approachEnd, followEnd uint64 // heights before which approach and follow probably stop; 0 if unknown

	closed  int64                     // up to this day nothing can be added
	days    map[int64]*day            // that can still change
	starts  map[int64][]byte          // the chain before the first block that may have measurements of a day
	waiting []closedDay               // for a certificate
	modules map[digest.Digest]*module // by approval
	stated  statements                // that may speak against measurements
	known   outcome.Statements        // for assessments
	read    uint64                    // measurements
	told    uint64                    // height of the newest provisional days
}

type closedDay struct {
	*Day
	height uint64
}

// lead is how long before a day its first measurement can be on the ledger, by the configuration in force.
func (r *run) lead() int64 {
	if s := r.chain.Newest(); s != nil {
		return s.Config().Message.GetLimits().GetFutureBoundNano()
	}
	return 0
}

// approach follows the statements up to the first wanted day: of what lies before, no measurement is read.
func (r *run) approach(ctx context.Context) error {
	if r.from == 0 {
		return nil
	}
	for b, err := range r.blocks(ctx, ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE, r.approachEnd) {
		if err != nil {
			return err
		}
		if b.blockTime+r.lead() >= r.from*dayNano {
			break
		}
		if err := r.add(b); err != nil {
			return err
		}
		r.closed = r.closing(b)
	}
	// Blocks above the newest certificate are read again: what is kept of a day's beginning is certified.
	kept := r.chain.Kept()
	if kept == nil {
		r.chain = follower.NewChain(r.network)
		return nil
	}
	var err error
	r.chain, err = follower.OpenChain(kept, r.network)
	return err
}

// add verifies a block, and notes which days it closes.
func (r *run) add(b *block) error {
	first := r.size()
	if err := r.chain.Add(b.height, b.leaves, b.certificate); err != nil {
		return fmt.Errorf("the replica does not serve the certified ledger of network %s: %w", r.network.Short(), err)
	}
	if err := r.statements(first, b); err != nil {
		return fmt.Errorf("block %d: %w", b.height, err)
	}
	if r.Progress != nil {
		r.Progress(Progress{Height: b.height, Newest: max(r.newest, b.height), Measurements: r.read,
			Day: dayText(dayOf(b.blockTime))})
	}
	return nil
}

// closing is the last day that a block closes.
func (r *run) closing(b *block) int64 {
	return max(r.closed, closedBy(b.blockTime, r.chain.Newest().Config().Message))
}

// follow counts measurements up to the ledger's end. It is done when no wanted day can follow.
func (r *run) follow(ctx context.Context) (done bool, err error) {
	for b, err := range r.blocks(ctx, ledgerv1.StreamView_STREAM_VIEW_RECORDS, r.followEnd) {
		if err != nil {
			return false, err
		}
		if r.from == 0 { // the ledger's first day
			r.from = dayOf(b.blockTime)
		}
		if err := r.count(b); err != nil {
			return false, &refusedError{err}
		}
		if r.closed >= r.until-1 && len(r.waiting) == 0 {
			return true, nil
		}
	}
	if err := r.provisional(); err != nil {
		return false, &refusedError{err}
	}
	return false, nil
}

// count counts a block's measurements and hands out the days that it closes, or that its certificate covers.
func (r *run) count(b *block) error {
	if next := dayOf(b.blockTime + r.lead()); r.starts[next] == nil {
		r.starts[next] = r.keep(next)
	}
	before := r.size()
	if err := r.add(b); err != nil {
		return err
	}
	today := dayOf(b.blockTime)
	for number, d := range r.days {
		if number < today && d.ended == 0 {
			d.ended = before
		}
	}
	r.day(today).grow(b.blockTime, r.size())
	if err := r.measurements(b, before, today); err != nil {
		return err
	}
	for closing := r.closing(b); r.closed < closing; {
		r.closed = max(r.closed+1, min(r.from, closing)) // days before the first wanted one close at once
		if r.closed < r.from || r.closed >= r.until {
			continue
		}
		d, err := r.finish(r.day(r.closed), false)
		if err != nil {
			return err
		}
		d.Kept = r.starts[r.closed+1] // nil where no block came since: then one day more is read again
		r.waiting = append(r.waiting, closedDay{d, b.height})
		delete(r.days, r.closed)
		delete(r.starts, r.closed)
	}
	for len(r.waiting) > 0 && r.chain.Certified() != nil && r.waiting[0].height <= r.chain.Certified().Head().Height {
		if err := r.take(r.waiting[0].Day); err != nil {
			return err
		}
		r.waiting = r.waiting[1:]
	}
	return nil
}

func (r *run) size() uint64 {
	if s := r.chain.Newest(); s != nil {
		return s.Head().Size
	}
	return 0
}

func (r *run) day(number int64) *day {
	d := r.days[number]
	if d == nil {
		d = newDay(number)
		r.days[number] = d
	}
	return d
}

// provisional hands out the days that can still change, up to the newest block's.
func (r *run) provisional() error {
	s := r.chain.Newest()
	if s == nil || s.Head().Height+1 == r.told || r.chain.Certified() != s {
		return nil // nothing came, or the newest block waits for its certificate
	}
	r.told = s.Head().Height + 1
	for number := max(r.closed+1, r.from); number <= dayOf(s.Head().BlockTimeUnixNano) && number < r.until; number++ {
		d, err := r.finish(r.day(number), true)
		if err == nil {
			err = r.take(d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// measurements counts those of a block, and its signs of life. first is the index of its first record.
func (r *run) measurements(b *block, first uint64, today int64) error {
	view := r.chain.Newest()
	organisations := make([][]string, len(b.sets))
	for i, nodes := range b.sets {
		for _, id := range nodes {
			node, err := state.GetNode(view, id)
			if err != nil {
				return err
			}
			if o := node.GetOrganisation(); !slices.Contains(organisations[i], o) { // twice is once
				organisations[i] = append(organisations[i], o)
			}
		}
	}
	for i := range b.measurements {
		m := &b.measurements[i]
		r.read++
		switch number := dayOf(m.captured); {
		case number <= r.closed:
			r.day(today).afterClose++
		case number >= r.from && number < r.until:
			by, err := r.module(view, m)
			if err != nil {
				return err
			}
			counted := r.day(number).meter(m.meter)
			counted.take(m, by, organisations[m.set])
			counted.tally.Add(&r.known, m.meter, m.Kind, first+uint64(m.leaf), m.captured)
		}
	}
	for _, s := range b.signs {
		if number := dayOf(s.at); number > r.closed && number >= r.from && number < r.until {
			r.day(number).meter(s.meter).alive.set(int(s.at % dayNano / minuteNano))
		}
	}
	for _, d := range b.disputed {
		m := r.day(today).meter(d.meter)
		m.disputed++
		odd, err := events.Odd(d.detail, view)
		if err != nil {
			return err
		}
		for _, o := range odd {
			if m.odd == nil {
				m.odd = map[string]uint64{}
			}
			m.odd[o]++
		}
	}
	return nil
}
