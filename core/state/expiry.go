package state

import (
	"sort"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// rawVectorExpiry allows the raw vectors of all blocks below a height to be deleted (docs/adr/0017). It names the
// last of these blocks by its header digest, which covers every earlier digest through the chain of headers. The
// signers therefore know exactly which ledger the decision is about. Each decision raises the height, and no decision
// can restore raw vectors.
//
// One retention period applies to all blocks: the period in the configuration that is in force when the decision is
// recorded. A configuration that lengthens the retention protects existing raw vectors, and one that shortens it
// allows them to expire sooner. Like the decision itself, both changes need a majority of the root keys.
type rawVectorExpiry struct{ *recordv1.RawVectorExpiry }

func (e rawVectorExpiry) check(st *link) error {
	if err := st.wantSubject(record.SubjectRawVectors); err != nil {
		return err
	}
	if e.GetBelowHeight() == 0 {
		return reason.New(reason.Malformed, "there are no raw vectors below block 0")
	}
	if _, err := record.Digest32("last_block", e.GetLastBlock()); err != nil {
		return err
	}
	if e.GetRule() == "" {
		return reason.New(reason.Malformed, "an expiry must name the rule that requires or allows it")
	}
	return checkText("rule", e.GetRule(), MaxReason)
}

func (e rawVectorExpiry) authority(_ *reader, config *Config) ([]signers, error) {
	return []signers{majority(config.Message)}, nil
}

func (e rawVectorExpiry) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	before, err := b.newestExpiry()
	if err != nil {
		return err
	}
	if e.GetBelowHeight() <= before.GetBelowHeight() {
		return reason.New(reason.InvalidStatement,
			"cannot expire raw vectors below block %d: those below block %d were already expired by leaf %d",
			e.GetBelowHeight(), before.GetBelowHeight(), before.GetLast().GetIndex())
	}
	if err := e.judgeBlock(b); err != nil {
		return err
	}
	decision := &statev1.RawExpiry{
		Last: ref, BelowHeight: e.GetBelowHeight(), Height: b.height, Rule: e.GetRule(),
	}
	for _, o := range b.config.Message.GetOrganisations() {
		if signedBy(st.envelope, storedKey(o.GetRootKey())) {
			decision.Organisations = append(decision.Organisations, o.GetId())
		}
	}
	b.putMessage(KeyExpiry, decision)
	b.putMessage(expiryKey(ref.GetSequence()), decision)
	return nil
}

// judgeBlock checks the last block whose raw vectors would expire. The block must be on this chain and older than the
// retention period. A follower of administrative records has only the newest blocks, so it relies on the checks of
// replicas and auditors.
func (e rawVectorExpiry) judgeBlock(b *Block) error {
	retention := b.config.Message.GetLimits().GetRawVectorRetentionNano()
	if retention == 0 {
		return reason.New(reason.RetentionNotOver, "configuration %d keeps raw vectors forever: it sets no retention",
			b.config.sequence)
	}
	if b.administrative {
		return nil
	}
	height := e.GetBelowHeight() - 1
	if height >= b.height {
		return reason.New(reason.UnknownBlock, "cannot expire raw vectors of block %d: the current block is %d",
			height, b.height)
	}
	last, ok, err := b.view.Block(height)
	if err != nil {
		return err
	}
	if !ok {
		return corrupt("block %d is missing below head %d", height, b.head.Height)
	}
	if named := digest.Digest(e.GetLastBlock()); named != last.Header {
		return reason.New(reason.UnknownBlock, "the statement names block %d with header %s, but this ledger has %s there",
			height,
			named.Short(), last.Header.Short())
	}
	if age := b.blockTimeUnixNano - last.BlockTimeUnixNano; age < retention {
		return reason.New(reason.RetentionNotOver,
			"block %d is %s old by the ledger's time, but configuration %d keeps raw vectors for %s",
			height, time.Duration(age), b.config.sequence, time.Duration(retention))
	}
	return nil
}

// NewestExpiry returns the newest decision to expire raw vectors, or nil if there is none.
func NewestExpiry(view View) (*statev1.RawExpiry, error) { return newReader(view).newestExpiry() }

func (r *reader) newestExpiry() (*statev1.RawExpiry, error) {
	return message[statev1.RawExpiry](r, KeyExpiry)
}

// ExpiryOf returns the first expiry decision that covers the raw vectors of a block, or nil if none does.
func ExpiryOf(view View, height uint64) (*statev1.RawExpiry, error) {
	r := newReader(view)
	newest, err := r.newestExpiry()
	if err != nil || height >= newest.GetBelowHeight() {
		return nil, err
	}
	last := newest.GetLast().GetSequence()
	covering := newest
	sort.Search(int(min(last, maxSequence)), func(i int) bool {
		if err != nil {
			return true
		}
		var d *statev1.RawExpiry
		if d, err = r.expiryAt(uint64(i) + 1); err != nil || height >= d.GetBelowHeight() {
			return false
		}
		covering = d
		return true
	})
	return covering, err
}

// maxSequence limits the number of decisions, so that a corrupt count cannot overflow an int.
const maxSequence = 1 << 31

// Expiries returns all decisions to expire raw vectors, in order.
func Expiries(view View) ([]*statev1.RawExpiry, error) {
	r := newReader(view)
	newest, err := r.newestExpiry()
	if err != nil {
		return nil, err
	}
	var list []*statev1.RawExpiry
	for sequence := uint64(1); sequence <= newest.GetLast().GetSequence(); sequence++ {
		d, err := r.expiryAt(sequence)
		if err != nil {
			return nil, err
		}
		list = append(list, d)
	}
	return list, nil
}

func (r *reader) expiryAt(sequence uint64) (*statev1.RawExpiry, error) {
	d, err := message[statev1.RawExpiry](r, expiryKey(sequence))
	if err == nil && d == nil {
		err = corrupt("decision %d on raw vectors is missing", sequence)
	}
	return d, err
}
