// Package indexer generates the daily files of a ledger (package audit/daily).
//
// Source: docs/reference/daily.md; docs/architecture.md, rules C4, S3 and S6.
//
// Invariants:
//   - Every counted record is a leaf of a certified tree of the network whose genesis the trust bundle pins. The
//     quorum is trusted to have validated the records: unlike `lacre audit`, the indexer does not verify the
//     signatures of meters and endorsers.
//   - No output is derived from uncertified blocks, nor, unless Options.Unconfirmed is set, from blocks that the keys
//     in force do not confirm.
//   - No day is added to a directory whose closed days are not in today's tree.
//   - Memory use is proportional to the number of meters times the number of provisional days, not to the number of
//     measurements. The exception is a charging session or a sample of intervals, which takes about 100 bytes.
//   - The files do not depend on the number of cores. The clock is used only to pace provisional days.
package indexer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Options configures Read. Trust is required.
type Options struct {
	Trust       *trust.Bundle
	From, Until time.Time // days; the end is exclusive, zero means no bound
	// Every, if not 0, makes Read poll for new blocks at this interval after it reaches the end of the ledger. Read
	// errors are then passed to Failed and retried.
	Every  time.Duration
	Failed func(error)
	// Kept is an earlier Day.Kept, or the result of Directory.Next. Reading resumes from it unless an earlier day is
	// requested.
	Kept     []byte
	Progress func(Progress) // may be nil
	// Unconfirmed, if set, is called with a notice before Read returns, unless the trust bundle's newest keys certify
	// the blocks that were read (rule B6). If it is nil, Read fails before it emits a day from such blocks. A caller
	// that stores days must leave it nil, because a closed day never changes.
	Unconfirmed func(notice string)
}

// Progress describes how far reading has advanced.
type Progress struct {
	Height, Newest uint64 // the last block read, and the newest block at the start
	Measurements   uint64
	Day            string
}

// Day holds the files of one day.
type Day struct {
	Origin  string // the log's origin
	Summary *daily.Summary
	Meters  []*daily.Meter // in the order of Summary.Meters
	Kept    []byte         // resume state for the next day; nil for a provisional day

	Assessments  *daily.Assessments
	released     []*daily.Assessments // as earlier releases wrote them
	firstRecords map[string]uint64    // the index of each meter's first measurement
	inspection   *inspectionInput
	version1     map[string]version1Counts // by meter
}

// Read calls the callback with each requested day once it is closed, in order, and then with the provisional days. It
// returns after the newest certified block or the last requested day. If Options.Every is set, it continues past the
// newest block until ctx ends.
//
// Read emits nothing from a ledger that lacks the checkpoint of a closed day, as it does after a recovery has dropped
// blocks. This covers the days that Read has emitted and, if Options.Kept comes from Directory.Next, those of that
// directory. The error is then an *OtherFileError. It wraps history.ErrUndecided instead if the replica may only be
// behind.
func Read(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options, take func(*Day) error) error {
	published, resumeState, err := decodePublication(o.Kept)
	if err != nil {
		return err
	}
	o.Kept = resumeState
	r := newRun(newSource(client, o, published), o, take)

	started := false
	for {
		done := false
		err := r.prepare(ctx)
		if err == nil {
			started = true
			done, err = r.follow(ctx)
		}

		_, refused := errors.AsType[*refusedError](err)
		mayPass := started || errors.Is(err, history.ErrUndecided)
		switch {
		case err == nil && (o.Every == 0 || done):
			return r.conclude(ctx)
		case o.Every == 0 || refused || !mayPass:
			return err
		case err != nil && ctx.Err() == nil:
			o.Failed(err)
		}
		if sleep.For(ctx, o.Every) != nil {
			return nil //nolint:nilerr // the normal way to stop polling.
		}
	}
}

