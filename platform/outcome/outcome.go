// Package outcome reads what a ledger answers to a submission. Replicas, and those who ask them, must not differ in
// it.
package outcome

import (
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// MaxStatements is the most statements in one request, to the approval service or to the ledger. They share a block,
// and measurements wait while replicas apply it.
const MaxStatements = 1000

// Stands tells whether a record is on the ledger, by this submission or an earlier one.
func Stands(o *ledgerv1.RecordOutcome) bool {
	why := reason.Reason(o.GetReason())
	return o.GetAccepted() || why == reason.Duplicate || why == reason.AlreadyReported
}

// Refuses tells whether an answer leaves a record off the ledger. An endorsement set comes with measurements, and is
// recorded only with one of them. Of a measurement only its receipt tells that it is on the ledger: the rest is a
// word.
func Refuses(request *ledgerv1.SubmitRequest, response *ledgerv1.SubmitResponse) bool {
	measured := len(request.GetRawVectors()) > 0
	for i, o := range response.GetOutcomes() {
		if measured && i > 0 && len(o.GetReceipt()) == 0 || !measured && !Stands(o) {
			return true
		}
	}
	return false
}
