package notifiedbody

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

func newResponsibilityShow(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "show SUBJECT",
		Short: "Show who is responsible for one meter, module or table",
		Long: `Shows one subject of "lacre responsibility list", and who may suspend. SUBJECT
is meter/ID, module/NAME, table/ID, or body/ID for all subjects of that body.`,
		Example: `  lacre responsibility show meter/my-meter
  lacre responsibility show module/speed --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			desk := &drafting.Desk{Network: t.Present(), NetworkID: networkID}
			return showResponsibility(c.Context(), a, desk, args[0])
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	networkIDFlag(c, &networkID)
	return a.Summarising(c)
}

func showResponsibility(ctx context.Context, a *base.App, desk *drafting.Desk, typed string) error {
	ledger, err := desk.LedgerWithAssignments(ctx)
	if err != nil {
		return err
	}
	subject, err := subjectOn(ledger, typed)
	if err != nil {
		return err
	}
	list, err := listResponsibility(ctx, ledger)
	if err != nil {
		return err
	}
	list.Subjects = slices.DeleteFunc(list.Subjects, func(s listedSubject) bool {
		return subject != s.Subject && subject != "body/"+s.NotifiedBody
	})
	if len(list.Subjects) == 0 {
		return fmt.Errorf(`no subject matches %.80q (as of block %d); see "lacre responsibility list"`, typed,
			list.CertifiedHeight)
	}
	return a.Print(list, escape.Fields(list).text(a.Brief()))
}

// subjectOn converts a subject from the command line to the ledger's form.
func subjectOn(ledger *follower.Snapshot, typed string) (string, error) {
	kind, id, _ := strings.Cut(typed, "/")
	if id == "" {
		return "", base.Usage("%.80q is not meter/ID, module/NAME, table/ID or body/ID", typed)
	}
	if kind != "module" && kind != "algorithm" {
		return typed, nil
	}
	modules, err := typeapproval.ModulesOn(ledger, time.Now())
	if err != nil {
		return "", err
	}
	module, err := typeapproval.Named(modules, id)
	return record.SubjectAlgorithm(module.Digest), err
}
