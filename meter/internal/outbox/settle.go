package outbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// Settlement is a verified receipt of one sample of the queue.
type Settlement struct {
	Counter uint64
	Receipt []byte
}

// Refusal is the stored reason why a sample was permanently refused.
type Refusal struct {
	Counter            uint64 `json:"counter"`
	Sample             string `json:"sample"` // digest of the sample
	Reason             string `json:"reason"`
	Detail             string `json:"detail,omitempty"`
	Endpoint           string `json:"endpoint"` // the gateway that refused it
	RefusedAtUnixMilli int64  `json:"refused_at_unix_milli"`

	// The sample that replaces this one, if the meter has signed the capture again.
	NewCounter uint64 `json:"new_counter,omitempty"`
	NewSample  string `json:"new_sample,omitempty"` // its digest
}

// Read returns a sample from the queue. If its file is damaged, Read moves it to damaged/ so that it blocks
// nothing. The error then matches ErrDamaged, and is joined with any error from the move.
func (o *Outbox) Read(counter uint64) (*Entry, error) {
	if !o.Has(counter) {
		return nil, fmt.Errorf("%w: counter %d", ErrNotPending, counter)
	}
	b, err := o.files.Read(queueName(counter))
	if errors.Is(err, fs.ErrNotExist) && o.left(counter) {
		return nil, fmt.Errorf("%w: counter %d is no longer queued", ErrNotPending, counter)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read sample %d: %w", counter, err)
	}
	var e *Entry
	if err == nil {
		e, err = parseEntry(b)
	}
	if err == nil && e.Sample.Counter != counter {
		err = fmt.Errorf("the file of counter %d holds %d", counter, e.Sample.Counter)
	}
	if err == nil {
		return e, nil
	}
	moveErr := o.setAside(counter)
	if errors.Is(moveErr, ErrNotPending) { // the sample was released, and its file reused, during the read
		return nil, moveErr
	}
	return nil, errors.Join(fmt.Errorf("%w: sample %d: %w", ErrDamaged, counter, err), moveErr)
}

// The method reports whether a sample has left the queue although the move was reported as failed. If so, it
// updates the index.
func (o *Outbox) left(counter uint64) bool {
	o.settling.Lock()
	defer o.settling.Unlock()
	if !o.Has(counter) {
		return true
	}
	if _, err := o.files.Read(ReceiptName(counter)); err == nil {
		o.forget(counter, func() { o.countReceipt(counter) })
		return true
	}
	if _, err := o.files.Read(RefusedName(counter)); err == nil {
		o.forget(counter, func() { o.refused++ })
		return true
	}
	return false
}

// Settle stores receipts and removes their samples from the queue. It skips samples that are not queued. After an
// error, the caller should resend the samples for which Has still returns true. Resending them yields the same
// receipts.
func (o *Outbox) Settle(batch []Settlement) error {
	o.settling.Lock()
	defer o.settling.Unlock()
	batch = slices.DeleteFunc(slices.Clone(batch), func(s Settlement) bool { return !o.Has(s.Counter) })
	for len(batch) > 0 {
		stored, err := o.storeReceipts(batch)
		if err != nil {
			return MarkFull(err)
		}
		for _, s := range batch[:stored] {
			if err := o.release(s.Counter); err != nil {
				return err
			}
		}
		batch = batch[stored:]
	}
	return nil
}

// storeReceipts durably stores the first receipts of a batch, and returns their number. On a full disk it stops early,
// so that the released samples can make room for the rest.
func (o *Outbox) storeReceipts(batch []Settlement) (stored int, err error) {
	for _, s := range batch {
		name := ReceiptName(s.Counter)
		placeErr := o.place(name, s.Receipt)
		if stored > 0 && portable.IsDiskFull(placeErr) {
			break
		}
		if err := o.reserve.rescue(placeErr, forRelease, name, s.Receipt); err != nil {
			return 0, fmt.Errorf("store receipt of sample %d: %w", s.Counter, err)
		}
		stored++
		if placeErr != nil {
			break
		}
	}
	if err := o.files.SyncDir("receipts"); err != nil { // once for all
		return 0, fmt.Errorf("store receipts: %w", err)
	}
	return stored, nil
}

// release removes a sample whose receipt is durable. If the file reappears after a crash, the sample is merely sent
// again.
func (o *Outbox) release(counter uint64) error {
	if err := o.keepHead(forRelease, counter); err != nil {
		return err
	}
	if err := o.reserve.release(queueName(counter)); err != nil {
		return fmt.Errorf("release sample %d: %w", counter, err)
	}
	o.forget(counter, func() { o.countReceipt(counter) })
	return nil
}

