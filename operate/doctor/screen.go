package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
)

// Replica is the status that a replica reports about itself.
type Replica struct {
	ID              string `json:"id"`
	Answers         bool   `json:"answers"`
	Leads           bool   `json:"leads"` // it is the leader, according to most replicas that answer
	AppliedHeight   uint64 `json:"applied_height"`
	CertifiedHeight uint64 `json:"certified_height"`
	Uncertified     uint64 `json:"uncertified_blocks"` // blocks that are applied but not certified
	Behind          uint64 `json:"behind_blocks"`      // distance from the highest certified block
	Version         string `json:"version,omitempty"`
	// Readers describes who may read measurements, according to the replica's certified configuration.
	Readers string `json:"readers,omitempty"`
	// Cosigned is the age of the replica's newest cosignature that any replica has seen. It is absent if there is
	// none.
	Cosigned *float64 `json:"cosigned_seconds_ago,omitempty"`
	Signs    bool     `json:"signs"` // it takes part in ordering and certifying
	// Unconfirmed is set if too few replicas confirm that this one takes part, and too few deny it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Why explains why the replica does not take part or is unconfirmed, if the replicas give a reason.
	Why string `json:"why,omitempty"`
	// SignsFrom is the block from which the replica signs again (rule C7). It is absent if the replica is signing, or
	// has heard from too few replicas to know that block.
	SignsFrom uint64 `json:"signs_from,omitempty"`
	// HistoryFrom is the oldest block that the replica can serve. It is absent if that is the genesis.
	// HistoryFetched is the height up to which the replica has fetched the earlier blocks.
	HistoryFrom    uint64 `json:"history_from,omitempty"`
	HistoryFetched uint64 `json:"history_fetched,omitempty"`

	quietBelow uint64 // SignsFrom, or the largest number while it is not known
}

const awaitHistory = "wait, and keep the data of the replica that it replaces until then: " +
	"docs/operate/change.md#join-from-a-snapshot"

