package citizen

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/change"
)

// todayFlags hold --today and the replica to ask.
type todayFlags struct {
	base.Target
	ask bool
}

func (t *todayFlags) flags(c *cobra.Command) {
	c.Flags().BoolVar(&t.ask, "today", false,
		"also ask a replica for later statements, and to prove that today's ledger has the record")
	t.Flags(c)
}

// consult compares a verified file with today's ledger and, if the ledger has it, updates its standing. It sets
// x.unasked if either remains unknown.
func (t *todayFlags) consult(ctx context.Context, x *examined) error {
	r := x.checked.Receipt
	seen, trusted := history.ForReceipt(r), x.trust
	var current receiptcheck.Current
	var standing *receipt.Standing
	var statementsErr error // such as an unknown meter, which must not hide that the file is forged
	snapshot, err := t.Certified(ctx, r.Sample.NetworkID.String(), seen)
	if err == nil {
		x.Today, standing, statementsErr = history.Since(snapshot, seen, r, time.Now().UnixNano())
		err = t.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
			trusted = change.Newer(ctx, client, trusted)
			current, err = history.Current(ctx, client, snapshot, x.checked.Sizes())
			return err
		})
	}
	if behind := (*history.BehindError)(nil); errors.As(statementsErr, &behind) {
		err = fmt.Errorf("%w; ask another one with --server", behind)
	}
	x.unasked = x.checked.Confirm(trusted, current, err)
	switch x.Report = x.checked.Report; {
	case x.unasked != nil || x.Verdict != receipt.Verified:
		x.Today = nil
	case statementsErr != nil:
		if x.Today, x.unasked = nil, statementsErr; x.Summary.Standing != nil {
			x.Summary.Standing.Whole = false
		}
	default:
		return receiptfile.Learn(ctx, x.checked, standing, x.Today.Lives)
	}
	return nil
}
