package meter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// Receipt is a verified receipt of one sample.
type Receipt struct {
	Counter uint64
	Sample  digest.Digest
	Text    []byte // the C2SP tlog-proof; its extra data is the measurement's record
	Path    string // the receipt's file
}

// Refused is a sample in the refused store (rule N2).
type Refused struct {
	Counter   uint64
	Sample    string        // digest of the sample
	Reason    reason.Reason // as reported by the gateway; not verified
	Detail    string
	Endpoint  string
	RefusedAt time.Time
	Path      string // the sample's file; the reason is in a JSON file next to it
}

// RefusedError is returned by Wait for a refused sample. It unwraps to a *reason.Error.
type RefusedError struct{ Refused Refused }

func (e *RefusedError) Error() string {
	by := cmp.Or(e.Refused.Endpoint, "the meter itself")
	text := fmt.Sprintf("sample %d was refused by %s: %v", e.Refused.Counter, by, e.Unwrap())
	if remedy := remedies[e.Refused.Reason]; remedy != "" {
		text += "; " + remedy
	}
	return text
}

// remedies maps each refusal that the meter itself causes to a remedy. A refused sample stays in the refused store
// and does not block later ones.
var remedies = map[reason.Reason]string{
	reason.BackDated:        "set the meter's clock",
	reason.FutureDated:      "set the meter's clock",
	reason.TimeNotMonotonic: "set the meter's clock",
	reason.Equivocation:     "make sure that only one device and one directory use the meter's key",
}

// Unwrap returns the reason as a *reason.Error.
func (e *RefusedError) Unwrap() error {
	return &reason.Error{Reason: e.Refused.Reason, Detail: e.Refused.Detail}
}

func (m *Meter) receiptPath(counter uint64) string { return m.dir.Path(outbox.ReceiptName(counter)) }

// load reads and verifies a stored receipt. The error matches fs.ErrNotExist if there is none. A file that is not a
// receipt at all is set aside, and the error then matches ErrDamaged.
func (m *Meter) load(counter uint64) (Receipt, error) {
	text, err := m.box.Receipt(counter)
	if err != nil {
		return Receipt{}, err
	}
	verified, err := m.verifier.measured(text)
	if err != nil {
		// A well-formed receipt stays: it may be from an abandoned block, or need a newer trust bundle.
		if _, malformed := receipt.Parse(text); malformed != nil {
			return Receipt{}, m.setAsideReceipt(counter, malformed)
		}
		return Receipt{}, fmt.Errorf("stored receipt %d: %w", counter, err)
	}
	s := verified.Sample
	if s.Counter != counter || s.MeterID != m.config.MeterID {
		return Receipt{}, fmt.Errorf("stored receipt %d is for counter %d of meter %s", counter, s.Counter, s.MeterID)
	}
	return Receipt{Counter: counter, Sample: s.Digest, Text: text, Path: m.receiptPath(counter)}, nil
}

func (m *Meter) setAsideReceipt(counter uint64, cause error) error {
	moveErr := m.box.SetAsideReceipt(counter)
	if errors.Is(moveErr, fs.ErrNotExist) { // the receipt was deleted, and its file reused, during the read
		return moveErr
	}
	err := errors.Join(fmt.Errorf("%w: stored receipt %d: %w", ErrDamaged, counter, cause), moveErr)
	m.alarm(Alarm{Kind: AlarmDamaged, Counter: counter, Err: err})
	return err
}

// Receipts yields the stored receipts in counter order, verifying each again. A receipt that no longer verifies is
// yielded as an error. New receipts are delivered through Config.OnReceipt. The meter's owner may move the files
// away, or limit their number with Config.MaxReceipts.
func (m *Meter) Receipts() iter.Seq2[Receipt, error] {
	return func(yield func(Receipt, error) bool) {
		items, err := m.box.Receipts()
		if err != nil {
			yield(Receipt{}, err)
			return
		}
		for _, it := range items {
			r, err := m.load(it.Counter)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if !yield(r, err) {
				return
			}
		}
	}
}

