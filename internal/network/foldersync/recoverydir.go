package foldersync

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// This file reads and writes what an organisation's own directory has about a recovery.

const (
	draftedRecoveryFile = "recovery.draft" // the last draft that the organisation made
	storedRecoveryFile  = "recovery.state" // a storedRecovery
	signedRecoveryFile  = "recovery.dsse"  // its statement, for "lacre recovery apply"
)

// storedDraftOf returns the stored draft if it differs from config only in its date, and otherwise nil.
func (d *organisationDir) storedDraftOf(config *recordv1.NetworkConfig) ([]byte, error) {
	path := d.pathOf(draftedRecoveryFile)
	file, err := userfile.Read(path, maxSharedFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var stored *recordv1.NetworkConfig
	draft, err := statement.ParseDraft(file)
	if err == nil {
		stored, err = configdiff.ConfigurationOf(draft)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; delete it to draft again", path, err)
	}
	redated := proto.CloneOf(config)
	redated.Header.IssuedAtUnixNano = stored.GetHeader().GetIssuedAtUnixNano()
	if !proto.Equal(redated, stored) {
		return nil, nil
	}
	return file, nil
}

// A storedRecovery is the last recovery that the organisation was about to apply.
type storedRecovery struct {
	Removal removal         `json:"removal"`
	Rejoins bool            `json:"rejoins"` // whether the replica's newest block differed
	Final   json.RawMessage `json:"final"`   // the final copy

	// The recovery in Final.
	statement *envelope.Envelope
	config    *recordv1.NetworkConfig
}

// inForce returns the configuration that the recovery puts in force.
func (s *storedRecovery) inForce() *state.Config {
	config := &state.Config{
		Digest:  s.statement.Digest(),
		Message: s.config,
		Height:  s.config.GetRecovery().GetHeight() + 1,
	}
	copy(config.NetworkID[:], s.config.GetHeader().GetNetworkId())
	return config
}

// storeRecovery adds final to stored, and writes it.
func (d *organisationDir) storeRecovery(stored *storedRecovery, final *finalCopy) error {
	stored.statement = final.statement
	stored.config = final.config
	signed, err := final.statement.Encode()
	if err != nil {
		return err
	}
	stored.Final, err = final.wrapper.Encode()
	if err != nil {
		return err
	}
	text, err := json.Marshal(stored)
	if err != nil {
		return err
	}
	if err := durable.WriteFile(d.pathOf(storedRecoveryFile), text, 0o644); err != nil {
		return err
	}
	return durable.WriteFile(d.pathOf(signedRecoveryFile), signed, 0o644)
}

// readRecovery returns what storeRecovery wrote, or nil.
func (d *organisationDir) readRecovery() (*storedRecovery, error) {
	path := d.pathOf(storedRecoveryFile)
	text, err := userfile.Read(path, maxSharedFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	stored, err := parseStoredRecovery(text)
	if err != nil {
		return nil, remedy.With(fmt.Errorf("%s is damaged: %w", path, err), "if the last recovery is unfinished, give "+
			signedRecoveryFile+` to "lacre recovery apply" at every survivor; then delete the damaged file`)
	}
	return stored, nil
}

func parseStoredRecovery(text []byte) (*storedRecovery, error) {
	stored := new(storedRecovery)
	if err := filelimit.UnmarshalJSON(text, stored); err != nil {
		return nil, err
	}
	wrapper, err := envelope.Parse(stored.Final)
	if err != nil {
		return nil, err
	}
	stored.statement, err = unwrapFinal(wrapper)
	if err != nil {
		return nil, err
	}
	stored.config, err = configdiff.ConfigurationOf(stored.statement)
	return stored, err
}

// A localReplica is a replica in the organisation's directory. It may have been replaced, or may not have joined yet.
type localReplica struct {
	config replica.Config

	// The replica's ledger, or why it cannot be read.
	inForce *state.Config
	height  uint64
	openErr error
}

// replicasExcept returns the directory's replicas that have a data directory and are not lost.
func (d *organisationDir) replicasExcept(lost []string) ([]*localReplica, error) {
	var replicas []*localReplica
	for _, key := range d.glob("nodes/*/cosigner.pem") {
		id := filepath.Base(filepath.Dir(key))
		path := founding.ConfigPath(d.path, id)
		if slices.Contains(lost, id) || portable.IsAbsent(path) {
			continue
		}
		config, err := LoadReplica(path)
		if err != nil {
			return nil, err
		}
		if portable.IsAbsent(config.DataDir) {
			continue
		}
		local := &localReplica{config: config}
		local.openErr = local.readLedger()
		replicas = append(replicas, local)
	}
	return replicas, nil
}

func (l *localReplica) readLedger() error {
	archive, err := datadir.OpenArchive(l.config.DataDir)
	if err != nil {
		return err
	}
	l.inForce, err = archive.Config()
	l.height = archive.Blocks() - 1
	return errors.Join(err, archive.Close())
}

// hasLostLedger reports whether the replica's ledger cannot be opened because it is missing or damaged.
func (l *localReplica) hasLostLedger() bool {
	return errors.Is(l.openErr, fs.ErrNotExist) || reason.Of(l.openErr) == reason.DataLoss
}

// runs reports whether the replica is taken to run, because its ledger cannot be opened although it is not lost.
func (l *localReplica) runs() bool { return l.openErr != nil && !l.hasLostLedger() }

// findSurvivor returns the one of replicas that is in the quorum, or nil. saved is the directory's configuration.
func findSurvivor(replicas []*localReplica, saved *state.Config) (*localReplica, error) {
	newest := saved
	for _, l := range replicas {
		if l.openErr == nil && l.inForce.Message.GetHeader().GetSequence() > newest.Message.GetHeader().GetSequence() {
			newest = l.inForce
		}
	}
	var survivor *localReplica
	var unreadErr error
	for _, l := range replicas {
		id := l.config.NodeID
		if l.hasLostLedger() {
			unreadErr = remedy.With(fmt.Errorf("the ledger of %s is missing or damaged: %w", id, l.openErr),
				"if its data is lost, all must name it in --lost")
		} else if l.openErr != nil {
			unreadErr = remedy.With(fmt.Errorf("cannot read %s (is the replica stopped?): %w", id, l.openErr),
				`run "systemctl stop lacre-ledger@`+id+`"; if its data is lost, all must name it in --lost`)
		}
		switch {
		case newest.Replica(id) == nil:
			continue
		case l.openErr != nil:
			return nil, unreadErr
		case survivor != nil:
			return nil, fmt.Errorf(`%s and %s survive in one directory: all must use the steps of "lacre recovery"`,
				survivor.config.NodeID, id)
		}
		survivor = l
	}
	if survivor == nil {
		return nil, unreadErr // an unread replica may have joined the quorum after newest
	}
	return survivor, nil
}

// openArchive opens the replica's ledger, with its cold storage if possible. Few drafts read cold storage, and those
// fail without it.
func (l *localReplica) openArchive(user User) (*datadir.Archive, error) {
	archive, err := datadir.OpenArchiveWith(l.config.DataDir, datadir.ArchiveOptions{Cold: l.config.Cold.Store})
	if err == nil || l.config.Cold.Store == "" {
		return archive, err
	}
	user.Say(warn.Operation+"drafting without cold storage: %v", err)
	return datadir.OpenArchive(l.config.DataDir)
}

// keysIn returns the public keys that a recovery gives the replica, by the path of the key that each replaces.
func (l *localReplica) keysIn(recovered *recordv1.NetworkConfig) map[string][]byte {
	member := (&state.Config{Message: recovered}).Replica(l.config.NodeID)
	return map[string][]byte{l.config.CosignerKey: member.GetCosignerKey(), l.config.LogKey: member.GetLogKey()}
}

// hasApplied reports whether the replica uses the keys of a recovery. Replacing them is the last step of applying it.
func (l *localReplica) hasApplied(recovered *recordv1.NetworkConfig) bool {
	for path, public := range l.keysIn(recovered) {
		if !isKeyFileOf(path, public) {
			return false
		}
	}
	return true
}

// isHalfwayThrough reports whether a recovery may have changed the replica's ledger, but has not replaced both keys.
func (l *localReplica) isHalfwayThrough(recovered *recordv1.NetworkConfig) bool {
	hasLedger := l.openErr == nil && l.height > 0 // rejoining leaves only the genesis block
	if hasLedger && !proto.Equal(l.inForce.Message, recovered) {
		return false
	}
	for path, public := range l.keysIn(recovered) {
		if isKeyFileOf(datadir.NextKeyFile(path), public) {
			return true
		}
	}
	return false
}

func isKeyFileOf(path string, encodedKey []byte) bool {
	private, err := identity.ReadKey(path)
	if err != nil {
		return false
	}
	public, err := statement.VerifierKey(private.Public())
	return err == nil && bytes.Equal(public.Bytes(), encodedKey)
}

// makeFinal makes the final copy of a fully signed recovery.
func (l *localReplica) makeFinal(p *proposal) (*finalCopy, error) {
	leaf, err := record.FromEnvelope(p.statement)
	if err != nil {
		return nil, err
	}
	key, err := identity.ReadKey(datadir.NextKeyFile(l.config.CosignerKey))
	if err != nil {
		return nil, err
	}
	wrapper, err := record.SignStatement(typeFinalCopy, leaf, key)
	if err != nil {
		return nil, err
	}
	return &finalCopy{proposal: p, wrapper: wrapper}, nil
}
