package storage

import (
	"reflect"

	"go.etcd.io/bbolt"
)

// bbolt records which transaction took each page from the list of free pages, and drops the entry only when the page
// is freed again. Most pages of a ledger are never freed, so that map would grow for as long as the replica runs. An
// entry only lets bbolt reuse its page while an even older transaction is reading, and a database that was just opened
// has no entries. It is therefore safe to drop old ones, but bbolt has no call that does so.

// allocationsKept is the number of transactions whose entries are kept: about ten minutes on a busy ledger.
const allocationsKept = 4096

// allocations returns bbolt's map from pages to transactions, which only a write transaction may use. It returns the
// zero Value if this version of bbolt has no such map.
func allocations(tx *bbolt.Tx) reflect.Value {
	v := reflect.ValueOf(tx.DB())
	for _, field := range []string{"freelist", "shared", "allocs"} {
		for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		if v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		v = v.FieldByName(field)
	}
	if !v.CanAddr() || v.Type().String() != "map[common.Pgid]common.Txid" {
		return reflect.Value{}
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// forgetAllocations drops the old entries, once in allocationsKept write transactions.
func forgetAllocations(tx *bbolt.Tx) {
	if tx.ID()%allocationsKept != 0 {
		return
	}
	if entries := allocations(tx); entries.IsValid() {
		for page, by := range entries.Seq2() {
			if by.Uint()+allocationsKept < uint64(tx.ID()) {
				entries.SetMapIndex(page, reflect.Value{})
			}
		}
	}
}
