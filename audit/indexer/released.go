package indexer

// This file reproduces version 1 of a day's assessments, so that published files can still be checked byte for byte.
// It records what release 0.3.0 wrote, including its mistakes: it does not know periods, canaries or chains of
// corrections, and it keeps a lifted objection while another one remains. Never change it or reuse it.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// releasedPart returns a part of a run with the assessment of version 1.
func releasedPart(x *objections.Index, id string, run *objections.Run, span receipt.Span) (objections.Part, error) {
	v := &released{Run: run, at: span.From, onMeter: x.OnMeter(id), lives: x.Lives(id, run.Module)}
	err := cmp.Or(v.meter(), v.module())
	v.marks(id)
	return objections.Part{Span: span,
		Assessment: receipt.Assess(receipt.Facts{Verdict: receipt.Verified, Objections: v.found, AsOf: "known"})}, err
}

type released struct {
	*objections.Run
	at      int64 // the capture time
	onMeter []receipt.Stated
	lives   *receipt.Lives
	found   []receipt.Objection
}

// releasedIDs names a statement's objection by its action or, if it has none, by its type.
var releasedIDs = map[any]receipt.ObjectionID{
	record.TypeCorrection: receipt.MeterCorrected, record.TypeMeterReverification: receipt.VerificationReplaced,
	record.TypeApproval: receipt.ModuleValidityChanged,

	recordv1.MeterAction_METER_ACTION_SUSPEND:           receipt.MeterSuspended,
	recordv1.MeterAction_METER_ACTION_DECOMMISSION:      receipt.MeterDecommissioned,
	recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:       receipt.MeterSealBroken,
	recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED:   receipt.MeterKeyCompromised,
	recordv1.MeterAction_METER_ACTION_VERIFIED:          receipt.VerificationReplaced,
	recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND:   receipt.ModuleSuspended,
	recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME:    receipt.ModuleChanged,
	recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW:  receipt.ModuleWithdrawn,
	recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE: receipt.ModuleSuperseded,
}

// onMeter returns a statement on a meter, or nil for another statement. The index has already decoded it once.
func onMeter(st receipt.Stated) receipt.StatementOnMeter {
	m, _ := receipt.DecodeOnMeter(st.Envelope)
	return m
}

func releasedObjection(st receipt.Stated) receipt.Objection {
	var key any = st.Envelope.PayloadType
	status := new(recordv1.AlgorithmStatus)
	if m, ok := onMeter(st).(*recordv1.MeterStatus); ok {
		key = m.GetAction()
	} else if key == record.TypeAlgorithmStatus && record.Decode(st.Envelope.Payload, record.MaxBytes, status) == nil {
		key = status.GetAction()
	}
	return receipt.Objection{ID: cmp.Or(releasedIDs[key], receipt.MeterChanged), Record: st.Index}
}

// follow adds each later statement that changed the standing of the capture, since that was last as recorded.
func follow[S any](v *released, list []receipt.Stated, after func(S, *envelope.Envelope, uint64) (S, error),
	standing func(S) string) (value S, err error) {
	var recorded, last string
	var against []receipt.Objection
	if list[len(list)-1].Index < v.Index {
		return value, nil
	}
	for _, st := range list {
		if value, err = after(value, st.Envelope, st.Index); err != nil {
			return value, err
		}
		is := standing(value)
		switch {
		case st.Index < v.Index:
			recorded = is
		case is == recorded:
			against = nil
		case is != last:
			against = append(against, releasedObjection(st))
		}
		last = is
	}
	v.found = append(v.found, against...)
	return value, nil
}

func (v *released) meter() error {
	meter, err := follow(v, v.onMeter, state.MeterAfter, func(m *statev1.Meter) string {
		return string(state.MeterStandingAt(&statev1.Meter{Verifications: m.GetVerifications(),
			Suspensions: m.GetSuspensions(), DecommissionedAtUnixNano: m.GetDecommissionedAtUnixNano()}, v.at))
	})
	sameSeal, sameKey := true, true
	for _, st := range v.onMeter {
		if st.Index < v.Index || isCorrected(meter, st.Envelope.Digest()) {
			continue
		}
		switch m := onMeter(st).(type) {
		case *recordv1.MeterReverification:
			sameSeal, sameKey = false, sameKey && len(m.GetKey()) == 0
		case *recordv1.MeterStatus:
			o, intact := releasedObjection(st), m.GetEffectiveAtUnixNano()
			if o.ID == receipt.MeterSealBroken && (intact == 0 && sameSeal || intact != 0 && v.at > intact) ||
				o.ID == receipt.MeterKeyCompromised && sameKey {
				v.found, sameKey = append(v.found, o), sameKey && o.ID != receipt.MeterKeyCompromised
			}
		}
	}
	slices.SortStableFunc(v.found, func(a, b receipt.Objection) int { return cmp.Compare(a.Record, b.Record) })
	return err
}

