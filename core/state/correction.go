package state

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// correctionsSince is the record version that introduced corrections and doubts.
const correctionsSince = 3

// correction marks an earlier statement about a meter as wrong and gives the correct content. It erases nothing and
// changes nothing that is certified: the corrected state applies only to later blocks.
//
// The state does not keep a meter's statements, and followers have no records. A correction therefore carries the
// statement that it corrects, with that statement's inclusion proof.
type correction struct{ *recordv1.Correction }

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

// wrong returns the statement that is being corrected.
func (c correction) wrong() (*envelope.Envelope, headed, error) {
	r, err := record.Parse(c.GetCorrected().GetRecord())
	if err != nil {
		return nil, nil, err
	}
	if r.GetStatement() == nil {
		return nil, nil, reason.New(reason.Malformed, "the record that is corrected is not a statement")
	}
	e := record.ToEnvelope(r.GetStatement())
	m, _ := record.NewMessage(e.PayloadType).(headed)
	switch e.PayloadType {
	case record.TypeMeterRegistration, record.TypeMeterParameters, record.TypeMeterStatus,
		record.TypeMeterReverification:
	default:
		return nil, nil, reason.New(reason.InvalidStatement,
			"a statement of type %.80q cannot be corrected; only a meter's registration, parameters and status can be "+
				"corrected", e.PayloadType)
	}
	if err := record.Decode(e.Payload, record.MaxBytes, m); err != nil {
		return nil, nil, err
	}
	if got, want := m.GetHeader().GetSubject(), record.SubjectMeter(c.GetMeterId()); got != want {
		return nil, nil, reason.New(reason.Malformed, "the corrected statement is about %.80q, but the correction is "+
			"about %q",
			got, want)
	}
	return e, m, nil
}

// bodyKeysSince is the first record version in which the state records which notified body each key belongs or
// belonged to.
const bodyKeysSince = 4

