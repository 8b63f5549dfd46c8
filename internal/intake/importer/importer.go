// Package importer puts the charging records of many stations on the ledger.
//
// An import has two stages with a durable queue between them. Intake reads files and streams, routes each record to
// the station whose registered key signed it, and queues it. Delivery visits each station that has new records: it
// opens the station's meter, plans its sessions against those on the ledger, measures the new ones, and closes the
// meter. An idle station therefore costs a key in memory, and no connection, file or goroutine.
//
// The process may be killed anywhere:
//   - A file's cursor advances in the transaction that queues or lists the records before it.
//   - A record leaves the queue only after its session has a receipt and the gateway has its evidence.
//   - A visit first drains the meter's outbox and then reads the results of all counters that the history lacks. A
//     session that was signed before a kill is therefore known, and is not signed again.
//
// Known limitations: the registered keys come from one replica and are not verified. Records that were read from a
// pipe but not yet queued are lost if the process is killed. If a meter's outbox was lost and the replica lags, a
// session can be measured twice.
package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Network connects an import to a network. Its methods are called concurrently.
type Network interface {
	// Stations returns the registered stations whose meters this importer can open.
	Stations(ctx context.Context) ([]*Station, error)
	// Open opens a station's meter, which keeps sending samples until ctx ends.
	Open(ctx context.Context, s *Station) (*meter.Meter, error)
	// Measured yields a station's verified measurements, except those with the given counters.
	Measured(ctx context.Context, s *Station, have measurements.Counters) iter.Seq2[*measurements.Row, error]
	// Explain adds the known cause to the error of a meter that got no response.
	Explain(m *meter.Meter, err error) error
}

// Config describes an import.
type Config struct {
	Network   Network
	NetworkID digest.Digest
	Dir       string // holds the importer's state; it is created if necessary

	Paths []string  // files and folders; "-" is Stdin
	Stdin io.Reader // may be nil if no path is "-"
	Skip  []string  // folders that are never read, besides Dir

	Single bool // all records are meant for the network's only station
	Follow bool // continue until the context ends
	Retry  bool // first queue the listed records again
	Forget bool // first discard the listed records, including the waiting ones
	DryRun bool // measure nothing, and leave the queue and the cursors alone
	Seal   bool // the meters have an evidence key

	// These two need Single.
	MeterNumber string // the serial number of the station's meter; may be empty
	Renumbered  bool   // the meter's serial number may differ from the one that is known

	Timeout time.Duration // limit on each wait of a station for an answer

	Warn     func(format string, args ...any) // called concurrently
	Progress func(done, total int)            // counts the stations of a round; not called concurrently
	Round    func(*Summary)                   // with Follow, receives the totals whenever they changed
}

// Summary is the outcome of an import. The counts refer to this run, except Left and Waiting, which cover the whole
// list of records that are not on the ledger.
type Summary struct {
	Stations int      `json:"stations"`   // registered stations
	Imported int      `json:"imported"`   // imported sessions
	Sealed   int      `json:"sealed"`     // imported sessions whose records became sealed evidence
	Named    int      `json:"-"`          // sealed sessions that name their driver
	Refused  int      `json:"refused"`    // imported sessions without an energy value
	Other    int      `json:"otherPages"` // measurements of pages outside whole sessions
	Known    int      `json:"known"`      // sessions that were read and are on the ledger already
	Left     int      `json:"leftOut"`    // records that were left out
	Waiting  int      `json:"waiting"`    // records of sessions that are not complete yet
	Queued   int      `json:"queued"`     // stations with records that could not be delivered yet
	List     string   `json:"list,omitempty"`
	Gaps     []string `json:"-"` // missing pages of the station, if Config.Single is set
	Entries  []Entry  `json:"-"` // the list or its first entries, if the list was not written to a file
}

const (
	// maxOpen is the number of meters that are open at a time. A visit mostly waits for disks and blocks.
	maxOpen = 32

	pollEvery     = 500 * time.Millisecond
	stationsEvery = 5 * time.Second
	retryAfter    = 10 * time.Second
)

type importer struct {
	Config

	inbox   *inbox
	history *history
	router  *router
	wake    chan struct{} // asks for a round of deliveries

	mu      sync.Mutex // guards summary
	summary Summary
	found   atomic.Bool // the input contained a record or an error
}