// Refused lists the refused store in order of counter.
func (m *Meter) Refused() iter.Seq2[Refused, error] {
	return func(yield func(Refused, error) bool) {
		for r, err := range m.box.Refused() {
			if !yield(m.refused(r), err) {
				return
			}
		}
	}
}

func (m *Meter) refused(r outbox.Refusal) Refused { return refusedIn(m.dir, r) }

func refusedIn(dir *outbox.Dir, r outbox.Refusal) Refused {
	return Refused{
		Counter: r.Counter, Sample: r.Sample, Reason: reason.Reason(r.Reason), Detail: r.Detail,
		Endpoint: r.Endpoint, RefusedAt: time.UnixMilli(r.RefusedAtUnixMilli),
		Path: dir.Path(outbox.RefusedName(r.Counter)),
	}
}

func (m *Meter) refusedAlarm(r outbox.Refusal) Alarm {
	return Alarm{Kind: AlarmRefused, Counter: r.Counter, Endpoint: r.Endpoint, Err: &RefusedError{Refused: m.refused(r)}}
}

// RetryRefused puts a refused sample back into the queue.
func (m *Meter) RetryRefused(counter uint64) error {
	m.recording.Lock()
	defer m.recording.Unlock()
	if m.closed {
		return ErrClosed
	}
	it, err := m.box.Retry(counter)
	if err != nil {
		return err
	}
	m.schedule.add(it.Counter, it.Size)
	return nil
}

// Wait waits for a sample's answer, and returns its receipt or a *RefusedError. If the capture was re-signed
// (place.go, recovery.go), the receipt is for its new counter. Other errors are ErrDamaged, ErrUnknownTicket and
// ctx.Err(). The context's error is combined with a *GatewayError if the gateway refuses the meter or cannot be
// reached. The error is also ErrUnknownTicket if Config.MaxReceipts deleted the receipt before the call.
func (m *Meter) Wait(ctx context.Context, t Ticket) (Receipt, error) {
	done := m.awaited.add(t.Counter)
	defer done()
	if gone := m.schedule.gone(t.Counter); gone != nil {
		select {
		case <-gone:
		case <-ctx.Done():
			return Receipt{}, fmt.Errorf("sample %d has no answer: %w", t.Counter, m.sender.without(ctx.Err()))
		}
	}
	if next, ok := m.replacementOf(t); ok {
		return m.Wait(ctx, next)
	}
	r, err := m.load(t.Counter)
	if err == nil && r.Sample != t.Sample {
		return Receipt{}, fmt.Errorf("%w: counter %d is sample %s, but the ticket is for %s", ErrUnknownTicket, t.Counter,
			r.Sample.Short(), t.Sample.Short())
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return r, err
	}
	refusal, err := m.box.Refusal(t.Counter)
	if err == nil {
		return Receipt{}, &RefusedError{Refused: m.refused(refusal)}
	}
	return Receipt{}, fmt.Errorf("%w: counter %d: %w", ErrUnknownTicket, t.Counter, err)
}

// replacementOf returns the ticket of the sample that replaces t's, if the capture was signed again. A replacement
// after a recovery is stored with the old sample, so it is also found after a restart.
func (m *Meter) replacementOf(t Ticket) (Ticket, bool) {
	if next, ok := m.renewed.Load(t.Sample); ok {
		return next.(Ticket), true //nolint:errcheck // the map holds only Tickets.
	}
	refusal, err := m.box.Refusal(t.Counter)
	if err != nil || refusal.Sample != t.Sample.String() || refusal.NewCounter <= t.Counter {
		return Ticket{}, false
	}
	sample, err := digest.Parse(refusal.NewSample)
	return Ticket{Counter: refusal.NewCounter, Sample: sample}, err == nil
}
