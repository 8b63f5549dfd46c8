package receipt

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// standing checks that the statements on the module form a chain without gaps, and that the bundle is complete (rule
// S6). A register proof, if present, decides completeness. Without such a proof, the bundle must list all statements
// since the measurement's block, and the running digests in two block headers confirm that the list is complete.
// Statements that were verified are used even if other statements are missing.
func (c *checker) standing() (string, error) {
	given := c.bundle.GetStanding()
	blocks, err := c.blocks(given.GetBlocks())
	if err != nil {
		return "", err
	}
	c.contents.KnownBlock = known(given.GetBlocks(), blocks, c.receipt.Sample)
	c.contents.LastBlock = blocks.of(c.checkpoint.Size - 1)
	var reveals []Stated
	var statuses []*recordv1.ProvenRecord // of the module; a bundle may list a replacement (rule S14) here
	var hidden error                      // set if the bundle lists another statement on the meter or module as unrelated
	for i, p := range given.GetOthers() {
		if err := c.ascending(given.GetOthers(), i); err != nil {
			return "", err
		}
		e, err := openEnvelope(p, fmt.Sprintf("statement at index %d", p.GetIndex()), c.checkpoint)
		if err != nil {
			return "", err
		}
		// Default for governance, meters, retention, oversight, Approval, CanaryCommitment, NationalTable, Correction,
		// Doubt: only their subject matters, which must be unrelated to the measurement.
		if e.PayloadType == record.TypeCanaryReveal {
			reveals = append(reveals, Stated{Index: p.GetIndex(), Envelope: e})
		}
		switch subject, err := state.SubjectOf(e); {
		case err != nil || !c.concerned(subject):
		case e.PayloadType == record.TypeAlgorithmStatus:
			statuses = append(statuses, p)
		default:
			hidden = lack("the statement at index %d, on %s, is listed among the statements on other subjects",
				p.GetIndex(), subject)
		}
	}
	algorithm, err := c.onAlgorithm(given.GetAlgorithm(), statuses)
	if err != nil {
		return "", err
	}
	lives := c.contents.Lives
	if lives == nil {
		return "", lack("the meter's history is not verified")
	}
	var value *statev1.Algorithm
	for _, st := range algorithm {
		if value, err = state.AlgorithmAfter(value, st.Envelope, st.Index); err != nil {
			return "", lack("the ledger would not accept a module with these statements: %v", err)
		}
	}
	lives.Algorithm = algorithm
	lives.Reveals = reveals
	lives.RecordedUnixNano = blocks.time(c.receipt.Proof.Index)
	for _, list := range [][]Stated{lives.Meter, lives.Algorithm, lives.Corrections, lives.Reveals} {
		for i := range list {
			list[i].BlockTimeUnixNano = blocks.time(list[i].Index)
		}
	}
	if decided, err := c.byRegister(); decided {
		lives.Whole = err == nil
		return fmt.Sprintf("%d statements on the module, linked without a gap; the register after block %d has no "+
			"other statement, correction or doubt about meter or module", len(algorithm),
			c.contents.LastBlock.GetHeight()), err
	}
	since, err := c.whole(blocks)
	if err == nil {
		err = hidden
	}
	if err != nil {
		return "", err
	}
	lives.Whole = true
	return fmt.Sprintf("%d statements on the module, linked without a gap; since the measurement's block the ledger "+
		"recorded %d statements, and all are here",
		len(algorithm), since), nil
}

// concerned reports whether a statement on this subject is about the measurement's meter or module.
func (c *checker) concerned(subject string) bool {
	meter, module := c.receipt.Sample.MeterID, c.receipt.Claim.Algorithm
	if subject == record.SubjectMeter(meter) || subject == record.SubjectAlgorithm(module) {
		return true
	}
	if about, ok := strings.CutPrefix(subject, record.SubjectDoubt("")); ok && c.contents.Lives != nil {
		return slices.Contains(doubtable(c.receipt.Measurement, c.contents.Lives.Meter), about)
	}
	return subject == record.SubjectCorrection(meter)
}

func (c *checker) ascending(list []*recordv1.ProvenRecord, i int) error {
	if i > 0 && list[i].GetIndex() <= list[i-1].GetIndex() {
		return fmt.Errorf("record %d follows record %d: want ascending ones", list[i].GetIndex(), list[i-1].GetIndex())
	}
	return nil
}

// provenBlocks are verified headers in the order of the log.
type provenBlocks []*recordv1.BlockHeader

// end returns the index of a block's header, which is its last leaf.
func end(h *recordv1.BlockHeader) uint64 { return h.GetFirstIndex() + uint64(h.GetRecordCount()) }

// of returns the header of the block that contains a record, or nil if that header is not in b.
func (b provenBlocks) of(index uint64) *recordv1.BlockHeader {
	for _, h := range b {
		if index >= h.GetFirstIndex() && index <= end(h) {
			return h
		}
	}
	return nil
}

// time returns the time of a record's block, or 0 if it is unknown.
func (b provenBlocks) time(index uint64) int64 { return b.of(index).GetBlockTimeUnixNano() }

func (c *checker) blocks(items []*recordv1.ProvenRecord) (provenBlocks, error) {
	blocks := make(provenBlocks, len(items))
	for i, p := range items {
		if err := c.ascending(items, i); err != nil {
			return nil, err
		}
		r, err := open(p, "block header", c.checkpoint)
		if err != nil {
			return nil, err
		}
		h := r.GetBlockHeader()
		if h == nil || end(h) != p.GetIndex() {
			return nil, fmt.Errorf("record %d is not the header of a block that ends there", p.GetIndex())
		}
		blocks[i], c.lastBlockUnixNano = h, h.GetBlockTimeUnixNano()
	}
	return blocks, nil
}

