package storage

import (
	"sync"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/state"
)

// hotBytes limits the size of one generation of the cached state values.
const hotBytes = 32 << 20

// Memory implements state.Remembering.
func (s *reader) Memory() *state.Memory { return s.memory }

// hot holds state values in memory: all that are in tableChanges, because reads by key do not consult that table
// (changes.go), and a cache of the values that were read to build blocks, so that a meter that measures every second
// does not cause a bbolt lookup every second. Only the committer adds values, through a Pending or a Commit, and these
// never overlap. Any other reader could put back a value that a commit has just replaced.
//
// A write updates the cache but never adds to it, because every block writes keys that are not read again. A page of
// counters is evicted when its meter has begun the next one. So the cache grows with the meters, and not with time.
type hot struct {
	mu       sync.RWMutex // guards the rest
	unmerged map[string][]byte
	values   cache.Recent[string, []byte] // weighed by hotWeight; hidden by unmerged
}

// hotWeight returns the memory that a cached value takes, including its place in a map.
func hotWeight(key string, value []byte) int { return len(key) + len(value) + 96 }

// get returns the value in memory, or nil if there is none. The caller must not modify it. If the second result is
// true, the value will soon be evicted unless it is put again.
func (h *hot) get(key []byte) (value []byte, old bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if value = h.unmerged[string(key)]; value == nil {
		value, old, _ = h.values.Peek(string(key))
	}
	return value, old
}

// put sets the value of a key that was read.
func (h *hot) put(key, value []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.values.Put(string(key), value)
}

// write adds the values that a commit made durable.
func (h *hot) write(writes []state.Write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range writes {
		h.unmerged[string(w.Key)] = w.Value
	}
}

// merged records that the state tables have the newest values of some keys. It uses only the keys of the writes.
func (h *hot) merged(writes []state.Write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range writes {
		if _, _, cached := h.values.Peek(string(w.Key)); cached {
			h.values.Put(string(w.Key), h.unmerged[string(w.Key)])
		} else if page := previousPageKey(w.Key); page != nil {
			h.values.Delete(string(page))
		}
		delete(h.unmerged, string(w.Key))
	}
}
