// Package refusal decides whether to believe a replica that refuses a record.
//
// A receipt proves that a record was accepted, but nothing proves a refusal. A refusal therefore counts only when the
// number of replicas that gave it exceeds the number that can be faulty, so that at least one of them is honest. Each
// replica must reach its answer independently. The rule has three users:
//
//   - A gateway checks the answers about a batch of measurements with [Measurements].
//   - Every other client checks the answers with [Agreement].
//   - A replica that forwarded a submission passes the leader's refusal through [Confirm].
//
// The package does no I/O. platform/follower chooses which replica to ask next.
//
// Source: docs/architecture.md, rule N2.
package refusal

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/outcome"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// believed reports whether an answer has come from enough replicas to include an honest one.
func believed(replicas, maxFaulty int) bool { return replicas > maxFaulty }

// Measurements checks the replicas' answers to one submission of an endorsement set and its measurements. Each sample
// is decided separately: by a receipt that verifies, or by enough replicas that refuse it for the same reason. Set
// the exported fields before the first call. Measurements is not safe for concurrent use.
type Measurements struct {
	Samples []digest.Digest             // in the order of the measurements
	Height  uint64                      // the certified height that the endorsers and the gateway used
	Trusted func() *trust.Bundle        // returns nil until some replica has proven the configurations
	Deliver func(i int, receipt []byte) // called once for each sample that gets a receipt

	delivered map[int]bool
	refused   map[vote][]string // the replicas that gave each refusal
	known     tlog.Certificates
}

// vote is the reason that replicas give for refusing a sample.
type vote struct {
	sample int
	reason string
}

// Check returns an error while a replica's answer leaves any sample undecided. Call it once for each replica. It
// delivers a valid receipt immediately, without waiting for answers about the other samples.
func (m *Measurements) Check(replica string, response *ledgerv1.SubmitResponse, maxFaulty int) (doubt error) {
	if m.refused == nil {
		m.delivered, m.refused = make(map[int]bool), make(map[vote][]string)
	}
	behind := response.GetCertifiedHeight() < m.Height // a lying leader can make an honest replica lag
	for i, sample := range m.Samples {
		if m.delivered[i] {
			continue
		}
		o := response.GetOutcomes()[1+i] // the set comes first
		if text := o.GetReceipt(); len(text) > 0 {
			if err := m.verify(text, sample); err == nil {
				m.delivered[i] = true
				m.Deliver(i, text)
			} else if doubt == nil {
				doubt = err
			}
			continue
		}
		v := vote{i, o.GetReason()}
		if !behind {
			m.refused[v] = append(m.refused[v], replica)
		}
		if (behind || !believed(len(m.refused[v]), maxFaulty)) && doubt == nil {
			doubt = fmt.Errorf("at block %d it refuses sample %s as %q, and up to %d replicas may be faulty",
				response.GetCertifiedHeight(), sample.Short(), v.reason, maxFaulty)
		}
	}
	return doubt
}

// verify checks a receipt against the configurations in force. If no replica has proven them yet, it accepts the
// receipt and leaves verification to the meter.
func (m *Measurements) verify(text []byte, want digest.Digest) error {
	bundle := m.Trusted()
	if bundle == nil {
		return nil
	}
	r, report := receipt.Verifier{Trust: bundle, Certificates: &m.known, Brief: true}.Receipt(text)
	switch {
	case report.Verdict != receipt.Verified:
		return fmt.Errorf("its receipt for sample %s is %s: %s", want.Short(), report.Verdict, report.Conclusion)
	case r.Sample.Digest != want:
		return fmt.Errorf("its receipt for sample %s belongs to sample %s", want.Short(), r.Sample.Digest.Short())
	}
	return nil
}

// Delivered reports whether the i-th sample has got its receipt.
func (m *Measurements) Delivered(i int) bool { return m.delivered[i] }

