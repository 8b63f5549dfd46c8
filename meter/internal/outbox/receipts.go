package outbox

import (
	"fmt"
	"slices"
)

// Receipt returns a stored receipt. The error matches fs.ErrNotExist if there is none.
func (o *Outbox) Receipt(counter uint64) ([]byte, error) { return o.files.Read(ReceiptName(counter)) }

// Receipts lists the receipts in counter order. Each item's Size is that of the receipt.
func (o *Outbox) Receipts() ([]Item, error) { return list(o.files, "receipts", ".receipt") }

// countReceipt adds a stored receipt to the index. The caller holds o.mu.
func (o *Outbox) countReceipt(counter uint64) {
	if o.maxReceipts > 0 {
		at, counted := slices.BinarySearch(o.bounded, counter)
		if counted {
			return
		}
		o.bounded = slices.Insert(o.bounded, at, counter)
	}
	o.receipts++
}

// SetAsideReceipt moves a damaged receipt to damaged/. The error matches fs.ErrNotExist if there is no such receipt.
// The receipt stays in place while the link is lost, because its name shows that its counter was used.
func (o *Outbox) SetAsideReceipt(counter uint64) error {
	if o.linkLost() {
		return nil
	}
	o.settling.Lock()
	defer o.settling.Unlock()
	if _, err := o.Receipt(counter); err != nil {
		return err
	}
	if err := o.keepHead(forHead, counter); err != nil {
		return err
	}
	if err := move(o.files, ReceiptName(counter), "damaged/"+fileName(counter, ".receipt")); err != nil {
		return fmt.Errorf("move receipt %d to the damaged store: %w", counter, err)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if _, queued := o.queue[counter]; !queued {
		o.receipts--
	}
	o.bounded = slices.DeleteFunc(o.bounded, func(c uint64) bool { return c == counter })
	return nil
}

// Retention is a decision on a receipt that exceeds Options.MaxReceipts.
type Retention int

// The decisions.
const (
	Delete   Retention = iota
	Postpone           // the next Prune asks again
	Exempt             // the receipt stays, and does not count against the limit until the next Open
)

// Prune deletes the receipts that are not among the Options.MaxReceipts with the highest counters, as far as decide
// allows. It deletes none while the link is lost.
func (o *Outbox) Prune(decide func(counter uint64) Retention) error {
	if o.maxReceipts == 0 || o.linkLost() {
		return nil
	}
	o.mu.Lock()
	surplus := slices.Clone(o.bounded[:max(0, len(o.bounded)-o.maxReceipts)])
	o.mu.Unlock()

	for _, counter := range surplus {
		retention := decide(counter)
		if retention == Postpone {
			continue
		}
		if retention == Delete {
			if err := o.reserve.release(ReceiptName(counter)); err != nil {
				return fmt.Errorf("delete receipt %d: %w", counter, err)
			}
		}
		o.unbound(counter, retention == Delete)
	}
	return nil
}

// unbound removes a receipt from those that count against the limit. The receipt is usually the first, so the function
// moves the elements before it.
func (o *Outbox) unbound(counter uint64, deleted bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at, counted := slices.BinarySearch(o.bounded, counter)
	if !counted {
		return
	}
	copy(o.bounded[1:], o.bounded[:at])
	o.bounded = o.bounded[1:]
	if deleted {
		o.receipts--
	}
}