// replicas returns the status of every replica, and adds an item for each that does not cosign.
func (x *examination) replicas(contacts []*contact) []Replica {
	votes := make(map[string]int)
	heard := make(map[string]time.Duration)
	highest := uint64(0)
	byID := make(map[string]*Replica)
	at := func(id string) *Replica {
		if byID[id] == nil {
			byID[id] = &Replica{ID: id}
		}
		return byID[id]
	}
	for _, c := range contacts {
		s := c.status
		if s == nil {
			at(c.ID)
			continue
		}
		highest = max(highest, s.GetCertifiedHeight())
		votes[s.GetLeader()]++
		r := at(c.ID)
		r.Answers = true
		r.AppliedHeight = s.GetAppliedHeight()
		r.CertifiedHeight = s.GetCertifiedHeight()
		r.Version = s.GetVersion()
		r.Readers = founding.ReadersText(s.GetVisibility())
		if r.quietBelow = s.GetSignsFrom(); r.quietBelow < math.MaxUint64 {
			r.SignsFrom = r.quietBelow
		}
		r.Uncertified = r.AppliedHeight - min(r.AppliedHeight, r.CertifiedHeight)
		r.HistoryFrom = s.GetHistoryFrom()
		r.HistoryFetched = s.GetHistoryFetched()
		if r.HistoryFrom > 0 {
			x.add(c.ID, "history", Warn, awaitHistory, "it is not a full copy: it joined from a snapshot at block %d, and "+
				"has fetched the history up to block %d", r.HistoryFrom, r.HistoryFetched)
		}
		if n := s.GetBadProposals(); n > 0 {
			x.add(s.GetNodeId(), "proposals", Fail,
				"check its log to see which replica made the proposals: docs/operate/incidents.md#bad-proposals",
				"%s since it started, each recorded as an empty block: they were malformed, or had a "+
					"certificate of another ledger", plural.Count(n, "invalid proposal"))
		}
		for _, k := range s.GetCosigners() {
			at(k.GetNodeId())
			if k.GetTimestampUnix() == 0 {
				continue
			}
			// Use the age at the time of the answer, because the checks themselves take time.
			ago := c.answeredAt.Sub(time.Unix(int64(min(k.GetTimestampUnix(), 1<<40)), 0))
			if least, ok := heard[k.GetNodeId()]; !ok || ago < least {
				heard[k.GetNodeId()] = ago
			}
		}
	}
	list := make([]Replica, 0, len(byID))
	for id, r := range byID {
		r.Leads = id != "" && votes[id] > 0 && 2*votes[id] > x.answered
		if r.Answers {
			r.Behind = highest - r.CertifiedHeight
		}
		ago, ever := heard[id]
		if ever {
			r.Cosigned = new(ago.Seconds())
		}
		judged := x.reports.judge(id)
		r.Signs = judged.Signs && !judged.Unconfirmed
		r.Unconfirmed = judged.Unconfirmed
		r.Why = judged.Why
		switch {
		case r.quietBelow > 0:
			x.add(id, "cosigner", Warn, "do not restart any other replica until this one signs: "+
				"docs/operate/incidents.md#a-replica-signs-nothing",
				"%s", health.Replica{ID: "it", Answers: true, SignsFrom: r.quietBelow, Certified: r.CertifiedHeight})
		case x.answered > 0 && (!ever || ago > health.MissingAfter):
			said := "no replica has received a cosignature from it"
			if ever {
				said = fmt.Sprintf("its newest cosignature is %s old", ago.Round(time.Second))
			}
			first := "start it, or"
			if r.Answers {
				first = "read its log, and"
			}
			remedy := first + " check the network between the replicas; a replica might not sign for a while after a " +
				"restart: docs/operate/incidents.md#a-replica-signs-nothing"
			x.add(id, "cosigner", Warn, x.remedyFor(id, remedy), "%s", said)
		case r.Why != "":
			const remedy = "check its log, and the network and firewalls between the replicas: " +
				"docs/operate/incidents.md#a-replica-cannot-vote"
			x.add(id, "cosigner", Warn, x.remedyFor(id, remedy), "it is not counted: %s", r.Why)
		}
		list = append(list, *r)
	}
	slices.SortFunc(list, func(a, b Replica) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Problems returns the failures, followed by the warnings.
func (r *Report) Problems() []Item {
	list := []Item{} // an empty list in JSON
	for _, level := range []Level{Fail, Warn} {
		for _, i := range r.Items {
			if i.Level == level {
				list = append(list, i)
			}
		}
	}
	return list
}

// Watched returns the verdict for monitoring. A warning counts as a failure, because it may become one. If
// no replica answers and nothing failed, the verdict is Undecided.
func (r *Report) Watched() Verdict {
	if r.Verdict == Sound && len(r.Problems()) > 0 {
		return Unsound
	}
	return r.Verdict
}

// own lists the checks of the operator's nodes that Details shows even when they pass.
var own = []string{"disk", "certificate", "ready", "stamps", "backup"}

// Details formats the endorsers of each approval, the passed checks of the operator's own nodes, and the findings that
// Screen omits because it shows their cause.
func (r *Report) Details() string {
	var b strings.Builder
	b.WriteString("\n")
	for _, a := range r.Approvals {
		fmt.Fprintf(&b, "%-22s %-11s needs %s, for %s\n", a.Module, a.Standing, a.Policy,
			plural.Count(a.Meters, "meter"))
		for _, e := range a.Endorsers {
			fmt.Fprintf(&b, "  %-20s %-11s of %s\n", e.ID, e.Standing, e.Organisation)
		}
	}
	for _, i := range r.Items {
		if i.Level == OK && slices.Contains(own, i.Check) {
			escape.Fprintf(&b, "%-22s %-11s %s\n", i.Node, i.Check, i.Found)
		}
	}
	for _, i := range r.Items {
		if i.Level != OK && r.told(i) {
			b.WriteString(i.text())
		}
	}
	return b.String()
}

// text formats a finding with its remedy.
func (i Item) text() string {
	text := escape.Sprintf("%-5s %-20s %-12s %s\n", i.Level, i.Node, i.Check, strings.ReplaceAll(i.Found, "\n", "; "))
	if i.Remedy != "" {
		text += escape.Sprintf("      Remedy: %s\n", i.Remedy)
	}
	return text
}

// Screen formats the report for one screen: whether the network can measure, the replicas, and any other
// problems with their remedies.
func (r *Report) Screen(now time.Time) string {
	var b strings.Builder
	answer := 0
	full := 0
	audiences := map[string]bool{}
	for _, p := range r.Replicas {
		if p.Readers != "" {
			audiences[p.Readers] = true
		}
		if p.Answers {
			answer++
		}
		if p.full() {
			full++
		}
	}
	b.WriteString(r.Answer.String())
	fmt.Fprintf(&b, "\n%s  %d of %d replicas answer", now.UTC().Format(time.RFC3339), answer, len(r.Replicas))
	if full < answer {
		fmt.Fprintf(&b, ", %d with a full copy", full)
	}
	if r.Ordering != nil {
		fmt.Fprintf(&b, ", ordered by %s", r.Ordering.Title())
	}
	b.WriteString("\n")
	fmt.Fprintf(&b, "%-22s %-7s %9s %9s %5s %6s %11s  %s\n", "replica", "", "applied", "certified", "open", "behind",
		"cosigned", "version")
	for _, p := range r.Replicas {
		fmt.Fprintf(&b, "%-22s %-7s ", p.ID, p.Label())
		if p.Answers {
			fmt.Fprintf(&b, "%9d %9d %5d %6d %11s  %s\n", p.AppliedHeight, p.CertifiedHeight, p.Uncertified, p.Behind,
				p.cosigned(), p.Version)
		} else {
			fmt.Fprintf(&b, "%9s %9s %5s %6s %11s  %s\n", "-", "-", "-", "-", p.cosigned(), "-")
		}
	}
	for _, readers := range slices.Sorted(maps.Keys(audiences)) {
		fmt.Fprintf(&b, "\nreaders of measurements: %s\n", readers)
		if strings.Contains(readers, founding.Concerned) {
			b.WriteString("  concerned: the meter, anyone with the code of a notice, observers, authorities and replicas\n")
		}
	}
	for _, i := range r.Items {
		if i.Check == "observers" && i.Level == OK {
			fmt.Fprintf(&b, "  %s\n", i.Found)
		}
	}
	for _, i := range r.Items {
		if i.Check == "meters" {
			fmt.Fprintf(&b, "%s\n", i.Found)
		}
	}
	if answer == 0 {
		b.WriteString("\nno replica answers, so the state of the network is unknown (\"lacre doctor\" shows remedies):\n")
		for _, i := range r.Items {
			if i.Check == "port" && i.Level == Skipped {
				escape.Fprintf(&b, "%-22s %s\n", i.Node, i.Found)
			}
		}
	}
	problems := r.Problems()
	others := slices.DeleteFunc(slices.Clone(problems), r.told)
	word := "problem"
	if len(others) < len(problems) {
		word = "other problem"
	}
	if answer > 0 || len(others) > 0 { // "0 problems" would mislead if no replica answers
		fmt.Fprintf(&b, "\n%s\n", plural.Count(len(others), word))
	}
	notices := slices.DeleteFunc(slices.Clone(r.Items), func(i Item) bool { return i.Level != Notice })
	for _, i := range slices.Concat(others, notices) {
		b.WriteString(i.text())
	}
	return b.String()
}

// full reports whether the replica is known to have the whole history. HistoryFrom is also 0 while a replica downloads
// a snapshot or replays the ledger. A small lag is normal, because the replicas answer at different times.
func (r *Replica) full() bool {
	empty := r.AppliedHeight == 0 && r.Behind > 0
	return r.Answers && r.HistoryFrom == 0 && r.Behind <= warnLagBlocks && !empty
}

// Label returns the replica's state as the runbooks name it: SILENT, QUIET, OUT or PARTIAL. For any other replica it
// returns "leader" or "".
func (r *Replica) Label() string {
	switch {
	case !r.Answers:
		return "SILENT"
	case r.quietBelow > 0:
		return "QUIET"
	case !r.Signs && !r.Unconfirmed:
		return "OUT"
	case r.HistoryFrom > 0:
		return "PARTIAL"
	case r.Leads:
		return "leader"
	}
	return ""
}

// cosigned formats when the replica last signed or, if it has paused signing, the block at which it
// resumes.
func (r *Replica) cosigned() string {
	switch {
	case r.SignsFrom > 0:
		return fmt.Sprintf("from %d", r.SignsFrom)
	case r.Cosigned == nil:
		return "never"
	}
	return fmt.Sprintf("%.0f s ago", max(0, *r.Cosigned))
}
