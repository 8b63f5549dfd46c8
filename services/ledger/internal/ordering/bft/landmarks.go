package bft

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// If a replica is so far behind that the others' logs no longer cover the gap, it fetches blocks up to a landmark. F+1
// replicas must report the same landmark, so that one of them is honest. All replicas record landmarks at the same
// sequences and at each change of members. Every log has the decisions from its oldest landmark onwards.
const (
	placeEvery = 16 // number of decisions between landmarks
	maxPlaces  = 4
)

// landmark identifies the Applier's state after a decision.
type landmark struct {
	seq     uint64
	members []byte // the encoded members in force after that decision
	pointer []byte
}

func (l landmark) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, l.seq)
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.members)))
	return slices.Concat(b, l.members, l.pointer)
}

func parseLandmark(b []byte) (l landmark, err error) {
	if len(b) < 12 || len(b)-12 < int(binary.BigEndian.Uint32(b[8:])) {
		return l, errors.New("landmark is truncated")
	}
	n := 12 + int(binary.BigEndian.Uint32(b[8:]))
	l = landmark{binary.BigEndian.Uint64(b), b[12:n], b[n:]}
	if len(l.pointer) == 0 || len(l.pointer) > ordering.MaxPointer {
		return l, fmt.Errorf("landmark has a pointer of invalid size: %d bytes", len(l.pointer))
	}
	return l, nil
}

// name logs a landmark for the current state. The caller holds the applying mutex.
func (o *order) name(seq uint64) error {
	pointer, err := o.config.Applier.Pointer()
	if err != nil {
		o.config.Log.Debug("ordering: cannot record a landmark for the current state", "seq", seq, "error", err)
		return nil
	}
	if err := o.log.place(landmark{seq, o.members.Load().encode(), pointer}); err != nil {
		return o.fail(err)
	}
	return nil
}

// nameFirst logs a landmark at a sequence if the log has none, unless a later decision is applied. The decisions up to
// that sequence must be applied. A new replica needs a landmark, and an idle network never reaches the next one.
func (o *order) nameFirst(seq uint64) error {
	if len(o.members.Load().ids) == 0 || len(o.log.landmarks()) > 0 || placeOf(o.config.Applier.AppliedIndex()) > seq {
		return nil
	}
	return o.name(seq)
}

// restore makes the Applier fetch the state at a landmark.
func (o *order) restore(ctx context.Context, to landmark, there *members) error {
	o.applying.Lock()
	defer o.applying.Unlock()
	if err := o.config.Applier.Restore(ctx, to.pointer); err != nil {
		return err
	}
	if present := o.members.Load(); there.since != present.since || len(present.ids) == 0 {
		if err := o.replace(there); err != nil {
			return err
		}
	}
	if to.seq > there.since {
		to.seq-- // fetch that decision next: a view change needs it, with its votes
	}
	o.decided.Store(to.seq)
	return nil
}
