package state

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// correctionsSince is the record version that introduced corrections and doubts.
const correctionsSince = 3

func (correction) since() uint32 { return correctionsSince }

func (c correction) check(st *link) error {
	if err := record.CheckID(c.GetMeterId()); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectCorrection(c.GetMeterId())); err != nil {
		return err
	}
	if v := c.GetVerification(); v != nil {
		if err := checkVerification(v); err != nil {
			return err
		}
	}
	if len(c.GetParameters()) > 0 {
		if _, err := record.Digest32("parameters", c.GetParameters()); err != nil {
			return err
		}
	}
	if _, _, err := c.wrong(); err != nil {
		return err
	}
	return checkText("reason", c.GetReason(), MaxReason)
}

// bodyKeysSince is the first record version in which the state records which notified body each key belongs or
// belonged to.
const bodyKeysSince = 4

// authority requires the responsible body (rule S13) or, if there is none, the notified body that signed the statement
// being corrected. It finds that body from the signing keys, using both the current keys and the state's record of
// earlier keys. If none of the keys belongs to a body, any notified body is allowed to sign.
func (c correction) authority(r *reader, config *Config) ([]signers, error) {
	e, _, err := c.wrong()
	if err != nil {
		return nil, err
	}
	subject := record.SubjectMeter(c.GetMeterId())
	responsible, err := r.responsible(config, subject)
	if err != nil {
		return nil, err
	}
	if responsible != "" || config.assignsBodies() && r.offline() {
		return r.deciders(config, subject)
	}
	own := signers{who: "the notified body that made the statement being corrected"}
	had := make(map[string]bool) // ids of the bodies that once owned one of the signing keys
	for _, s := range e.Signatures {
		body, err := r.raw(PrefixBodyKey + s.KeyID)
		if err != nil {
			return nil, err
		}
		had[string(body)] = true
	}
	for _, n := range config.Message.GetNotifiedBodies() {
		set := bodyKeys(n)
		if had[n.GetId()] || slices.ContainsFunc(set.keys, func(key signature.Key) bool { return signedBy(e, key) }) {
			own.sets = append(own.sets, set)
		}
	}
	if len(own.sets) == 0 {
		return []signers{notifiedBodies(config)}, nil
	}
	return []signers{own}, nil
}

// putBodyKeys records which notified body owns each key. It also records the keys of the configuration in force. They
// are not recorded yet if that configuration raised the record version.
func (b *Block) putBodyKeys(next *recordv1.NetworkConfig) error {
	bodies := next.GetNotifiedBodies()
	if b.config != nil {
		bodies = slices.Concat(b.config.Message.GetNotifiedBodies(), bodies)
	}
	for _, n := range bodies {
		for _, key := range bodyKeys(n).keys {
			at := PrefixBodyKey + key.ID()
			if owner, err := b.raw(at); err != nil {
				return err
			} else if string(owner) != n.GetId() {
				b.putRaw(at, []byte(n.GetId()))
			}
		}
	}
	return nil
}

func (c correction) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	old, err := b.meter(c.GetMeterId())
	if err != nil {
		return err
	}
	if old == nil {
		return unknownMeter(c.GetMeterId())
	}
	if err := b.proveLeaf(c.GetCorrected(), c.GetHeight()); err != nil {
		return err
	}
	_, wrong, err := c.wrong()
	if err != nil {
		return err
	}
	if m, ok := wrong.(*recordv1.MeterParameters); ok && len(c.GetParameters()) == 0 {
		chain, err := message[statev1.MeterChain](b.reader, ChainKey(c.GetMeterId()))
		if err != nil {
			return err
		}
		if m.GetEffectiveAtUnixNano() <= chain.GetNewestCapturedAtUnixNano() {
			return reason.New(reason.InvalidStatement,
				"captures were measured under version %d of the parameters; record the correct parameters as the next version, "+
					"and name that version in the correction",
				m.GetVersion())
		}
	}
	return b.changeMeter(c.GetMeterId(), c, st, ref)
}

// proveLeaf checks that a record is a leaf of the tree that ends with the block at height.
func (b *Block) proveLeaf(p *recordv1.ProvenRecord, height uint64) error {
	if height > b.head.Height {
		return reason.New(reason.UnknownBlock, "the proof refers to block %d, but the newest block is %d",
			height, b.head.Height)
	}
	block, ok, err := b.view.Block(height)
	if err != nil {
		return err
	}
	if !ok && b.administrative {
		return nil // a follower does not have blocks this old; the certifying replicas checked the proof
	}
	if !ok {
		return corrupt("block %d is missing below head %d", height, b.head.Height)
	}
	path := make([]digest.Digest, len(p.GetProof()))
	for i, hash := range p.GetProof() {
		if path[i], err = record.Digest32("hash of a proof", hash); err != nil {
			return err
		}
	}
	if err := tlog.VerifyInclusion(tlog.LeafHash(p.GetRecord()), p.GetIndex(), block.Size, path, block.Root); err != nil {
		return reason.New(reason.InvalidStatement, "record %d is not proven to be in the ledger of block %d: %v",
			p.GetIndex(), height, err)
	}
	return nil
}
