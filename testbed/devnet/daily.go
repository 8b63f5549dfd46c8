package devnet

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/audit/indexer"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/change"
)

const (
	// DailyDir is the subdirectory for the network's daily files.
	DailyDir = "daily"
	// dailyEvery is the update interval of the daily files. It is short enough for interactive use.
	dailyEvery = 10 * time.Second
)

// keepDaily updates the daily files of a running network until ctx ends. It logs failures and retries.
func (n *Network) keepDaily(ctx context.Context, log *slog.Logger) {
	for ctx.Err() == nil {
		if err := n.writeDaily(ctx, log); err != nil && ctx.Err() == nil {
			log.WarnContext(ctx, "the daily files cannot be written", "error", err)
		}
		_ = sleep.For(ctx, dailyEvery) // the loop ends with ctx
	}
}

// writeDaily does what `lacre daily write --follow` does.
func (n *Network) writeDaily(ctx context.Context, log *slog.Logger) (err error) {
	replica := n.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID
	as, err := n.NodeIdentity(replica)
	if err != nil {
		return err
	}
	connection, err := n.Dial(replica, as)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, connection.Close()) }()
	trusted, err := change.ReadTrust(n.TrustPath())
	if err != nil {
		return err
	}
	d, err := indexer.OpenDirectory(filepath.Join(n.Dir, DailyDir), true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	o := indexer.Options{Trust: trusted, Every: dailyEvery, Failed: func(err error) {
		log.WarnContext(ctx, "cannot update the daily files from the ledger", "error", err)
	}}
	if o.From, o.Kept, err = d.Next(); err != nil {
		return err
	}
	return indexer.Read(ctx, ledgerv1.NewLedgerServiceClient(connection), o, d.Write)
}
