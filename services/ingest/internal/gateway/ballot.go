package gateway

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

// ballot collects a panel's answers for a batch.
type ballot struct {
	panel        *panel
	batch        []*Sample
	endorsements []*endorsement
	failures     []error // errors of the members that gave no answer
	timing       schedule.Poll
}

// endorsement is one member's verified answer for a batch: its claims are about these samples, and its signature
// covers them.
type endorsement struct {
	member   int
	outcomes []*computev1.SampleOutcome // in the order of the samples
	claims   []*parsedClaim             // in the same order; noClaim for a refused sample
	made     int                        // number of claims other than noClaim
	signed   []byte                     // the message that sig signs; nil if there are no claims
	sig      []byte
}

// meanFuel returns the mean fuel that the claims report, or 0 if there are none.
func (v *endorsement) meanFuel() float64 {
	var total float64
	for _, c := range v.claims {
		if c != noClaim {
			total += float64(c.decoded.FuelUsed)
		}
	}
	return total / float64(max(v.made, 1))
}

// parsedClaim is a claim on a sample. Members that make byte-identical claims share one value, so each claim is parsed
// once.
type parsedClaim struct {
	claim   []byte
	decoded *claim.Claim
	hash    digest.Digest
}

// noClaim is the placeholder for the claim of any member that refuses a sample.
var noClaim = new(parsedClaim)

// take verifies and records a member's answer. It returns an error if the ledger would reject the answer.
func (b *ballot) take(member int, response *computev1.EndorseResponse) error {
	m := b.panel.members[member]
	invalid := func(format string, args ...any) error {
		return reason.New(reason.BadEndorsement, "endorser "+m.contact.NodeID()+" "+format, args...)
	}
	v := &endorsement{member: member, outcomes: response.GetOutcomes(), claims: make([]*parsedClaim, len(b.batch)),
		sig: response.GetSignature()}
	if len(v.outcomes) != len(b.batch) {
		return invalid("returned %d outcomes for %d samples", len(v.outcomes), len(b.batch))
	}
	for i, outcome := range v.outcomes {
		if v.claims[i] = b.known(i, outcome.GetClaim()); v.claims[i] == nil {
			c, err := claim.Parse(outcome.GetClaim())
			if err != nil {
				return invalid("returned an invalid claim: %v", err)
			}
			if want := b.batch[i].Parsed.Digest; c.Sample != want || c.Algorithm != b.panel.algorithm ||
				c.NetworkID != b.panel.network {
				return invalid("was asked about sample %s and algorithm %s, but its claim is on %s and %s",
					want.Short(), b.panel.algorithm.Short(), c.Sample.Short(), c.Algorithm.Short())
			}
			v.claims[i] = &parsedClaim{claim: outcome.GetClaim(), decoded: c, hash: claim.Hash(outcome.GetClaim())}
		}
		if v.claims[i] != noClaim {
			v.made++
		}
	}
	if v.made > 0 {
		v.signed = b.message(v)
		if !signature.Verify(m.key.Kind(), m.key, v.signed, v.sig) {
			return invalid("returned a signature that does not verify under its %v", m.key)
		}
	}
	b.endorsements = append(b.endorsements, v)
	return nil
}

// known returns another member's byte-identical claim on the i-th sample, or nil.
func (b *ballot) known(i int, claimBytes []byte) *parsedClaim {
	if len(claimBytes) == 0 {
		return noClaim
	}
	for _, v := range b.endorsements {
		if bytes.Equal(v.claims[i].claim, claimBytes) {
			return v.claims[i]
		}
	}
	return nil
}

// message returns the message that a member signs for v's claims.
func (b *ballot) message(v *endorsement) []byte {
	for _, other := range b.endorsements {
		if slices.Equal(other.claims, v.claims) {
			return other.signed
		}
	}
	hashes := make([]digest.Digest, 0, v.made)
	for _, c := range v.claims {
		if c != noClaim {
			hashes = append(hashes, c.hash)
		}
	}
	return claim.EndorsementMessage(b.panel.network, b.panel.algorithm, hashes)
}

// opinion is an answer for one sample that some members share. All refusals count as the same opinion, because
// members that follow the ledger at different heights may give different reasons.
type opinion struct {
	*parsedClaim
	holders members
}

// opinion returns v's opinion on the i-th sample, with all the members that share it.
func (b *ballot) opinion(i int, v *endorsement) opinion {
	o := opinion{parsedClaim: v.claims[i]}
	for _, other := range b.endorsements {
		if other.claims[i] == o.parsedClaim {
			o.holders = o.holders.with(other.member)
		}
	}
	return o
}

// verdict returns the opinion on the i-th sample that satisfies the policy, if any.
func (b *ballot) verdict(i int) (opinion, bool) { return b.verdictWith(i, 0) }

// verdictWith is like verdict, but assumes that the given members agree with an existing opinion.
func (b *ballot) verdictWith(i int, more members) (opinion, bool) {
	for _, v := range b.endorsements {
		if o := b.opinion(i, v); b.panel.satisfied(o.holders | more) {
			return o, true
		}
	}
	return opinion{parsedClaim: noClaim}, false
}

// decidable returns the number of samples that would be decided if the given members gave the most helpful answers.
func (b *ballot) decidable(more members) (samples int) {
	if b.panel.satisfied(more) {
		return len(b.batch)
	}
	for i := range b.batch {
		if _, ok := b.verdictWith(i, more); ok {
			samples++
		}
	}
	return samples
}

