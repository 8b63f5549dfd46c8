package importer

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	bolt "go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// The state has two files, which only their owner can read. The inbox contains whole records, which may identify
// drivers. The history is a cache of the ledger, and can be deleted.
const (
	inboxName   = "inbox.db"
	historyName = "history.db"
)

var (
	queueBucket   = []byte("queue")   // station, 0, page, record id → queued
	pendingBucket = []byte("pending") // station → a number that changes whenever the station gets a record
	listBucket    = []byte("list")    // 'r', record id, or 'f', file id, offset, number → Entry
	cursorBucket  = []byte("cursors") // device, inode → cursor
	metaBucket    = []byte("meta")

	resultBucket = []byte("results") // station, 0, counter → the module's output
	doneBucket   = []byte("done")    // record id → see doneValue

	routedKey   = []byte("routed under")
	revisionKey = []byte("revision")
)

// inboxRevision changes when a release accepts records that earlier ones did not. An inbox of another revision has its
// listed records routed again and its files read again.
const inboxRevision = "1"

// recordID identifies a signed record, whatever container it came in.
type recordID [sha256.Size]byte

func (id recordID) listKey() []byte { return append([]byte{'r'}, id[:]...) }

func stationPrefix(id string) []byte { return append([]byte(id), 0) }

// database is a bbolt file whose mapped pages do not accumulate in the process's memory.
type database struct {
	*bolt.DB

	calls atomic.Uint64
}

func openDatabase(path string, options bolt.Options, buckets ...[]byte) (*database, error) {
	options.FreelistType = bolt.FreelistMapType
	db, err := bolt.Open(path, 0o600, &options)
	if err == nil {
		err = db.Update(func(tx *bolt.Tx) error {
			for _, name := range buckets {
				if _, err := tx.CreateBucketIfNotExists(name); err != nil {
					return err
				}
			}
			return nil
		})
		if err = errors.Join(err, durable.SyncDir(filepath.Dir(path))); err == nil {
			return &database{DB: db}, nil
		}
		err = errors.Join(err, db.Close())
	}
	return nil, fmt.Errorf("%s: %w; delete the file and import the records again, which measures no session twice", path,
		err)
}

func (d *database) view(f func(*bolt.Tx) error) error {
	return d.View(func(tx *bolt.Tx) error {
		if d.calls.Add(1)%8 == 0 {
			unmapPages(d.DB, tx)
		}
		return f(tx)
	})
}

// page returns up to n values from a bucket, with their keys. It selects the keys that have the prefix and sort after
// the given key.
func page[T any](d *database, bucket, prefix, after []byte, n int) (keys [][]byte, values []*T, err error) {
	err = d.view(func(tx *bolt.Tx) error {
		c := tx.Bucket(bucket).Cursor()
		from := prefix
		if after != nil {
			from = append(slices.Clone(after), 0)
		}
		size := 0
		for k, v := c.Seek(from); k != nil && bytes.HasPrefix(k, prefix) && len(keys) < n && size < maxBatchBytes; k, v =
			c.Next() {
			value := new(T)
			if err := json.Unmarshal(v, value); err != nil {
				return fmt.Errorf("%s is damaged: %w", d.Path(), err)
			}
			keys = append(keys, slices.Clone(k))
			values = append(values, value)
			size += len(v)
		}
		return nil
	})
	return keys, values, err
}

// each calls f with successive pages of a bucket. No transaction is open during a call.
func each[T any](d *database, bucket, prefix []byte, f func(keys [][]byte, values []*T) error) error {
	for after := []byte(nil); ; {
		keys, values, err := page[T](d, bucket, prefix, after, maxBatch)
		if err != nil || len(keys) == 0 {
			return err
		}
		if err := f(keys, values); err != nil {
			return err
		}
		after = keys[len(keys)-1]
	}
}

func put(b *bolt.Bucket, key []byte, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return b.Put(key, text)
}

// inbox holds the queue, the list and the cursors.
type inbox struct {
	*database

	changed atomic.Bool // a record was queued, settled or listed
	shrunk  atomic.Bool // a record was removed
	scratch bool
}

// queued is a record that belongs to a station and is not on the ledger yet.
type queued struct {
	Record []byte `json:"record"`
	Place  string `json:"place"`
}

// openInbox opens the inbox in dir. A scratch inbox starts empty, and disappears even if the process is killed.
func openInbox(dir string, scratch bool) (*inbox, error) {
	path, temporary := filepath.Join(dir, inboxName), filepath.Join(dir, inboxName+".tmp")
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	options := bolt.Options{NoSync: scratch}
	if scratch {
		path = temporary
		options.OpenFile = func(name string, _ int, _ fs.FileMode) (*os.File, error) {
			return portable.CreateScratch(name)
		}
	}
	db, err := openDatabase(path, options, queueBucket, pendingBucket, listBucket, cursorBucket, metaBucket)
	if err != nil {
		return nil, err
	}
	return &inbox{database: db, scratch: scratch}, nil
}

// close rewrites the file if records were removed from it, because bbolt keeps deleted values in its free pages.
func (in *inbox) close() error {
	if in.scratch || !in.shrunk.Load() {
		return in.Close()
	}
	path := in.Path()
	fresh, err := bolt.Open(path+".tmp", 0o600, &bolt.Options{NoSync: true})
	if err != nil {
		return errors.Join(err, in.Close())
	}
	err = errors.Join(bolt.Compact(fresh, in.DB, maxBatchBytes), fresh.Sync(), fresh.Close(), in.Close())
	if err == nil {
		err = portable.Rename(path+".tmp", path)
	}
	return errors.Join(err, durable.SyncDir(filepath.Dir(path)))
}

func touch(tx *bolt.Tx, station string) error {
	return tx.Bucket(pendingBucket).Put([]byte(station), binary.BigEndian.AppendUint64(nil, uint64(tx.ID())))
}

// touch marks a station for a visit.
func (in *inbox) touch(station string) error {
	return in.Update(func(tx *bolt.Tx) error { return touch(tx, station) })
}

// pending returns the stations that need a visit.
func (in *inbox) pending() (ids []string, err error) {
	err = in.View(func(tx *bolt.Tx) error {
		return tx.Bucket(pendingBucket).ForEach(func(k, _ []byte) error {
			ids = append(ids, string(k))
			return nil
		})
	})
	return ids, err
}

func (in *inbox) get(bucket, key []byte) (value []byte, err error) {
	err = in.View(func(tx *bolt.Tx) error {
		value = slices.Clone(tx.Bucket(bucket).Get(key))
		return nil
	})
	return value, err
}

// routedUnder returns the digest of the fleet against which all unrouted records were last tried.
func (in *inbox) routedUnder() (d digest.Digest, err error) {
	value, err := in.get(metaBucket, routedKey)
	copy(d[:], value)
	return d, err
}

func (in *inbox) setRoutedUnder(d digest.Digest) error {
	return in.Update(func(tx *bolt.Tx) error { return tx.Bucket(metaBucket).Put(routedKey, d[:]) })
}

