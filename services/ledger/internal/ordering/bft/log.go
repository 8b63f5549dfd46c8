package bft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/inplace"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// voteLog is the write-ahead log. It stores this replica's votes and the newest decisions, each with its entries. A
// view change needs the exact bytes of the last decision, and a lagging replica asks for the decisions that it missed.
// When the file reaches its limit, it is replaced by a new file with only the records that are still needed.
type voteLog struct {
	dir      string
	limit    int64
	deadline time.Duration
	hung     func(error) // called if a write exceeds the deadline (rule R3)
	flushed  func()      // a hook for tests; may be nil
	writes   ordering.Latency

	// writing is held for a whole write, and locked before mu. A write releases mu while it waits for the disk, so that
	// a slow disk does not delay the answers to other replicas.
	writing sync.Mutex

	mu        sync.Mutex
	owner     any     // the only session that may vote
	frames    *frames // nil once closed
	kept      int64   // the file's size after the last compaction
	votes     []place // votes logged since the library last truncated the log
	decisions []decided
	last      []byte // message of the newest decision
	order     []byte // the encoded members; empty until the first members are logged
	places    [][]byte
}

type decided struct {
	seq   uint64
	place place
}

const (
	frameVote     = iota + 1 // a record of the library
	frameFirst               // like frameVote, and makes all earlier votes obsolete
	frameDecision            // a decision
	frameMembers             // the members after the last decision; makes all earlier votes obsolete
	framePlace               // a landmark
)

// keptDecisions is the minimum number of decisions in the log, whatever their size. A replica that has fetched the
// blocks up to a landmark asks for the decisions after it.
const keptDecisions = maxPlaces * placeEvery

var errNotOwner = errors.New("a newer session owns the log")

// openLog opens the log in dir, creating it if necessary.
func openLog(dir string, limit int64, deadline time.Duration, hung func(error)) (_ *voteLog, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	l := &voteLog{dir: dir, limit: limit, deadline: deadline, hung: hung}
	if err := os.Remove(l.path() + nextSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err // the file is left over from a crash during compaction
	}
	if l.frames, err = openFrames(l.path(), 0); err != nil {
		return nil, err
	}
	if err := errors.Join(l.frames.scan(l.note), durable.SyncDir(dir)); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", l.path(), err), l.close())
	}
	return l, nil
}

const nextSuffix = ".next"

func (l *voteLog) path() string { return filepath.Join(l.dir, "votes") }

// begin creates the log with its first members. It fails if the log already has members.
func begin(dir string, members *members) (err error) {
	l, err := openLog(dir, 0, time.Minute, func(error) {})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	if len(l.order) > 0 {
		return fmt.Errorf("%s: %w", dir, ordering.ErrNotEmpty)
	}
	return l.members(members)
}

// note updates the in-memory index with a frame.
func (l *voteLog) note(p place, message []byte) error {
	switch p.kind {
	case frameFirst:
		l.votes = append(l.votes[:0], p)
	case frameVote:
		l.votes = append(l.votes, p)
	case frameMembers:
		l.order, l.votes = message, nil
	case framePlace:
		l.places = append(l.places, message)
		if len(l.places) > maxPlaces {
			l.places = l.places[1:]
		}
	case frameDecision:
		d, err := parseDecision(message)
		if err != nil {
			return reason.New(reason.DataLoss, "the decision at byte %d: %v", p.at, err)
		}
		if n := len(l.decisions); n > 0 && l.decisions[n-1].seq+1 != d.seq {
			l.decisions = nil // a state transfer skipped some decisions
		}
		l.decisions = append(l.decisions, decided{d.seq, p})
		l.last = message
	}
	return nil
}

// write appends a frame and syncs it. The caller holds both mutexes.
func (l *voteLog) write(kind byte, message []byte, entries []named) error {
	if l.frames == nil {
		return fs.ErrClosed
	}
	late := time.AfterFunc(l.deadline, func() {
		l.hung(fmt.Errorf("a write to the ordering log took longer than %v", l.deadline))
	})
	defer late.Stop()
	defer l.writes.Begin()()
	var p place
	err := fault.Around(fault.Append, func() (err error) {
		if p, err = l.frames.write(kind, message, entries); err != nil {
			return err
		}
		return l.flush()
	})
	if err != nil {
		return err
	}
	if err := l.note(p, message); err != nil {
		return err
	}
	if l.frames.end > max(l.limit, 2*l.kept) {
		return l.renew()
	}
	return nil
}

// flush syncs the file. Readers see a frame only after it is noted, but may see its entries earlier.
func (l *voteLog) flush() error {
	l.mu.Unlock()
	defer l.mu.Lock()
	if l.flushed != nil {
		defer l.flushed()
	}
	return fault.Around(fault.LogSync, l.frames.file.Sync)
}

