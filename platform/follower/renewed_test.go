package follower

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// keyNamed returns the key with which ledgertest serves under a name.
func keyNamed(t *testing.T, name string) identity.SPKI {
	t.Helper()
	node, err := identity.NewNode(ledgertest.TLSKey(name))
	if err != nil {
		t.Fatal(err)
	}
	return node.SPKI()
}

// renew registers the named TLS keys for a replica, one after another.
func renew(t *testing.T, l *ledgertest.Ledger, replica int, names ...string) {
	t.Helper()
	for _, name := range names {
		l.Do(func(n *statetest.Network) { registerKey(n, n.Replicas[replica].Node, keyNamed(t, name)) })
	}
}

func registerKey(n *statetest.Network, node statetest.Node, spki identity.SPKI) {
	registration := n.Registration(node, 0, digest.Zero)
	registration.Header = n.Header(record.SubjectNode(node.ID))
	registration.TlsSpki = spki[:]
	n.Accept(n.Sign(registration, statetest.Root(node.Organisation), node.Key))
}

// servePinned serves a ledger with one key, and returns an endpoint that pins another.
func servePinned(t *testing.T, l *ledgertest.Ledger, served, pinned string) *ledgertest.Replica {
	t.Helper()
	return &ledgertest.Replica{Address: l.Serve(t, served).Address, SPKI: digest.Digest(keyNamed(t, pinned)).String()}
}

// withAndWithoutProofs runs a test on ledgers that must be replayed, and on ledgers that prove their register.
func withAndWithoutProofs(t *testing.T, test func(t *testing.T, newLedger func() *ledgertest.Ledger)) {
	for _, version := range []uint32{1, 5} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			test(t, func() *ledgertest.Ledger {
				l := ledgertest.New(t, statetest.Options{RecordVersion: version})
				l.Do(func(n *statetest.Network) {
					n.Approve()
					n.Register("meter-01")
				})
				return l
			})
		})
	}
}

func TestReturnsAfterAllReplicasRenewedTheirKeys(t *testing.T) {
	withAndWithoutProofs(t, func(t *testing.T, newLedger func() *ledgertest.Ledger) {
		l := newLedger()
		saved := filepath.Join(t.TempDir(), "ledger.state")
		keep(t, l, saved)
		var replicas []*ledgertest.Replica
		for i := range 4 {
			renew(t, l, i, fmt.Sprint("old", i), fmt.Sprint("between", i), fmt.Sprint("new", i))
			replicas = append(replicas, servePinned(t, l, fmt.Sprint("new", i), fmt.Sprint("old", i)))
		}
		for _, path := range []string{saved, ""} {
			f, _ := keeping(t, l, path, replicas...)
			f.FetchOnDemand()
			stop := start(t, f.Run)
			mustSee(t, f, l)
			stop()
			for i, c := range f.Contacts() {
				if want := fmt.Sprintf("replica-%02d", i); c.NodeID != want {
					t.Errorf("state %q: contact %d is node %q, want %s", path, i, c.NodeID, want)
				}
			}
		}
	})
}

