package charging

import (
	"errors"
	"fmt"
	"slices"
)

const (
	maxDepth        = 64      // deeper objects and elements share the scope at this depth
	maxPending      = 4096    // limit on items that wait for a key later in their container
	maxPendingBytes = 8 << 20 // limit on the total size of their payloads
	maxCachedKeys   = 4096
)

var errSeveralKeys = errors.New("several different public keys came with the record")

// A keySlot is the key found in a scope, or the reason why there is no usable one.
type keySlot struct {
	key   *Key
	fault error
}

func (k *keySlot) empty() bool { return k.key == nil && k.fault == nil }

func (k *keySlot) add(other keySlot) {
	switch {
	case other.empty() || errors.Is(k.fault, errSeveralKeys):
	case k.key == nil:
		*k = other
	case other.key != nil && other.key != k.key && !k.key.same(other.key):
		*k = keySlot{fault: errSeveralKeys}
	}
}

type scopeKind int

const (
	lineScope scopeKind = iota
	objectScope
	arrayScope
	elementScope
	valueScope // the <value> element of the transparency software
)

// A scope is a line, a JSON object or array, or an XML element.
type scope struct {
	keySlot

	kind  scopeKind
	first int // the number of items found before it opened
}

// A collector pairs records with keys. A key may follow its records, so items wait until their outermost scope closes.
type collector struct {
	yield   func(Item) bool
	stopped bool

	scopes   []scope // scopes[0] is the line
	overflow int     // open scopes beyond maxDepth
	pending  []Item
	bytes    int // total size of the pending payloads
	count    int // number of items found so far

	resume     Position
	unfinished bool
	loose      keySlot // keys on lines without a record
	keys       map[string]keySlot

	values, value int // <value> elements so far; the number of the open one, or 0
	before        int // value of count when the open <value> began
}

func newCollector(from Position, yield func(Item) bool) *collector {
	return &collector{yield: yield, resume: from, scopes: []scope{{}}, keys: map[string]keySlot{}}
}

func (c *collector) top() *scope { return &c.scopes[len(c.scopes)-1] }

func (c *collector) open(kind scopeKind) {
	if len(c.scopes) == maxDepth {
		c.overflow++
		return
	}
	if kind == valueScope {
		c.values++
		c.value = c.values
		c.before = c.count
	}
	c.scopes = append(c.scopes, scope{kind: kind, first: c.count})
}

// close ends the innermost scope. A key in a scope without records, as in {"meter": {"publicKey": …}}, moves to the
// enclosing scope, unless that is a list of unrelated entries.
func (c *collector) close() {
	if c.overflow > 0 {
		c.overflow--
		return
	}
	s := *c.top()
	c.scopes = c.scopes[:len(c.scopes)-1]
	c.assign(s, c.pending)
	if s.kind == valueScope {
		c.value = 0
	} else if s.first == c.count && c.top().kind != arrayScope {
		c.top().add(s.keySlot)
	}
}

// closeTo ends scopes until depth of them are left.
func (c *collector) closeTo(depth int) {
	for len(c.scopes) > depth {
		c.overflow = 0
		c.close()
	}
}

// assign gives a scope's key to those of its records that have none. items is a prefix of c.pending.
func (c *collector) assign(s scope, items []Item) {
	if s.empty() {
		return
	}
	released := c.count - len(c.pending)
	firstInScope := max(s.first-released, 0) // an index into c.pending
	for _, item := range items[min(firstInScope, len(items)):] {
		if r := item.Record; r != nil && r.Key == nil && r.KeyFault == nil {
			r.Key = s.key
			r.KeyFault = s.fault
		}
	}
}

// add queues a record or a fault. Consecutive signs of one foreign format count once.
func (c *collector) add(at Position, r *Record, err error) {
	if c.repeatsFormatError(err) {
		return
	}
	c.count++
	item := Item{Record: r, Err: err, At: at, Place: fmt.Sprintf("record %d", c.count)}
	if c.value > 0 {
		item.Place = fmt.Sprintf("value %d, record %d", c.value, c.count-c.before)
	}
	if r != nil {
		r.Place = item.Place
		c.bytes += len(r.Payload)
	}
	c.pending = append(c.pending, item)
	if len(c.pending) > maxPending || c.bytes > maxPendingBytes {
		c.release((len(c.pending)+1)/2, c.resume)
	}
}

// repeatsFormatError reports whether err names the same foreign format as the last pending item. The first item of a
// <value> element repeats nothing.
func (c *collector) repeatsFormatError(err error) bool {
	firstOfValue := c.value != 0 && c.count <= c.before
	if len(c.pending) == 0 || firstOfValue {
		return false
	}
	var this, last *FormatError
	return errors.As(err, &this) && errors.As(c.pending[len(c.pending)-1].Err, &last) && *this == *last
}

// release yields the n oldest items with the keys known so far. The last item gets next as its Resume.
func (c *collector) release(n int, next Position) {
	for _, s := range slices.Backward(c.scopes) {
		c.assign(s, c.pending[:n])
	}
	for i, item := range c.pending[:n] {
		item.Resume = c.resume
		item.Unfinished = c.unfinished
		if i == n-1 {
			item.Resume = next
		}
		if item.Record != nil {
			c.bytes -= len(item.Record.Payload)
		}
		if !c.stopped {
			c.stopped = !c.yield(item)
		}
	}
	c.pending = slices.Delete(c.pending, 0, n)
}

// endLine closes all scopes and yields their items. The following line begins at next.
func (c *collector) endLine(next Position) {
	c.closeTo(1)
	if c.unfinished {
		next = c.resume
	}
	if c.top().first == c.count {
		c.loose.add(keySlot{key: c.top().key})
	}
	c.release(len(c.pending), next)
	c.scopes[0] = scope{first: c.count}
	c.resume = next
}

// parseKey is ParseKey with a cache, because a log repeats the same keys.
func (c *collector) parseKey(text []byte) keySlot {
	slot, ok := c.keys[string(text)]
	if ok {
		return slot
	}
	slot.key, slot.fault = ParseKey(text)
	if len(c.keys) == maxCachedKeys {
		clear(c.keys)
	}
	if len(text) <= maxKeyBytes {
		c.keys[string(text)] = slot
	}
	return slot
}
