package statement

import (
	"google.golang.org/protobuf/proto"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// AlgorithmActions are what a notified body can say of an approved module, by the words that people use.
var AlgorithmActions = map[string]recordv1.AlgorithmAction{
	"suspend":   recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND,
	"resume":    recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME,
	"withdraw":  recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW,
	"supersede": recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE,
}

// MeterActions are what a notified body can say of a meter, by the words that people use.
var MeterActions = map[string]recordv1.MeterAction{
	"suspend":         recordv1.MeterAction_METER_ACTION_SUSPEND,
	"resume":          recordv1.MeterAction_METER_ACTION_RESUME,
	"seal-broken":     recordv1.MeterAction_METER_ACTION_SEAL_BROKEN,
	"key-compromised": recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED,
	"verified":        recordv1.MeterAction_METER_ACTION_VERIFIED,
	"decommission":    recordv1.MeterAction_METER_ACTION_DECOMMISSION,
}

// ChosenBegin says whether a change of a module's standing counts from a capture time that
// the notified body chooses. A withdrawal counts from its block, for every measurement that
// is not certified yet.
func ChosenBegin(a recordv1.AlgorithmAction) bool {
	return a != recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW
}

// ChosenMeterBegin is ChosenBegin of a meter's standing: a broken seal and a compromised key
// count from their block, and a verification by its certificate.
func ChosenMeterBegin(a recordv1.MeterAction) bool {
	switch a {
	case recordv1.MeterAction_METER_ACTION_SUSPEND, recordv1.MeterAction_METER_ACTION_RESUME,
		recordv1.MeterAction_METER_ACTION_DECOMMISSION:
		return true
	default:
		return false
	}
}

// isBrokenSeal reports whether a statement reports a broken seal. Its effective time, if it has one, is when the seal
// was last seen intact.
func isBrokenSeal(m proto.Message) bool {
	status, ok := m.(*recordv1.MeterStatus)
	return ok && status.GetAction() == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN
}
