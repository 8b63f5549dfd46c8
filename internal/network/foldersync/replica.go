package foldersync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/recovery"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// This file has the steps on a replica's files that the commands without a folder take too.

// JoinLedger creates the data directory of a new node in dir, if the node is a replica and has none.
func JoinLedger(dir string, node founding.MemberNode, networkID digest.Digest) error {
	if recordv1.Role(node.Role) != recordv1.Role_ROLE_REPLICA {
		return nil
	}
	c, err := LoadReplica(founding.ConfigPath(dir, node.ID))
	if err == nil {
		err = datadir.Join(c, networkID, slog.New(slog.DiscardHandler))
	}
	if err != nil && !errors.Is(err, datadir.ErrInitialised) {
		return fmt.Errorf("the ledger of %s: %w", node.ID, err)
	}
	return nil
}

// LockReplica returns the lock of a stopped replica. ifOutdated is the advice for a replica with an outdated disk.
func LockReplica(user User, c replica.Config, ifOutdated string) (*envelope.Envelope, error) {
	lock, err := datadir.LockOf(c)
	if err != nil {
		return nil, err
	}
	quiet, err := datadir.KeepsQuiet(c)
	if err != nil {
		return nil, err
	}
	if quiet {
		user.Say(warn.Operation+"%s has an outdated disk, as after a restore, so a recovery with this lock may drop "+
			"certified blocks; %s if another replica survives with its own disk", c.NodeID, ifOutdated)
	}
	return lock, nil
}

// NotesOfDraft returns the notes that prove who may sign a recovery, and from which time it loses records.
func NotesOfDraft(ctx context.Context, user User, archive *datadir.Archive,
	r *recovery.Recovery) ([]*batch.Note, error) {
	header, err := archive.Record(r.Continues.Size - 1)
	if err != nil {
		return nil, err
	}
	note := &batch.Note{
		AsOf:           notation.Time(time.Now()),
		Configurations: proofOfSigners(ctx, user, archive),
		Header:         header,
	}
	return []*batch.Note{note}, nil
}

// proofOfSigners returns the network's configurations for a note, or nil. No replica runs during a recovery, and a
// signer's medium may be years old. Signers verify the configurations against the network's id.
func proofOfSigners(ctx context.Context, user User, archive *datadir.Archive) []byte {
	client, err := archive.Client()
	var history *recordv1.ConfigurationHistory
	if err == nil {
		history, err = change.Fetch(ctx, client)
	}
	var encoded []byte
	if err == nil {
		encoded, err = governance.Encode(history)
	}
	if err != nil || len(encoded) > batch.MaxConfigurationBytes {
		user.Say(warn.Operation+"the file lacks the network's configurations (%v); signers may need --configurations",
			cmp.Or(err, errors.New("they are too large")))
		return nil
	}
	return encoded
}

// ApplyRecovery applies a signed recovery to a stopped replica. With rejoin, the result is empty.
func ApplyRecovery(c replica.Config, signed *envelope.Envelope, rejoin bool) (r datadir.Recovered, err error) {
	log := slog.New(slog.DiscardHandler)
	if rejoin {
		err = datadir.Rejoin(c, signed, log)
	} else {
		r, err = datadir.Recover(c, signed, log)
	}
	if err != nil {
		return r, err
	}
	return r, keepReplicaOwner(c)
}

// LoadReplica reads a replica's configuration file. The error is a wrong request, because the user chooses the file.
func LoadReplica(path string) (replica.Config, error) {
	var c replica.Config
	if err := config.Load(path, &c); err != nil {
		return c, usage("%w", err)
	}
	return c, nil
}
