package importer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"runtime"

	bolt "go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/parallel"
)

// Limits on the size of one database transaction. They also bound how many records are planned at a time
// during a visit to a station.
const (
	maxBatch      = 1024
	maxBatchBytes = 2 << 20
)

// arrival is a record that was read and is not stored yet.
type arrival struct {
	record *charging.Record
	stored []byte
	id     recordID

	done, counts, outdated bool // see fleet.done
	station                *Station
	entry                  *Entry // list entry, if the record matches no station
}

// parcel is what one transaction adds to the inbox.
type parcel struct {
	records []*arrival
	bytes   int
	renamed [][]byte // list keys of records that have a new id
	cleared [][]byte // start keys of the fault ranges to delete; their inputs are being read again
	faults  map[string]*Entry
	cursors map[string]*cursor
}

func newParcel() *parcel { return &parcel{faults: map[string]*Entry{}, cursors: map[string]*cursor{}} }

func (b *parcel) size() int { return len(b.records) + len(b.faults) + len(b.cursors) }

func (b *parcel) full() bool {
	return max(len(b.records), len(b.faults), len(b.cursors)) >= maxBatch || b.bytes >= maxBatchBytes
}

func (b *parcel) add(r *charging.Record) error {
	stored, err := r.MarshalBinary()
	b.records = append(b.records, &arrival{record: r, stored: stored, id: sha256.Sum256(stored)})
	b.bytes += len(stored)
	return err
}

// sourceID identifies a file or a stream in the keys of its faults.
type sourceID [16]byte

func (id sourceID) faultKey(offset int64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{'f'}, id[:]...), uint64(offset))
}

func (b *parcel) fault(source sourceID, offset int64, place string, err error) {
	sum := sha256.Sum256([]byte(place + err.Error())) // an encoded value can hold several faults at one offset
	b.faults[string(append(source.faultKey(offset), sum[:8]...))] = &Entry{Status: unreadable, Place: place,
		Cause: clip(err.Error(), 600)}
}

// accept routes a parcel, stores it and empties it.
func (im *importer) accept(b *parcel) error {
	if b.size() == 0 {
		return nil
	}
	im.router.intake.RLock()
	defer im.router.intake.RUnlock()
	err := im.history.view(func(tx *bolt.Tx) error {
		for _, a := range b.records {
			a.station, a.counts, a.outdated = im.router.fleet.Load().done(tx, a.id)
		}
		return nil
	})
	if err != nil {
		return err
	}
	parallel.Each(len(b.records), runtime.GOMAXPROCS(0), func(i int) {
		switch a := b.records[i]; {
		case a.station != nil:
			// An outdated record returns only to the station that has it, because another would measure it twice. It
			// stays done if that station is halted or has a new key.
			a.done = !a.outdated || a.station.Halted != "" || !a.record.SignedBy(a.station.Key)
		case im.Single: // the planner checks the signature
			a.station = im.router.fleet.Load().stations[0]
		default:
			a.station, a.entry = im.router.route(a.record)
		}
	})
	if err := im.inbox.Update(b.store); err != nil {
		return err
	}
	im.count(func(s *Summary) {
		for _, a := range b.records {
			if a.done && a.counts {
				s.Known++
			}
		}
	})
	if len(b.records)+len(b.faults) > 0 {
		im.found.Store(true)
		im.inbox.changed.Store(true)
	}
	*b = *newParcel()
	return im.inbox.view(func(*bolt.Tx) error { return nil }) // releases mapped pages
}

func (b *parcel) store(tx *bolt.Tx) (err error) {
	list, queue := tx.Bucket(listBucket), tx.Bucket(queueBucket)
	for _, from := range b.cleared {
		c := list.Cursor()
		for k, _ := c.Seek(from); bytes.HasPrefix(k, from[:1+len(sourceID{})]); k, _ = c.Seek(from) {
			if err := c.Delete(); err != nil {
				return err
			}
		}
	}
	for _, key := range b.renamed {
		err = errors.Join(err, list.Delete(key))
	}
	for key, e := range b.faults {
		err = errors.Join(err, put(list, []byte(key), e))
	}
	for key, c := range b.cursors {
		err = errors.Join(err, put(tx.Bucket(cursorBucket), []byte(key), c))
	}
	for _, a := range b.records {
		switch {
		case a.done:
			err = errors.Join(err, list.Delete(a.id.listKey()))
		case a.station == nil:
			a.entry.Record = a.stored
			err = errors.Join(err, put(list, a.id.listKey(), a.entry.describe(a.record)))
		default:
			// Sorting by page puts the records of a session next to each other.
			page := ocmf.Page(ocmf.Member(a.record.Payload, "PG"))
			key := append(binary.BigEndian.AppendUint64(stationPrefix(a.station.ID), uint64(page)), a.id[:]...)
			if queue.Get(key) == nil {
				err = errors.Join(err, put(queue, key, queued{a.stored, a.record.Place}), list.Delete(a.id.listKey()),
					touch(tx, a.station.ID))
			}
		}
	}
	return err
}

// requeue routes listed records again if the filter returns true for them.
func (im *importer) requeue(ctx context.Context, wanted func(*Entry) bool) error {
	return each(im.inbox.database, listBucket, []byte{'r'}, func(keys [][]byte, entries []*Entry) error {
		b := newParcel()
		for i, e := range entries {
			if e.Record == nil || !wanted(e) {
				continue
			}
			r := new(charging.Record)
			if err := r.UnmarshalBinary(e.Record); err != nil {
				return err
			}
			r.Place = e.Place
			if err := b.add(r); err != nil {
				return err
			}
			if a := b.records[len(b.records)-1]; bytes.Equal(a.stored, e.Record) {
				a.id = idAtEnd(keys[i])
			} else { // an earlier release misread the signature
				b.renamed = append(b.renamed, keys[i])
			}
		}
		return errors.Join(im.accept(b), ctx.Err())
	})
}

func idAtEnd(key []byte) recordID { return recordID(key[len(key)-sha256.Size:]) }
