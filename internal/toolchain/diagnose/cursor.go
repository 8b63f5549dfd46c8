package diagnose

import (
	"encoding/binary"
	"iter"
)

// maxEntries bounds each list that is read from a refused module. The rest of a longer list's section is ignored.
const maxEntries = 1 << 18

// A cursor reads the values of one part of a module that may be damaged. After a failure, every read returns zero.
type cursor struct {
	data   []byte // the module, up to the end of the part
	pos    int
	failed bool
}

func (c *cursor) more() bool { return !c.failed && c.pos < len(c.data) }

// rest returns the bytes that have not been read.
func (c *cursor) rest() []byte { return c.data[c.pos:] }

func (c *cursor) skip(count int) {
	if count > len(c.rest()) {
		c.failed = true
	}
	if !c.failed {
		c.pos += count
	}
}

func (c *cursor) byte() byte {
	c.skip(1)
	if c.failed {
		return 0
	}
	return c.data[c.pos-1]
}

// number returns an unsigned LEB128 integer of 31 bits, which fits an int on every platform.
func (c *cursor) number() int {
	value, size := binary.Uvarint(c.rest())
	if size <= 0 || value>>31 != 0 {
		c.failed = true
	}
	if c.failed {
		return 0
	}
	c.pos += size
	return int(value)
}

// skipInteger skips a signed or unsigned LEB128 integer.
func (c *cursor) skipInteger() {
	for c.byte()&0x80 != 0 {
		continue
	}
}

// part returns a cursor for bytes that are preceded by their length, and skips them.
func (c *cursor) part() cursor {
	size := c.number()
	start := c.pos
	c.skip(size)
	return cursor{data: c.data[:c.pos], pos: start, failed: c.failed}
}

// sized returns bytes that are preceded by their length.
func (c *cursor) sized() []byte {
	content := c.part()
	return content.rest()
}

// entries reads the length of a list, and yields the index of each entry until a read fails.
func (c *cursor) entries() iter.Seq[int] {
	return func(yield func(int) bool) {
		count := c.number()
		if count > maxEntries {
			c.failed = true
		}
		for index := 0; index < count && !c.failed; index++ {
			if !yield(index) {
				return
			}
		}
	}
}

// subsection returns the first subsection with the given id. It is empty if there is none.
func (c *cursor) subsection(id byte) cursor {
	for c.more() {
		found := c.byte()
		content := c.part()
		if found == id {
			return content
		}
	}
	return cursor{}
}

// at returns the item with the given index, or the zero value if there is none.
func at[T any](items []T, index int) T {
	if index < len(items) {
		return items[index]
	}
	var zero T
	return zero
}