// rewind moves every cursor to the beginning of its file, and then stores the inbox's revision. A cursor keeps its id,
// so reading the file again replaces the file's faults.
func (in *inbox) rewind() error {
	err := each(in.database, cursorBucket, nil, func(keys [][]byte, cursors []*cursor) error {
		return in.Update(func(tx *bolt.Tx) (err error) {
			for i, c := range cursors {
				c.Changed, c.Resume = 0, charging.Position{}
				err = errors.Join(err, put(tx.Bucket(cursorBucket), keys[i], c))
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	return in.Update(func(tx *bolt.Tx) error { return tx.Bucket(metaBucket).Put(revisionKey, []byte(inboxRevision)) })
}

// forget empties the list, and removes the waiting records from the queue.
func (in *inbox) forget() error {
	in.changed.Store(true)
	in.shrunk.Store(true)
	return each(in.database, listBucket, nil, func(keys [][]byte, entries []*Entry) error {
		return in.Update(func(tx *bolt.Tx) (err error) {
			for i, e := range entries {
				if e.Queued != nil {
					err = errors.Join(err, tx.Bucket(queueBucket).Delete(e.Queued))
				}
				err = errors.Join(err, tx.Bucket(listBucket).Delete(keys[i]))
			}
			return err
		})
	})
}

// pruneCursors removes the cursors of files that are gone.
func (in *inbox) pruneCursors() error {
	return each(in.database, cursorBucket, nil, func(keys [][]byte, cursors []*cursor) error {
		var gone [][]byte
		for i, c := range cursors {
			if _, err := os.Stat(c.Path); errors.Is(err, fs.ErrNotExist) {
				gone = append(gone, keys[i])
			}
		}
		if len(gone) == 0 {
			return nil
		}
		return in.Update(func(tx *bolt.Tx) (err error) {
			for _, key := range gone {
				err = errors.Join(err, tx.Bucket(cursorBucket).Delete(key))
			}
			return err
		})
	})
}

// history remembers each station's verified results, and the records that need no further work.
type history struct{ *database }

func openHistory(dir string) (*history, error) {
	db, err := openDatabase(filepath.Join(dir, historyName), bolt.Options{}, resultBucket, doneBucket)
	return &history{db}, err
}

// measured is a certified result of a station.
type measured struct {
	counter uint64
	result  abi.Output
}

func (h *history) results(station string) (list []measured, err error) {
	prefix := stationPrefix(station)
	err = h.view(func(tx *bolt.Tx) error {
		c := tx.Bucket(resultBucket).Cursor()
		for k, v := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, v = c.Next() {
			result, err := abi.DecodeOutput(v)
			if err != nil || len(k) != len(prefix)+8 {
				return fmt.Errorf("%s is damaged: delete it, and it is rebuilt from the ledger", h.Path())
			}
			list = append(list, measured{binary.BigEndian.Uint64(k[len(prefix):]), result})
		}
		return nil
	})
	return list, err
}

// doneValue encodes the station and module for which a record is done, since a later module may measure it again. The
// first byte has the planner's revision and, in its lowest bit, a flag (counts) that is set for one record of each
// session.
func doneValue(s *Station, counts bool) []byte {
	value := slices.Concat([]byte{plannerRevision << 1}, s.Registration.Module[:doneModuleBytes], []byte(s.ID))
	if counts {
		value[0] |= 1
	}
	return value
}

const (
	doneModuleBytes = 4
	plannerRevision = 1 // changes when the planner may measure sessions again that it had finished
)

// done returns the station for which a record is done, or nil. It reports whether the record counts as a session, and
// whether an earlier revision of the planner finished it.
func (f *fleet) done(tx *bolt.Tx, id recordID) (s *Station, counts, outdated bool) {
	value := tx.Bucket(doneBucket).Get(id[:])
	if len(value) <= 1+doneModuleBytes {
		return nil, false, false
	}
	if s = f.byID[string(value[1+doneModuleBytes:])]; s == nil || !bytes.Equal(value[1:], doneValue(s, false)[1:]) {
		return nil, false, false
	}
	return s, value[0]&1 == 1, value[0]>>1 != plannerRevision
}

// add stores results, and the records that they cover.
func (h *history) add(s *Station, results []measured, done map[recordID]bool) error {
	if len(results)+len(done) == 0 {
		return nil
	}
	return h.Batch(func(tx *bolt.Tx) error {
		for _, m := range results {
			value, err := abi.EncodeOutput(m.result)
			if err != nil {
				return err
			}
			if err := tx.Bucket(resultBucket).Put(binary.BigEndian.AppendUint64(stationPrefix(s.ID), m.counter),
				value); err != nil {
				return err
			}
		}
		for id, counts := range done {
			if err := tx.Bucket(doneBucket).Put(id[:], doneValue(s, counts)); err != nil {
				return err
			}
		}
		return nil
	})
}

func counters(list []measured) (have measurements.Counters) {
	for _, m := range list {
		have = have.With(measurements.Span{First: m.counter, Last: m.counter})
	}
	return have
}
