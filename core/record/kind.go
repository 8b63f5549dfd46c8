package record

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Kinds of records, as Kind tells them.
var (
	KindStatement      = kindOf("statement")
	KindHeartbeat      = kindOf("heartbeat")
	KindEndorsementSet = kindOf("endorsement_set")
	KindMeasurement    = kindOf("measurement")
)

func kindOf(body protoreflect.Name) protowire.Number {
	return (*recordv1.Record)(nil).ProtoReflect().Descriptor().Fields().ByName(body).Number()
}

// Kind is what a leaf of a ledger is: the number of the field of Record that it sets. It
// stands at the leaf's beginning, and nothing else is read; what was not judged by a
// ledger is for Parse.
func Kind(leaf []byte) protowire.Number {
	number, _, n := protowire.ConsumeTag(leaf)
	if n < 0 {
		return 0
	}
	return number
}