// Contradicted counts, for each replica, its permanent refusals that the final response contradicts. That response is
// nil if the outcome is unknown. An unknown outcome counts against a replica only on a sample's last try, because an
// election or a restart can keep the other replicas from confirming a true refusal. NOT_READY contradicts nothing:
// the replicas that give it cannot read the history that shows the reason (rule S11).
func (m *Measurements) Contradicted(final *ledgerv1.SubmitResponse, lastTry func(i int) bool) map[string]int {
	byReplica := make(map[string]int)
	for v, by := range m.refused {
		wrong := m.delivered[v.sample]
		switch {
		case wrong:
		case final == nil:
			wrong = lastTry(v.sample)
		default:
			why := final.GetOutcomes()[1+v.sample].GetReason()
			wrong = why != v.reason && reason.Reason(why) != reason.NotReady
		}
		if !wrong || !rpcerror.Permanent(reason.Reason(v.reason)) {
			continue
		}
		for _, replica := range by {
			byReplica[replica]++
		}
	}
	return byReplica
}

// Agreement holds the replicas' responses to one submission, in order of arrival. It compares whole responses.
type Agreement []*ledgerv1.SubmitResponse

// Check records a response. It returns an error until the number of replicas that gave this response exceeds the
// number that can be faulty.
func (a *Agreement) Check(_ string, response *ledgerv1.SubmitResponse, maxFaulty int) error {
	*a = append(*a, response)
	same := 0
	for _, other := range *a {
		if alike(other, response) {
			same++
		}
	}
	if !believed(same, maxFaulty) {
		return fmt.Errorf("its answer was given %d times, and up to %d replicas may be faulty", same, maxFaulty)
	}
	return nil
}

// First returns the earliest response that agrees with the last one, preferring one that accepts a record. It sets
// the height to the lowest among the agreeing responses, so that no caller waits for a block that a faulty replica
// invented.
func (a *Agreement) First(last *ledgerv1.SubmitResponse) *ledgerv1.SubmitResponse {
	first := last
	for _, other := range slices.Backward(*a) {
		if alike(other, last) {
			height := min(other.GetCertifiedHeight(), first.GetCertifiedHeight())
			if accepts(other) || !accepts(first) {
				first = other
			}
			first.CertifiedHeight = height
		}
	}
	return first
}

// alike reports whether two responses agree on every record: on its index, or on the reason for refusing it.
func alike(a, b *ledgerv1.SubmitResponse) bool {
	for i, one := range a.GetOutcomes() {
		other := b.GetOutcomes()[i]
		if outcome.Stands(one) != outcome.Stands(other) || one.GetIndex() != other.GetIndex() ||
			!outcome.Stands(one) && one.GetReason() != other.GetReason() {
			return false
		}
	}
	return true
}

func accepts(a *ledgerv1.SubmitResponse) bool {
	return slices.ContainsFunc(a.GetOutcomes(), (*ledgerv1.RecordOutcome).GetAccepted)
}

// Confirm returns the outcomes that a replica may report after the leader refused a forwarded submission. The given
// slice holds the outcomes of the replica's dry run on its own ledger, and is nil if the dry run accepted a record. In
// that case ok is false: either the leader is lying, or an intervening block has changed the answer.
//
// The outcomes are the replica's own, so that a refusal from two replicas is not just the leader's answer repeated.
// The only exception is a record that the leader has just accepted. The dry run finds it as a duplicate at the same
// index, and Confirm marks it as accepted in the given slice.
func Confirm(leader *ledgerv1.SubmitResponse, own []state.Outcome) (outcomes []state.Outcome, ok bool) {
	for i, o := range leader.GetOutcomes() {
		if o.GetAccepted() && i < len(own) && own[i].Reason == reason.Duplicate && own[i].Index == o.GetIndex() {
			own[i] = state.Outcome{Accepted: true, Index: o.GetIndex()}
		}
	}
	return own, own != nil
}
