package indexer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// stated is a statement that objects to measurements, or that provides a verification to which a doubt may refer.
// The state records the effect of such statements, but not their signers or reasons.
type stated struct {
	subject   string // a meter, a module, or a statement on a meter
	kind      daily.ObjectionKind
	index     uint64 // index in the log
	from      int64  // first affected capture, in Unix nanoseconds; the block time for a doubt
	by        string // comma-separated notified bodies; ids contain no commas
	why       string
	statement digest.Digest
}

// verified is the kind of a statement that provides a verification.
const verified daily.ObjectionKind = ""

// statements collects the statements of the newest block. It takes the index of the block's first record.
func (r *run) statements(index uint64, b *block) error {
	if err := r.known.Truncate(index); err != nil { // drop those of a replaced, uncertified block
		return err
	}
	for _, leaf := range b.leaves {
		at := index
		index += 1 << leaf.Level
		if !blocks.IsStatement(leaf.Record) {
			continue
		}
		parsed, err := record.Parse(leaf.Record)
		if err != nil {
			return err
		}
		st := receipt.Stated{Index: at, BlockTimeUnixNano: b.blockTime,
			Envelope: record.ToEnvelope(parsed.GetStatement())}
		if err := r.learn(r.chain.Newest().Config().Message, st); err != nil {
			return err
		}
	}
	return nil
}

// learn adds a statement to the index, and notes who signed it. config is the configuration under which it was
// accepted.
func (r *run) learn(config *recordv1.NetworkConfig, st receipt.Stated) error {
	e := st.Envelope
	var by []string
	for _, body := range config.GetNotifiedBodies() {
		for _, tagged := range body.GetKeys() {
			key, err := signature.ParseKey(tagged)
			if err != nil {
				return err
			}
			for _, signed := range e.Signatures {
				if signed.KeyID == key.ID() && !slices.Contains(by, body.GetId()) {
					by = append(by, body.GetId())
				}
			}
		}
	}
	r.signers[st.Index] = strings.Join(by, ",")
	return r.known.Add(st)
}

// said returns the relevant statements on a meter or a module, and the doubts about them, by subject.
func (r *run) said(meter string, module digest.Digest) (map[string][]stated, error) {
	said, lives := map[string][]stated{}, r.known.Lives(meter, module)
	all := slices.Concat(lives.Meter, lives.Algorithm, lives.Corrections)
	slices.SortFunc(all, func(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) })
	for _, st := range all {
		one, err := statedBy(st.Envelope.PayloadType, st.Envelope.Payload, st.BlockTimeUnixNano)
		if err != nil {
			return nil, err
		}
		if one != nil {
			one.index = st.Index
			one.statement = st.Envelope.Digest()
			one.by = r.signers[st.Index]
			said[one.subject] = append(said[one.subject], *one)
		}
	}
	return said, nil
}

var (
	meterKinds = map[recordv1.MeterAction]daily.ObjectionKind{
		recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:     daily.SealBroken,
		recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED: daily.KeyCompromised,
		recordv1.MeterAction_METER_ACTION_SUSPEND:         daily.Suspended,
		recordv1.MeterAction_METER_ACTION_DECOMMISSION:    daily.Decommissioned,
		recordv1.MeterAction_METER_ACTION_VERIFIED:        verified,
	}
	moduleKinds = map[recordv1.AlgorithmAction]daily.ObjectionKind{
		recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW:  daily.ModuleWithdrawn,
		recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND:   daily.ModuleSuspended,
		recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE: daily.ModuleSuperseded,
	}
)

// statedBy decodes a statement that was recorded at the given time. It returns nil if the statement is
// irrelevant to objections.
func statedBy(payloadType string, payload []byte, recordedUnixNano int64) (*stated, error) {
	from := func(effective int64) int64 {
		if effective == 0 {
			return recordedUnixNano
		}
		return effective
	}
	// Ignores Approval, MeterParameters, MeterKeyRollover, Correction: the summary's fixed form quotes none of them.
	// Ignores governance, canaries, retention, oversight, NationalTable: not about a meter or a module.
	switch payloadType {
	case record.TypeMeterRegistration:
		m := new(recordv1.MeterRegistration)
		if err := wire.Decode(payload, m); err != nil {
			return nil, err
		}
		return &stated{subject: record.SubjectMeter(m.GetMeterId()), kind: verified,
			from: m.GetVerification().GetValidFromUnixNano()}, nil
	case record.TypeMeterReverification:
		m := new(recordv1.MeterReverification)
		if err := wire.Decode(payload, m); err != nil {
			return nil, err
		}
		return &stated{subject: record.SubjectMeter(m.GetMeterId()), kind: verified,
			from: m.GetVerification().GetValidFromUnixNano()}, nil
	case record.TypeMeterStatus:
		m := new(recordv1.MeterStatus)
		if err := wire.Decode(payload, m); err != nil {
			return nil, err
		}
		kind, counts := meterKinds[m.GetAction()]
		if !counts {
			return nil, nil
		}
		one := &stated{subject: record.SubjectMeter(m.GetMeterId()), kind: kind, why: m.GetReason(),
			from: from(m.GetEffectiveAtUnixNano())}
		switch kind {
		case verified:
			one.from = m.GetVerification().GetValidFromUnixNano()
		case daily.SealBroken:
			one.from = recordedUnixNano // its effective time is when the seal was last seen intact
		}
		return one, nil
	case record.TypeAlgorithmStatus:
		m := new(recordv1.AlgorithmStatus)
		if err := wire.Decode(payload, m); err != nil {
			return nil, err
		}
		kind, counts := moduleKinds[m.GetAction()]
		if !counts {
			return nil, nil
		}
		return &stated{subject: record.SubjectAlgorithm(digest.Digest(m.GetAlgorithm())), kind: kind, why: m.GetReason(),
			from: from(m.GetEffectiveAtUnixNano())}, nil
	case record.TypeDoubt:
		m := new(recordv1.Doubt)
		if err := wire.Decode(payload, m); err != nil {
			return nil, err
		}
		return &stated{subject: m.GetAbout(), kind: daily.Doubted, why: m.GetReason(), from: recordedUnixNano}, nil
	}
	return nil, nil
}
