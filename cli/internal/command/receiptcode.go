package command

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// oneMeasurement takes METER COUNTER, or a notice code alone.
func oneMeasurement(c *cobra.Command, args []string) error {
	if len(args) == 1 {
		if _, _, err := measurementKey(args); err == nil || strings.Contains(args[0], "/") {
			return err
		}
	}
	return exactly(2)(c, args)
}

// codeOf is a notice code from the command line, for requests.
func codeOf(text string) (*ledgerv1.MeasurementKey, []byte, error) {
	code, err := notice.Parse(text)
	if err != nil {
		return nil, nil, usage("%s; you can also give METER COUNTER", err.Error()) // its reason's remedy is for programmers
	}
	return &ledgerv1.MeasurementKey{MeterId: code.MeterID, Counter: code.Counter}, code.Check[:], nil
}

func newReceiptCode(a *app) *cobra.Command {
	return a.reading(&cobra.Command{
		Use:   "code FILE",
		Short: "Print the code for the notice about a measurement",
		Long: `Prints the notice code of a receipt or bundle. Anyone with the code may read this one
measurement, also in a network that does not publish measurements. The file is not verified.`,
		Example: `  lacre receipt code receipt.tlog`,
		Args:    exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			content, err := userfile.Read(args[0], receipt.MaxBundleBytes)
			if err != nil {
				return err
			}
			if receiptfile.IsBundle(content) {
				b, err := receipt.ParseBundle(content)
				if err != nil {
					return err
				}
				content = b.GetReceipt()
			}
			r, err := receipt.Parse(content)
			if err != nil {
				return err
			}
			m := r.Measurement
			code := notice.Code{MeterID: m.Sample.MeterID, Counter: m.Sample.Counter,
				Check: notice.CheckOf(m.Message.GetSignature())}
			return a.print(struct {
				Code string `json:"notice_code"`
			}{code.String()}, code.String()+"\n")
		},
	})
}
