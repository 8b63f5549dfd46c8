// Package cache keeps in memory what was used lately, within a bound.
//
// Source: rule B4 (a cache may only hold what doing the work again would give).
//
// Invariants:
//   - There are two generations. What would make the young one weigh more than the limit begins
//     another: the young one becomes the old one, and what was old is forgotten. So at most twice
//     the limit is kept, and an entry is forgotten only when it was not used for a whole generation.
//   - A value that was put hides each earlier one under its key.
package cache

import "iter"

// Recent is a map that forgets what was not used for long. Whoever shares one locks it; Peek,
// Len and Weight change nothing. The zero value is ready, and forgets by Turn alone.
type Recent[K comparable, V any] struct {
	Limit int                      // weight of a generation; 0 for none: then only Turn forgets
	Weigh func(key K, value V) int // always the same for an entry; nil: 1

	young, old map[K]V
	weight     int // of young
}

// Peek finds a value. An old one is forgotten with the next turn unless Get or Put renews it.
func (m *Recent[K, V]) Peek(key K) (value V, old, ok bool) {
	if value, ok = m.young[key]; ok {
		return value, false, true
	}
	value, ok = m.old[key]
	return value, ok, ok
}

// Get finds a value, which is then young.
func (m *Recent[K, V]) Get(key K) (value V, ok bool) {
	value, old, ok := m.Peek(key)
	if old {
		delete(m.old, key)
		m.Put(key, value)
	}
	return value, ok
}

// Put sets a value and tells whether the young generation did not have the key. What weighs more
// than the limit is not kept.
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

// Delete forgets a key.
func (m *Recent[K, V]) Delete(key K) {
	if value, ok := m.young[key]; ok {
		m.weight -= m.weigh(key, value)
		delete(m.young, key)
	}
	delete(m.old, key)
}

// Turn begins a generation if the young one weighs at least so much.
func (m *Recent[K, V]) Turn(weight int) {
	if m.weight >= weight {
		m.old, m.young, m.weight = m.young, make(map[K]V, len(m.young)), 0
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

// Len is the number of entries; one that was put while an old one was there counts twice.
func (m *Recent[K, V]) Len() int { return len(m.young) + len(m.old) }

// Weight is what the young entries weigh.
func (m *Recent[K, V]) Weight() int { return m.weight }

func (m *Recent[K, V]) weigh(key K, value V) int {
	if m.Weigh == nil {
		return 1
	}
	return m.Weigh(key, value)
}