// Run imports the records in c.Paths. The summary is not nil if the import began, even after an error.
func Run(ctx context.Context, c Config) (_ *Summary, err error) {
	for _, path := range c.Paths {
		if _, err := os.Stat(path); err != nil && path != "-" {
			return nil, err
		}
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, err
	}
	lock, err := durable.LockDir(c.Dir, "lacre ocmf import")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Unlock()) }()
	if err := durable.Claim(c.Dir, "importer of network "+c.NetworkID.String()); err != nil {
		return nil, err
	}
	im := &importer{Config: c, router: newRouter(), wake: make(chan struct{}, 1)}
	if im.history, err = openHistory(c.Dir); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, im.history.Close()) }()
	if im.inbox, err = openInbox(c.Dir, im.oneOff()); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, im.inbox.close()) }()

	if err := im.start(ctx); err != nil {
		return nil, err
	}
	if c.Follow {
		err = im.follow(ctx)
	} else {
		err = im.once(ctx)
	}
	summary, failed := im.report()
	return summary, errors.Join(err, failed)
}

// oneOff reports whether the run reads its input from the beginning and keeps no records afterwards.
func (im *importer) oneOff() bool { return im.DryRun || im.Single && !im.Follow }

func (im *importer) start(ctx context.Context) error {
	if im.Forget {
		if err := im.inbox.forget(); err != nil {
			return err
		}
	}
	if err := im.loadStations(ctx); err != nil {
		return err
	}
	revision, err := im.inbox.get(metaBucket, revisionKey)
	if err != nil {
		return err
	}
	outdated := string(revision) != inboxRevision
	if im.Retry || outdated {
		if err := im.requeue(ctx, func(*Entry) bool { return true }); err != nil {
			return err
		}
	}
	if outdated {
		if err := im.inbox.rewind(); err != nil {
			return err
		}
	}
	if !im.Single {
		return nil
	}
	return im.inbox.touch(im.router.fleet.Load().stations[0].ID) // its outbox may hold samples of an earlier run
}

// loadStations asks which stations are registered. If their keys changed, it tries again to route the records that
// matched no station.
func (im *importer) loadStations(ctx context.Context) error {
	stations, err := im.Network.Stations(ctx)
	if err != nil {
		return err
	}
	f := newFleet(stations, knownMeters(ctx, im.Network))
	im.router.use(f)
	if routed, err := im.inbox.routedUnder(); err != nil || routed == f.digest {
		return err
	}
	if err := im.requeue(ctx, func(e *Entry) bool { return e.Unrouted }); err != nil {
		return err
	}
	return im.inbox.setRoutedUnder(f.digest)
}

func (im *importer) once(ctx context.Context) error {
	files, streams := split(im.Paths)
	if err := im.readFiles(ctx, files); err != nil {
		return err
	}
	for _, path := range streams {
		if err := im.readStream(ctx, path); err != nil {
			return err
		}
	}
	if im.oneOff() && !im.found.Load() {
		return charging.ErrNoRecord
	}
	return errors.Join(im.round(ctx), im.inbox.pruneCursors())
}

// follow runs intake and delivery concurrently, so that a network outage neither blocks a pipe nor causes a log to be
// rotated before it is read.
func (im *importer) follow(outer context.Context) error {
	g, ctx := errgroup.WithContext(outer)
	files, streams := split(im.Paths)
	var sources sync.WaitGroup
	for _, path := range streams {
		sources.Add(1)
		g.Go(func() error {
			defer sources.Done()
			return im.readStream(ctx, path)
		})
	}
	ended := make(chan struct{}) // closed when no more input can come
	if len(files) == 0 {
		go func() {
			sources.Wait()
			close(ended)
		}()
	}
	g.Go(func() error {
		pruned := time.Now()
		return repeat(ctx, pollEvery, ended, func() error {
			defer im.signal()
			if time.Since(pruned) > time.Hour {
				pruned = time.Now()
				if !im.oneOff() {
					return errors.Join(im.readFiles(ctx, files), im.inbox.pruneCursors())
				}
			}
			return im.readFiles(ctx, files)
		})
	})
	g.Go(func() error {
		failing := false
		return repeat(ctx, stationsEvery, ended, func() error {
			err := im.loadStations(ctx)
			if err != nil && !failing && ctx.Err() == nil {
				im.Warn("the list of stations cannot be updated: %v", err)
			}
			failing = err != nil
			return nil
		})
	})
	g.Go(func() error { return im.deliver(ctx, ended) })
	if err := g.Wait(); outer.Err() == nil {
		return err
	}
	return nil // an interrupt is the normal way to stop
}

