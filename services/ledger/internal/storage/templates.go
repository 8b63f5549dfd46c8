package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/s2"
	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/state"
)

// Meters that are registered together differ in little but their ids and keys. When many are written at once, the
// first becomes a template in tableTemplates, and all are stored in tableState as follows (ADR 56):
//
//	compressed = 0x00, number of the template as a varint, S2 block with the template as its dictionary
//
// No protobuf message begins with a zero byte, so plain and compressed values can be mixed. Templates never change.

const (
	// templatesVersion is the first byte of the tip of a store with templates. Their number and an ordinary tip follow.
	// A program that does not know templates takes the byte for a later version, and refuses to start.
	templatesVersion = 129
	// minCompressed is the number of meters that is worth a template.
	minCompressed = 16
	// maxCompressedBytes bounds a meter's value that is compressed, or used as a template.
	maxCompressedBytes = 32 << 10
)

func (t *tip) encodeWithTemplates() []byte {
	ordinary := *t
	ordinary.templates = 0
	b := binary.BigEndian.AppendUint64(append(newSealBuffer(0), templatesVersion), t.templates)
	return append(b, ordinary.encode()[sealBytes:]...)
}

func decodeTipWithTemplates(b []byte) (tip, error) {
	const prefix = 1 + 8
	if len(b) <= prefix || b[prefix] >= partialVersion || zeros(b[1:prefix]) {
		return tip{}, tableMeta.damage(keyTip, "the value lacks the number of templates, or contains no tip")
	}
	t, err := decodeTip(b[prefix:])
	t.templates = binary.BigEndian.Uint64(b[1:])
	return t, err
}

func compressible(w state.Write) bool {
	return bytes.HasPrefix(w.Key, []byte(state.PrefixMeter)) && len(w.Value) >= s2.MinDictSize &&
		len(w.Value) <= maxCompressedBytes
}

// addTemplate stores a template for the meters among writes, and returns it. It returns nil if they are to stay plain.
func addTemplate(tx *bbolt.Tx, writes []state.Write, t *tip) (*s2.Dict, error) {
	var meters [][]byte
	for _, w := range writes {
		if compressible(w) {
			meters = append(meters, w.Value)
		}
	}
	if len(meters) < minCompressed {
		return nil, nil
	}
	b, err := tx.CreateBucketIfNotExists([]byte(tableTemplates))
	if err != nil {
		return nil, fmt.Errorf("create table %s: %w", tableTemplates, err)
	}
	template := s2.MakeDict(clone(meters[0]), nil)
	t.templates++
	return template, tableTemplates.put(b, number(t.templates), sealable(template.Bytes()))
}

// compress returns the stored form of a write, given the newest template and its number.
func compress(w state.Write, template *s2.Dict, n uint64) []byte {
	if template == nil || !compressible(w) {
		return w.Value
	}
	//nolint:staticcheck // only the encoder is deprecated, and no stored value depends on it (ADR 56).
	return append(binary.AppendUvarint([]byte{0}, n), template.Encode(nil, w.Value)...)
}

// openState checks the seal of a value in tableState, and returns the state value. The result is valid during the
// transaction.
func openState(tx *bbolt.Tx, key, sealed []byte) ([]byte, error) {
	value, err := tableState.open(key, sealed)
	if err != nil || value[0] != 0 || !bytes.HasPrefix(key, []byte(state.PrefixMeter)) {
		return value, err
	}
	n, used := binary.Uvarint(value[1:])
	template, err := tableTemplates.get(tx, number(n))
	if err != nil {
		return nil, err
	}
	if value = expand(template, value[1+max(used, 0):]); value == nil {
		return nil, tableState.damage(key, fmt.Sprintf("the value cannot be decompressed with template %d", n))
	}
	return value, nil
}

// expand decompresses an S2 block. It returns nil if the block or the template is malformed.
func expand(template, block []byte) []byte {
	dictionary := s2.NewDict(template)
	if size, err := s2.DecodedLen(block); err != nil || size == 0 || size > maxCompressedBytes || dictionary == nil {
		return nil
	}
	value, _ := dictionary.Decode(nil, block) // nil after an error
	return value
}
