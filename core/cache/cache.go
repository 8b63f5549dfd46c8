// Package cache implements a bounded in-memory cache of recently used values.
//
// Source: rule B4 (a cache may hold only results that recomputation would give).
//
// Invariants:
//   - There are two generations, young and old. When an entry would take the young generation's weight over the
//     limit, the old generation is evicted and the young one becomes old. So the cache holds at most twice the
//     limit, and evicts an entry only after it was unused for a whole generation.
//   - A new value hides all earlier values under its key.
package cache

import "iter"

// Recent is a map that evicts entries that have not been used recently. Concurrent callers must lock it; Peek, Len
// and Weight only read. The zero value is ready to use, and evicts only when Turn is called.
type Recent[K comparable, V any] struct {
	Limit int                      // maximum weight of a generation; if 0, only Turn evicts
	Weigh func(key K, value V) int // must be constant for an entry; nil means weight 1

	young, old map[K]V
	weight     int // total weight of the young generation
}

// Peek returns a value without moving it to the young generation. A value in the old generation is evicted when the
// next generation starts, unless Get or Put moves it first.
func (m *Recent[K, V]) Peek(key K) (value V, old, ok bool) {
	if value, ok = m.young[key]; ok {
		return value, false, true
	}
	value, ok = m.old[key]
	return value, ok, ok
}

// Get returns a value and moves it to the young generation.
func (m *Recent[K, V]) Get(key K) (value V, ok bool) {
	value, old, ok := m.Peek(key)
	if old {
		delete(m.old, key)
		m.Put(key, value)
	}
	return value, ok
}

// Put sets a value and reports whether the key is new to the young generation. It does not store an entry that
// weighs more than the limit.
func (m *Recent[K, V]) Put(key K, value V) (added bool) {
	weight := m.weigh(key, value)
	switch {
	case m.Limit == 0:
	case weight > m.Limit:
		m.Delete(key)
		return false
	case m.weight+weight > m.Limit:
		m.Turn(0)
	}
	if m.young == nil {
		m.young = make(map[K]V)
	}
	before, had := m.young[key]
	if had {
		m.weight -= m.weigh(key, before)
	}
	m.young[key] = value
	m.weight += weight
	return !had
}

// Delete removes a key.
func (m *Recent[K, V]) Delete(key K) {
	if value, ok := m.young[key]; ok {
		m.weight -= m.weigh(key, value)
		delete(m.young, key)
	}
	delete(m.old, key)
}

// Turn starts a new generation if the young one has at least the given weight.
func (m *Recent[K, V]) Turn(weight int) {
	if m.weight >= weight {
		m.old = m.young
		m.young = make(map[K]V, len(m.young))
		m.weight = 0
	}
}

// All yields every entry once, in no particular order.
func (m *Recent[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for key, value := range m.young {
			if !yield(key, value) {
				return
			}
		}
		for key, value := range m.old {
			if _, hidden := m.young[key]; !hidden && !yield(key, value) {
				return
			}
		}
	}
}

// Len returns the number of entries. A key that is in both generations counts twice.
func (m *Recent[K, V]) Len() int { return len(m.young) + len(m.old) }

// Weight returns the total weight of the young generation.
func (m *Recent[K, V]) Weight() int { return m.weight }

func (m *Recent[K, V]) weigh(key K, value V) int {
	if m.Weigh == nil {
		return 1
	}
	return m.Weigh(key, value)
}
