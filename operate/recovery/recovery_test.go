package recovery_test

import (
	"crypto"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/recovery"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// stopped is a network of four replicas that ran and stopped.
type stopped struct {
	*testing.T
	network *devnet.Network
	ids     []string // of the replicas, ascending
}

func (s stopped) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s stopped) config(id string) (c replica.Config) {
	s.Helper()
	s.must(config.Load(founding.ConfigPath(s.network.Dir, id), &c))
	return c
}

// file has the lock of a replica; change, if given, alters what the replica says before it signs.
func (s stopped) file(id string, change ...func(*recordv1.RecoveryLock)) string {
	s.Helper()
	c := s.config(id)
	e, err := datadir.LockOf(c)
	s.must(err)
	if len(change) > 0 {
		lock, err := state.ParseRecoveryLock(e)
		s.must(err)
		change[0](lock)
		payload, err := wire.Encode(lock)
		s.must(err)
		key, err := identity.ReadKey(c.CosignerKey)
		s.must(err)
		e, err = record.SignStatement(record.TypeRecoveryLock, payload, key)
		s.must(err)
	}
	text, err := e.Encode()
	s.must(err)
	path := filepath.Join(s.TempDir(), id+".lock")
	s.must(os.WriteFile(path, text, 0o600))
	return path
}

func (s stopped) locks(files ...string) []*envelope.Envelope {
	s.Helper()
	locks, err := recovery.ReadLocks(files...)
	s.must(err)
	return locks
}

// draft drafts on the directory of the first replica.
func (s stopped) draft(o recovery.Order, files ...string) (*recovery.Recovery, error) {
	s.Helper()
	archive, err := datadir.OpenArchive(s.config(s.ids[0]).DataDir)
	s.must(err)
	defer archive.Close()
	return recovery.Draft(archive, s.locks(files...), o, time.Now())
}

// cosigner is a replica, not the first, whose cosignature stands in a certificate of the first one's ledger.
func (s stopped) cosigner() string {
	s.Helper()
	archive, err := datadir.OpenArchive(s.config(s.ids[0]).DataDir)
	s.must(err)
	defer archive.Close()
	for height := range archive.Blocks() {
		block, err := archive.Block(height)
		s.must(err)
		if len(block.Certificate) == 0 {
			continue
		}
		certificate, err := tlog.ParseCertificate(block.Certificate)
		s.must(err)
		for _, c := range certificate.Cosignatures {
			if id := c.Name[strings.LastIndex(c.Name, "/")+1:]; id != s.ids[0] {
				return id
			}
		}
	}
	s.Fatal("the ledger has no certificate")
	return ""
}

// elsewhere makes a lock say that the replica cosigned another block 0.
func elsewhere(lock *recordv1.RecoveryLock) {
	d := digest.Plain([]byte("another block"))
	lock.Locked = &recordv1.RecoveryPoint{Height: 0, Header: d.Bytes(), Size: lock.GetHead().GetSize(), Root: d.Bytes()}
}

func (s stopped) in(t *testing.T) stopped { return stopped{t, s.network, s.ids} }

func TestRecovery(t *testing.T) {
	network, err := devnet.Create(t.TempDir(), devnet.DefaultShape(), time.Now())
	s := stopped{T: t, network: network}
	s.must(err)
	for _, node := range network.ByRole(recordv1.Role_ROLE_REPLICA) {
		s.ids = append(s.ids, node.ID)
	}
	slices.Sort(s.ids)
	stop, err := network.Start(t.Context(), slog.New(slog.DiscardHandler))
	s.must(err)
	s.must(stop())
	t.Run("locks", func(t *testing.T) { locksOfOneReplica(s.in(t)) })
	t.Run("survivors", func(t *testing.T) { survivorsContinue(s.in(t)) })
	t.Run("double signer", func(t *testing.T) { doubleSignerIsConvicted(s.in(t)) })
	t.Run("certified", func(t *testing.T) { whatMayBeCertifiedStays(s.in(t)) })
	t.Run("invalid lock", func(t *testing.T) { invalidLockIsRefused(s.in(t)) })
	t.Run("unreadable", func(t *testing.T) { unreadableLedgerIsNoRefusal(s.in(t)) })
	t.Run("applied", func(t *testing.T) { draftIsApplied(s.in(t)) }) // it changes the first replica
}

