package state

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// RecordVersion is the newest version of the record formats that this code supports. All earlier versions are
// supported too. A configuration is allowed to name a later version, but this code then builds no blocks after
// the one that contains that configuration (see Begin and docs/adr/0008).
const RecordVersion = 6

// CheckRecordVersion returns an error with reason.UnsupportedVersion if this code does not know the record version.
func CheckRecordVersion(needed uint64) error {
	if needed == 0 || needed > RecordVersion {
		return reason.New(reason.UnsupportedVersion, "this network needs record version %d; this binary knows 1 to %d",
			needed, RecordVersion)
	}
	return nil
}

// versionField is the field number of record_version in a configuration.
var versionField = (*recordv1.NetworkConfig)(nil).ProtoReflect().Descriptor().Fields().ByName("record_version").Number()

// CheckNamedVersion reads and checks only the record version of an encoded configuration. Use it when decoding
// fails, because the cause may be something that a later record version introduced.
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