// refusal returns why the members refused a sample. It prefers a transient reason to a permanent one.
func (b *ballot) refusal(i int) error {
	var refused error
	for _, v := range b.endorsements {
		o := v.outcomes[i]
		if len(o.GetClaim()) > 0 {
			continue
		}
		err := &reason.Error{Reason: reason.Reason(o.GetReason()), Detail: o.GetDetail()}
		if refused == nil || rpcerror.IsPermanent(refused) {
			refused = err
		}
	}
	return refused
}

// shortfall returns why a sample is undecided. The error is never permanent, because a member's failure does not show
// that the sample is invalid.
func (b *ballot) shortfall() error {
	for _, failure := range b.failures {
		if why := reason.Of(failure); why == reason.NotInstalled || why == reason.Overloaded {
			return failure
		}
	}
	return reason.New(reason.NotReady, "%d of %d endorsers answered and do not satisfy the policy %s: %v",
		len(b.endorsements), len(b.panel.members), b.panel.policy, errors.Join(b.failures...))
}

// group is a set of samples for which the same members made identical claims.
type group struct {
	samples []*Sample
	claims  []*parsedClaim // in the order of samples
	holders members
}

// agreed greedily partitions the claims that satisfy the policy into few groups. A member that disagrees on one
// sample is left out for all samples, if the other members suffice.
func (b *ballot) agreed() []group {
	type candidate struct {
		at int
		opinion
	}
	left := make([]candidate, 0, len(b.batch))
	for i := range b.batch {
		if o, ok := b.verdict(i); ok && len(o.claim) > 0 {
			left = append(left, candidate{i, o})
		}
	}
	// Start each group with the sample that has the fewest agreeing members. Those members usually agree on most other
	// samples too.
	slices.SortStableFunc(left, func(a, b candidate) int {
		return cmp.Compare(bits.OnesCount64(uint64(a.holders)), bits.OnesCount64(uint64(b.holders)))
	})
	var groups []group
	for len(left) > 0 {
		holders := left[0].holders
		var rest []candidate
		taken := make([]candidate, 0, len(left))
		for _, s := range left {
			if s.holders&holders == holders {
				taken = append(taken, s)
			} else {
				rest = append(rest, s)
			}
		}
		slices.SortFunc(taken, func(a, b candidate) int { return cmp.Compare(a.at, b.at) })
		g := group{samples: make([]*Sample, len(taken)), claims: make([]*parsedClaim, len(taken)), holders: holders}
		for i, s := range taken {
			g.samples[i], g.claims[i] = b.batch[s.at], s.parsedClaim
		}
		groups, left = append(groups, g), rest
	}
	return groups
}

// signatures returns the signatures that cover exactly the claims of a group, sorted by node ID. It returns nil if
// they do not satisfy the policy.
func (b *ballot) signatures(g group) []*recordv1.Endorsement {
	var signers members
	var signed []*recordv1.Endorsement
	for _, v := range b.endorsements {
		if v.made != len(g.claims) {
			continue
		}
		at := 0
		for _, c := range v.claims {
			if c != noClaim && bytes.Equal(c.claim, g.claims[at].claim) {
				at++
			}
		}
		if at == len(g.claims) {
			signers = signers.with(v.member)
			signed = append(signed,
				&recordv1.Endorsement{NodeId: b.panel.members[v.member].contact.NodeID(), Signature: v.sig})
		}
	}
	if !b.panel.satisfied(signers) {
		return nil
	}
	slices.SortFunc(signed,
		func(x, y *recordv1.Endorsement) int { return strings.Compare(x.GetNodeId(), y.GetNodeId()) })
	return signed
}

// disagreement returns an event report if members signed different claims on one sample under the same terms, and
// nil otherwise. Different terms only mean that one member lags behind on the ledger. The same claims always
// produce the same report bytes, whatever the order of the answers.
func (b *ballot) disagreement(i int, networkID digest.Digest, reporter string) *recordv1.EventReport {
	var opinions []opinion
	for _, v := range b.endorsements {
		if c := v.claims[i]; c != noClaim && !slices.ContainsFunc(opinions,
			func(o opinion) bool { return o.parsedClaim == c }) {
			opinions = append(opinions, b.opinion(i, v))
		}
	}
	slices.SortFunc(opinions, func(x, y opinion) int { return bytes.Compare(x.claim, y.claim) })
	contradict := func(x, y *claim.Claim) bool {
		return x.Registration == y.Registration && x.FuelLimit == y.FuelLimit && x.ProfileVersion == y.ProfileVersion
	}
	found := false
	for at, x := range opinions {
		for _, y := range opinions[at+1:] {
			found = found || contradict(x.decoded, y.decoded)
		}
	}
	if !found {
		return nil
	}
	s := b.batch[i].Parsed
	report := &recordv1.EventReport{
		NetworkId: networkID.Bytes(), Reporter: reporter, Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE,
		Subject: record.SubjectMeter(s.MeterID), Counter: s.Counter,
	}
	var who []string
	for _, o := range opinions[:min(len(opinions), record.MaxEventEvidence)] {
		report.Evidence = append(report.Evidence, o.claim)
		who = append(who, fmt.Sprintf("claim %s of %s", o.hash.Short(), strings.Join(b.panel.nodes(o.holders), ", ")))
	}
	report.Detail = strings.Join(who, "; ")
	report.Detail = report.Detail[:min(len(report.Detail), record.MaxEventDetail)]
	return report
}