// Locks come in any order. Two of one replica are never taken, and name a double signer.
func locksOfOneReplica(s stopped) {
	files := []string{s.file(s.ids[2]), s.file(s.ids[0]), s.file(s.ids[1])}
	for i, e := range s.locks(files...) {
		if lock, err := state.ParseRecoveryLock(e); err != nil || lock.GetNodeId() != s.ids[i] {
			s.Errorf("lock %d is of %s, want %s; %v", i, lock.GetNodeId(), s.ids[i], err)
		}
	}
	_, err := recovery.ReadLocks(append(files, s.file(s.ids[1], elsewhere))...)
	if err == nil || !strings.Contains(err.Error(), s.ids[1]+" is a DOUBLE SIGNER: at height 0") {
		s.Errorf("two locks of %s for one height: %v", s.ids[1], err)
	}
	if _, err := recovery.ReadLocks(files[0], founding.ConfigPath(s.network.Dir, s.ids[0])); err == nil {
		s.Error("a configuration is read as a lock")
	}
}

// The survivors go on with their new keys, but for those that are left out; the rest of the configuration stays.
func survivorsContinue(s stopped) {
	all := []string{s.file(s.ids[0]), s.file(s.ids[1]), s.file(s.ids[2])}
	r, err := s.draft(recovery.Order{LeaveOut: s.ids[1:2]}, all...)
	s.must(err)
	m := r.Configuration
	if !slices.Equal(r.Lost, s.ids[3:]) || len(r.Survivors) != 3 || r.QuorumBefore != 3 {
		s.Errorf("lost %v, %d survivors, quorum before %d", r.Lost, len(r.Survivors), r.QuorumBefore)
	}
	if m.GetQuorum() != founding.DefaultQuorum(2) || len(m.GetReplicas()) != 2 || m.GetHeader().GetSequence() != 2 {
		s.Fatalf("configuration %d has %d replicas, quorum %d", m.GetHeader().GetSequence(), len(m.GetReplicas()),
			m.GetQuorum())
	}
	for i, id := range []string{s.ids[0], s.ids[2]} {
		lock, err := state.ParseRecoveryLock(s.locks(s.file(id))[0])
		s.must(err)
		if got := m.GetReplicas()[i]; got.GetNodeId() != id || !slices.Equal(got.GetCosignerKey(), lock.GetCosignerKey()) {
			s.Errorf("replica %d is %s with cosigner key %x, want %s with %x", i, got.GetNodeId(), got.GetCosignerKey(),
				id, lock.GetCosignerKey())
		}
	}
	if len(m.GetOrganisations()) != 4 || len(m.GetRecovery().GetLocks()) != 3 {
		s.Errorf("%d organisations and %d locks", len(m.GetOrganisations()), len(m.GetRecovery().GetLocks()))
	}
	if r, err := s.draft(recovery.Order{Quorum: 3}, all...); err != nil || r.Configuration.GetQuorum() != 3 {
		s.Errorf("a quorum of 3 was ordered: %+v, %v", r, err)
	}
}

// A survivor that cosigned another block than the one that is continued is told of, with the certificate that
// has its cosignature too.
func doubleSignerIsConvicted(s stopped) {
	liar := s.cosigner()
	var files []string
	for _, id := range s.ids {
		if id == liar {
			files = append(files, s.file(id, elsewhere))
		} else {
			files = append(files, s.file(id))
		}
	}
	r, err := s.draft(recovery.Order{}, files...)
	s.must(err)
	for _, survivor := range r.Survivors {
		lies := survivor.NodeID == liar
		if (survivor.Discarded != nil) != lies || strings.Contains(survivor.Conviction, "/"+liar+" ") != lies {
			s.Errorf("%s: discarded %v, convicted by %q", survivor.NodeID, survivor.Discarded, survivor.Conviction)
		}
	}
	if text := r.String(); strings.Count(text, "DOUBLE SIGNER") != 1 || !strings.Contains(text, "at most 1 of the 3") {
		s.Errorf("%s", text)
	}
}

