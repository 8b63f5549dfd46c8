package foldersync

import (
	"bytes"
	"crypto"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// splitNetwork is a network of four replicas that are split two against two.
type splitNetwork struct {
	testing.TB
	*statetest.Network
	before *signers.Basis
}

func newSplitNetwork(t testing.TB) *splitNetwork {
	n := &splitNetwork{TB: t, Network: statetest.New(t, statetest.Options{})}
	config, err := state.GetConfig(n.Store)
	n.must(err)
	n.before = &signers.Basis{Config: config}
	return n
}

func (n *splitNetwork) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *splitNetwork) sign(payloadType string, payload []byte, keys ...crypto.Signer) *envelope.Envelope {
	e, err := record.SignStatement(payloadType, payload, keys...)
	n.must(err)
	return e
}

// next returns the keys of a replica after the recovery.
func (n *splitNetwork) next(i int) statetest.Replica {
	next := statetest.NewReplica("next-"+n.Replicas[i].ID, n.Replicas[i].Organisation)
	next.ID = n.Replicas[i].ID
	return next
}

func (n *splitNetwork) lock(i int, height uint64, side int) *envelope.Envelope {
	hash := bytes.Repeat([]byte{byte(side + 1)}, 32)
	point := &recordv1.RecoveryPoint{Height: height, Header: hash, Size: height, Root: hash}
	next := n.next(i).Message()
	payload, err := wire.Encode(&recordv1.RecoveryLock{
		NetworkId: n.before.Config.NetworkID.Bytes(), Config: n.before.Config.Digest.Bytes(), NodeId: next.NodeId,
		Locked: point, Head: point, CosignerKey: next.CosignerKey, LogKey: next.LogKey,
	})
	n.must(err)
	return n.sign(record.TypeRecoveryLock, payload, n.Replicas[i].Cosigner)
}

// recovery returns the record of a recovery that all new keys and some root keys have signed.
func (n *splitNetwork) recovery(roots int) []byte {
	config := proto.CloneOf(n.before.Config.Message)
	config.Header = n.Header(record.SubjectNetwork)
	hash := bytes.Repeat([]byte{1}, 32)
	config.Recovery = &recordv1.Recovery{Height: 9, Header: hash, Size: 9, Root: hash, OrderingIndex: 1}
	var keys []crypto.Signer
	for i := range n.Replicas {
		lock := n.lock(i, 9, i/2)
		config.Recovery.Locks = append(config.Recovery.Locks, &recordv1.Envelope{
			PayloadType: lock.PayloadType, Payload: lock.Payload,
			Signatures: []*recordv1.EnvelopeSignature{
				{KeyId: lock.Signatures[0].KeyID, Signature: lock.Signatures[0].Sig},
			},
		})
		config.Replicas[i] = n.next(i).Message()
		keys = append(keys, n.next(i).Cosigner, n.next(i).Log)
	}
	for i := range roots {
		keys = append(keys, statetest.Root(statetest.OrganisationID(i)))
	}
	return n.Sign(config, keys...)
}

func (n *splitNetwork) newestLocks(locks ...*envelope.Envelope) (map[string]verifiedLock, error) {
	folder := new(SharedFolder)
	for _, lock := range locks {
		folder.recoveryFiles = append(folder.recoveryFiles, sharedRecoveryFile{statement: lock})
	}
	return folder.newestLocks(n.before.Config, nil)
}

func TestOnlyTheNewestSignedLockCounts(t *testing.T) {
	n := newSplitNetwork(t)
	wrongKey := n.sign(record.TypeRecoveryLock, n.lock(0, 20, 0).Payload, n.Replicas[1].Cosigner)
	locks, err := n.newestLocks(n.lock(0, 5, 0), n.lock(0, 9, 0), wrongKey, n.lock(0, 7, 0), n.lock(2, 9, 1))
	n.must(err)
	if got := locks[n.Replicas[0].ID].GetHead().GetHeight(); got != 9 || len(locks) != 2 {
		t.Errorf("got %d locks and block %d, want 2 locks and block 9", len(locks), got)
	}
}

func TestANewerLockDoesNotHideDoubleSigning(t *testing.T) {
	n := newSplitNetwork(t)
	_, err := n.newestLocks(n.lock(0, 5, 0), n.lock(0, 9, 0), n.lock(0, 5, 1))
	if err == nil || !strings.Contains(err.Error(), "DOUBLE SIGNER") {
		t.Errorf("got %v, want a double signer", err)
	}
}

func TestOnlyOneSurvivorMakesTheFinalCopy(t *testing.T) {
	n := newSplitNetwork(t)
	for i := range n.Replicas {
		for roots := 2; roots <= 4; roots++ {
			_, err := verifyFinal(n.sign(typeFinalCopy, n.recovery(roots), n.next(i).Cosigner), n.before)
			if want := i == 3 && roots >= 3; (err == nil) != want {
				t.Errorf("from replica %d with %d root keys: got %v, want accepted = %t", i, roots, err, want)
			}
		}
	}
}

func FuzzFinalCopy(f *testing.F) {
	n := newSplitNetwork(f)
	leaf := n.recovery(3)
	key := n.next(3).Cosigner
	final, err := n.sign(typeFinalCopy, leaf, key).Encode()
	n.must(err)
	f.Add(leaf)
	f.Add(fmt.Appendf(nil, `{"final":%s}`, final))
	f.Fuzz(func(t *testing.T, data []byte) {
		parseStoredRecovery(data)
		wrapper, err := record.SignStatement(typeFinalCopy, data, key)
		if err != nil {
			return
		}
		if got, err := verifyFinal(wrapper, n.before); err == nil && !got.removal.equal(removal{}) {
			t.Errorf("accepted a recovery with %s, which no root key has signed", got.removal)
		}
	})
}