// authority requires the notified body that signed the statement being corrected. It finds that body from the signing
// keys, using both the current keys and the state's record of earlier keys. If none of the keys belongs to a body,
// any notified body is allowed to sign, as for a new statement on the meter.
func (c correction) authority(r *reader, config *Config) ([]signers, error) {
	e, _, err := c.wrong()
	if err != nil {
		return nil, err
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

// after returns the meter's new state, in which the correction replaces the effect of the statement that it corrects.
func (c correction) after(old *statev1.Meter, _ *link, ref *statev1.StatementRef) (*statev1.Meter, error) {
	e, wrong, err := c.wrong()
	if err != nil {
		return nil, err
	}
	value := proto.CloneOf(old)
	value.LastCorrection = ref
	given, gives := wrong.(interface {
		GetVerification() *recordv1.Verification
	})
	status, isStatus := wrong.(*recordv1.MeterStatus)
	_, isReverification := wrong.(*recordv1.MeterReverification)
	switch _, isFirst := wrong.(*recordv1.MeterRegistration); {
	case isReverification && c.GetVerification() == nil:
		return nil, reason.New(reason.InvalidStatement,
			"only the verification of a re-verification can be corrected; to bar the meter again, report its seal broken")
	case len(c.GetParameters()) > 0 && (isStatus || c.GetVerification() != nil):
		return nil, reason.New(reason.InvalidStatement,
			"corrected parameters can only replace parameters; correct a verification in a separate statement")
	case len(c.GetParameters()) > 0: // the newer version already applies; the correction only gives the reason
		return value, c.namesVersion(old, e.Digest())
	case isFirst && c.GetVerification() == nil: // corrects a field that is not in the state, such as the model
		if c.GetReason() == "" {
			return nil, reason.New(reason.InvalidStatement,
				"a correction of a registration needs a verification, parameters, or a text with the correct information")
		}
		return value, nil
	case gives && given.GetVerification() != nil:
		return value, c.correctVerification(value, e.Digest(), given.GetVerification(), ref)
	case c.GetVerification() != nil:
		return nil, reason.New(reason.InvalidStatement, "the corrected statement has no verification")
	}
	if err := undoOnce(value, e.Digest(), ref); err != nil {
		return nil, err
	}
	if isStatus {
		return value, undoStatus(value, status)
	}
	return value, dropVersion(value, e.Digest())
}

// namesVersion checks that the corrected parameters are a version recorded on the ledger.
func (c correction) namesVersion(meter *statev1.Meter, wrong digest.Digest) error {
	if bytes.Equal(c.GetParameters(), wrong[:]) || versionOf(meter, c.GetParameters()) < 0 {
		return reason.New(reason.InvalidStatement, "meter %s has no later parameter change with digest %s; record that "+
			"change first",
			c.GetMeterId(), shortOf(c.GetParameters()))
	}
	return nil
}

func versionOf(meter *statev1.Meter, statement []byte) int {
	return slices.IndexFunc(meter.GetParameters(), func(v *statev1.Version) bool {
		return bytes.Equal(v.GetStatement(), statement)
	})
}

// correctVerification replaces or removes the verification span given by a statement, or by the latest correction
// of that statement.
func (c correction) correctVerification(value *statev1.Meter, statement digest.Digest, v *recordv1.Verification,
	ref *statev1.StatementRef) error {
	was := spanOf(v)
	i := correctedAt(value, statement)
	if i < 0 {
		if i = len(value.Corrected); i >= maxSpans {
			return tooMany()
		}
		value.Corrected = append(value.Corrected, &statev1.Corrected{Statement: statement.Bytes()})
	} else if was = value.Corrected[i].GetVerification(); was == nil {
		return corrected(statement)
	}
	var right *statev1.Span
	if c.GetVerification() != nil {
		right = spanOf(c.GetVerification())
	} else if bytes.Equal(value.GetRegistration(), statement[:]) {
		return reason.New(reason.InvalidStatement, "a meter's first verification cannot be removed; give the correct one")
	}
	var err error
	value.Corrected[i].Verification, value.Corrected[i].Index = right, ref.GetIndex()
	value.Verifications, err = replaceSpan(value.GetVerifications(), was, right)
	return err
}

func correctedAt(meter *statev1.Meter, statement digest.Digest) int {
	return slices.IndexFunc(meter.GetCorrected(), func(k *statev1.Corrected) bool {
		return bytes.Equal(k.GetStatement(), statement[:])
	})
}

func corrected(statement digest.Digest) error {
	return reason.New(reason.InvalidStatement, "statement %s was corrected already and no longer counts",
		statement.Short())
}

func tooMany() error {
	return reason.New(reason.InvalidStatement, "%d statements on the meter were corrected, which is the limit", maxSpans)
}

// undoOnce records that a statement no longer applies.
func undoOnce(value *statev1.Meter, statement digest.Digest, ref *statev1.StatementRef) error {
	if correctedAt(value, statement) >= 0 {
		return corrected(statement)
	}
	if len(value.Corrected) >= maxSpans {
		return tooMany()
	}
	value.Corrected = append(value.Corrected, &statev1.Corrected{Statement: statement.Bytes(), Index: ref.GetIndex()})
	return nil
}

// undoStatus reverses the effect of a status statement. It relies on two facts. A meter is decommissioned only once.
// A meter has at most one uncorrected report of a broken seal since its newest re-verification.
func undoStatus(value *statev1.Meter, m *recordv1.MeterStatus) error {
	spans, at := value.GetSuspensions(), m.GetEffectiveAtUnixNano()
	last := len(spans) - 1
	switch m.GetAction() {
	case recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		// A report from before a re-verification concerns an earlier seal. Undoing that report must not lift a newer
		// bar.
		if m.GetHeader().GetSequence() > newestReverification(value).GetStatement().GetSequence() {
			value.Barred = value.GetKeyCompromised()
		}
	case recordv1.MeterAction_METER_ACTION_DECOMMISSION:
		value.DecommissionedAtUnixNano = 0
	case recordv1.MeterAction_METER_ACTION_SUSPEND:
		i := slices.IndexFunc(spans, func(s *statev1.Span) bool { return s.GetFromUnixNano() == at })
		if i < 0 {
			return reason.New(reason.InvalidStatement, "no suspension begins at %s", moment(at))
		}
		value.Suspensions = slices.Delete(spans, i, i+1)
	case recordv1.MeterAction_METER_ACTION_RESUME:
		if last < 0 || spans[last].GetUntilUnixNano() != at {
			return reason.New(reason.InvalidStatement, "the newest suspension does not end at %s; correct the later "+
				"statements first",
				moment(at))
		}
		spans[last] = &statev1.Span{FromUnixNano: spans[last].GetFromUnixNano()}
	default:
		return reason.New(reason.InvalidStatement,
			"a report of a compromised key cannot be corrected: re-verify the meter with a new key")
	}
	return nil
}

// dropVersion removes a version of the parameters under which nothing was measured.
func dropVersion(value *statev1.Meter, statement digest.Digest) error {
	i := versionOf(value, statement[:])
	if i < 0 {
		return corrected(statement)
	}
	value.Parameters = slices.Delete(value.Parameters, i, i+1)
	value.DroppedParameters++
	return nil
}