func TestUnprovenKeysStayRefused(t *testing.T) {
	withAndWithoutProofs(t, func(t *testing.T, newLedger func() *ledgertest.Ledger) {
		past := newLedger()
		renew(t, past, 0, "first", "second")
		fork := newLedger()
		renew(t, fork, 0, "first", "a", "b", "c", "d", "e", "f", "g", "forked")
		l := newLedger()
		renew(t, l, 0, "first", "second", "third")
		renew(t, l, 1, "revoked")
		l.Do(func(n *statetest.Network) {
			registerKey(n, n.Gateway, keyNamed(t, "gateway"))
			revocation := &recordv1.NodeRevocation{Header: n.Header("node/replica-01"), NodeId: "replica-01"}
			n.Accept(n.Sign(revocation, statetest.Root("org-01")))
		})
		foreign := ledgertest.New(t, statetest.Options{Organisations: 1, RecordVersion: 5})
		for _, c := range []struct {
			name           string
			shown          *ledgertest.Ledger
			served, pinned string
			hasState       bool
			want           string
		}{
			{"never registered", l, "stranger", "first", false, "not registered"},
			{"retired", l, "second", "first", false, "not registered"},
			{"revoked", l, "revoked", "first", false, "not registered"},
			{"another role", l, "gateway", "first", false, "registered as gateway"},
			{"mistyped pin", l, "third", "mistyped", false, "never registered the configured key"},
			{"older than the pin", past, "second", "third", false, "never registered the configured key"},
			{"older than the state", past, "second", "first", true, "it has no block after"},
			{"another history", fork, "forked", "first", true, "two histories"},
			{"another network", foreign, "third", "first", false, "belongs to network"},
		} {
			t.Run(c.name, func(t *testing.T) {
				f := open(t, l, servePinned(t, c.shown, c.served, c.pinned))
				if c.hasState {
					f.publish(stateOf(t, l))
				}
				_, err := f.proveKey(within(t), f.replicas.Load().list[0], keyNamed(t, c.served))
				if err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("got %v, want %q", err, c.want)
				}
			})
		}
	})
}

func stateOf(t *testing.T, l *ledgertest.Ledger) *Snapshot {
	t.Helper()
	c, err := stream(t, l, networkID(l), func(*ledgerv1.StreamBlocksResponse) {})
	if err != nil {
		t.Fatal(err)
	}
	return c.certified
}

func TestProvenKeyCountsAtOneAddressUntilItsBlockIsFollowed(t *testing.T) {
	l := populated(t)
	renew(t, l, 0, "first", "second")
	f := open(t, l, servePinned(t, l, "second", "first"), l.Serve(t, "other"))
	contacts := f.replicas.Load().list
	second := keyNamed(t, "second")
	f.examine(within(t), contacts[0], second)
	if err := f.replicaAt(contacts[0])(second); err != nil {
		t.Error(err)
	}
	if f.replicaAt(contacts[1])(second) == nil {
		t.Error("the key is accepted at another address")
	}
	if _, err := f.Snapshot(); err == nil {
		t.Error("the examination published a state")
	}
	renew(t, l, 0, "third")
	f.publish(stateOf(t, l))
	if f.replicaAt(contacts[0])(second) == nil {
		t.Error("the key is accepted after its retirement")
	}
}

// A renewal is saved without a later block or an orderly stop, even if it arrives during another save.
func TestRenewalIsSavedAtOnce(t *testing.T) {
	withAndWithoutProofs(t, func(t *testing.T, newLedger func() *ledgertest.Ledger) {
		l := newLedger()
		f, _ := keeping(t, l, filepath.Join(t.TempDir(), "ledger.state"), l.Serve(t, "replica"))
		disk := make(chan struct{})
		release := sync.OnceFunc(func() { close(disk) })
		defer release()
		written := make(chan []byte, 64)
		f.keeper.write = func(_ string, content []byte, _ fs.FileMode) error {
			<-disk
			written <- content
			return nil
		}
		start(t, f.Run)
		mustSee(t, f, l)
		renew(t, l, 0, "first", "second")
		mustSee(t, f, l)
		release()
		for saved := uint64(0); saved < l.Height(); {
			select {
			case content := <-written:
				s, _, err := decode(content, networkID(l), signature.Direct{})
				if err != nil {
					t.Fatal(err)
				}
				saved = s.head.Height
			case <-within(t).Done():
				t.Fatalf("block %d is saved, want %d", saved, l.Height())
			}
		}
	})
}

func TestRetiredPinIsRefusedBeforeTheSavedStateIsRead(t *testing.T) {
	l := populated(t)
	renew(t, l, 0, "first", "second")
	saved := filepath.Join(t.TempDir(), "ledger.state")
	keep(t, l, saved)
	f, _ := keeping(t, l, saved, servePinned(t, l, "second", "first"))
	if f.replicaAt(f.replicas.Load().list[0])(keyNamed(t, "first")) == nil {
		t.Error("the retired key is accepted")
	}
}
