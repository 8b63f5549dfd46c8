package command

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/receiptpage"
)

func newReceiptReport(a *app) *cobra.Command {
	var r receiptRun
	var out string
	c := &cobra.Command{
		Use:   "report FILE",
		Short: "Write a page about a measurement that a court can read and print",
		Long: `Verifies a receipt or bundle as "receipt verify" does, and writes one HTML page. It begins with
the outcome, the value to use and the reason. Then follow what was examined, what the record
contains, the objections, what the record cannot say, and how to repeat the check. It needs no
other file and no connection, and a browser prints it on A4. A bundle tells more than a
receipt. A refuted file gets a page too.

Exit code: that of "receipt verify": 0 verified, 1 refuted, 2 undecidable.`,
		Example: `  lacre receipt report bundle --trust trust --module speed --out report.html
  lacre receipt report receipt.tlog --trust trust --today --out report.html`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			x, err := a.examine(c.Context(), args[0], &r)
			if err != nil {
				return err
			}
			page, err := receiptpage.HTML(x.checked, receiptpage.Examination{File: args[0], Module: r.module,
				Trust: x.trust, Made: now(), Zone: r.zone.display()})
			if err != nil {
				return err
			}
			// Names and reasons are other people's: none of them may reorder what a browser shows.
			if err := a.writeFile(out, []byte(plain(string(page)))); err != nil {
				return err
			}
			return a.concluded(c.Context(), x)
		},
	}
	r.flags(c)
	c.Flags().StringVar(&out, "out", "", "file to write (default: stdout)")
	return c
}