// With two replicas lost and one on another block, that block may have had three cosignatures: a quorum.
func whatMayBeCertifiedStays(s stopped) {
	_, err := s.draft(recovery.Order{}, s.file(s.ids[0]), s.file(s.ids[1], elsewhere))
	if refused := (*recovery.RefusedError)(nil); !errors.As(err, &refused) {
		s.Errorf("drafted with %v, want a refusal", err)
	}
	if !remedy.ReplacesGeneral(err) {
		s.Errorf("%v gets the remedy for a statement, but nothing was submitted", err)
	}
}

// A lock that does not belong to the ledger is refused.
func invalidLockIsRefused(s stopped) {
	other := digest.Plain([]byte("another")).Bytes()
	forged := s.locks(s.file(s.ids[0]))
	forged[0].Signatures[0].Sig[0] ^= 1
	cases := map[string][]*envelope.Envelope{
		"network":       s.locks(s.file(s.ids[0], func(l *recordv1.RecoveryLock) { l.NetworkId = other })),
		"configuration": s.locks(s.file(s.ids[0], func(l *recordv1.RecoveryLock) { l.Config = other })),
		"signer":        s.locks(s.file(s.ids[0], func(l *recordv1.RecoveryLock) { l.NodeId = s.ids[1] })),
		"signature":     forged,
	}
	archive, err := datadir.OpenArchive(s.config(s.ids[0]).DataDir)
	s.must(err)
	defer archive.Close()
	for name, locks := range cases {
		_, err := recovery.Draft(archive, locks, recovery.Order{}, time.Now())
		if _, refused := errors.AsType[*recovery.RefusedError](err); !refused {
			s.Errorf("wrong %s: got %v, want a refusal", name, err)
		}
	}
}

// A ledger that cannot be read shows nothing about the locks.
func unreadableLedgerIsNoRefusal(s stopped) {
	// A young ledger has its state in memory. The discarded lock makes Draft read the blocks too.
	locks := s.locks(s.file(s.ids[0]), s.file(s.ids[1], elsewhere), s.file(s.ids[2]))
	archive, err := datadir.OpenArchive(s.config(s.ids[0]).DataDir)
	s.must(err)
	s.must(archive.Close())
	_, err = recovery.Draft(archive, locks, recovery.Order{}, time.Now())
	if _, refused := errors.AsType[*recovery.RefusedError](err); refused || err == nil {
		s.Fatalf("got %v (refused: %t), want a failure", err, refused)
	}
	if _, remedies := remedy.Split(err); len(remedies) != 1 {
		s.Errorf("%v has %d remedies, want 1", err, len(remedies))
	}
}

// What was drafted continues the ledger of the only survivor, once a majority of the root keys and its new keys
// have signed.
func draftIsApplied(s stopped) {
	c := s.config(s.ids[0])
	r, err := s.draft(recovery.Order{}, s.file(s.ids[0]))
	s.must(err)
	var signers []crypto.Signer
	var paths []string
	for _, old := range []string{c.CosignerKey, c.LogKey} {
		paths = append(paths, strings.TrimSuffix(old, ".pem")+".next.pem")
	}
	for _, o := range r.Configuration.GetOrganisations()[:3] {
		paths = append(paths, s.network.KeyPath(o.GetId()))
	}
	for _, path := range paths {
		key, err := identity.ReadKey(path)
		s.must(err)
		signers = append(signers, key)
	}
	signed, err := record.NewStatement(r.Configuration, signers...)
	s.must(err)
	done, err := datadir.Recover(c, signed, slog.New(slog.DiscardHandler))
	if err != nil || done.Height != r.Continues.Height+1 {
		s.Errorf("recovered as %+v: %v; want block %d", done, err, r.Continues.Height+1)
	}
}
