package storage

import (
	"reflect"

	"go.etcd.io/bbolt"
)

// A page is part of the states from the transaction that allocated it up to the one that freed it. bbolt reuses a
// freed page as soon as no open transaction reads one of those states, provided that its map of allocations has the
// page. Without an entry, the page waits until every older read has ended. bbolt maintains that map with two faults,
// and has no call that corrects them:
//
//   - It adds no entry for a page that extends the file. Once a long read has used up the free pages, every commit
//     would extend the file, and write a longer list of free pages to yet more new pages. recordAllocations adds the
//     missing entries, so that a read keeps only the pages of its own state, however long it lasts.
//   - It drops an entry only when the page is freed. Most pages of a ledger are never freed, so the map would grow for
//     as long as the replica runs. forgetAllocations drops the entries that are of no more use.
//
// Invariant: no entry names a later transaction than the one that allocated the page. An entry that is missing or
// names an earlier transaction only delays the reuse. The map is not stored, and is empty when the database is opened.

// allocationsKept is the number of transactions whose entries are always kept: about ten minutes on a busy ledger.
const allocationsKept = 4096

// freelistField returns a field of bbolt's freelist, or the zero Value if this version of bbolt has no field of that
// name and type.
func freelistField(db *bbolt.DB, name, typeName string) reflect.Value {
	v := reflect.ValueOf(db)
	for _, field := range []string{"freelist", "shared", name} {
		for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		if v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		v = v.FieldByName(field)
	}
	if !v.CanAddr() || v.Type().String() != typeName {
		return reflect.Value{}
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// allocations returns bbolt's map from pages to transactions, or the zero Value. Only the writer may use the map.
func allocations(tx *bbolt.Tx) reflect.Value {
	return freelistField(tx.DB(), "allocs", "map[common.Pgid]common.Txid")
}

// recordAllocations adds entries for the pages by which the newest transaction extended the file. sizeBefore is the
// size at which that transaction began. No other write transaction may begin until recordAllocations returns.
func recordAllocations(db *bbolt.DB, sizeBefore int64) error {
	return db.View(func(tx *bbolt.Tx) error {
		if tx.Size() == sizeBefore {
			return nil
		}
		entries := allocations(tx)
		if !entries.IsValid() {
			return nil
		}
		page := reflect.New(entries.Type().Key()).Elem()
		by := reflect.New(entries.Type().Elem()).Elem()
		by.SetUint(uint64(uint(tx.ID()))) // an id that overflows a 32-bit int must become lower, not higher
		pageSize := int64(db.Info().PageSize)
		for id := sizeBefore / pageSize; id < tx.Size()/pageSize; id++ {
			page.SetUint(uint64(id))
			entries.SetMapIndex(page, by)
		}
		return nil
	})
}

// forgetAllocations drops the old entries, once in allocationsKept write transactions. It keeps those of the pages
// that were allocated after the oldest open read began.
func forgetAllocations(tx *bbolt.Tx) {
	if tx.ID()%allocationsKept != 0 {
		return
	}
	entries := allocations(tx)
	if !entries.IsValid() {
		return
	}
	keptFrom := min(uint64(tx.ID())-allocationsKept, oldestPending(tx))
	for page, by := range entries.Seq2() {
		if by.Uint() < keptFrom {
			entries.SetMapIndex(page, reflect.Value{})
		}
	}
}

// oldestPending returns the oldest transaction whose freed pages still wait for a read, or tx itself if there is none.
// Every commit frees a page of the state before it, so the result is at most one after the oldest open read.
func oldestPending(tx *bbolt.Tx) uint64 {
	oldest := uint64(tx.ID())
	if pending := freelistField(tx.DB(), "pending", "map[common.Txid]*freelist.txPending"); pending.IsValid() {
		for by := range pending.Seq() {
			oldest = min(oldest, by.Uint())
		}
	}
	return oldest
}