// Refuse moves a sample to the refused store (rule N2). After an error it is
// still in the queue.
func (o *Outbox) Refuse(r Refusal) error {
	o.settling.Lock()
	defer o.settling.Unlock()
	if !o.Has(r.Counter) {
		return fmt.Errorf("%w: counter %d", ErrNotPending, r.Counter)
	}
	why, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := o.replace(forOther, reasonName(r.Counter), append(why, '\n')); err != nil {
		return fmt.Errorf("store refusal of sample %d: %w", r.Counter, err)
	}
	if err := o.keepHead(forHead, r.Counter); err != nil {
		return err
	}
	if err := move(o.files, queueName(r.Counter), RefusedName(r.Counter)); err != nil {
		return fmt.Errorf("move sample %d to the refused store: %w", r.Counter, err)
	}
	o.forget(r.Counter, func() { o.refused++ })
	return nil
}

// Retry puts a refused sample back into the queue. Use it if the cause of the refusal is gone or the gateway lied.
func (o *Outbox) Retry(counter uint64) (Item, error) {
	o.settling.Lock()
	defer o.settling.Unlock()
	b, err := o.files.Read(RefusedName(counter))
	if err != nil {
		return Item{}, fmt.Errorf("refused sample %d: %w", counter, err)
	}
	if err := move(o.files, RefusedName(counter), queueName(counter)); err != nil {
		return Item{}, fmt.Errorf("queue sample %d again: %w", counter, err)
	}
	// Remove the old reason. A failure is harmless: nothing reads the reason without its sample.
	_ = o.files.Remove(reasonName(counter))
	item := Item{Counter: counter, Size: int64(len(b))}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue[counter] = item.Size
	o.bytes += item.Size
	o.refused--
	return item, nil
}

// setAside moves a damaged file out of the way.
func (o *Outbox) setAside(counter uint64) error {
	o.settling.Lock()
	defer o.settling.Unlock()
	if !o.Has(counter) {
		return fmt.Errorf("%w: counter %d is no longer queued", ErrNotPending, counter)
	}
	if err := o.keepHead(forHead, counter); err != nil {
		return err
	}
	err := move(o.files, queueName(counter), damagedName(counter))
	if errors.Is(err, fs.ErrNotExist) {
		err = o.markMissing(counter)
	}
	if err != nil {
		return fmt.Errorf("move sample %d to the damaged store: %w", counter, err)
	}
	o.forget(counter, func() {})
	return nil
}

// keepHead stores the chain's newest link durably outside the queue, if that link is the sample about to leave. The
// caller holds o.settling.
func (o *Outbox) keepHead(p priority, counter uint64) error {
	o.mu.Lock()
	isHead, stem := o.head.Counter == counter, o.headStem
	o.mu.Unlock()
	if !isHead {
		return nil
	}
	if stem == nil {
		o.adding.Lock()
		defer o.adding.Unlock()
		return o.saveHead(p)
	}
	if err := o.replace(p, headName, stem); err != nil {
		return fmt.Errorf("store the chain's head %d: %w", counter, err)
	}
	return nil
}

// Has reports whether the sample is in the queue.
func (o *Outbox) Has(counter uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, ok := o.queue[counter]
	return ok
}

// forget removes a sample from the index and calls count to update the total for the sample's new location.
func (o *Outbox) forget(counter uint64, count func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bytes -= o.queue[counter]
	delete(o.queue, counter)
	count()
}

// Refused yields the refused samples in order of counter. A sample whose reason
// cannot be read because of an I/O error is yielded with that error.
func (o *Outbox) Refused() iter.Seq2[Refusal, error] {
	return func(yield func(Refusal, error) bool) {
		items, err := list(o.files, "refused", ".sample")
		if err != nil {
			yield(Refusal{}, err)
			return
		}
		for _, item := range items {
			if r, err := o.Refusal(item.Counter); !yield(r, err) {
				return
			}
		}
	}
}

// Refusal returns why a sample is in the refused store. The error matches fs.ErrNotExist if it is not there. If the
// file with the reason is damaged or missing, Reason is empty and Detail says so.
func (o *Outbox) Refusal(counter uint64) (Refusal, error) {
	b, err := o.files.Read(reasonName(counter))
	if ignoreNotExist(err) != nil {
		return Refusal{Counter: counter}, err
	}
	var r Refusal
	if json.Unmarshal(b, &r) == nil && r.Counter == counter {
		return r, nil
	}

	r = Refusal{Counter: counter}
	if b, err = o.files.Read(RefusedName(counter)); err != nil {
		return r, err
	}
	if e, _, err := parseStem(b); err == nil {
		r.Sample = e.Sample.Digest.String()
	}
	r.Detail = "the reason is unknown, because " + reasonName(counter) + " is damaged or missing"
	return r, nil
}

// RefusedEntry returns a refused sample.
func (o *Outbox) RefusedEntry(counter uint64) (*Entry, error) {
	b, err := o.files.Read(RefusedName(counter))
	if err != nil {
		return nil, err
	}
	e, err := parseEntry(b)
	if err != nil {
		return nil, fmt.Errorf("%w: refused sample %d: %w", ErrDamaged, counter, err)
	}
	return e, nil
}
