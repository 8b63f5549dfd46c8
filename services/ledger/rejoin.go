package ledger

// This file is the path of a survivor that rejoins after a recovery (rule C8), in the order in which it runs:
//
//	fetchContinued  fetches the blocks that the recovery continues, and with them the current TLS keys of the replicas
//	startup.run     makes the check of rule C7, among the replicas of the recovery
//	applyRecovery   builds and cosigns the recovery's block, and begins the ordering log
//
// The replica is then in the same state as a survivor that did not have to rejoin. The recovery may stay uncertified
// until then, so no step can rely on a certified ledger or on the ordering engine.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/joining"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/engine"
)

// rejoiner takes a survivor that rejoins to the recovery's block. It does nothing on other replicas.
type rejoiner struct {
	ledger      *localLedger
	addresses   *addressBook
	orderingDir string
	log         *slog.Logger
}

// awaitedRecovery is a recovery whose block is not in the store yet.
type awaitedRecovery struct {
	config  *state.Config // has only the message and the network id
	payload []byte        // the message, as it was signed
}

// awaitedRecovery returns the recovery by which this replica rejoins, or nil if there is none or the store has its
// block.
func (l *localLedger) awaitedRecovery() (*awaitedRecovery, error) {
	path := joining.RecoveryFile(l.dataDir)
	payload, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	message := new(recordv1.NetworkConfig)
	if err == nil {
		err = record.Decode(payload, record.MaxBytes, message)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	local, err := state.GetConfig(l.store)
	if err != nil || message.GetHeader().GetSequence() <= local.Message.GetHeader().GetSequence() {
		return nil, err
	}
	return &awaitedRecovery{config: &state.Config{Message: message, NetworkID: local.NetworkID}, payload: payload}, nil
}

// noteContinued records the block that the newest recovery continues, if the store has it but has no certificate that
// covers it. The registrations up to that block count from then on (rule N1), because the root keys have signed its
// header, and the survivors must connect to each other before they can certify anything.
func (l *localLedger) noteContinued() error {
	config, err := l.newestConfig()
	if err != nil {
		return err
	}
	recovery := config.Message.GetRecovery()
	if recovery.GetHeight() <= l.collector.Newest().Block.Height {
		return nil
	}
	block, ok, err := l.store.Block(recovery.GetHeight())
	if ok && bytes.Equal(block.Header[:], recovery.GetHeader()) {
		l.continued.Store(&block)
	}
	return err
}

// awaited is like awaitedRecovery, but returns nil if the recovery gives this replica another key than the present one.
// The file is then left over from an earlier recovery, or the command that wrote it was interrupted.
func (r *rejoiner) awaited() (*awaitedRecovery, error) {
	awaited, err := r.ledger.awaitedRecovery()
	if awaited == nil || !r.ledger.signer.Holds(awaited.config.Replica(r.ledger.nodeID).GetCosignerKey()) {
		return nil, err
	}
	return awaited, nil
}

// fetchContinued fetches the blocks up to the one that the recovery continues. After a crash it resumes.
func (r *rejoiner) fetchContinued(ctx context.Context) error {
	awaited, err := r.awaited()
	if awaited == nil {
		return err
	}
	recovery := awaited.config.Message.GetRecovery()
	err = r.retry(ctx, "waiting for a survivor to supply the blocks that the recovery continues", func() error {
		return r.ledger.machine.FetchContinued(ctx, r.fetchFromAnyKey, recovery)
	})
	if err != nil {
		return err
	}
	return r.ledger.noteContinued()
}

// fetchFromAnyKey is an fsm.Fetch that does not authenticate the peers, because the genesis block may have none of
// their TLS keys. That is safe only for blocks that must lead to a known header. The connections are used for nothing
// else, and are closed afterwards.
func (r *rejoiner) fetchFromAnyKey(ctx context.Context, from func() uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) (err error) {
	sources, err := r.addresses.dialAnyKey()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sources.Close()) }()
	if err := sources.FetchFromHolders(ctx, askTimeout, from, to, take); err != nil {
		return peerError{err}
	}
	return nil
}

// applyRecovery stores the recovery's block, unless the replica has fetched it with a certificate meanwhile.
func (r *rejoiner) applyRecovery(ctx context.Context) error {
	awaited, err := r.awaited()
	if awaited == nil {
		return err
	}
	leaf, err := r.recordOf(ctx, awaited)
	if err != nil {
		return err
	}

	index := awaited.config.Message.GetRecovery().GetOrderingIndex()
	return r.ledger.machine.Recover(leaf, index, func(pointer []byte) error {
		err := engine.Continue(r.orderingDir, index, awaited.config, pointer, r.log)
		if errors.Is(err, ordering.ErrNotEmpty) {
			return nil // a crash came before the block was committed
		}
		return err
	})
}

// recordOf returns the recovery's record. If "lacre recovery apply" did not keep it, a registered peer supplies it.
func (r *rejoiner) recordOf(ctx context.Context, awaited *awaitedRecovery) ([]byte, error) {
	leaf, err := os.ReadFile(joining.RecoveryRecordFile(r.ledger.dataDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if r.checkRecord(awaited, leaf) == nil {
		return leaf, nil
	}

	height := awaited.config.Message.GetRecovery().GetHeight() + 1
	from := func() uint64 { return height }
	take := func(block *replicav1.FetchBlocksResponse) error {
		if len(block.GetRecords()) == 0 {
			return fmt.Errorf("block %d has no records", height)
		}
		leaf = block.GetRecords()[0]
		return r.checkRecord(awaited, leaf)
	}
	err = r.retry(ctx, "waiting for a survivor to supply the recovery's block", func() error {
		if err := r.addresses.peers.FetchFromHolders(ctx, askTimeout, from, height, take); err != nil {
			return peerError{err}
		}
		return nil
	})
	return leaf, err
}

// checkRecord checks that a record is the awaited recovery, with valid signatures.
func (r *rejoiner) checkRecord(awaited *awaitedRecovery, leaf []byte) error {
	parsed, err := record.Parse(leaf)
	if err != nil {
		return err
	}
	if !bytes.Equal(parsed.GetStatement().GetPayload(), awaited.payload) {
		return errors.New("the record is not the recovery by which this replica rejoins")
	}
	_, err = fsm.SealRecovery(r.ledger.store, r.ledger.machine.Head().Block, leaf)
	return err
}

// retry repeats an attempt until it succeeds. It returns only this replica's own errors.
func (r *rejoiner) retry(ctx context.Context, waiting string, attempt func() error) error {
	for failed := 0; ; failed++ {
		err := attempt()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case isFatal(err), isUnwritable(err), reason.Of(err) == reason.DataLoss:
			return err
		}
		if failed%maxQueryRounds == 0 {
			r.log.InfoContext(ctx, waiting, "height", r.ledger.machine.Head().Block.Height, "error", err,
				"remedy", "start the replica that drafted the recovery; if it refuses this replica's TLS key, recover again "+
					"with this replica in --lost")
		}
		if err := sleep(ctx, askInterval); err != nil {
			return err
		}
	}
}
