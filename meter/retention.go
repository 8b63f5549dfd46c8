package meter

import (
	"errors"
	"io/fs"
	"slices"
	"sync"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// awaited counts the calls of Wait for each counter, so that Config.MaxReceipts does not delete their receipts.
type awaited struct {
	mu    sync.Mutex
	calls map[uint64]int
}

// add protects a counter's receipt until done is called.
func (a *awaited) add(counter uint64) (done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.calls == nil {
		a.calls = make(map[uint64]int)
	}
	a.calls[counter]++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.calls[counter]--
		if a.calls[counter] == 0 {
			delete(a.calls, counter)
		}
	}
}

func (a *awaited) has(counter uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.calls[counter] > 0
}

// pruneReceipts applies Config.MaxReceipts.
func (m *Meter) pruneReceipts() {
	if err := m.box.Prune(m.retention); err != nil {
		m.alarm(Alarm{Kind: AlarmStorage, Err: err})
	}
}

// retention decides on a receipt that exceeds Config.MaxReceipts. After a recovery, a receipt that no longer verifies
// may be the only evidence of a measurement in an abandoned block, so it is kept.
func (m *Meter) retention(counter uint64) outbox.Retention {
	if m.awaited.has(counter) {
		return outbox.Postpone
	}
	isRecovery := func(c governance.Configuration) bool { return c.Message.GetRecovery() != nil }
	history := m.network.history.Load()
	if history == nil || !slices.ContainsFunc(history.Configurations, isRecovery) {
		return outbox.Delete
	}
	if _, err := m.load(counter); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return outbox.Exempt
	}
	return outbox.Delete
}
