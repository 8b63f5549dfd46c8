package state

import (
	"bytes"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/internal/evidencekey"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// evidenceErasure is an order to erase a piece of evidence. Sample headers name pieces, but the ledger cannot look up
// a header by its piece. An order can therefore be recorded before the piece arrives. In that case the piece is never
// stored. The order is permanent.
//
// Only the organisation to which the piece is sealed may erase it. The recipient is recorded in the piece, not on
// the ledger. So the order names a key, the ledger checks who owns that key, and the holder of the piece checks
// that it is sealed to that key (Erases). An order for another organisation's piece is recorded but has no effect,
// and does not block the rightful order (docs/adr/0012).
type evidenceErasure struct{ *recordv1.EvidenceErasure }

func (e evidenceErasure) check(st *link) error {
	piece, err := record.Digest32("evidence", e.GetEvidence())
	if err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectEvidence(piece)); err != nil {
		return err
	}
	if n := len(e.GetEvidenceKey()); n != evidencekey.Size {
		return reason.New(reason.Malformed, "evidence_key has %d bytes, want %d: the key to which the evidence is sealed",
			n, evidencekey.Size)
	}
	if e.GetRule() == "" {
		return reason.New(reason.Malformed, "an erasure must name the legal rule that requires or allows it")
	}
	return checkText("rule", e.GetRule(), MaxReason)
}

func (e evidenceErasure) authority(r *reader, config *Config) ([]signers, error) {
	groups, err := organisationSigns(config, e.GetOrganisation())
	if err != nil {
		return nil, err
	}
	owner, err := r.raw(evidenceOwnerKey(e.GetEvidenceKey()))
	if err != nil {
		return nil, err
	}
	if string(owner) != e.GetOrganisation() {
		return nil, reason.New(reason.NotAuthorised, "the evidence key %.8x.. does not belong to %s but to %q: only the "+
			"organisation that can decrypt the evidence may order its erasure",
			e.GetEvidenceKey(), e.GetOrganisation(), owner)
	}
	return groups, nil
}

func (e evidenceErasure) apply(b *Block, _ *statement, ref *statev1.StatementRef) error {
	piece := digest.Digest(e.GetEvidence())
	old, err := b.erased(piece)
	if err != nil {
		return err
	}
	if Erases(old, e.GetEvidenceKey()) {
		return reason.New(reason.EvidenceErased, "evidence %s was erased by leaf %d", piece.Short(),
			old.GetLast().GetIndex())
	}
	b.putMessage(EvidenceKey(piece), &statev1.ErasedEvidence{Last: ref, Keys: append(old.GetKeys(), e.GetEvidenceKey())})
	return nil
}

// Erases reports whether the orders for a piece require erasing it, given that it is sealed to recipient. orders is
// nil if there are no orders.
func Erases(orders *statev1.ErasedEvidence, recipient []byte) bool {
	return slices.ContainsFunc(orders.GetKeys(), func(key []byte) bool { return bytes.Equal(key, recipient) })
}

// checkEvidenceKeys checks that no evidence key of a configuration belongs to another organisation. Ownership is
// recorded permanently, so that the owner, and only the owner, can still erase pieces sealed to a replaced key.
func (b *Block) checkEvidenceKeys(c *recordv1.NetworkConfig) error {
	for _, o := range c.GetOrganisations() {
		if len(o.GetEvidenceKey()) == 0 {
			continue
		}
		if err := b.takeKey(evidenceOwnerKey(o.GetEvidenceKey()), "the evidence key of "+o.GetId(), o.GetId()); err != nil {
			return err
		}
	}
	return nil
}

func (b *Block) putEvidenceKeys(c *recordv1.NetworkConfig) {
	for _, o := range c.GetOrganisations() {
		if len(o.GetEvidenceKey()) > 0 {
			b.putRaw(evidenceOwnerKey(o.GetEvidenceKey()), []byte(o.GetId()))
		}
	}
}

// ReadsEvidence reports whether an organisation of the configuration has an evidence key. If so, its nodes with
// ROLE_AUTHORITY read the evidence sealed to that key.
func (c *Config) ReadsEvidence(organisation string) bool {
	return len(c.Organisation(organisation).GetEvidenceKey()) > 0
}

// GetErasedEvidence returns the orders to erase a piece, or nil if there are none. Use Erases to check whether they
// take effect.
func GetErasedEvidence(view View, piece digest.Digest) (*statev1.ErasedEvidence, error) {
	return newReader(view).erased(piece)
}

func (r *reader) erased(piece digest.Digest) (*statev1.ErasedEvidence, error) {
	return message[statev1.ErasedEvidence](r, EvidenceKey(piece))
}
