package notifiedbody

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewMeterHistory returns the command "lacre meter history".
func NewMeterHistory(a *base.App) *cobra.Command {
	var t base.Target
	var networkID, report string
	var when int64 // Unix nanoseconds
	c := a.Reading(&cobra.Command{
		Use:   "history METER",
		Short: "Show a meter's status, and every statement about it",
		Long: `Shows whether a measurement captured now, or at --at, would be valid, based on
the status of the meter, its verification and its module. Then lists every
statement about the meter: when it was recorded, which notified body and key
signed it, and what it changes. Use "lacre key uses KEY" to see what else a key
signed.

The command verifies each statement and checks that none is missing, so a
replica cannot hide or change one. It exits with 2 if the replica had lost
contact with the others by the capture time.`,
		Example: `  lacre meter history my-meter
  lacre meter history my-meter --at 2026-03-01T12:00:00Z --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			capture := drafting.OrNow(when)
			ledger := t.AsOf(time.Unix(0, capture))
			if report != "" {
				ledger = t.History()
			}
			l, err := readMeterLife(c.Context(), ledger, networkID, args[0])
			if err != nil {
				return err
			}
			sayTrust(a, &t, l.Snapshot)
			shown, err := historyOf(l, capture)
			if err != nil {
				return err
			}
			if report != "" {
				return checkReport(a, shown, report)
			}
			body, err := drafting.Responsible(l.Snapshot, record.SubjectMeter(l.ID))
			if err != nil {
				return err
			} else if body == "" {
				return a.PrintFolded(shown, escape.Fields(shown).String())
			}
			return a.PrintFolded(struct {
				*history.Meter
				Body string `json:"responsible_body"`
			}{shown, body}, escape.Sprintf("%sresponsible body: %s\n", escape.Report(shown), body))
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	networkIDFlag(c, &networkID)
	base.MomentVar(c.Flags(), &when, "at", "show the status for this capture time (default: now)")
	c.Flags().StringVar(&report, "report", "",
		"`file` of a report; exit with 1 unless one of the verifications names it")
	return c
}

// checkReport prints a meter's history, and lists the statements that refer to the report in the given file.
func checkReport(a *base.App, shown *history.Meter, file string) error {
	content, err := userfile.Read(file, comparison.MaxReportBytes)
	if err != nil {
		return err
	}
	sum, text := digest.Plain(content).String(), escape.Fields(shown).String()
	records := []uint64{}
	for _, st := range shown.Statements {
		if st.Report == sum {
			records = append(records, st.Index)
			text += escape.Sprintf("%s is the report that record %d names\n", file, st.Index)
		}
	}
	if err := a.PrintFolded(struct {
		*history.Meter
		Records []uint64 `json:"report_named_by"`
	}{shown, records}, text); err != nil || len(records) > 0 {
		return err
	}
	return &base.ExitError{Code: base.ExitRefuted, Err: fmt.Errorf("no verification of meter %s names %s, whose "+
		"SHA-256 is %s: it is another report, or it was changed", shown.Meter, file, sum)}
}
