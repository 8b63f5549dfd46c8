package doctor

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
)

// Replica is where one replica of the network stands, as it answers itself.
type Replica struct {
	ID              string `json:"id"`
	Answers         bool   `json:"answers"`
	Leads           bool   `json:"leads"` // as most that answer say
	AppliedHeight   uint64 `json:"applied_height"`
	CertifiedHeight uint64 `json:"certified_height"`
	Uncertified     uint64 `json:"uncertified_blocks"` // applied, not certified
	Behind          uint64 `json:"behind_blocks"`      // of the highest certified
	Version         string `json:"version,omitempty"`
	// of measurements, as the configuration that it has certified says
	Readers string `json:"readers,omitempty"`
	// the newest cosignature that any replica heard of it; absent for none
	Cosigned *float64 `json:"cosigned_seconds_ago,omitempty"`
	Signs    bool     `json:"signs"` // it cosigns what is certified
	// the block from which it signs again (rule C7); absent if it signs, or has not heard enough others to know
	SignsFrom uint64 `json:"signs_from,omitempty"`

	quietBelow uint64 // SignsFrom, or the largest number while it is not known
}

// replicas tells where all are, and adds an item for each that does not cosign.
func (x *examination) replicas(contacts []*contact) []Replica {
	votes, heard, highest := make(map[string]int), make(map[string]time.Duration), uint64(0)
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
		r := at(s.GetNodeId())
		r.Answers, r.AppliedHeight, r.CertifiedHeight, r.Version = true, s.GetAppliedHeight(), s.GetCertifiedHeight(),
			s.GetVersion()
		r.Readers = founding.ReadersText(s.GetVisibility())
		if r.quietBelow = s.GetSignsFrom(); r.quietBelow < math.MaxUint64 {
			r.SignsFrom = r.quietBelow
		}
		r.Uncertified = r.AppliedHeight - min(r.AppliedHeight, r.CertifiedHeight)
		if n := s.GetBadProposals(); n > 0 {
			x.add(s.GetNodeId(), "proposals", Fail,
				"check its log, and whose proposals they were: docs/operate/incidents.md#bad-proposals",
				"%d invalid proposals since it started, each recorded as an empty block: malformed, or with a certificate of another ledger", n)
		}
		for _, k := range s.GetCosigners() {
			at(k.GetNodeId())
			if k.GetTimestampUnix() == 0 {
				continue
			}
			// How old it was when this replica answered: the examination itself takes time.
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
			seconds := ago.Seconds()
			r.Cosigned = &seconds
		}
		switch {
		case r.quietBelow > 0:
			x.add(id, "cosigner", Warn, "restart no other replica until it signs: docs/operate/incidents.md#a-replica-signs-nothing",
				"%s", health.Replica{ID: "it", Answers: true, SignsFrom: r.quietBelow, Certified: r.CertifiedHeight})
		case x.answered > 0 && (!ever || ago > health.MissingAfter):
			said := "no replica has received a cosignature from it"
			if ever {
				said = fmt.Sprintf("its newest cosignature is %s old", ago.Round(time.Second))
			}
			x.add(id, "cosigner", Warn, "start it, or check the network between them; a replica may sign nothing for a while after a restart: docs/operate/incidents.md#a-replica-signs-nothing", "%s", said)
		}
		list = append(list, *r)
	}
	slices.SortFunc(list, func(a, b Replica) int { return cmp.Compare(a.ID, b.ID) })
	for i := range list {
		list[i].Signs = list[i].quietBelow == 0 && cosigns(list, list[i].ID)
	}
	return list
}

// readers is what each replica that answers says of who may read measurements.
func (r *Report) readers() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, p := range r.Replicas {
			if p.Readers != "" && !yield(p.Readers) {
				return
			}
		}
	}
}

// Problems are the warnings and failures, the worst first.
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