// newRun returns a run that has read nothing.
func newRun(s *source, o Options, take func(*Day) error) *run {
	r := &run{
		Options:   o,
		source:    s,
		take:      take,
		closed:    -1,
		until:     math.MaxInt64,
		days:      map[int64]*day{},
		starts:    map[int64][]byte{},
		modules:   map[digest.Digest]*module{},
		known:     new(objections.Index),
		signers:   map[uint64]string{},
		described: descriptions{},
	}
	if !o.From.IsZero() {
		r.from = dayOf(o.From.UnixNano())
	}
	if !o.Until.IsZero() {
		r.until = dayOf(o.Until.UnixNano())
	}
	return r
}

// prepare opens today's ledger, and moves the reading to the first day that is still wanted unless it has begun. If a
// recovery has dropped blocks that were read but closed no day, the reading begins again.
func (r *run) prepare(ctx context.Context) error {
	if err := r.source.open(ctx); err != nil {
		return err
	}
	if r.begun {
		if err := r.requireConfirmed(ctx); !errors.Is(err, errReadDropped) {
			return err
		}
		r.Kept = nil
	}

	*r = *newRun(r.source, r.Options, r.take)
	if err := r.begin(ctx); err != nil {
		return err
	}
	if err := r.approach(ctx); err != nil {
		return err
	}
	r.begun = true
	return nil
}

// refusedError marks an error that a retry cannot fix, from either the ledger or the take
// callback.
type refusedError struct{ error }

func (e *refusedError) Unwrap() error { return e.error }

// run holds the state of one call to Read.
type run struct {
	Options
	source      *source
	network     digest.Digest
	take        func(*Day) error
	from, until int64 // wanted days
	chain       *follower.Chain
	begun       bool // the chain has reached the first wanted day

	approachEnd, followEnd uint64 // heights before which approach and follow probably stop; 0 if unknown

	closed  int64                     // last closed day
	days    map[int64]*day            // provisional days
	starts  map[int64][]byte          // the chain before the first block that may have measurements of a day
	waiting []closedDay               // closed days that await a certificate
	modules map[digest.Digest]*module // by approval
	known   *objections.Index
	signers map[uint64]string // the notified bodies that signed each known statement, separated by commas
	read    uint64            // number of measurements read
	told    uint64            // 1 + height at which provisional days were last emitted

	described descriptions
}

type closedDay struct {
	*Day
	number   int64
	closedBy state.BlockRef
}

// lead returns how long before the start of a day its first measurement can be recorded, under the
// configuration in force.
func (r *run) lead() int64 {
	if s := r.chain.Newest(); s != nil {
		return s.Config().Message.GetLimits().GetFutureBoundNano()
	}
	return 0
}

// approach follows the statements up to the first requested day, without reading measurements.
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
	// Rewind to the newest certificate, so that the state saved for the start of a day is certified.
	// Later blocks are read again.
	kept := r.chain.Kept()
	if kept == nil {
		r.chain = follower.NewChain(r.network)
		return nil
	}
	var err error
	r.chain, err = follower.OpenChain(kept, r.network)
	return err
}

// add verifies a block and collects its statements.
func (r *run) add(b *block) error {
	first := r.size()
	if err := r.chain.Add(b.height, b.leaves, b.certificate); err != nil {
		return fmt.Errorf("the replica does not serve the certified ledger of network %s: %w", r.network.Short(), err)
	}
	if err := r.statements(first, b); err != nil {
		return fmt.Errorf("block %d: %w", b.height, err)
	}
	if r.Progress != nil {
		newest := b.height
		if ledger := r.source.today.Ledger; ledger != nil {
			newest = max(newest, ledger.Head.Height)
		}
		r.Progress(Progress{Height: b.height, Newest: newest, Measurements: r.read, Day: dayText(dayOf(b.blockTime))})
	}
	return nil
}

// closing returns the last day that is closed after block b.
func (r *run) closing(b *block) int64 {
	return max(r.closed, closedBy(b.blockTime, r.chain.Newest().Config().Message))
}

