// Package outbox keeps every signed sample until its receipt is stored. It also keeps the meter's counter and the
// head of its chain of samples.
//
// Source: architecture, "The life of a measurement", rules S3 and N2; WELMEC 7.2 L7, L8 and T7 as described in
// docs/welmec.md.
//
// The directory:
//
//	LOCK              held while open
//	identity          network and meter; another meter's directory is refused
//	head              the stem (entry.go) of the newest sample that left the queue
//	standing          where the chain goes on, if that is not behind the newest sample (standing.go)
//	reserve-N         spare files, which hold space for receipts (reserve.go)
//	queue/.link-*     an empty file whose name is the second copy of the newest link (link.go)
//	queue/N.sample    samples without an answer, one file each; N is the counter
//	receipts/N.receipt
//	refused/N.sample  permanently refused samples, with N.json saying why
//	damaged/          files that no longer hold what was written
//	anew/             samples whose captures are being signed anew, for a moment (standing.go)
//
// Invariants:
//
//   - A file with its final name is complete, because it is first written and fsynced under a temporary name. An
//     invalid file therefore means damage, never an unfinished write.
//   - A counter is used exactly when its sample file has its final name and the directory is synced. Only then is
//     the sample in the index, and only indexed samples leave the machine. So two samples with the same counter are
//     never sent.
//   - The newest link of the chain is on disk twice. One copy is the newest file in the queue, or the head or standing
//     file, which is durable before that sample leaves the queue. The other copy is a file name.
//   - If a damaged file may have held a newer link than the intact ones, no sample is added (recover.go).
//   - A new sample never uses the reserve, and is refused until the reserve is complete.
//   - A sample leaves the queue only after its receipt, or the reason for its refusal, is durable. A sample never
//     overwrites another.
//
// A disk that loses acknowledged writes, or a directory restored from an old copy, is detected by asking the ledger
// for the meter's position. Package meter does so before anything leaves the machine, and continues after that
// position.
package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/core/digest"
)

// Errors that callers can test for.
var (
	// ErrFull means that the size limit is reached, or that the disk is full. Nothing was overwritten.
	ErrFull = errors.New("outbox is full")
	// ErrDamaged means that stored bytes differ from what was written.
	ErrDamaged = errors.New("outbox is damaged")
	// ErrNotPending means that the sample is not in the queue.
	ErrNotPending = errors.New("sample is not in the outbox's queue")
)

// Options identify the outbox's meter and limit its size.
type Options struct {
	NetworkID digest.Digest
	MeterID   string
	MaxBytes  int64 // size limit of the queue; refused samples do not count, so a lying gateway cannot fill it
	// MaxReceipts is the number of receipts that Prune keeps; 0 keeps all.
	MaxReceipts int
}

// Item is a sample of the queue.
type Item struct {
	Counter uint64
	Size    int64 // size of the sample's file in bytes
}

// Outbox is a durable queue of signed samples. It is safe for concurrent use.
type Outbox struct {
	files       Files
	reserve     *reserve
	owner       ownerTag
	maxBytes    int64
	maxReceipts int
	found       []Damage      // see Damage
	missing     uint64        // the counter of the newest sample, if Open found its link but none of its files
	damaged     []damagedFile // the files that repair sets aside

	settling sync.Mutex // serialises moves out of the queue; taken before adding
	adding   sync.Mutex // serialises changes of the head, and guards linkName
	linkName string     // the file of the link's second copy; "" if there is none, or if its name is unknown

	mu        sync.Mutex       // guards the rest
	queue     map[uint64]int64 // maps the counter of each queued sample to its size
	bytes     int64            // total size of the queued samples
	head      Head
	headStem  []byte    // stem of the head sample; nil if the head is not known from its sample's file
	headSaved bool      // the head has a stem, is in the standing file, or is zero
	lost      *lostLink // nil if the head is the newest link
	receipts  int       // files in receipts/
	bounded   []uint64  // the receipts that count against maxReceipts, in counter order
	refused   int       // samples in refused/
}

// list returns the samples or receipts of a directory in counter order.
func list(files Files, dir, suffix string) ([]Item, error) {
	all, err := files.List(dir)
	return itemsOf(all, suffix), err
}

// itemsOf returns the files that are named after a counter. Files with other names belong to the user and are left
// alone.
func itemsOf(files []File, suffix string) []Item {
	items := make([]Item, 0, len(files))
	for _, f := range files {
		digits, ok := strings.CutSuffix(f.Name, suffix)
		counter, err := strconv.ParseUint(digits, 10, 64)
		if ok && err == nil && f.Name == fileName(counter, suffix) {
			items = append(items, Item{Counter: counter, Size: f.Size})
		}
	}
	return items // names have leading zeros, so they are in order of counter
}

func fileName(counter uint64, suffix string) string { return fmt.Sprintf("%020d%s", counter, suffix) }

func queueName(counter uint64) string { return "queue/" + fileName(counter, ".sample") }

// ReceiptName returns the name of a receipt's file, for Dir.Path.
func ReceiptName(counter uint64) string { return "receipts/" + fileName(counter, ".receipt") }

