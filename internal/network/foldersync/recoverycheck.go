package foldersync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// This file checks that a replica with the keys of a recovery also has that recovery in its ledger.

// A ledgerFinding is the result of looking for a recovery in a replica's ledger.
type ledgerFinding struct {
	hasRecovery bool
	height      uint64 // of the newest block, which may be uncertified
}

// checkLedgerHas returns an error unless the replica's ledger has a recovery, or the replica is set up to fetch it.
func (r *recoveryRun) checkLedgerHas(ctx context.Context, local *localReplica, applied *storedRecovery) error {
	const advice = "put back its disk or a backup from after that recovery; if there is none, its disk counts as lost"
	id := local.config.NodeID
	recovered := applied.inForce()

	if local.hasLostLedger() {
		return remedy.With(fmt.Errorf("%s has the keys of the recovery in block %d, but its ledger is missing or "+
			"damaged: %w", id, recovered.Height, local.openErr), advice)
	}
	found, err := r.searchLedger(ctx, local, applied)
	if err != nil {
		return fmt.Errorf("cannot check whether %s has the recovery in block %d: %w", id, recovered.Height, err)
	}
	if found.hasRecovery {
		return nil
	}

	awaited, err := userfile.Read(filepath.Join(local.config.DataDir, recoveries.AwaitedFile), record.MaxBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	rejoins := bytes.Equal(awaited, applied.statement.Payload)
	joins := err != nil && found.height == 0 // as after the loss of its disk
	if rejoins || joins {
		return nil
	}
	return remedy.With(fmt.Errorf("%s has the keys of the recovery in block %d, but its ledger lacks that recovery, "+
		"and ends at block %d", id, recovered.Height, found.height), advice)
}

// searchLedger looks for a recovery in the ledger of a stopped or running replica.
func (r *recoveryRun) searchLedger(ctx context.Context, local *localReplica,
	applied *storedRecovery) (ledgerFinding, error) {
	if !local.runs() {
		return searchArchive(ctx, local, applied)
	}
	found, err := r.askReplica(ctx, local, applied)
	if err != nil {
		err = fmt.Errorf("reading its ledger failed (%s), and so did asking it: %w", local.openErr.Error(), err)
		stop := "systemctl stop lacre-ledger@" + local.config.NodeID
		return found, remedy.Instead(err, `run "`+stop+`", and repeat this command`)
	}
	return found, nil
}

// searchArchive looks for a recovery in the ledger of a stopped replica.
func searchArchive(ctx context.Context, local *localReplica, applied *storedRecovery) (ledgerFinding, error) {
	found := ledgerFinding{hasRecovery: local.inForce.Digest == applied.statement.Digest(), height: local.height}
	if local.inForce.Message.GetHeader().GetSequence() <= applied.config.GetHeader().GetSequence() {
		return found, nil
	}

	// A higher sequence number proves nothing, because the recovery may have dropped that configuration.
	options := datadir.ArchiveOptions{Cold: local.config.Cold.Store}
	archive, err := datadir.OpenArchiveWith(local.config.DataDir, options)
	if err != nil {
		return found, err
	}
	defer archive.Close() //nolint:errcheck // only read from.
	client, err := archive.Client()
	if err != nil {
		return found, err
	}
	found.hasRecovery, err = hasCertified(ctx, client, applied)
	return found, err
}

// askReplica looks for a recovery in the ledger of a running replica, whose store is locked. It asks no other replica.
func (r *recoveryRun) askReplica(ctx context.Context, local *localReplica,
	applied *storedRecovery) (found ledgerFinding, err error) {
	book, err := founding.ReadBook(r.dir.path)
	if err != nil {
		return found, err
	}
	node, err := book.Node(local.config.NodeID)
	if err != nil {
		return found, err
	}
	own, err := identity.Load(local.config.TLSKey)
	if err != nil {
		return found, err
	}

	ask := func(ctx context.Context, connection grpc.ClientConnInterface) (err error) {
		found, err = searchRemote(ctx, connection, applied)
		return err
	}
	err = r.desk.Nodes.CallOwn(ctx, node.Address, own, ask)
	return found, err
}

// searchRemote looks for a recovery in the ledger of the replica at the other end of connection.
func searchRemote(ctx context.Context, connection grpc.ClientConnInterface,
	applied *storedRecovery) (ledgerFinding, error) {
	ledger := ledgerv1.NewLedgerServiceClient(connection)
	status, err := ledger.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return ledgerFinding{}, fmt.Errorf("get its status: %w", err)
	}

	found := ledgerFinding{height: status.GetAppliedHeight()}
	recovered := applied.inForce()
	switch {
	case bytes.Equal(status.GetConfig(), recovered.Digest.Bytes()):
		found.hasRecovery = true
	case status.GetCertifiedHeight() >= recovered.Height:
		found.hasRecovery, err = hasCertified(ctx, ledger, applied)
	case status.GetAppliedHeight() >= recovered.Height: // the block stays uncertified until enough survivors run
		found.hasRecovery, err = hasUncertified(ctx, replicav1.NewReplicaServiceClient(connection), applied)
	}
	return found, err
}

// hasCertified reports whether a recovery is among a replica's certified configurations. It fails for a replica that
// has joined from a snapshot, until that replica has fetched its history.
func hasCertified(ctx context.Context, client ledgerv1.LedgerServiceClient, applied *storedRecovery) (bool, error) {
	history, err := follower.Configurations(ctx, client)
	if err != nil {
		return false, fmt.Errorf("list its configurations: %w", err)
	}
	return slices.ContainsFunc(history.GetConfigurations(), func(c *recordv1.CertifiedConfiguration) bool {
		return applied.isRecordedBy(c.GetConfiguration().GetRecord())
	}), nil
}

// hasUncertified reports whether a replica's block at the height of a recovery has that recovery. Only the service
// between replicas returns uncertified blocks.
func hasUncertified(ctx context.Context, client replicav1.ReplicaServiceClient,
	applied *storedRecovery) (bool, error) {
	height := applied.inForce().Height
	stream, err := client.FetchBlocks(ctx, &replicav1.FetchBlocksRequest{FromHeight: height, ToHeight: height})
	if err != nil {
		return false, fmt.Errorf("request its block %d: %w", height, err)
	}
	block, err := stream.Recv()
	if err != nil {
		return false, fmt.Errorf("receive its block %d: %w", height, err)
	}
	return slices.ContainsFunc(block.GetRecords(), applied.isRecordedBy), nil
}

// isRecordedBy reports whether leaf is the record of the recovery.
func (s *storedRecovery) isRecordedBy(leaf []byte) bool {
	parsed, err := record.Parse(leaf)
	return err == nil && bytes.Equal(parsed.GetStatement().GetPayload(), s.statement.Payload)
}