// follow counts measurements up to the end of the ledger. It reports whether all requested days have been
// emitted.
func (r *run) follow(ctx context.Context) (done bool, err error) {
	for b, err := range r.blocks(ctx, ledgerv1.StreamView_STREAM_VIEW_RECORDS, r.followEnd) {
		if err != nil {
			return false, err
		}
		if r.from == 0 { // the ledger's first day
			r.from = dayOf(b.blockTime)
		}
		if err := r.fetchTested(ctx, b); err != nil {
			return false, err
		}
		if err := r.count(b); err != nil {
			return false, &refusedError{err}
		}
		if err := r.emitClosed(ctx); err != nil {
			return false, err
		}
		if r.closed >= r.until-1 && len(r.waiting) == 0 {
			return true, nil
		}
	}
	if err := r.emitClosed(ctx); err != nil { // an earlier attempt may have failed
		return false, err
	}
	return false, r.provisional(ctx)
}

// count counts a block's measurements, and closes the days that have ended.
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
		d.Kept = r.starts[r.closed+1] // nil if there was no block; resuming then re-reads one more day
		r.waiting = append(r.waiting, closedDay{d, r.closed, r.chain.Newest().Head()})
		delete(r.days, r.closed)
		delete(r.starts, r.closed)
	}
	return nil
}

// emitClosed emits the closed days that are now certified.
func (r *run) emitClosed(ctx context.Context) error {
	certified := r.chain.Certified()
	for len(r.waiting) > 0 && certified != nil && r.waiting[0].closedBy.Height <= certified.Head().Height {
		if err := r.requireConfirmed(ctx); err != nil {
			return err
		}
		d := r.waiting[0]
		if err := r.addEquivocations(ctx, d.Day, d.closedBy.Size); err != nil {
			return err
		}
		if err := r.take(d.Day); err != nil {
			return &refusedError{err}
		}
		r.source.published.days = append(r.source.published.days, publishedDay{d.Summary.Day, d.closedBy})
		r.From = time.Unix(0, (d.number+1)*dayNano) // where prepare would begin again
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

// provisional emits the provisional days up to that of the newest block.
func (r *run) provisional(ctx context.Context) error {
	s := r.chain.Newest()
	if s == nil || s.Head().Height+1 == r.told || r.chain.Certified() != s {
		return nil // no new block, or the newest block is not certified yet
	}
	if err := r.requireConfirmed(ctx); err != nil {
		return err
	}
	for number := max(r.closed+1, r.from); number <= dayOf(s.Head().BlockTimeUnixNano) && number < r.until; number++ {
		d, err := r.finish(r.day(number), true)
		if err != nil {
			return &refusedError{err}
		}
		if err := r.addEquivocations(ctx, d, s.Head().Size); err != nil {
			return err
		}
		if err := r.take(d); err != nil {
			return &refusedError{err}
		}
	}
	r.told = s.Head().Height + 1
	return nil
}

// measurements counts a block's measurements, heartbeats and disputes. It takes the index of the block's first
// record.
func (r *run) measurements(b *block, first uint64, today int64) error {
	view := r.chain.Newest()
	organisations := make([][]string, len(b.sets))
	for i, nodes := range b.sets {
		for _, id := range nodes {
			node, err := state.GetNode(view, id)
			if err != nil {
				return err
			}
			if o := node.GetOrganisation(); !slices.Contains(organisations[i], o) { // count each once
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
			c := receipt.Case{Index: first + uint64(m.leaf), Captured: m.captured}
			counted.firstRecord = cmp.Or(counted.firstRecord, c.Index)
			if err := counted.tally.Add(r.known, m.meter, m.Kind, c); err != nil {
				return err
			}
			c.Period, _ = receipt.PeriodOf(r.known.Values(m.approval), abi.Output{Code: m.Code, Values: m.values}, m.captured)
			c.Counter = m.counter
			c.RawDigest = m.raw
			if !c.Period.Empty() || r.known.Tested(m.meter, m.counter) {
				counted.single(m.Kind, c)
			}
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
