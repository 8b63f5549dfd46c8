package base

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// StaleAfter is the age at which a certificate no longer proves the status of a meter, a module or a node. Replicas
// renew their cosignatures every second, even while the ledger is idle (rule C2).
const StaleAfter = time.Minute

// CheckCertifiedSince fails if a replica's newest certificate is older than the given time. The other replicas may
// then have certified statements that this one lacks. It detects a replica that is cut off, not one that lies.
func CheckCertifiedSince(ctx context.Context, client ledgerv1.LedgerServiceClient, since time.Time) error {
	newest, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
	if err != nil {
		return err
	}
	certificate, err := tlog.ParseCertificate(newest.GetCertificate())
	if err != nil {
		return err
	}
	certified := time.Unix(0, certificate.MedianTimeUnixNano())
	if !certified.Before(since) {
		return nil
	}
	stale := fmt.Errorf("the replica has not heard from a quorum since %s", notation.Second(certified.UnixNano()))
	return remedy.With(stale, `run "lacre status", ask another replica with --server, or check this machine's clock`)
}

// CheckKnown fails with ExitUndecidable if the replica that the target last read was cut off before the given time.
// For a time in the future, it checks the present.
func (t *Target) CheckKnown(ctx context.Context, at time.Time) error {
	if now := time.Now(); at.After(now) {
		at = now
	}
	ctx, done := context.WithCancel(ctx)
	defer done()
	connection, err := t.connect(ctx, recordv1.Role_ROLE_REPLICA, rpcclient.Options{})
	if err != nil {
		return err
	}
	client := ledgerv1.NewLedgerServiceClient(connection)
	if err := CheckCertifiedSince(ctx, client, at.Add(-StaleAfter)); err != nil {
		return Undecided(ctx, fmt.Errorf("the status is unknown: %w", err))
	}
	return nil
}