// renew compacts the log. It writes the members, the landmarks, the votes and the newest decisions with their entries
// to a new file. Decisions beyond keptDecisions may fill up to a quarter of the limit.
func (l *voteLog) renew() (err error) {
	next, err := openFrames(l.path()+nextSuffix, os.O_TRUNC)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, next.file.Close())
		}
	}()
	if _, err := next.write(frameMembers, l.order, nil); err != nil {
		return err
	}
	for _, p := range l.places {
		if _, err := next.write(framePlace, p, nil); err != nil {
			return err
		}
	}
	first := max(0, len(l.decisions)-keptDecisions)
	if first > 0 { // keep older decisions while they fit into a quarter of the limit
		begun := l.frames.end - l.limit/4
		for first > 0 && l.decisions[first-1].place.at > begun {
			first--
		}
	}
	for _, d := range l.decisions[first:] {
		message, entries, err := l.decision(d.place)
		if err != nil {
			return err
		}
		if _, err := next.write(frameDecision, message, entries); err != nil {
			return err
		}
	}
	for _, p := range l.votes {
		message, err := l.frames.message(p)
		if err != nil {
			return err
		}
		about, err := votedFor(message)
		if err != nil {
			return err
		}
		entries, err := l.frames.named(about)
		if err != nil {
			return err
		}
		if _, err := next.write(p.kind, message, entries); err != nil {
			return err
		}
	}
	if err := next.file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(l.path()+nextSuffix, l.path()); err != nil {
		return err
	}
	old := l.frames
	l.frames = next
	l.votes = nil
	l.decisions = nil
	l.places = nil
	next.end = 0
	err = errors.Join(durable.SyncDir(l.dir), next.scan(l.note), old.file.Close())
	l.kept = next.end
	return err
}

// decision reads a decision and its entries.
func (l *voteLog) decision(p place) (message []byte, entries []named, err error) {
	if message, err = l.frames.message(p); err != nil {
		return nil, nil, err
	}
	d, err := parseDecision(message)
	if err != nil {
		return nil, nil, err
	}
	entries, err = l.frames.named(d.requests)
	return message, entries, err
}

// begin makes the given owner the only session that may vote, and returns the same records as open().
func (l *voteLog) begin(owner any) (messages [][]byte, err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	l.owner = owner
	l.mu.Unlock()
	return l.open(owner)
}

// open returns the records that the library has appended since it last truncated the log.
func (l *voteLog) open(owner any) (messages [][]byte, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.owner != owner || l.frames == nil {
		return nil, errNotOwner
	}
	for _, p := range l.votes {
		message, err := l.frames.message(p)
		if err != nil {
			return nil, err
		}
		messages = append(messages, message)
	}
	return messages, nil
}

// vote appends a record of the library, with the entries that it refers to.
func (l *voteLog) vote(owner any, message []byte, first bool, entries []named) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.owner != owner {
		return errNotOwner
	}
	kind := byte(frameVote)
	if first {
		kind = frameFirst
	}
	return l.write(kind, message, entries)
}

// decide appends a decision, and those of its entries that are not in the log yet.
func (l *voteLog) decide(d decision, entries []named) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.write(frameDecision, d.message, entries)
}

// members logs the members in force after the last decision.
func (l *voteLog) members(m *members) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.owner = nil // the session of the old members must not vote any more
	return l.write(frameMembers, m.encode(), nil)
}

// place logs a landmark.
func (l *voteLog) place(p landmark) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.write(framePlace, p.encode(), nil)
}

// landmarks returns the newest landmarks, encoded.
func (l *voteLog) landmarks() [][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.places[:len(l.places):len(l.places)]
}

// newest returns the last decision, and whether there is one.
func (l *voteLog) newest() (decision, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == nil {
		return decision{}, false
	}
	d, err := parseDecision(l.last)
	return d, err == nil
}

// at returns the decision with a sequence and its entries. ok is false if it is not in the log.
func (l *voteLog) at(seq uint64) (message []byte, entries []named, ok bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.decisions) == 0 || l.frames == nil || seq < l.decisions[0].seq {
		return nil, nil, false, nil
	}
	i := seq - l.decisions[0].seq
	if i >= uint64(len(l.decisions)) {
		return nil, nil, false, nil
	}
	message, entries, err = l.decision(l.decisions[i].place)
	return message, entries, err == nil, err
}

// entry returns an entry, or nil if it is not in the log.
func (l *voteLog) entry(d digest.Digest) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.frames == nil {
		return nil, nil
	}
	return l.frames.entry(d)
}

// checkFile returns DATA_LOSS if the log's path no longer names the file that is open.
func (l *voteLog) checkFile() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.frames == nil {
		return nil
	}
	opened, err := l.frames.file.Stat()
	if err != nil {
		return fmt.Errorf("check the ordering log: %w", err)
	}
	return inplace.Same(l.path(), opened)
}

func (l *voteLog) close() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.frames == nil {
		return nil
	}
	file := l.frames.file
	l.frames, l.owner = nil, nil
	return file.Close()
}
