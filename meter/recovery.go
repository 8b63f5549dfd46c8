package meter

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// A recovery by root keys (rule C8) is a configuration, so the meter verifies it like any other (network.go). But if
// a whole quorum of replicas was lost, the recovery may continue from an older block than the meter knows. The ledger
// refuses every sample that names such an abandoned block.
//
// The meter then forgets those blocks, and signs the affected captures again under new counters. It never reuses the
// counters, because a gateway may hold the old signatures, and two signatures for one counter are an equivocation
// (rule S3). The meter does this only with proof of the recovery. Otherwise a gateway could refuse a sample falsely
// and cause one capture to be recorded twice. See docs/adr/0039-a-meter-and-abandoned-blocks.md.

// abandoned returns the known blocks that a recovery in the history discarded. It also returns the block from which
// the recovery continues. droppedBy returns the configurations that the discarded blocks of a recovery can name.
func (k *known) abandoned(h *governance.History,
	droppedBy func(governance.Configuration) []digest.Digest) (blocks []KnownBlock, continued KnownBlock) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range h.Configurations {
		r := c.Message.GetRecovery()
		if r == nil {
			continue
		}
		// The recovery's block and all later ones name the recovery or a later configuration.
		dropped := droppedBy(c)
		for _, b := range slices.Concat(k.blocks, k.displaced) {
			if b.Height > r.GetHeight() && slices.Contains(dropped, b.Config) {
				blocks = append(blocks, b.KnownBlock)
			}
		}
		if len(blocks) > 0 {
			// Use this block's times, which are no earlier than the times of the block from which the recovery
			// continues.
			continued = blocks[0]
			continued.Height, continued.Header = r.GetHeight(), digest.Digest(r.GetHeader()) // Verify checked the length
			break
		}
	}
	return blocks, continued
}

// forget removes the given blocks. If no block would be left, it adds the block from which the recovery continues.
func (k *known) forget(blocks []KnownBlock, continued KnownBlock) {
	k.mu.Lock()
	defer k.mu.Unlock()
	listed := func(b knownBlock) bool { return names(blocks, b.Header) }
	k.blocks = slices.DeleteFunc(k.blocks, listed)
	k.displaced = slices.DeleteFunc(k.displaced, listed)
	if len(k.blocks) == 0 {
		k.blocks = []knownBlock{{KnownBlock: continued}}
	}
}

func names(blocks []KnownBlock, header digest.Digest) bool {
	return slices.ContainsFunc(blocks, func(b KnownBlock) bool { return b.Header == header })
}

// followRecovery makes the meter stop using any known blocks that a verified recovery abandoned. It forgets the
// blocks as its last step, so the next run completes the work after a crash.
func (m *Meter) followRecovery() {
	history := m.network.history.Load()
	if history == nil {
		return
	}
	m.recording.Lock()
	defer m.unlockAndAlarm()
	blocks, continued := m.known.abandoned(history, m.network.droppedBy)
	if m.closed || len(blocks) == 0 {
		return
	}
	moved, err := m.moveCaptures(blocks, continued)
	m.known.forget(blocks, continued) // even after an error, because new captures must not refer to these blocks
	if err := errors.Join(err, m.known.keep(0)); err != nil {
		m.raise(Alarm{Kind: AlarmStorage, Err: fmt.Errorf("following a recovery of the ledger: %w", err)})
	}
	m.raise(Alarm{Kind: AlarmState, Err: fmt.Errorf("a recovery continues the ledger from block %d, and this meter "+
		"knew block %d: %d captures that named an abandoned block were signed again under new counters; keep the "+
		"receipts of abandoned blocks, because their measurements are not on the ledger",
		continued.Height, blocks[len(blocks)-1].Height, moved)})
}

// moveCaptures re-signs each pending capture that refers to one of the given blocks. The new sample takes the next
// counter and refers to the block from which the recovery continues. The old sample moves to the refused store. The
// caller holds m.recording.
func (m *Meter) moveCaptures(blocks []KnownBlock, continued KnownBlock) (moved int, err error) {
	type capture struct {
		raw digest.Digest
		at  int64
	}
	var stale []uint64
	// copies made by a process that ended before it moved the old sample to the refused store
	copies := make(map[capture]Ticket)
	for _, it := range m.box.Pending() {
		e, err := m.box.Read(it.Counter)
		switch {
		case errors.Is(err, ErrDamaged):
			m.raise(Alarm{Kind: AlarmDamaged, Counter: it.Counter, Err: err})
		case errors.Is(err, outbox.ErrNotPending):
		case err != nil:
			return 0, err
		case names(blocks, e.Sample.KnownBlock):
			stale = append(stale, it.Counter)
		case len(stale) > 0:
			copies[capture{e.Sample.RawDigest, e.Sample.CapturedAtUnixNano}] = Ticket{it.Counter, e.Sample.Digest}
		}
	}
	for _, counter := range stale {
		old, err := m.box.Read(counter)
		if errors.Is(err, outbox.ErrNotPending) {
			continue
		}
		if err != nil {
			return moved, err
		}
		ticket, copied := copies[capture{old.Sample.RawDigest, old.Sample.CapturedAtUnixNano}]
		if !copied {
			if ticket, err = m.signWithBlock(continued, old); err != nil {
				return moved, err
			}
		}
		m.renewed.Store(old.Sample.Digest, ticket)
		m.counts.anew.Add(1)
		err = m.box.Refuse(outbox.Refusal{Counter: counter, Sample: old.Sample.Digest.String(),
			Reason: string(reason.UnknownBlock), RefusedAtUnixMilli: time.Now().UnixMilli(),
			NewCounter: ticket.Counter, NewSample: ticket.Sample.String(),
			Detail: fmt.Sprintf("a recovery abandoned block %d; the capture was signed again as counter %d",
				old.Sample.KnownHeight, ticket.Counter)})
		if err != nil && !errors.Is(err, outbox.ErrNotPending) {
			return moved, err
		}
		moved++
	}
	return moved, nil
}

// signWithBlock signs and queues a capture as the next sample, naming another block.
func (m *Meter) signWithBlock(block KnownBlock, old *outbox.Entry) (Ticket, error) {
	s := *old.Sample
	s.KnownHeight, s.KnownBlock = block.Height, block.Header
	e, err := m.behindHead(&outbox.Entry{Sample: &s, RawVector: old.RawVector})
	if err != nil {
		return Ticket{}, err
	}
	if err := m.box.AddCopy(e); err != nil {
		return Ticket{}, err
	}
	m.schedule.add(e.Sample.Counter, e.Size())
	return Ticket{Counter: e.Sample.Counter, Sample: e.Sample.Digest}, nil
}