// known returns the header of the block that a sample names as the newest certified block, or nil if that header is
// not in blocks.
func known(items []*recordv1.ProvenRecord, blocks provenBlocks, s *sample.Sample) *recordv1.BlockHeader {
	for i, h := range blocks {
		if h.GetHeight() == s.KnownHeight && record.HeaderDigest(items[i].GetRecord()) == s.KnownBlock {
			return h
		}
	}
	return nil
}

// onAlgorithm returns the statements on the claim's module, in order. Each must directly follow the previous one
// and be signed by a notified body.
func (c *checker) onAlgorithm(items, more []*recordv1.ProvenRecord) ([]Stated, error) {
	for i := range items {
		if err := c.ascending(items, i); err != nil {
			return nil, err
		}
	}
	if c.bundle.GetApproval() == nil {
		return nil, lack("the bundle has no approval")
	}
	items = append(slices.Concat(items, more), c.bundle.GetApproval())
	slices.SortStableFunc(items, byIndex)
	list := make([]Stated, len(items))
	var before digest.Digest
	for i, p := range items {
		what := fmt.Sprintf("statement at index %d", p.GetIndex())
		e, err := openEnvelope(p, what, c.checkpoint)
		if err != nil {
			return nil, err
		}
		sequence, predecessor, err := c.placeOnAlgorithm(e)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		switch want := uint64(i) + 1; {
		case sequence > want:
			return nil, lack("the bundle has no statement %d on the module, although it has statement %d at index %d",
				want, sequence,
				p.GetIndex())
		case sequence != want || predecessor != before:
			return nil, fmt.Errorf("%s is number %d on the module after %s, want number %d after %s", what, sequence,
				predecessor.Short(), want, before.Short())
		}
		if err := c.accepted(e, p.GetIndex()); err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		before = e.Digest()
		list[i] = Stated{Index: p.GetIndex(), Envelope: e}
	}
	if first := list[0]; first.Index >= c.receipt.Proof.Index {
		return nil, fmt.Errorf("the first approval is record %d and the measurement is record %d, but the approval "+
			"must come first", first.Index,
			c.receipt.Proof.Index)
	}
	return list, nil
}

func byIndex(a, b *recordv1.ProvenRecord) int { return cmp.Compare(a.GetIndex(), b.GetIndex()) }

// placeOnAlgorithm returns the sequence number and predecessor of a statement, which must be on the claim's module.
func (c *checker) placeOnAlgorithm(e *envelope.Envelope) (sequence uint64, predecessor digest.Digest, err error) {
	module, network := c.receipt.Claim.Algorithm, c.receipt.Sample.NetworkID
	// Refuses governance, meters, canaries, retention, oversight, NationalTable, Correction, Doubt:
	// not in a module's chain.
	switch e.PayloadType {
	case record.TypeApproval:
		a, err := approval.Parse(e.Payload)
		if err != nil {
			return 0, digest.Zero, err
		}
		if a.Module != module || a.NetworkID != network {
			return 0, digest.Zero, fmt.Errorf("the approval is for module %s, but the claim is for %s", a.Module, module)
		}
		return a.Sequence, a.Predecessor, nil
	case record.TypeAlgorithmStatus:
		m := new(recordv1.AlgorithmStatus)
		if err := wire.Decode(e.Payload, m); err != nil {
			return 0, digest.Zero, err
		}
		if err := checkHeader(m.GetHeader(), network, record.SubjectAlgorithm(module)); err != nil {
			return 0, digest.Zero, err
		}
		if p := m.GetHeader().GetPredecessor(); len(p) > 0 {
			predecessor, err = digest.FromBytes(p)
		}
		return m.GetHeader().GetSequence(), predecessor, err
	}
	return 0, digest.Zero, fmt.Errorf("it is of type %q, which is not about a module", e.PayloadType)
}

// whole counts the statements from the measurement's block onwards and checks that none is missing. It starts from
// the running digest before that block and adds each statement. The result must equal the running digest at the
// checkpoint.
func (c *checker) whole(blocks provenBlocks) (int, error) {
	own, last := blocks.of(c.receipt.Proof.Index), blocks.of(c.checkpoint.Size-1)
	if own == nil || last == nil || own.GetFirstIndex() == 0 {
		return 0, lack("the bundle lacks the header of the measurement's block or of the checkpoint's last block")
	}
	before := blocks.of(own.GetFirstIndex() - 1)
	if before == nil {
		return 0, lack("the bundle lacks the header of the block before the measurement's block")
	}
	b := c.bundle
	items := slices.Concat([]*recordv1.ProvenRecord{b.GetRegistration(), b.GetApproval(), b.GetConfig(),
		b.GetParameters(), b.GetNationalTable()},
		b.GetNodes(), b.GetRollovers(), b.GetHistory(), b.GetStanding().GetAlgorithm(), b.GetStanding().GetOthers(),
		b.GetStanding().GetCorrections())
	items = slices.DeleteFunc(items, func(p *recordv1.ProvenRecord) bool {
		return p == nil ||
			p.GetIndex() < own.GetFirstIndex()
	})
	slices.SortStableFunc(items, byIndex)
	items = slices.CompactFunc(items, func(a, b *recordv1.ProvenRecord) bool { return a.GetIndex() == b.GetIndex() })
	running, err := digest.FromBytes(before.GetAdmin())
	if err != nil {
		return 0, fmt.Errorf("running digest of block %d: %w", before.GetHeight(), err)
	}
	for _, p := range items {
		running = state.ChainAdmin(running, p.GetRecord())
	}
	if !bytes.Equal(running[:], last.GetAdmin()) {
		return 0, lack("the statements recorded since the measurement's block differ from the %d in the bundle", len(items))
	}
	return len(items), nil
}
