package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
)

// tally checks the values found by a walk over the pages of store.db. It checks each value's seal and the number of
// values in each table. This detects a key that is hidden by a damaged page or changed by a flipped bit, which
// bbolt would simply report as nonexistent.
type tally struct {
	values   uint64
	counts   map[table]uint64
	partial  map[table]bool // tables whose values were not all read
	newest   uint64         // height of the newest certificate found
	problems []*DataLossError
	later    error // set if a newer program wrote the store; this program cannot check such a store

	tip          *tip
	certificates *certificateTip
}

// value checks and counts one value, found in the page at offset.
func (y *tally) value(t table, key, sealed []byte, offset int64) {
	y.values++
	y.counts[t]++
	y.add(checkValue(t, key, sealed), offset)
	if t == tableCertificates && len(key) == 8 {
		y.newest = max(y.newest, binary.BigEndian.Uint64(key))
	}
	if t != tableMeta {
		return
	}
	value, err := t.open(key, sealed)
	if err != nil {
		return // the problem was already reported
	}
	switch {
	case bytes.Equal(key, keyTip):
		decoded, err := decodeTip(value)
		y.tip = &decoded
		if reason.Of(err) == reason.UnsupportedVersion {
			y.later = err
		}
		y.add(err, offset)
	case bytes.Equal(key, keyCertificates) && len(value) == certificateTipN:
		decoded := decodeCertificateTip(value)
		y.certificates = &decoded
	}
}

func (y *tally) add(err error, offset int64) {
	if lost, ok := errors.AsType[*DataLossError](err); ok && len(y.problems) < maxProblems {
		lost.Offset = offset
		y.problems = append(y.problems, lost)
	}
}

// check compares the numbers with those that the same transaction committed.
func (y *tally) check() {
	counts := map[table]uint64{tableMeta: 2}
	if y.tip != nil {
		counts[tableBlocks], counts[tableFirsts] = y.tip.blocks-y.tip.base-y.tip.moved.blocks, y.tip.blocks-y.tip.base
		counts[tableState], counts[tableEntries] = y.tip.stateKeys-y.tip.pages, y.tip.entries
		counts[tableSegments], counts[tablePages] = uint64(y.tip.packed), y.tip.pages
		counts[tableChanges] = uint64(y.tip.changes)
		counts[tableColdBlocks], counts[tableColdTiles] = y.tip.moved.blocks, y.tip.moved.tiles
		counts[tableColdKept], counts[tableTemplates] = y.tip.moved.kept, y.tip.templates
	}
	if y.certificates != nil {
		counts[tableCertificates] = y.certificates.count
	}
	if c := y.certificates; c != nil && c.count > 0 && c.newest != y.newest {
		y.add(tableCertificates.damage(number(c.newest),
			fmt.Sprintf("the newest certificate is missing, the last is of height %d", y.newest)), None)
	}
	for _, t := range slices.Concat(tables, optionalTables) {
		if want, known := counts[t]; known && !y.partial[t] && y.counts[t] != want {
			y.add(t.damage(nil, fmt.Sprintf("%d values are committed, found %d", want, y.counts[t])), None)
		}
	}
}

// checkValue checks a value's seal and its format.
func checkValue(t table, key, sealed []byte) error {
	value, err := t.open(key, sealed)
	if err != nil {
		return err
	}
	want := 0
	switch t {
	case tableMeta:
		if !bytes.Equal(key, keyTip) && !bytes.Equal(key, keyCertificates) {
			return t.damage(key, "the key is unknown")
		}
		return nil
	case tableFirsts:
		want = 8
	case tableSegments:
		want = packedSegmentBytes
	case tableEntries:
		want = digest.Size
	case tablePages:
		_, _, err := decodePage(key, value)
		return err
	case tableChanges:
		if err := eachWrite(key, value, func(state.Write) {}); err != nil {
			return err
		}
	case tableColdBlocks:
		want = coldBlockBytes
	case tableColdTiles:
		if len(key) == 8 {
			_, err := decodeTileRow(binary.BigEndian.Uint64(key), value)
			return err
		}
	case tableBlocks:
		if len(key) == 8 {
			_, err := decodeBlock(binary.BigEndian.Uint64(key), value)
			return err
		}
	}
	if t != tableState && len(key) != 8 {
		return t.damage(key, fmt.Sprintf("the key has %d bytes, want 8", len(key)))
	}
	if want != 0 && len(value) != want {
		return t.damage(key, fmt.Sprintf("the value has %d bytes, want %d", len(value), want))
	}
	return nil
}
