package meter

import (
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// A directory restored from a backup, or a lost outbox, would make a meter reuse its counters, and the ledger
// permanently records each reuse as an equivocation (rule S3). So a session sends nothing until its gateway has
// reported the meter's position on the ledger, with proofs that verify under the trust bundle:
//
//   - The ledger's samples are certified, so a gateway cannot make a meter skip counters that it never signed. A
//     gateway can withhold the newest samples. A meter that has also lost them then reuses their counters until
//     another gateway reports them. Known hole: nothing proves that the ledger has no newer sample.
//   - Pending samples are compared with the ledger. If a counter is already taken, the captures from that counter
//     on are re-signed after the ledger's newest sample. Their old signatures, which never left the meter, are
//     deleted.
//   - A gateway that does not support the query is used anyway, without this check.

// resumeChain makes the chain continue after the newest link on the ledger, which is its first argument. The callback
// returns the digest that the ledger has for a counter, or zero if the ledger has no such counter. After an error, the
// whole query must be repeated.
func (m *Meter) resumeChain(newest outbox.Head, endpoint string,
	at func(counter uint64) (digest.Digest, error)) error {
	for {
		head := m.head()
		taken, err := m.firstTaken(newest, head, at) // this calls the gateway, so m.recording is not held
		if err != nil {
			return err
		}
		if done, err := m.resumeChainFrom(newest, head, taken, endpoint); done || err != nil {
			return err
		}
	}
}

// resumeChainFrom does the work of resumeChain. It returns false if a capture was recorded after the given head was
// read. It re-signs the pending samples whose counter is at least the given counter (taken). A crash at any point is
// safe: the next run finds the withdrawn captures, and sends nothing until they are signed.
func (m *Meter) resumeChainFrom(newest, head outbox.Head, taken uint64, endpoint string) (done bool, err error) {
	m.recording.Lock()
	defer m.unlockAndAlarm()
	if m.closed || m.head() != head {
		return m.closed, nil
	}
	m.newest = newest
	withdrawn, err := m.box.Withdrawn()
	if err != nil {
		return false, err
	}
	m.asked = len(withdrawn) == 0 && taken == 0 &&
		(newest.Counter < head.Counter || newest.Counter == head.Counter && newest.Digest == head.Digest)
	if m.asked {
		return true, m.box.Confirm()
	}
	if len(withdrawn) > 0 && newest.Counter == 0 {
		return false, fmt.Errorf("%w: some captures are waiting to be signed again because the ledger had their counters, "+
			"but %s now reports that the ledger has no sample of this meter",
			errProtocol, endpoint)
	}
	wasLost := m.box.Lost() != nil
	if taken != 0 {
		if err := m.withdraw(taken); err != nil {
			return false, err
		}
	}
	// Any pending sample with a counter above the ledger's newest was re-signed by a process that then crashed.
	if pending := m.box.Pending(); len(pending) == 0 || pending[len(pending)-1].Counter <= newest.Counter {
		if err := m.box.GoOn(newest); err != nil {
			return false, err
		}
	}
	if err := m.box.Confirm(); err != nil {
		return false, err
	}
	anew, err := m.signWithdrawn()
	if err != nil {
		return false, err
	}
	m.asked = true
	if wasLost && anew == 0 { // the damage explains the difference, and has raised an alarm
		return true, nil
	}
	m.raise(Alarm{Kind: AlarmState, Endpoint: endpoint, Err: fmt.Errorf(
		"the ledger has samples of this meter up to counter %d, "+
			"but %s does not: it is an old copy, or not the directory that the meter used last; "+
			"%d captures queued there were signed again, and the next counter is %d",
		newest.Counter, m.config.Dir, anew, m.box.Head().Counter+1)})
	return true, nil
}

// firstTaken returns the first counter in the queue for which the ledger has a different sample, or 0 if there is
// none. Each sample names its predecessor, so all samples before a matching one match, and all samples after a
// differing one differ. A counter that is missing from the ledger gives no information.
func (m *Meter) firstTaken(newest, head outbox.Head,
	at func(uint64) (digest.Digest, error)) (taken uint64, err error) {
	withdrawn, err := m.box.Withdrawn()
	if err != nil || newest.Counter == 0 {
		return 0, err
	}
	if newest.Counter <= head.Counter && len(withdrawn) == 0 { // the usual case needs no call
		if own, known, err := m.own(newest.Counter, head); err != nil || !known || own == newest.Digest {
			return 0, err
		}
	}
	pending := m.box.Pending()
	for i := len(pending) - 1; i >= 0; i-- {
		counter := pending[i].Counter
		if counter > newest.Counter {
			continue
		}
		own, known, err := m.own(counter, outbox.Head{})
		if err != nil {
			return 0, err
		}
		if !known {
			continue
		}
		there, err := at(counter)
		if err != nil {
			return 0, fmt.Errorf("look up counter %d on the ledger: %w", counter, err)
		}
		if there == own {
			break
		}
		if !there.IsZero() {
			taken = counter
		}
	}
	return taken, nil
}

// The method returns the digest of this meter's sample with the given counter, if the outbox still knows it.
// Samples that have left the queue were already answered.
func (m *Meter) own(counter uint64, head outbox.Head) (own digest.Digest, known bool, err error) {
	if counter == head.Counter {
		return head.Digest, true, nil
	}
	e, err := m.box.Read(counter)
	if errors.Is(err, outbox.ErrNotPending) || errors.Is(err, ErrDamaged) {
		return digest.Zero, false, nil
	}
	if err != nil {
		return digest.Zero, false, err
	}
	return e.Sample.Digest, true, nil
}

// withdraw removes from the queue all samples with the given counter or a higher one. It removes the newest first, so
// that after a crash the next run finds the remaining ones unchanged.
func (m *Meter) withdraw(from uint64) error {
	pending := m.box.Pending()
	for i := len(pending) - 1; i >= 0 && pending[i].Counter >= from; i-- {
		e, err := m.box.Read(pending[i].Counter)
		if errors.Is(err, outbox.ErrNotPending) || errors.Is(err, ErrDamaged) {
			continue
		}
		if err == nil {
			err = m.box.Withdraw(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// signWithdrawn re-signs the withdrawn captures after the head, and returns their number. It also signs a capture
// that is older than the newest capture on the ledger. The ledger refuses that sample with a reason, and the meter
// keeps it.
func (m *Meter) signWithdrawn() (n int, err error) {
	names, err := m.box.Withdrawn()
	if err != nil || len(names) == 0 {
		return 0, err
	}
	type capture struct {
		raw digest.Digest
		at  int64
	}
	done := make(map[capture]*sample.Sample) // captures that were re-signed by a process that then crashed
	for _, it := range m.box.Pending() {
		if e, err := m.box.Read(it.Counter); err == nil {
			done[capture{e.Sample.RawDigest, e.Sample.CapturedAtUnixNano}] = e.Sample
		}
	}
	for _, name := range names {
		old, err := m.box.ReadWithdrawn(name)
		if errors.Is(err, ErrDamaged) {
			m.raise(Alarm{Kind: AlarmDamaged, Err: err})
			continue
		}
		if err != nil {
			return n, err
		}
		var e *outbox.Entry
		s := done[capture{old.Sample.RawDigest, old.Sample.CapturedAtUnixNano}]
		if s == nil {
			if e, err = m.behindHead(old); err != nil {
				return n, err
			}
			s = e.Sample
		}
		if err := m.box.Renew(e, name); err != nil {
			return n, err
		}
		m.renewed.Store(old.Sample.Digest, Ticket{Counter: s.Counter, Sample: s.Digest})
		n++
	}
	m.counts.anew.Add(uint64(n))
	m.schedule.match(m.box.Pending())
	return n, nil
}

// behindHead signs the capture in the given entry again, as the next sample.
func (m *Meter) behindHead(old *outbox.Entry) (*outbox.Entry, error) {
	if err := m.box.Lost(); err != nil {
		return nil, err
	}
	head, header := m.head(), old.Sample.Header
	header.Counter, header.Previous = head.Counter+1, head.Digest
	s, sig, err := sample.Sign(m.config.Signer, &header)
	if err != nil {
		return nil, err
	}
	return &outbox.Entry{Sample: s, Signature: sig, RawVector: old.RawVector}, nil
}

// warn raises a single alarm that explains what happens to captures until a gateway reports the meter's position. It
// does so only if the directory may be outdated: the directory holds no chain, or the meter knows no block from the
// last minute or heartbeat interval. The caller holds m.recording.
func (m *Meter) warn(head outbox.Head) {
	if m.asked || m.warned {
		return
	}
	m.warned = true
	why := "the outbox is new"
	if head.Counter > 0 {
		newest := m.known.newest().CertifiedAt
		if time.Since(newest) < max(m.config.Heartbeat, defaultHeartbeat) {
			return
		}
		why = "the newest block that the meter knows is dated " + instant(newest)
	}
	m.raise(Alarm{Kind: AlarmState, Err: fmt.Errorf(
		"the next counter is not known yet, because %s, and %s: captures are signed from counter %d on and kept; "+
			"before they are sent, they are compared with the ledger, and signed again with new counters if the ledger "+
			"has already used their counters", m.unplaced(), why,
		head.Counter+1)})
}

// head returns the newest link of the chain, or the configured starting point if there is no sample yet.
func (m *Meter) head() outbox.Head {
	if head := m.box.Head(); head.Counter > 0 {
		return head
	}
	return outbox.Head{Counter: m.config.FirstCounter - 1, Digest: m.config.Previous}
}
