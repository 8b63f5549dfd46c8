package state

import (
	"bytes"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// BeginRecovery starts a block after head that contains only a recovery (rule C8). It needs no certificate, because
// the replicas that could sign one are lost or locked. Instead, the recovery's locks determine whether the ledger can
// continue from the head block. The block has the same time as head. Each surviving replica builds the block itself,
// and the new replicas certify it.
func BeginRecovery(view View, head BlockRef, opts Options) (*Block, error) {
	b, err := blockAfter(view, head, opts)
	if err != nil {
		return nil, err
	}
	b.recovering = true
	return b, nil
}

// recoveryOf returns the recovery in a leaf, or nil if the leaf is not a recovery.
func recoveryOf(leaf []byte) *recordv1.Recovery {
	const statementTag = 0x0a // field 1 of Record; avoids decoding all other leaves twice
	if len(leaf) == 0 || leaf[0] != statementTag {
		return nil
	}
	if it := parseItem(leaf); it.statement != nil {
		return it.statement.config().GetRecovery()
	}
	return nil
}

// Survivor describes one surviving replica in a recovery.
type Survivor struct {
	NodeID string
	Lock   *recordv1.RecoveryLock
	Kept   bool // whether the recovery continues, rather than discards, the chain that this replica cosigned
}

// RecoveryPlan is the plan derived from the locks of the surviving replicas.
type RecoveryPlan struct {
	Continue  BlockRef
	Survivors []Survivor // ascending by node id
	Lost      []string   // replicas in the configuration that provided no lock
	// lowest ordering index allowed for the recovery; above every index that a survivor applied
	OrderingIndex uint64
}

// PlanRecovery returns the plan for continuing the view's ledger after head. The locks are DSSE envelopes of
// RecoveryLock, ascending by node id. The error is a *reason.Error if a lock is invalid, or if the recovery would
// drop a block that is or may have been certified.
//
// Suppose that there are n replicas with quorum q, that l replicas are lost, and that d survivors have a lock that is
// not on the continued chain. An honest replica signs only one chain (rule C1), so a dropped block had at most l+d
// cosignatures. It can therefore have been certified only if l+d >= q. Blocks that no survivor holds cannot be
// continued and are not counted. A survivor that signed both chains can invalidate this reasoning, but its lock and
// the certificate, once that certificate is found, then prove that the survivor misbehaved.
func PlanRecovery(view View, head BlockRef, locks []*envelope.Envelope, opts Options) (*RecoveryPlan, error) {
	b, err := BeginRecovery(view, head, opts)
	if err != nil {
		return nil, err
	}
	plan, err := b.planRecovery(locks)
	if err != nil {
		return nil, err
	}
	if err := b.checkDraft(plan); err != nil {
		return nil, err
	}
	return plan, nil
}

// checkDraft extends the count of planRecovery to blocks that a survivor holds without having cosigned them, and to
// the previous replicas while a change is not known to be certified. It is not part of the transition, which must
// accept every recovery that a released build accepts.
func (b *Block) checkDraft(plan *RecoveryPlan) error {
	holder := ""
	certified := b.head.CertifiedHeight
	kept := make(map[string]bool)
	for _, s := range plan.Survivors {
		on, err := b.onChain(s.Lock.GetHead())
		if err != nil {
			return err
		}
		if !on {
			holder = s.NodeID
		}
		certified, kept[s.NodeID] = max(certified, s.Lock.GetCertified().GetHeight()), s.Kept
	}
	configs := []*recordv1.NetworkConfig{b.config.Message}
	if certified < b.config.Height && b.config.Message.GetRecovery() == nil {
		configs = append(configs, b.config.Previous)
	}
	for _, c := range configs {
		var could []string
		for _, r := range c.GetReplicas() {
			if !kept[r.GetNodeId()] {
				could = append(could, r.GetNodeId())
			}
		}
		if holder != "" && len(could) >= int(c.GetQuorum()) {
			return reason.New(reason.InvalidStatement,
				"a block that %s holds may have been certified by %s, the quorum is %d; continuing from block %d, "+
					"header %s, would drop it",
				holder, strings.Join(could, ", "), c.GetQuorum(), b.head.Height, b.head.Header.Short())
		}
	}
	return nil
}

func (b *Block) planRecovery(locks []*envelope.Envelope) (*RecoveryPlan, error) {
	plan := &RecoveryPlan{Continue: b.head}
	var ids ascending
	var dropped []string
	for _, e := range locks {
		lock, err := b.openLock(e)
		if err != nil {
			return nil, err
		}
		if err := ids.take(lock.GetNodeId()); err != nil {
			return nil, reason.New(reason.InvalidStatement, "locks: %v", err)
		}
		if certified := lock.GetCertified(); certified != nil {
			on, err := b.onChain(certified)
			if err != nil {
				return nil, err
			}
			if !on {
				return nil, reason.New(reason.InvalidStatement,
					"%s holds a certificate of block %d, header %s; continuing from block %d, header %s, would drop it",
					lock.GetNodeId(), certified.GetHeight(), shortOf(certified.GetHeader()), b.head.Height, b.head.Header.Short())
			}
		}
		kept := true
		if locked := lock.GetLocked(); locked != nil {
			if kept, err = b.onChain(locked); err != nil {
				return nil, err
			}
		}
		if !kept {
			dropped = append(dropped, lock.GetNodeId())
		}
		plan.Survivors = append(plan.Survivors, Survivor{NodeID: lock.GetNodeId(), Lock: lock, Kept: kept})
		plan.OrderingIndex = max(plan.OrderingIndex, lock.GetAppliedIndex()+1)
	}
	if len(plan.Survivors) == 0 {
		return nil, reason.New(reason.InvalidStatement, "a recovery must carry the lock of at least one surviving replica")
	}
	for _, r := range b.config.Message.GetReplicas() {
		if !plan.survives(r.GetNodeId()) {
			plan.Lost = append(plan.Lost, r.GetNodeId())
		}
	}
	if could, q := len(plan.Lost)+len(dropped), int(b.config.Message.GetQuorum()); len(dropped) > 0 && could >= q {
		return nil, reason.New(reason.InvalidStatement,
			"the block that %s cosigned may have been certified: with the %d lost replicas that makes %d cosignatures, the "+
				"quorum is %d; continuing from block %d, header %s, would drop it",
			strings.Join(dropped, " and "), len(plan.Lost), could, q, b.head.Height, b.head.Header.Short())
	}
	return plan, nil
}

func (p *RecoveryPlan) survives(id string) bool {
	for _, s := range p.Survivors {
		if s.NodeID == id {
			return true
		}
	}
	return false
}

// openLock verifies one survivor's lock under the configuration in force.
func (b *Block) openLock(e *envelope.Envelope) (*recordv1.RecoveryLock, error) {
	lock, err := ParseRecoveryLock(e)
	if err != nil {
		return nil, err
	}
	id := lock.GetNodeId()
	replica := b.config.Replica(id)
	switch {
	case !bytes.Equal(lock.GetNetworkId(), b.config.NetworkID[:]):
		return nil, reason.New(reason.WrongNetwork, "the lock of %s is for network %s, but this network is %s", id,
			shortOf(lock.GetNetworkId()), b.config.NetworkID.Short())
	case replica == nil:
		return nil, reason.New(reason.InvalidStatement,
			"there is a lock of %.80q, which is not a replica of the configuration in force", id)
	case !bytes.Equal(lock.GetConfig(), b.config.Digest[:]):
		return nil, reason.New(reason.InvalidStatement, "the lock of %s was made under configuration %s, but %s is in force",
			id,
			shortOf(lock.GetConfig()), b.config.Digest.Short())
	}
	key := storedKey(replica.GetCosignerKey())
	if len(e.Signatures) != 1 || e.Signatures[0].KeyID != key.ID() {
		return nil, reason.New(reason.NotAuthorised, "the lock of %s has %d signatures, want one, by its cosigner key", id,
			len(e.Signatures))
	}
	if !b.verifier.Verify(signature.Ed25519, key, e.PAE(), e.Signatures[0].Sig) {
		return nil, reason.New(reason.BadSignature, "the lock of %s does not verify under its cosigner key", id)
	}
	return lock, nil
}

// ParseRecoveryLock reads a lock's payload and checks its form, not its signature.
// The error is a *reason.Error.
func ParseRecoveryLock(e *envelope.Envelope) (*recordv1.RecoveryLock, error) {
	if e.PayloadType != record.TypeRecoveryLock {
		return nil, reason.New(reason.Malformed, "a lock must have the type %q, but this one has %.80q",
			record.TypeRecoveryLock,
			e.PayloadType)
	}
	lock := new(recordv1.RecoveryLock)
	if err := record.Decode(e.Payload, record.MaxBytes, lock); err != nil {
		return nil, err
	}
	if lock.GetHead() == nil {
		return nil, reason.New(reason.Malformed, "the lock of %.80q names no head", lock.GetNodeId())
	}
	for _, p := range []*recordv1.RecoveryPoint{lock.GetLocked(), lock.GetCertified(), lock.GetHead()} {
		if p == nil {
			continue
		}
		if err := checkPoint(p.GetHeader(), p.GetSize(), p.GetRoot()); err != nil {
			return nil, fmt.Errorf("lock of %.80q: %w", lock.GetNodeId(), err)
		}
	}
	return lock, nil
}

func checkPoint(header []byte, size uint64, root []byte) error {
	if _, err := record.Digest32("header", header); err != nil {
		return err
	}
	if size == 0 || size > tlog.MaxTreeSize {
		return reason.New(reason.Malformed, "a tree of size %d", size)
	}
	_, err := record.Digest32("root", root)
	return err
}

// onChain reports whether a point is on the chain that ends in head.
func (b *Block) onChain(p *recordv1.RecoveryPoint) (bool, error) {
	ref := b.head
	switch {
	case p.GetHeight() > b.head.Height:
		return false, nil
	case p.GetHeight() < b.head.Height:
		var ok bool
		var err error
		if ref, ok, err = b.view.Block(p.GetHeight()); err != nil {
			return false, fmt.Errorf("read block %d: %w", p.GetHeight(), err)
		}
		if !ok && b.administrative {
			return true, nil // a follower does not have blocks this old; the certifying replicas made this check
		}
		if !ok {
			return false, corrupt("block %d is missing below head %d", p.GetHeight(), b.head.Height)
		}
	}
	return bytes.Equal(p.GetHeader(), ref.Header[:]) && p.GetSize() == ref.Size && bytes.Equal(p.GetRoot(), ref.Root[:]),
		nil
}

// checkRecoveryForm makes the checks on a recovery that need no state.
func (c networkConfig) checkRecoveryForm(st *link) error {
	r := c.GetRecovery()
	if r == nil {
		return nil
	}
	if st.sequence == 1 {
		return reason.New(reason.InvalidStatement, "a recovery cannot found a network")
	}
	if n := len(r.GetLocks()); n == 0 || n > MaxReplicas {
		return reason.New(reason.InvalidStatement, "%d locks, want 1 to %d", n, MaxReplicas)
	}
	return checkPoint(r.GetHeader(), r.GetSize(), r.GetRoot())
}

// checkRecovery checks a recovery against the ledger that it continues.
func (c networkConfig) checkRecovery(b *Block) error {
	r := c.GetRecovery()
	if h := b.head; r.GetHeight() != h.Height || !bytes.Equal(r.GetHeader(), h.Header[:]) || r.GetSize() != h.Size ||
		!bytes.Equal(r.GetRoot(), h.Root[:]) {
		return invalid("the recovery continues block %d, header %s, but this ledger has block %d, header %s", r.GetHeight(),
			shortOf(r.GetHeader()), h.Height, h.Header.Short())
	}
	if err := onlyReplicasDiffer(b.config.Message, c.NetworkConfig); err != nil {
		return err
	}
	old := make(map[string]string)
	for _, o := range b.config.Message.GetReplicas() {
		old[string(o.GetCosignerKey())], old[string(o.GetLogKey())] = "cosigner key of "+o.GetNodeId(),
			"log key of "+o.GetNodeId()
	}
	for _, n := range c.GetReplicas() {
		for _, key := range [][]byte{n.GetCosignerKey(), n.GetLogKey()} {
			if whose, used := old[string(key)]; used {
				return invalid("replica %s reuses the %s; a recovery must replace all keys", n.GetNodeId(), whose)
			}
		}
	}
	locks := make([]*envelope.Envelope, len(r.GetLocks()))
	for i, l := range r.GetLocks() {
		locks[i] = record.ToEnvelope(l)
	}
	plan, err := b.planRecovery(locks)
	if err != nil {
		return err
	}
	if r.GetOrderingIndex() < plan.OrderingIndex {
		return invalid("ordering would resume at %d, but a surviving replica has applied %d", r.GetOrderingIndex(),
			plan.OrderingIndex-1)
	}
	for _, s := range plan.Survivors {
		n := replicaOf(c.NetworkConfig, s.NodeID)
		if n != nil && (!bytes.Equal(n.GetCosignerKey(), s.Lock.GetCosignerKey()) || !bytes.Equal(n.GetLogKey(),
			s.Lock.GetLogKey())) {
			return invalid("the new keys of %s are not those that its lock names", s.NodeID)
		}
	}
	return nil
}

// onlyReplicasDiffer checks that a recovery changes only the replicas and the quorum.
func onlyReplicasDiffer(before, after *recordv1.NetworkConfig) error {
	bare := func(m *recordv1.NetworkConfig) *recordv1.NetworkConfig {
		c := proto.CloneOf(m)
		c.Header = nil
		c.Replicas = nil
		c.Quorum = 0
		c.Recovery = nil
		c.KeptNodes = nil // the previous list has already taken effect; the succeed method checks the new list
		return c
	}
	if !proto.Equal(bare(before), bare(after)) {
		return reason.New(reason.InvalidStatement,
			"a recovery can change only replicas and quorum; make other changes after the network resumes")
	}
	return nil
}
