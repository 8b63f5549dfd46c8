package recoveries

import (
	"bytes"
	"fmt"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// CheckProvable refuses a recovery, next, that directly follows a recovery whose certificate no replica would keep.
// Verifiers accept a recovery only with the certificate of its own block (package governance), so they would reject
// the continued ledger.
//
// The result depends on no replica's disk, so the drafter and all survivors agree. CheckProvable does not verify
// signatures. It is not a rule of the ledger, which must still replay such a recovery.
func CheckProvable(inForce *state.Config, next *recordv1.NetworkConfig) error {
	recovery := next.GetRecovery()
	endOfBlock := inForce.Index + 2 // the block has only the configuration and the header
	if inForce.Message.GetRecovery() == nil || recovery.GetSize() > endOfBlock {
		return nil // a later block has the certificate in its header (rule C6)
	}

	after := state.Config{Message: next}
	var holder string
	for _, signed := range recovery.GetLocks() {
		lock, err := state.ParseRecoveryLock(record.ToEnvelope(signed))
		if err != nil {
			return err
		}
		if lock.GetCertified().GetSize() < endOfBlock {
			continue
		}
		holder = lock.GetNodeId()
		rejoins := !bytes.Equal(lock.GetHead().GetHeader(), recovery.GetHeader()) // it moves its certificates aside
		if after.Replica(holder) != nil && !rejoins {
			return nil
		}
	}

	if holder != "" {
		cause := fmt.Errorf("block %d is a recovery whose certificate would be lost with the data of %s, so "+
			"verifiers would reject a ledger that continues from it", recovery.GetHeight(), holder)
		return remedy.With(cause, "draft again from the ledger of "+holder+", and do not leave that replica out")
	}
	cause := fmt.Errorf("block %d is a recovery of which no survivor has a certificate, so verifiers would reject a "+
		"ledger that continues from it", recovery.GetHeight())
	return remedy.With(cause, "start the replicas of that recovery until they certify its block, and draft again "+
		"with new locks; if they cannot, restore a backup from before that recovery or from after its certificate")
}