// RefusedName returns the name of a refused sample's file, for Dir.Path.
func RefusedName(counter uint64) string { return "refused/" + fileName(counter, ".sample") }

func reasonName(counter uint64) string  { return "refused/" + fileName(counter, ".json") }
func damagedName(counter uint64) string { return "damaged/" + fileName(counter, ".sample") }

// Head returns the newest intact link of the chain; see Lost.
func (o *Outbox) Head() Head {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.head
}

// Pending returns the queue in counter order.
func (o *Outbox) Pending() []Item {
	o.mu.Lock()
	items := make([]Item, 0, len(o.queue))
	for counter, size := range o.queue {
		items = append(items, Item{Counter: counter, Size: size})
	}
	o.mu.Unlock()
	slices.SortFunc(items, func(a, b Item) int {
		if a.Counter < b.Counter {
			return -1
		}
		return 1
	})
	return items
}

// Usage summarises the contents of the outbox.
type Usage struct {
	Pending      int
	PendingBytes int64
	Receipts     int
	Refused      int
}

// Usage returns the current counts without reading the disk.
func (o *Outbox) Usage() Usage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return Usage{Pending: len(o.queue), PendingBytes: o.bytes, Receipts: o.receipts, Refused: o.refused}
}

// Add stores the next sample, which must continue the chain from Head. The sample is durable if Add returns nil.
//
// The error is ErrFull, that of Lost or a write error, and leaves the counter free. The next sample takes the counter
// and replaces any file left by a partly failed write. That file was never indexed, so it never left the machine.
// The failed sample can reappear only if the process ends before it is replaced.
func (o *Outbox) Add(e *Entry) error { return o.add(e, true) }

// AddCopy is like Add but ignores the size limit, and may use the reserve. It is for a capture whose old sample is
// about to leave the queue.
func (o *Outbox) AddCopy(e *Entry) error { return o.add(e, false) }

func (o *Outbox) add(e *Entry, bounded bool) error {
	o.adding.Lock()
	defer o.adding.Unlock()
	if err := o.Lost(); err != nil {
		return err
	}
	stem := e.stem()
	size := e.Size()
	if err := o.admit(e, size, bounded); err != nil {
		return err
	}
	if err := o.storeSample(e, stem, bounded); err != nil {
		return MarkFull(fmt.Errorf("store sample %d: %w", e.Sample.Counter, err))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue[e.Sample.Counter] = size
	o.bytes += size
	o.head = headOf(e)
	o.headStem = stem
	o.headSaved = true
	return nil
}

// storeSample writes a sample's file and then the second copy of its link. One flush of the directory commits both. If
// a crash comes between the two, the sample has not been sent, and Open updates the copy.
func (o *Outbox) storeSample(e *Entry, stem []byte, bounded bool) error {
	if bounded {
		if err := o.reserve.fill(); err != nil {
			return err
		}
	}
	name := queueName(e.Sample.Counter)
	err := o.place(name, stem, e.RawVector)
	if !bounded {
		err = o.reserve.rescue(err, forOther, name, stem, e.RawVector)
	}
	if err != nil {
		return err
	}
	if err := o.copyLink(headOf(e)); err != nil {
		return err
	}
	return o.files.SyncDir("queue")
}

func (o *Outbox) admit(e *Entry, size int64, bounded bool) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := e.Sample
	switch {
	case o.head.Counter != 0 && (s.Counter != o.head.Counter+1 || s.Previous != o.head.Digest):
		return fmt.Errorf("sample %d after %s does not continue the chain at %d, %s",
			s.Counter, s.Previous.Short(), o.head.Counter, o.head.Digest.Short())
	case bounded && o.bytes+size > o.maxBytes:
		return fmt.Errorf("%w: it holds %d bytes, %d more exceed the limit of %d", ErrFull, o.bytes, size, o.maxBytes)
	}
	return e.checkRaw()
}

const temporary = ".tmp"

// place writes a file under a temporary name and renames it. The new name is durable once its directory is synced.
// After an error the new content may still have been written.
func (o *Outbox) place(name string, parts ...[]byte) error {
	err := o.files.Write(name+temporary, parts...)
	if err == nil {
		err = o.files.Rename(name+temporary, name)
	}
	if err != nil {
		// The removal is best effort. Any file that remains is removed at the next start.
		return errors.Join(err, ignoreNotExist(o.files.Remove(name+temporary)))
	}
	return nil
}

// replace is like place, but makes the name durable, and uses the reserve if the disk is full.
func (o *Outbox) replace(p priority, name string, content []byte) error {
	if err := o.place(name, content); err != nil {
		return MarkFull(o.reserve.rescue(err, p, name, content))
	}
	return o.files.SyncDir(dirOf(name))
}

// move renames a file and syncs both directories. A missing source with an existing target counts as success: an
// earlier rename worked although it reported an error.
func move(files Files, from, to string) error {
	if err := files.Rename(from, to); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if _, other := files.Read(to); other != nil {
			return err
		}
	}
	return errors.Join(files.SyncDir(dirOf(to)), files.SyncDir(dirOf(from)))
}

func dirOf(name string) string {
	if dir, _, found := strings.CutLast(name, "/"); found {
		return dir
	}
	return "."
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
