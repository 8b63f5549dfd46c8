package measurementstest

import (
	"iter"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Bill runs the billing engine on measurements that no ledger has certified, for tests outside the audit layer. Each
// list has one meter's measurements in counter order, and must not be empty. The types are those of package bills.
func Bill(o billing.Options, schema *approval.Schema, meters ...[]*receipt.Measurement) (*billing.Bill, error) {
	var sources []billing.Source
	for _, list := range meters {
		var rows []billing.Row
		for _, m := range list {
			reading := &receipt.Reading{CodeName: schema.CodeName(m.Result.Code), Fields: schema.Values}
			rows = append(rows, billing.Row{Measurement: m, Reading: reading})
		}
		capturedFrom := func(unixNano int64) iter.Seq2[billing.Row, error] {
			return func(yield func(billing.Row, error) bool) {
				for _, row := range rows {
					if row.Measurement.Sample.CapturedAtUnixNano >= unixNano && !yield(row, nil) {
						return
					}
				}
			}
		}
		sources = append(sources, billing.Source{ID: list[0].Sample.MeterID, First: &rows[0], Rows: capturedFrom})
	}
	return billing.Read(o, sources...)
}
