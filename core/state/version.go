package state

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// CheckVersion says whether this code can go on after the view's newest block:
// an error of reason.UnsupportedVersion when the configuration in force names a
// record version that it does not know. Whoever opens a ledger asks first.
func CheckVersion(view View) error {
	config, err := GetConfig(view)
	if err != nil || config == nil {
		return err
	}
	return checkVersion(config.Message)
}

func checkVersion(m *recordv1.NetworkConfig) error {
	return CheckRecordVersion(uint64(m.GetRecordVersion()))
}

// CheckRecordVersion gives an error of reason.UnsupportedVersion for a record version that
// this code does not know.
func CheckRecordVersion(needed uint64) error {
	if needed == 0 || needed > RecordVersion {
		return reason.New(reason.UnsupportedVersion, "this network needs record version %d; this binary knows 1 to %d",
			needed, RecordVersion)
	}
	return nil
}

// versionField is the number of record_version in a configuration.
var versionField = (*recordv1.NetworkConfig)(nil).ProtoReflect().Descriptor().Fields().ByName("record_version").Number()

// CheckNamedVersion is for a configuration that cannot be decoded: a later record version may
// have brought what stands in the way. It reads the version alone, and checks that.
func CheckNamedVersion(config []byte) error {
	for len(config) > 0 {
		number, kind, n := protowire.ConsumeTag(config)
		if n < 0 {
			return nil
		}
		if number == versionField && kind == protowire.VarintType {
			if version, n := protowire.ConsumeVarint(config[n:]); n > 0 {
				return CheckRecordVersion(version)
			}
			return nil
		}
		value := protowire.ConsumeFieldValue(number, kind, config[n:])
		if value < 0 {
			return nil
		}
		config = config[n+value:]
	}
	return nil
}

// checkFounding is CheckNamedVersion for the leaves of a genesis that is refused.
func checkFounding(leaves [][]byte) error {
	if len(leaves) == 0 {
		return nil
	}
	if r, err := record.Parse(leaves[0]); err == nil && r.GetStatement().GetPayloadType() == record.TypeNetworkConfig {
		return CheckNamedVersion(r.GetStatement().GetPayload())
	}
	return nil
}

// laterForm is a body whose form, or a part of it, a later record version
// brought: a field or a kind of statement that builds without it cannot read. It
// is named there, and nowhere else.
type laterForm interface {
	// since is the first record version that has the form.
	since() uint32
}

// laterValue is a body with a value that builds without its record version read,
// and refuse.
type laterValue interface {
	// allowedSince is the first record version that allows the value.
	allowedSince() uint32
}

// since is the first record version that has the statement's form.
func (st *statement) since() uint32 {
	if later, ok := st.body.(laterForm); ok {
		return later.since()
	}
	return 1
}

// needs is the first record version under which the statement can be accepted.
func (st *statement) needs() uint32 {
	if later, ok := st.body.(laterValue); ok {
		return max(st.since(), later.allowedSince())
	}
	return st.since()
}

// checkForm refuses a statement whose form the version in force does not have,
// with the reason that a build gives which knows no later version: replicas of
// different builds then make the same blocks. A configuration that raises the
// version is judged by the one before it.
func (st *statement) checkForm(inForce uint32) error {
	if st.needs() <= inForce {
		return nil
	}
	code := reason.NotCanonical
	if _, ok := st.body.(meterReverification); ok {
		code = reason.Malformed // as for any unknown payload type
	}
	return reason.New(code, "statement %d on %.80q has a form of record version %d; the network is at version %d (lacre network change draft --record-version)",
		st.sequence, st.subject, st.needs(), inForce)
}

// CheckForm says whether a protobuf statement that nobody has signed yet can be
// submitted while a record version is in force.
func CheckForm(m proto.Message, inForce uint32) error {
	st, err := unsigned(m)
	if err != nil {
		return err
	}
	if err := st.checkForm(inForce); err != nil {
		return err
	}
	return st.checkIntact(inForce)
}

// recordVersion is the version in force for the block's next record; that of a
// genesis configuration is its own.
func (b *Block) recordVersion(st *statement) uint32 {
	if b.config != nil {
		return b.config.Message.GetRecordVersion()
	}
	return st.config().GetRecordVersion()
}
