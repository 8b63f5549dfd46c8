package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
)

// laterForm is implemented by a statement body that uses a field or a kind of statement from a later record version,
// which older builds cannot decode. The since method is the only place that declares that version.
type laterForm interface {
	// since returns the first record version that has the form.
	since() uint32
}

// laterValue is implemented by a statement body with a value from a later record version, which older builds can
// decode but refuse.
type laterValue interface {
	// allowedSince returns the first record version that allows the value.
	allowedSince() uint32
}

// since returns the first record version that has the statement's form.
func (st *statement) since() uint32 {
	if later, ok := st.body.(laterForm); ok {
		return later.since()
	}
	return 1
}

// needs returns the first record version under which the statement can be accepted.
func (st *statement) needs() uint32 {
	if later, ok := st.body.(laterValue); ok {
		return max(st.since(), later.allowedSince())
	}
	return st.since()
}

// checkForm refuses a statement whose form does not exist in the record version in force. It uses the same reason
// as a build that knows no later version, so that replicas with different builds produce the same blocks. A
// configuration that raises the version is checked under the previous version.
func (st *statement) checkForm(inForce uint32) error {
	if st.needs() <= inForce {
		return nil
	}
	code := reason.NotCanonical
	// Default for governance, modules, canaries, retention, MeterRegistration, MeterStatus, MeterParameters,
	// MeterKeyRollover, NationalTable, Correction, Doubt: every released build knows their payload types.
	switch st.body.(type) {
	case meterReverification, responsibility, surveillance:
		code = reason.Malformed // as for any unknown payload type
	}
	return reason.New(code, "statement %d on %.80q requires record version %d; the network is at version %d (lacre "+
		"network change draft --record-version)",
		st.sequence, st.subject, st.needs(), inForce)
}

// CheckForm checks that an unsigned protobuf statement can be submitted under the record version inForce.
func CheckForm(m proto.Message, inForce uint32) error {
	st, err := unsigned(m)
	if err != nil {
		return err
	}
	if err := st.checkForm(inForce); err != nil {
		return err
	}
	return st.checkValues(inForce)
}

// checkValues refuses the values of later record versions that older builds refuse only after they have checked the
// signatures. It gives the same reasons as those builds.
func (st *statement) checkValues(inForce uint32) error {
	if a, ok := st.body.(algorithmStatus); ok && a.cancels() && inForce < ResponsibleSince {
		return reason.New(reason.Malformed, "a supersession needs a successor, and cannot be cancelled before record "+
			"version %d; the network is at version %d (lacre network change draft --record-version)",
			ResponsibleSince, inForce)
	}
	return st.checkIntact(inForce)
}

// recordVersion returns the version in force for the block's next record. A genesis configuration is checked under
// its own version.
func (b *Block) recordVersion(st *statement) uint32 {
	if b.config != nil {
		return b.config.Message.GetRecordVersion()
	}
	return st.config().GetRecordVersion()
}
