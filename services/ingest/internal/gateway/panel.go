package gateway

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

// Endorser is one compute organisation's service.
type Endorser interface {
	NodeID() string
	Endorse(ctx context.Context, request *computev1.EndorseRequest) (*computev1.EndorseResponse, error)
}

// MaxEndorsers is the maximum number of endorsers of a gateway. Sets of endorsers are 64-bit masks.
const MaxEndorsers = 64

// demotion is how long an endorser that failed or was slow is asked last, so
// that not every batch waits for it.
const demotion = 5 * time.Second

// contact is an endorser together with the gateway's observations of it.
type contact struct {
	Endorser
	demotedUntil atomic.Int64 // Unix nanoseconds until which it is asked last
	calls        atomic.Int32 // calls in flight, for all algorithms
}

func (c *contact) demote() { c.demotedUntil.Store(time.Now().Add(demotion).UnixNano()) }

// members is a set of a panel's members, with one bit per member.
type members uint64

func (m members) has(i int) bool        { return m&(1<<i) != 0 }
func (m members) with(i int) members    { return m | 1<<i }
func (m members) without(i int) members { return m &^ (1 << i) }

// member is an endorser as the certified ledger registered it, with its state when the panel was built.
type member struct {
	contact      *contact
	organisation string
	key          signature.Key

	demoted  bool
	load     load  // for the panel's algorithm
	allCalls int32 // for all algorithms
}

func (m member) hasRoom() bool { return m.load.calls < callsPerEndorser }

// needsWork reports whether the member is idle, or will be after its current call.
func (m member) needsWork() bool { return m.load.calls <= 1 }

// compareMembers orders members by preference: healthy before demoted, then the least busy, then the one that was
// booked longest ago.
func compareMembers(a, b member) int {
	switch {
	case a.demoted == b.demoted:
		return cmp.Or(cmp.Compare(a.load.calls, b.load.calls), cmp.Compare(a.allCalls, b.allCalls),
			cmp.Compare(a.load.turn, b.load.turn))
	case a.demoted:
		return 1
	}
	return -1
}

// panel holds the endorsers eligible for one batch, in the order of preference, and the approval's policy.
type panel struct {
	network, algorithm digest.Digest
	members            []member
	policy             policy.Policy
	work               *workload
	known              map[members]bool // caches the results of satisfied
	booked             members          // members whose calls are counted in work, and which the next poll asks first

	timeout  time.Duration // limit of a poll
	patience time.Duration // limit of a poll that no member has answered; 0 means none
	apart    bool          // whether the batch is a lane's, whose calls take no room from shared batches
	watch    *watch        // set for a single sample that may take long
}

// newPanel builds a panel from the contacts that are registered as endorsers in view.
func newPanel(view state.View, network, algorithm digest.Digest, terms policy.Policy, contacts []*contact,
	work *workload) (*panel, error) {
	p := &panel{network: network, algorithm: algorithm, policy: terms, work: work, known: make(map[members]bool),
		timeout: schedule.CallTimeout}
	now := time.Now().UnixNano()
	for _, c := range contacts {
		node, err := state.ActiveNode(view, c.NodeID())
		if reason.Of(err) == reason.NotAuthorised ||
			err == nil && recordv1.Role(node.GetRole()) != recordv1.Role_ROLE_ENDORSER {
			continue // the ledger would not count it
		}
		if err != nil {
			return nil, err
		}
		key, err := signature.ParseKey(node.GetKey())
		if err != nil {
			return nil, err
		}
		p.members = append(p.members, member{
			contact: c, organisation: node.GetOrganisation(), key: key,
			demoted: c.demotedUntil.Load() > now, load: work.of(c), allCalls: c.calls.Load(),
		})
	}
	slices.SortStableFunc(p.members, compareMembers)
	return p, nil
}

// where returns the members that meet a condition.
func (p *panel) where(condition func(member) bool) (set members) {
	for i, m := range p.members {
		if condition(m) {
			set = set.with(i)
		}
	}
	return set
}

// all returns the set of all members.
func (p *panel) all() members { return 1<<len(p.members) - 1 }

// fewest returns a subset of candidates that is enough and has no needless member. It drops the least preferred
// members first. The candidates together must be enough.
func (p *panel) fewest(candidates members, enough func(members) bool) members {
	for i := range slices.Backward(p.members) {
		if candidates.has(i) && enough(candidates.without(i)) {
			candidates = candidates.without(i)
		}
	}
	return candidates
}

// book reserves a call at each of the fewest members that satisfy the policy, and returns the number of samples that
// all of them can compute in time. It returns false if the members that the policy needs are busy. After a successful
// call, the caller must call poll or unbook.
func (p *panel) book() (batchLimit int, ok bool) {
	candidates := p.where(func(m member) bool { return !m.demoted })
	if !p.satisfied(candidates) {
		candidates = p.all()
	}
	if !p.satisfied(candidates) {
		return record.MaxClaims, true // waiting would not help, and poll reports the shortfall
	}
	chosen, ok := p.choose(candidates)
	if !ok {
		return 0, false
	}
	p.booked = chosen
	batchLimit = record.MaxClaims
	for i, m := range p.members {
		if p.booked.has(i) {
			p.work.book(m.contact)
			batchLimit = min(batchLimit, m.load.batchLimit)
		}
	}
	return batchLimit, true
}

// choose returns the fewest candidates that satisfy the policy and can take a batch now. It returns false if the batch
// must wait.
func (p *panel) choose(candidates members) (members, bool) {
	available := candidates & p.where(member.hasRoom)
	if p.satisfied(available) {
		return p.fewest(available, p.satisfied), true
	}
	// A member can run out of work while all its partners are full. A partner then takes one further call, unless
	// every batch needs its organisation: that organisation limits the rate, and the call would only wait there.
	available |= p.where(func(m member) bool {
		others := candidates & p.where(func(other member) bool { return other.organisation != m.organisation })
		return !m.demoted && m.load.calls == callsPerEndorser && p.satisfied(others)
	})
	if !p.satisfied(available) {
		return 0, false
	}
	chosen := p.fewest(available, p.satisfied)
	return chosen, chosen&p.where(member.needsWork) != 0
}

// unbook releases the reserved calls that poll has not made.
func (p *panel) unbook() {
	for i, m := range p.members {
		if p.booked.has(i) {
			p.work.end(m.contact)
		}
	}
	p.booked = 0
}

// satisfied reports whether the organisations of these members satisfy the policy.
func (p *panel) satisfied(set members) bool {
	answer, ok := p.known[set]
	if !ok {
		organisations := make(map[string]bool)
		for i, m := range p.members {
			if set.has(i) {
				organisations[m.organisation] = true
			}
		}
		answer = p.policy.Satisfied(organisations)
		p.known[set] = answer
	}
	return answer
}

// only returns a panel restricted to the members in set.
func (p *panel) only(set members) *panel {
	q := &panel{network: p.network, algorithm: p.algorithm, policy: p.policy, work: p.work,
		known: make(map[members]bool), timeout: p.timeout, apart: p.apart}
	for i, m := range p.members {
		if set.has(i) {
			q.members = append(q.members, m)
		}
	}
	return q
}

// nodes returns the sorted node IDs of the members in set.
func (p *panel) nodes(set members) []string {
	var ids []string
	for i, m := range p.members {
		if set.has(i) {
			ids = append(ids, m.contact.NodeID())
		}
	}
	slices.Sort(ids)
	return ids
}
