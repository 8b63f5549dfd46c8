package state

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/wire"
)

// reader wraps a view with decoded values and, in a block, with the block's writes so far. It keeps every value
// that it reads, so each key is read and decoded once. A reader returned by lookup keeps nothing and must not be
// written to.
type reader struct {
	view   View
	memory *Memory // the view's cache; may be nil
	cells  map[string]*cell
	dirty  []*cell // written cells, in order of first write
	// founding is set for the genesis block.
	founding bool
	// meters caches the meters read so far, including this block's writes.
	meters map[string]*Enrolled
	// approved caches parsed approvals. An entry is valid while its state value is unchanged.
	approved map[digest.Digest]*approved
}

// cell is one state value, decoded or raw. The flag (present) is false if the key has no value. A write replaces the
// message and never modifies it in place.
type cell struct {
	key     string
	present bool
	dirty   bool
	message proto.Message
	raw     []byte
}

func newReader(view View) *reader {
	r := lookup(view)
	r.cells = make(map[string]*cell)
	r.meters = make(map[string]*Enrolled)
	r.approved = make(map[digest.Digest]*approved)
	return r
}

// lookup returns a reader for a single read.
func lookup(view View) *reader {
	r := &reader{view: view}
	if v, ok := view.(Remembering); ok {
		r.memory = v.Memory()
	}
	return r
}

// offline reports whether the reader has no ledger, as in Parties.
func (r *reader) offline() bool {
	_, empty := r.view.(nothing)
	return empty && !r.founding
}

// note caches a cell that was read.
func (r *reader) note(c *cell) {
	if r.cells != nil {
		r.cells[c.key] = c
	}
}

func (c *cell) encode() ([]byte, error) {
	if c.message == nil {
		return c.raw, nil
	}
	return wire.Encode(c.message) // must be canonical, because the header covers it
}

// raw reads a value that is not a message. It returns nil if there is none.
func (r *reader) raw(key string) ([]byte, error) {
	c, ok := r.cells[key]
	if !ok {
		value, err := fetch(r.view, key)
		if err != nil {
			return nil, err
		}
		c = &cell{key: key, present: value != nil, raw: value}
		r.note(c)
	}
	return c.raw, nil
}

func (r *reader) putRaw(key string, value []byte) { r.put(key, nil, value) }

func (r *reader) putMessage(key string, m proto.Message) { r.put(key, m, nil) }

func (r *reader) put(key string, m proto.Message, raw []byte) {
	c := r.cells[key]
	if c == nil {
		c = &cell{key: key}
		r.cells[key] = c
	}
	if !c.dirty {
		r.dirty = append(r.dirty, c)
	}
	c.present = true
	c.dirty = true
	c.message = m
	c.raw = raw
}

// read returns a decoded value from the view, or the zero T if there is none. The caller must not modify it.
func read[T any](r *reader, key string, decode func(value []byte) (T, error)) (what T, err error) {
	value, err := fetch(r.view, key)
	if err != nil || value == nil {
		return what, err
	}
	if what, err = once(r.memory, key, value, func() (T, error) { return decode(value) }); err != nil {
		return what, corrupt("%q: %w", key, err)
	}
	return what, nil
}

// message reads a value of message type M, or returns nil if there is none. The caller must not modify it.
func message[T any, M interface {
	*T
	proto.Message
}](r *reader, key string) (M, error) {
	c, ok := r.cells[key]
	if !ok {
		m, err := read(r, key, func(value []byte) (M, error) {
			m := M(new(T))
			return m, proto.Unmarshal(value, m)
		})
		if err != nil {
			return nil, err
		}
		c = (&cell{key: key, present: m != nil})
		if m != nil {
			c.message = m
		}
		r.note(c)
	}
	if !c.present {
		return nil, nil
	}
	m, ok := c.message.(M)
	if !ok {
		return nil, corrupt("%q holds a %T", key, c.message)
	}
	return m, nil
}

// index reads an 8-byte index; ok is false when there is none.
func (r *reader) index(key string) (index uint64, ok bool, err error) {
	value, err := r.raw(key)
	if err != nil || value == nil {
		return 0, false, err
	}
	index, err = decodeIndex(key, value)
	return index, err == nil, err
}

func decodeIndex(key string, value []byte) (uint64, error) {
	if len(value) != 8 {
		return 0, corrupt("%q has %d bytes, want an index of 8", key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}

func setKey(set digest.Digest) string       { return PrefixSet + string(set[:]) }
func tlsKey(spki []byte) string             { return PrefixTLS + string(spki) }
func evidenceOwnerKey(key []byte) string    { return PrefixOwner + string(key) }
func reportKey(report digest.Digest) string { return PrefixReport + string(report[:]) }

func expiryKey(sequence uint64) string { return numbered(PrefixExpiry, sequence) }

func givenUpKey(meter string, first uint64) string { return numbered(PrefixGivenUp+meter, first) }

func equivocalKey(meter string, counter uint64) string {
	return numbered(PrefixEquivocal+meter, counter)
}

func numbered(prefix string, n uint64) string {
	return string(binary.BigEndian.AppendUint64(append([]byte(prefix), 0), n))
}

func encodeIndex(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }
