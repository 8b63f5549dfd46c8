// Package recovery drafts the configuration that continues a ledger when too few replicas survive to
// certify blocks.
//
// Source: docs/architecture.md, rule C8.
//
// Invariants:
//   - Each surviving replica states in a signed lock what it cosigned last. Nothing is drafted if a block
//     that would be dropped may have been certified (see PlanRecovery in core/state).
//   - A draft changes the replicas, their keys and the quorum. A majority of the root keys must sign it.
package recovery

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// Order overrides the defaults of a recovery.
type Order struct {
	Quorum   uint32   // 0 selects the smallest quorum that rule C6 allows
	LeaveOut []string // ids of surviving replicas to remove
}

// Survivor is a replica with a lock.
type Survivor struct {
	NodeID string
	// IsNewest reports whether the recovery continues from the replica's newest block.
	IsNewest bool
	// Discarded is the newest block that the replica cosigned, if the recovery drops that block. It is nil if the
	// block stays on the ledger.
	Discarded *recordv1.RecoveryPoint
	// Conviction is evidence of double signing: a certificate of the continued ledger, at or above the
	// height of Discarded, with the replica's cosignature. It is empty if there is none.
	Conviction string
}

// Recovery is a drafted recovery.
type Recovery struct {
	Configuration *recordv1.NetworkConfig // to be signed
	Continues     state.BlockRef
	Survivors     []Survivor
	Lost          []string // replicas without a lock
	QuorumBefore  uint32
	Before        *state.Config // the configuration that the recovery replaces
}

// RefusedError reports that the locks do not allow a recovery.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

// Draft drafts the configuration that continues the ledger from the newest block in a replica's directory,
// and describes its effects. The locks must come from ReadLocks. The error is a [RefusedError] only if the locks are
// invalid or forbid the recovery, and not if the ledger cannot be read.
func Draft(archive *datadir.Archive, locks []*envelope.Envelope, o Order, issuedAt time.Time) (*Recovery, error) {
	inForce, plan, err := archive.PlanRecovery(locks)
	if err != nil {
		return nil, classify(err)
	}
	p := plan.Continue
	m := proto.CloneOf(inForce.Message)
	m.Header = &recordv1.StatementHeader{
		NetworkId: inForce.NetworkID.Bytes(), Subject: record.SubjectNetwork, Sequence: m.GetHeader().GetSequence() + 1,
		Predecessor: inForce.Digest.Bytes(), IssuedAtUnixNano: issuedAt.UnixNano(),
	}
	m.KeptNodes = nil // kept nodes do not carry over to the next configuration
	m.Recovery = &recordv1.Recovery{Height: p.Height, Header: p.Header.Bytes(), Size: p.Size, Root: p.Root.Bytes(),
		OrderingIndex: plan.OrderingIndex}
	m.Replicas = nil
	r := &Recovery{Configuration: m, Continues: p, Lost: plan.Lost, QuorumBefore: inForce.Message.GetQuorum(),
		Before: inForce}
	for i, s := range plan.Survivors {
		m.Recovery.Locks = append(m.Recovery.Locks, &recordv1.Envelope{PayloadType: locks[i].PayloadType,
			Payload: locks[i].Payload,
			Signatures: []*recordv1.EnvelopeSignature{{KeyId: locks[i].Signatures[0].KeyID,
				Signature: locks[i].Signatures[0].Sig}}})
		survivor := Survivor{NodeID: s.NodeID, IsNewest: bytes.Equal(s.Lock.GetHead().GetHeader(), p.Header[:])}
		if !s.Kept {
			survivor.Discarded = s.Lock.GetLocked()
			if survivor.Conviction, err = convicting(archive, inForce, s); err != nil {
				return nil, unreadable(err)
			}
		}
		r.Survivors = append(r.Survivors, survivor)
		if slices.Contains(o.LeaveOut, s.NodeID) {
			continue
		}
		m.Replicas = append(m.Replicas, &recordv1.Replica{NodeId: s.NodeID,
			Organisation: inForce.Replica(s.NodeID).GetOrganisation(),
			CosignerKey:  s.Lock.GetCosignerKey(), LogKey: s.Lock.GetLogKey()})
	}
	if m.Quorum = o.Quorum; m.Quorum == 0 {
		m.Quorum = founding.DefaultQuorum(len(m.Replicas))
	}
	if err := recoveries.CheckProvable(inForce, m); err != nil {
		return nil, &RefusedError{err}
	}
	return r, nil
}

// classify returns an error of planning either as a refusal of the locks, or as a failure to read the ledger.
func classify(err error) error {
	switch reason.Of(err) {
	case reason.InvalidStatement:
		const advice = "use the newest lock of every survivor, and the ledger that has their blocks"
		return &RefusedError{remedy.Instead(err, advice)}
	case reason.WrongNetwork, reason.NotAuthorised, reason.BadSignature:
		return &RefusedError{err}
	case reason.UnsupportedVersion:
		return err // its general remedy applies
	default:
		return unreadable(err)
	}
}

// unreadable adds a remedy to a failure to read the ledger. The general remedies assume a running network.
func unreadable(err error) error {
	return remedy.Instead(fmt.Errorf("cannot read the ledger: %w", err),
		"check this replica's storage, or draft on another replica that has the newest block")
}

// convicting returns evidence that a replica signed two histories: its cosignature on the continued history
// at or above the height of the conflicting block in its lock. It returns "" if there is none.
func convicting(archive *datadir.Archive, inForce *state.Config, s state.Survivor) (string, error) {
	name := state.CosignerName(inForce.Origin(), s.NodeID)
	for height := s.Lock.GetLocked().GetHeight(); height < archive.Blocks(); height++ {
		block, err := archive.Block(height)
		if err != nil {
			return "", err
		}
		if len(block.Certificate) == 0 {
			continue
		}
		certificate, err := tlog.ParseCertificate(block.Certificate)
		if err != nil {
			return "", err
		}
		for _, c := range certificate.Cosignatures {
			if c.Name == name {
				return string(certificate.Checkpoint.Body()) + "\n" + c.Line(), nil
			}
		}
	}
	return "", nil
}

// String describes the effect of the recovery on each replica.
func (r *Recovery) String() string {
	discarded := 0
	for _, s := range r.Survivors {
		if s.Discarded != nil {
			discarded++
		}
	}
	after := state.Config{Message: r.Configuration}
	var b strings.Builder
	fmt.Fprintf(&b, "continues block %d, header %s\n", r.Continues.Height, r.Continues.Header)
	for _, s := range r.Survivors {
		says := "continues, and must fetch the ledger again"
		if s.IsNewest {
			says = "continues, and has the newest block"
		}
		if after.Replica(s.NodeID) == nil {
			says = "is left out"
		}
		if d := s.Discarded; d != nil {
			says = fmt.Sprintf("cosigned block %d, header %x, which is discarded: the block had at most %d of the %d "+
				"cosignatures that a certificate needs, so nothing in it was acknowledged",
				d.GetHeight(), d.GetHeader(), len(r.Lost)+discarded, r.QuorumBefore)
		}
		if s.Conviction != "" {
			says += "\n  DOUBLE SIGNER: it also cosigned\n" + s.Conviction
		}
		fmt.Fprintf(&b, "  %-24s %s\n", s.NodeID, says)
	}
	for _, id := range r.Lost {
		fmt.Fprintf(&b, "  %-24s is lost, because no lock was given; blocks that only lost replicas stored are gone\n", id)
	}
	fmt.Fprintf(&b, "%s, quorum %d\n",
		plural.Phrase(len(r.Configuration.GetReplicas()), "replica continues", "replicas continue"),
		r.Configuration.GetQuorum())
	if len(r.Configuration.GetReplicas()) == 1 {
		b.WriteString(warn.Operation + "one replica would certify alone; check that no survivor's lock is missing\n")
	}
	return b.String()
}