func (v *released) module() error {
	var failed error
	_, err := follow(v, v.lives.Algorithm, state.AlgorithmAfter, func(a *statev1.Algorithm) string {
		terms, err := approval.ParseAccepted(a.GetApprovalPayload())
		if err != nil {
			failed = err
			return ""
		}
		return string(state.AlgorithmStanding(a, terms, v.at))
	})
	return cmp.Or(err, failed)
}

// certificate returns the subject of the newest verification that had begun, by the statements below an index, or ""
// if that verification had ended.
func (v *released) certificate(below uint64) (subject string) {
	given := map[digest.Digest]*recordv1.Verification{}
	for _, st := range v.onMeter {
		m, ok := onMeter(st).(interface{ GetVerification() *recordv1.Verification })
		if c, corrects := m.(*recordv1.Correction); !ok || st.Index >= below {
			continue
		} else if !corrects {
			given[st.Envelope.Digest()] = m.GetVerification()
		} else if wrong := corrected(c); len(c.GetParameters()) == 0 &&
			(c.GetVerification() != nil || wrong != v.onMeter[0].Envelope.Digest()) {
			given[wrong] = c.GetVerification()
		}
	}
	for _, st := range v.onMeter {
		if g := given[st.Envelope.Digest()]; g != nil && g.GetValidFromUnixNano() <= v.at {
			if subject = ""; v.at < g.GetValidUntilUnixNano() {
				subject = record.SubjectStatement(st.Envelope.Digest())
			}
		}
	}
	return subject
}

func corrected(c *recordv1.Correction) digest.Digest {
	r, _ := record.Parse(c.GetCorrected().GetRecord()) // the ledger has parsed it
	return record.StatementDigest(r.GetStatement().GetPayloadType(), r.GetStatement().GetPayload())
}

func (v *released) marks(id string) {
	if len(v.lives.Corrections) == 0 {
		return
	}
	doubted := map[string]receipt.ObjectionID{}
	doubted[v.certificate(v.Index)] = receipt.VerificationDoubted
	doubted[v.certificate(^uint64(0))] = receipt.VerificationDoubted
	doubted[record.SubjectStatement(v.Parameters)] = receipt.ParametersDoubted
	doubted[record.SubjectMeter(id)] = receipt.MeterDoubted
	doubted[record.SubjectAlgorithm(v.Module)] = receipt.ModuleDoubted
	recorded := map[string]uint64{} // a doubt that preceded its statement did not count
	values := map[digest.Digest]string{}
	for _, st := range v.onMeter {
		recorded[record.SubjectStatement(st.Envelope.Digest())] = st.Index
		if m, ok := onMeter(st).(interface {
			GetAlgorithm() []byte
			GetSampleRateMillihertz() uint64
			GetParameters() []int64
			GetNationalTable() string
		}); ok {
			values[st.Envelope.Digest()] = fmt.Sprintf("%x %d %d %s", m.GetAlgorithm(), m.GetSampleRateMillihertz(),
				m.GetParameters(), m.GetNationalTable())
		}
	}
	var corrections []receipt.Objection
	for _, st := range v.lives.Corrections {
		switch m := onMeter(st).(type) {
		case *recordv1.Correction:
			if len(m.GetParameters()) > 0 && corrected(m) == v.Parameters {
				corrections = append(corrections, receipt.Objection{ID: receipt.ParametersCorrected, Record: st.Index})
				for i := range corrections {
					corrections[i].SameValue = values[v.Parameters] == values[digest.Digest(m.GetParameters())]
				}
			}
		case *recordv1.Doubt:
			about := m.GetAbout()
			v.found = slices.DeleteFunc(v.found, func(o receipt.Objection) bool { return o.Of == about })
			if doubted[about] != "" && st.Index > recorded[about] &&
				slices.ContainsFunc(m.GetSpans(), func(s *recordv1.CaptureSpan) bool {
					return s.GetFromUnixNano() <= v.at && (s.GetUntilUnixNano() == 0 || v.at < s.GetUntilUnixNano())
				}) {
				v.found = append(v.found, receipt.Objection{ID: doubted[about], Of: about, Record: st.Index})
			}
		}
	}
	v.found = append(v.found, corrections...)
}