// repeat calls f until ctx ends, the given channel is closed or f fails. It pauses longer after a slow call, so that
// polling takes at most a fifth of the time.
func repeat(ctx context.Context, every time.Duration, ended <-chan struct{}, f func() error) error {
	for {
		began := time.Now()
		if err := f(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ended:
			return nil
		case <-time.After(min(max(every, 4*time.Since(began)), time.Minute)):
		}
	}
}

func (im *importer) signal() {
	select {
	case im.wake <- struct{}{}:
	default:
	}
}

// deliver runs a round of deliveries after each pass over the input.
func (im *importer) deliver(ctx context.Context, ended <-chan struct{}) error {
	var reportAt time.Time
	failed := map[string]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ended:
			return im.round(ctx)
		case <-im.wake:
		}
		if err := im.visitAll(ctx, failed); err != nil && ctx.Err() == nil {
			im.Warn("%v", err)
		}
		if began := time.Now(); began.After(reportAt) && im.inbox.changed.Swap(false) {
			summary, err := im.report()
			if err != nil {
				return err
			}
			im.Round(summary)
			reportAt = time.Now().Add(20 * time.Since(began)) // a long list is rewritten less often
		}
	}
}

func (im *importer) round(ctx context.Context) error { return im.visitAll(ctx, map[string]time.Time{}) }

// visitAll visits the stations that have new records, and returns the first failure. It skips the stations in the
// given map of failures until their retry time. One station's failure does not stop the other visits, but after
// maxOpen consecutive failures the network is assumed to be down.
func (im *importer) visitAll(ctx context.Context, failed map[string]time.Time) error {
	ids, err := im.inbox.pending()
	if err != nil {
		return err
	}
	var due []*Station
	for _, id := range ids {
		if s := im.router.fleet.Load().byID[id]; s != nil && time.Now().After(failed[id]) {
			due = append(due, s)
		}
	}
	var (
		g                     errgroup.Group
		mu                    sync.Mutex // guards the map of failures and the variables below
		done, failures, inRow int
		first                 error
		down                  bool
	)
	g.SetLimit(maxOpen)
	for _, s := range due {
		g.Go(func() error {
			mu.Lock()
			skip := down || ctx.Err() != nil
			mu.Unlock()
			if skip {
				return nil
			}
			err := im.visit(ctx, s)
			mu.Lock()
			defer mu.Unlock()
			done++
			im.Progress(done, len(due))
			if err == nil {
				inRow, down = 0, false
				delete(failed, s.ID)
				return nil
			}
			if !im.Single {
				err = fmt.Errorf("meter %s: %w", s.ID, err)
			}
			if failures++; first == nil {
				first = err
			}
			failed[s.ID] = time.Now().Add(retryAfter)
			if errors.As(err, new(*silentError)) {
				inRow++
				down = inRow >= maxOpen
			}
			return nil
		})
	}
	_ = g.Wait() // the visits return no errors
	if failures > 1 {
		first = fmt.Errorf("%d stations failed, and their records stay queued; the first was %w", failures, first)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return first
}

func (im *importer) count(f func(*Summary)) {
	im.mu.Lock()
	defer im.mu.Unlock()
	f(&im.summary)
}

// report returns the totals, and writes the list.
func (im *importer) report() (*Summary, error) {
	var s Summary
	im.count(func(now *Summary) { s = *now })
	s.Stations = len(im.router.fleet.Load().stations)
	pending, err := im.inbox.pending()
	if err != nil {
		return &s, err
	}
	s.Queued = len(pending)
	if im.oneOff() {
		return &s, im.collectList(&s)
	}
	s.List = filepath.Join(im.Dir, listName)
	return &s, im.writeList(&s)
}
