package objections

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// AsCorrected returns the values to show for the parameters in force at some time, and reports whether a correction
// has declared any of those parameters wrong. stated has the statements on the meter and their corrections, in order.
//
// The result keeps the statement and the module that are in force, because the meter still measures with them. If the
// correction names another module, the module's parameters are therefore kept too. If the version that the correction
// names was cancelled, there are no right values, and the result is inForce.
func AsCorrected(inForce *claim.Parameters, stated []receipt.Stated) (_ *claim.Parameters, corrected bool, _ error) {
	recorded, err := receipt.RightParameters(inForce.Statement, stated, nil)
	if err != nil || recorded == nil {
		return inForce, false, err
	}
	right, err := receipt.RightParameters(inForce.Statement, stated, stated)
	if err != nil || right == nil {
		return inForce, true, err
	}

	shown := *inForce
	shown.Site = right.Site
	shown.NationalTable = right.NationalTable
	shown.SampleRateMillihertz = right.SampleRateMillihertz
	if right.Algorithm == inForce.Algorithm {
		shown.Values = right.Values
	}
	if inForce.Seal == recorded.Seal { // otherwise it comes from a re-verification
		shown.Seal = right.Seal
	}

	unchanged := right.Algorithm == inForce.Algorithm &&
		proto.Equal(shown.Site, inForce.Site) &&
		shown.NationalTable == inForce.NationalTable &&
		shown.SampleRateMillihertz == inForce.SampleRateMillihertz &&
		slices.Equal(shown.Values, inForce.Values) &&
		shown.Seal == inForce.Seal
	return &shown, !unchanged, nil
}

// RowAsCorrected returns a row of the register with the right values in place of those that a correction has rejected.
func RowAsCorrected(row *ledgerv1.ListedMeter) *ledgerv1.ListedMeter {
	right := row.GetCorrected()
	if right == nil {
		return row
	}
	shown := proto.CloneOf(row)
	shown.Site = right.GetSite()
	shown.Seal = right.GetSeal()
	shown.Parameters = right.GetParameters()
	shown.SampleRateMillihertz = right.GetSampleRateMillihertz()
	shown.NationalTable = right.GetNationalTable()
	return shown
}
