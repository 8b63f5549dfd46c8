package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/state"
	"go.etcd.io/bbolt"
)

// A meter's counters are stored in a growing number of pages of 32 (state.PageKey), and each measurement writes the
// newest page. In key order, a meter's newest page falls between its own old pages and those of the next meter, so
// each measurement would change a different page of store.db. The newest page of each meter is therefore kept in a
// separate table, tablePages. How much a block changes there depends on the number of meters, not on how much they
// have measured. A page moves to tableState when its meter begins a later page, which happens once per 32 counters
// (ADR 18).
//
// Invariants:
//   - Each page is in one of the two tables, and readers see a single state.
//   - A store of an earlier version has all its pages in tableState. They stay there, and pages begun afterwards
//     are handled as described above.

// decodePage decodes a value of tablePages: the page number in 8 bytes, followed by the page's state value.
func decodePage(meter, b []byte) (number uint64, value []byte, err error) {
	if len(b) <= 8 {
		return 0, nil, tablePages.damage(meter, fmt.Sprintf("the value has %d bytes, but the page number alone takes "+
			"8", len(b)))
	}
	return binary.BigEndian.Uint64(b), b[8:], nil
}

// newestPage returns a meter's entry in tablePages; value is nil if there is none.
func newestPage(pages *bbolt.Cursor, meter []byte) (number uint64, value []byte, err error) {
	key, sealed := pages.Seek(meter)
	if !bytes.Equal(key, meter) {
		return 0, nil, nil
	}
	opened, err := tablePages.open(meter, sealed)
	if err != nil {
		return 0, nil, err
	}
	return decodePage(meter, opened)
}

// stateValue returns the state value under key, valid during the transaction, or
// nil.
func stateValue(tx *bbolt.Tx, key []byte) ([]byte, error) {
	if meter, page, ok := state.SplitPageKey(key); ok {
		if b := tx.Bucket([]byte(tablePages)); b != nil { // a store of an earlier version has no such table
			number, value, err := newestPage(b.Cursor(), meter)
			if err != nil || value != nil && number == page {
				return value, err
			}
		}
	}
	b, err := tableState.in(tx)
	if err != nil {
		return nil, err
	}
	if sealed := b.Get(key); sealed != nil {
		return openState(tx, key, sealed)
	}
	return nil, nil
}

// putPage writes a meter's page to the table where it belongs.
func putPage(other *bbolt.Bucket, pages *bbolt.Cursor, w state.Write, meter []byte, page uint64, t *tip) error {
	number, value, err := newestPage(pages, meter)
	if err != nil {
		return err
	}
	if value == nil || number != page {
		if other.Get(w.Key) != nil { // a gap in an old page is filled
			return tableState.put(other, w.Key, sealable(w.Value))
		}
		t.stateKeys++
		switch {
		case value == nil:
			t.pages++
		case page < number: // the first write to an old page
			return tableState.put(other, w.Key, sealable(w.Value))
		default:
			if err := tableState.put(other, pageKey(meter, number), sealable(value)); err != nil {
				return err
			}
		}
	}
	numbered := binary.BigEndian.AppendUint64(newSealBuffer(8+len(w.Value)), page)
	return tablePages.put(pages.Bucket(), meter, append(numbered, w.Value...))
}

// pageKey returns the state key of a page.
func pageKey(meter []byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(slices.Grow(slices.Clip(meter), 8), number)
}

// previousPageKey returns the key of the preceding page, or nil if key is not a page key or the page is the first.
func previousPageKey(key []byte) []byte {
	meter, number, ok := state.SplitPageKey(key)
	if !ok || number == 0 {
		return nil
	}
	return pageKey(meter, number-1)
}

// pageScan interleaves the newest pages with a scan of tableState. It visits them in key order, which is the order
// of their meters.
type pageScan struct {
	cursor        *bbolt.Cursor // nil when there is nothing to visit
	prefix, start []byte
	meter, sealed []byte // key and value of the next page to visit
}

// pagesFrom starts a scan of the newest pages; prefix and start are as in Store.Scan.
func pagesFrom(tx *bbolt.Tx, prefix, start []byte) *pageScan {
	all := []byte(state.PrefixPage)
	b := tx.Bucket([]byte(tablePages))
	if b == nil || !bytes.HasPrefix(prefix, all) && !bytes.HasPrefix(all, prefix) {
		return &pageScan{}
	}
	p := &pageScan{cursor: b.Cursor(), prefix: prefix, start: start}
	if meter, _, ok := state.SplitPageKey(start); ok {
		p.meter, p.sealed = p.cursor.Seek(meter)
	} else {
		p.meter, p.sealed = p.cursor.First()
	}
	return p
}

// before visits the pages up to limit, or all remaining pages if limit is nil. The first result is false if the
// callback returned false.
func (p *pageScan) before(limit []byte, visit func(key, value []byte) bool) (proceed bool, err error) {
	for ; p.meter != nil; p.meter, p.sealed = p.cursor.Next() {
		opened, err := tablePages.open(p.meter, p.sealed)
		if err != nil {
			return false, err
		}
		number, value, err := decodePage(p.meter, opened)
		if err != nil {
			return false, err
		}
		key := pageKey(p.meter, number)
		if limit != nil && bytes.Compare(key, limit) > 0 {
			return true, nil
		}
		if bytes.Compare(key, p.start) < 0 {
			continue
		}
		if !bytes.HasPrefix(key, p.prefix) { // all further pages are beyond the prefix too
			p.meter = nil
			return true, nil
		}
		if !visit(key, value) {
			return false, nil
		}
	}
	return true, nil
}