// Watched is the verdict for whoever watches the network: a warning counts as a failure does,
// because it may become one. If no replica answers and nothing failed, it is undecided.
func (r *Report) Watched() Verdict {
	if r.Verdict == Sound && len(r.Problems()) > 0 {
		return Unsound
	}
	return r.Verdict
}

// own are the checks of the operator's own nodes that Details shows also when they are well.
var own = []string{"disk", "certificate", "ready"}

// Details are the operator's own nodes, also where they are well, and who can endorse.
func (r *Report) Details() string {
	var b strings.Builder
	b.WriteString("\n")
	for _, a := range r.Approvals {
		fmt.Fprintf(&b, "%-22s %-11s wants %s, for %d meters\n", a.Module, a.Standing, a.Policy, a.Meters)
		for _, e := range a.Endorsers {
			fmt.Fprintf(&b, "  %-20s %-11s of %s\n", e.ID, e.Standing, e.Organisation)
		}
	}
	for _, i := range r.Items {
		if i.Level == OK && slices.Contains(own, i.Check) {
			fmt.Fprintf(&b, "%-22s %-11s %s\n", i.Node, i.Check, i.Found)
		}
	}
	return b.String()
}

// Screen is the report on one screen: whether the network can measure, the replicas, and what else is wrong with the
// remedy.
func (r *Report) Screen(now time.Time) string {
	var b strings.Builder
	answer := 0
	for _, p := range r.Replicas {
		if p.Answers {
			answer++
		}
	}
	b.WriteString(r.Answer.String())
	fmt.Fprintf(&b, "\n%s  %d of %d replicas answer", now.UTC().Format(time.RFC3339), answer, len(r.Replicas))
	if r.Ordering != nil {
		fmt.Fprintf(&b, ", ordered by %s", r.Ordering.Title())
	}
	b.WriteString("\n")
	fmt.Fprintf(&b, "%-22s %-7s %9s %9s %5s %6s %11s  %s\n", "replica", "", "applied", "certified", "open", "behind",
		"cosigned", "version")
	for _, p := range r.Replicas {
		fmt.Fprintf(&b, "%-22s %-7s ", p.ID, p.role())
		if p.Answers {
			fmt.Fprintf(&b, "%9d %9d %5d %6d %11s  %s\n", p.AppliedHeight, p.CertifiedHeight, p.Uncertified, p.Behind,
				p.cosigned(), p.Version)
		} else {
			fmt.Fprintf(&b, "%9s %9s %5s %6s %11s  %s\n", "-", "-", "-", "-", p.cosigned(), "-")
		}
	}
	for _, readers := range slices.Compact(slices.Sorted(r.readers())) {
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
				fmt.Fprintf(&b, "%-22s %s\n", i.Node, i.Found)
			}
		}
	}
	problems := r.Problems()
	others := slices.DeleteFunc(slices.Clone(problems), r.told)
	word, plural := "problem", "s"
	if len(others) < len(problems) {
		word = "other problem"
	}
	if len(others) == 1 {
		plural = ""
	}
	if answer > 0 || len(others) > 0 { // of a network that says nothing, none is no good news
		fmt.Fprintf(&b, "\n%d %s%s\n", len(others), word, plural)
	}
	for _, i := range others {
		fmt.Fprintf(&b, "%-5s %-20s %-12s %s\n      Remedy: %s\n", i.Level, i.Node, i.Check, strings.ReplaceAll(i.Found,
			"\n", "; "), i.Remedy)
	}
	return b.String()
}

func (r *Replica) role() string {
	switch {
	case !r.Answers:
		return "SILENT"
	case r.quietBelow > 0:
		return "QUIET"
	case r.Leads:
		return "leader"
	}
	return ""
}

// cosigned is when it signed last; of one that keeps quiet, from which block it signs again.
func (r *Replica) cosigned() string {
	switch {
	case r.SignsFrom > 0:
		return fmt.Sprintf("from %d", r.SignsFrom)
	case r.Cosigned == nil:
		return "never"
	}
	return fmt.Sprintf("%.0f s ago", max(0, *r.Cosigned))
}
