package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/health"
)

// missingAtOnce is a shorter limit that replaces health.MissingAfter for a replica that also fails to answer our own
// request.
const missingAtOnce = 4 * time.Second

// askInterval is the pause between the requests of gatherReports.
const askInterval = 500 * time.Millisecond

// reports holds what the configuration's replicas report about each other. No single report is decisive,
// because its author may be lying or may itself be cut off.
type reports struct {
	by       map[string]*ledgerv1.GetStatusResponse // by node id
	replicas []string
	quorum   int
	unheard  []string // replicas that do not answer, and whose next cosignature was awaited in vain
}

// reportsOf collects the reports. It accepts one per TLS key, and only under the replica's known id.
func reportsOf(config *recordv1.NetworkConfig, contacts []*contact) reports {
	r := reports{by: make(map[string]*ledgerv1.GetStatusResponse), quorum: int(config.GetQuorum())}
	for _, replica := range config.GetReplicas() {
		r.replicas = append(r.replicas, replica.GetNodeId())
	}
	keys := make(map[string]bool)
	for _, c := range contacts {
		if c.status != nil && r.by[c.ID] == nil && !keys[c.SPKI] && slices.Contains(r.replicas, c.ID) {
			r.by[c.ID], keys[c.SPKI] = c.status, true
		}
	}
	return r
}

// gatherReports is like reportsOf, but allows for a replica that has just stopped, whose last cosignature is still
// recent. While it would count a replica that has not answered, it asks the others again, until that replica has
// either cosigned again or gone missing. If neither happens in time, the replica is unconfirmed.
func (x *examination) gatherReports(ctx context.Context, config *recordv1.NetworkConfig, replicas []*contact) reports {
	first := reportsOf(config, replicas)
	newest := first
	for waited := time.Duration(0); waited < missingAtOnce+2*nextStamp; waited += askInterval {
		if len(newest.unheardSince(first)) == 0 || sleep.For(ctx, askInterval) != nil {
			break
		}
		x.askAgain(ctx, replicas)
		newest = reportsOf(config, replicas)
	}
	newest.unheard = newest.unheardSince(first)
	return newest
}

// unheardSince returns the replicas that r counts although they have neither answered nor cosigned since earlier.
// A new cosignature needs more witnesses than there may be liars.
func (r reports) unheardSince(earlier reports) (ids []string) {
	for _, id := range r.replicas {
		judged := r.judge(id)
		if judged.Answers || !judged.Signs || judged.Unconfirmed {
			continue
		}
		var known uint64
		for _, stamp := range earlier.stampsOf(id) {
			known = max(known, stamp)
		}
		newer := slices.DeleteFunc(r.stampsOf(id), func(stamp uint64) bool { return stamp <= known })
		if len(newer) <= r.maxFaulty() {
			ids = append(ids, id)
		}
	}
	return ids
}

// stampsOf returns the time of a replica's newest cosignature according to each witness.
func (r reports) stampsOf(id string) (stamps []uint64) {
	for _, status := range r.by {
		var newest uint64
		for _, c := range status.GetCosigners() {
			if c.GetNodeId() == id {
				newest = max(newest, c.GetTimestampUnix())
			}
		}
		stamps = append(stamps, newest)
	}
	return stamps
}

// maxFaulty returns the number of Byzantine replicas that the network tolerates.
func (r reports) maxFaulty() int { return tlog.MaxFaulty(len(r.replicas)) }

// standsStill reports whether most of the answering replicas see no progress.
func (r reports) standsStill() bool {
	still := 0
	for _, status := range r.by {
		if status.GetStandsStill() {
			still++
		}
	}
	return 2*still > len(r.by)
}

// electing reports whether the absence of a leader may be an ordinary leader change. A replica reports a stall once
// it has had no leader for too long.
func (r reports) electing() bool { return len(r.by) > 0 && !r.standsStill() }

// testimony evaluates what one replica (the witness) reports about another. It returns either that the witness vouches
// for the other replica, or the witness's objection. A witness may do neither.
func (r reports) testimony(witness, id string) (vouches bool, objection string) {
	var stamps []uint64
	var about *ledgerv1.Cosigner
	var now uint64 // from the witness's cosignature; the local clock may be wrong
	for _, c := range r.by[witness].GetCosigners() {
		stamps = append(stamps, c.GetTimestampUnix())
		if c.GetNodeId() == id {
			about = c
		}
		if c.GetNodeId() == witness {
			now = c.GetTimestampUnix()
		}
	}
	// A witness may have no timestamp, and timestamps from Byzantine replicas may be in the future.
	slices.Sort(stamps)
	if len(stamps) > r.maxFaulty() {
		now = max(now, stamps[len(stamps)-1-r.maxFaulty()])
	}
	answers, maxAge := r.by[id] != nil, missingAtOnce
	if answers {
		maxAge = health.MissingAfter
	}
	stamp := about.GetTimestampUnix()
	fresh := stamp > 0 && now-min(now, stamp) <= uint64(maxAge/time.Second)
	switch p := about.GetParticipation(); {
	case p == ledgerv1.Participation_PARTICIPATION_UNSPECIFIED,
		p == ledgerv1.Participation_PARTICIPATION_UNKNOWN && !fresh:
		return false, ""
	case p == ledgerv1.Participation_PARTICIPATION_UNREACHABLE:
		return false, "its ordering port cannot be reached"
	case p == ledgerv1.Participation_PARTICIPATION_CANNOT_CONNECT:
		return false, "it cannot reach other ordering ports"
	case p == ledgerv1.Participation_PARTICIPATION_BEHIND:
		return false, "it does not cosign new blocks"
	case !fresh, p == ledgerv1.Participation_PARTICIPATION_SILENT && !answers:
		return false, "its cosignatures do not arrive"
	}
	return true, ""
}

// judge decides whether a replica takes part in ordering and certifying. It sets Signs, Unconfirmed and Why.
func (r reports) judge(id string) health.Replica {
	own := r.by[id]
	judged := health.Replica{ID: id, Answers: own != nil, SignsFrom: own.GetSignsFrom(),
		Certified: own.GetCertifiedHeight()}
	var against []string
	var objection string
	vouching := 0
	for _, witness := range r.replicas {
		if r.by[witness] == nil {
			continue
		}
		switch vouches, remark := r.testimony(witness, id); {
		case vouches:
			vouching++
		case remark != "":
			against, objection = append(against, witness), cmp.Or(objection, remark)
		}
	}
	if len(against) > 0 {
		objection = fmt.Sprintf("%s, according to %s", objection, strings.Join(against, ", "))
	}
	switch {
	case judged.SignsFrom > 0:
	case len(r.replicas)-len(against) < r.quorum, // the rest cannot form a quorum
		vouching == 0,
		own == nil && len(against) > 0 && vouching <= r.maxFaulty():
		judged.Why = objection
	case own.GetStandsStill() && !r.standsStill():
		judged.Why = "it reports that it makes no progress"
	case slices.Contains(r.unheard, id):
		judged.Signs, judged.Unconfirmed = true, true
		judged.Why = "it does not answer, and too few replicas report a new cosignature"
	case vouching >= r.quorum, vouching > r.maxFaulty() && len(against) == 0:
		judged.Signs = true
	default:
		judged.Signs, judged.Unconfirmed = true, true
		judged.Why = cmp.Or(objection, "too few replicas confirm that it takes part")
	}
	return judged
}
