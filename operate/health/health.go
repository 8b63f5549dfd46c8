// Package health determines whether a network can measure now, and what one more loss would stop.
//
// Source: docs/architecture.md, rules C2, C6, C7 and S1.
//
// Invariants:
//   - It assesses the caller's observations and contacts no node.
//   - A node that was not queried counts as neither working nor lost.
package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// NothingApproved is the cause reported for a newly founded network.
const NothingApproved = "no algorithm is approved"

// Verdict is the short form of an Answer.
type Verdict string

// The verdicts.
const (
	Yes     Verdict = "yes"
	Fragile Verdict = "yes, but" // the loss of one more node would stop measuring
	Partly  Verdict = "partly"   // measuring has stopped for some meters
	No      Verdict = "no"
	Unknown Verdict = "unknown"
)

// Network holds observations of everything that a measurement needs.
type Network struct {
	Quorum     int       // cosignatures needed for a certificate
	Replicas   []Replica // replicas of the configuration in force
	Leaderless bool      // the replicas that answer have no leader
	Electing   bool      // there is no leader, but briefly enough to be an ordinary leader change
	// Diverged reports that the newest certificate is old although enough replicas sign.
	Diverged  bool
	Approvals []Approval // as returned by endorsing.Approvals
	Gateways  []Gateway
	// Obstacles explains, by node id, why nodes do not work. A silent node without an entry may have been stopped.
	Obstacles map[string]Obstacle
	// Recovered reports that the answer needs a gateway that follows a recovery.
	Recovered    bool
	Installation Installation
}

// Replica is a replica of the configuration.
type Replica struct {
	ID      string
	Signs   bool
	Answers bool
	// SignsFrom is the block from which the replica signs again (rule C7), or 0 if it has not paused
	// signing.
	SignsFrom uint64
	Certified uint64 // the newest certified block that it knows
	// Unconfirmed qualifies Signs: too few replicas confirm that it takes part in ordering and certifying.
	Unconfirmed bool
	Why         string // why it does not take part, or is unconfirmed; may be empty
}

// Gateway is a gateway that was asked.
type Gateway struct {
	ID      string
	Answers bool
	// Short reports that the gateway reaches too few endorsers for some approval.
	Short bool
	// CutOff reports that the gateway sees no blocks being certified.
	CutOff bool
	// Active counts the meters that recently had samples to deliver. Stuck counts the active meters that deliver
	// nothing.
	Active, Stuck uint64
	// FollowsRecovery reports that the gateway's newest block is from after the last recovery.
	FollowsRecovery bool
}

// Cause is a problem that stops measuring, or that would stop it after the loss of one more node.
type Cause struct {
	Stops  bool     `json:"stops"`  // measuring has stopped; if false, one more loss stops it
	Part   string   `json:"part"`   // certification, endorsement, gateways, delivery, approval, reach or recovery
	Needed []string `json:"needed"` // nodes that must not fail
	Found  string   `json:"found"`
	Remedy string   `json:"remedy"`
	// Nodes are the nodes that do not work, and that Remedy covers.
	Nodes []string `json:"nodes,omitempty"`
	// Consequence reports that another cause explains this one, and has the same remedy.
	Consequence bool `json:"consequence,omitempty"`
}

// Answer reports whether the network can measure.
type Answer struct {
	Verdict Verdict  `json:"verdict"`
	Causes  []Cause  `json:"causes"` // causes that stop measuring come first
	Rests   []string `json:"rests"`  // the supporting facts, one per line
}

// Judge determines whether the network can measure. The verdict is Unknown if no replica answers.
func Judge(n Network) Answer {
	a := Answer{Verdict: Yes, Causes: []Cause{}, Rests: []string{}}
	if !slices.ContainsFunc(n.Replicas, func(r Replica) bool { return r.Answers }) {
		a.Verdict = Unknown
		return a
	}
	stopped, unsure := a.certification(&n)
	working, unknown := a.endorsement(&n)
	stopped = a.gateways(&n, stopped || unsure) || stopped || working == 0 && !unknown
	a.delivery(&n)
	if !stopped && a.awaitsGateway(&n) {
		unknown = true
	}
	slices.SortStableFunc(a.Causes, func(x, y Cause) int {
		switch {
		case x.Stops == y.Stops:
			return 0
		case x.Stops:
			return -1
		}
		return 1
	})
	switch {
	case stopped:
		a.Verdict = No
	case slices.ContainsFunc(a.Causes, func(c Cause) bool { return c.Stops }):
		a.Verdict = Partly
	case unknown || unsure:
		a.Verdict = Unknown
	case len(a.Causes) > 0:
		a.Verdict = Fragile
	}
	return a
}

const askElsewhere = "run this command where all replicas can be reached (docs/operate/incidents.md#missing-replicas)"

const recovery = "docs/operate/incidents.md#recovery-by-root-keys"

// certification judges whether a quorum of replicas takes part in ordering and certifying.
func (a *Answer) certification(n *Network) (stopped, unknown bool) {
	var signing, unconfirmed, silent, quiet, other []string
	missing := make([]string, 0, len(n.Replicas))
	last := uint64(0) // block from which all paused replicas sign again
	known := obstacles(n.Obstacles)
	for _, r := range n.Replicas {
		switch {
		case r.Signs && r.Unconfirmed:
			unconfirmed = append(unconfirmed, r.ID)
		case r.Signs:
			signing = append(signing, r.ID)
			continue
		case !r.Answers:
			silent = append(silent, r.ID)
		case r.SignsFrom > 0:
			quiet, last = append(quiet, r.ID), max(last, r.SignsFrom)
		default:
			other = append(other, r.ID)
		}
		if _, obstructed := known[r.ID]; r.Answers || !obstructed {
			missing = append(missing, r.String())
		}
		missing = append(missing, known.describe([]string{r.ID})...)
	}
	uncounted := slices.Concat(silent, other, quiet, unconfirmed)
	repair := known.advise(uncounted, n.Installation.repair(known.unexplained(silent), known.unexplained(other)))
	count := fmt.Sprintf("%d of %d replicas are signing; the quorum is %d", len(signing), len(n.Replicas), n.Quorum)
	a.Rests = append(a.Rests, count)
	found := strings.Join(append([]string{count}, missing...), "; ")
	say := func(stops bool, found, remedy string) {
		a.Causes = append(a.Causes, Cause{Stops: stops, Part: "certification", Needed: []string{},
			Found: found, Remedy: remedy, Nodes: uncounted})
	}
	possible := len(signing) + len(unconfirmed)
	switch {
	case possible < n.Quorum && possible+len(silent)+len(other) >= n.Quorum:
		say(true, found, repair+"; if too many are permanently lost, see "+recovery)
		return true, false
	case possible < n.Quorum:
		say(true, found, "nothing is certified any more, so the paused replicas will never sign again: a majority of the "+
			"root keys must sign a recovery of the ledger ("+recovery+")")
		return true, false
	case n.Leaderless && n.Electing:
		say(false, "the replicas are choosing a leader", "try again in a few seconds")
		return false, true
	case n.Leaderless:
		say(true, "the replicas have no leader", "wait a few seconds for a new leader; if there is still none, check "+
			"that the replicas can reach each other's raft_listen address")
		return true, false
	case n.Diverged:
		say(true, count+", but they certify nothing new", "look for \"another replica cosigned another history\" in "+
			"their logs ("+recovery+")")
		return true, false
	case len(signing) < n.Quorum:
		say(false, found, known.advise(uncounted, askElsewhere))
		return false, true
	case len(signing) > n.Quorum:
		return false, false
	}
	remedy := cmp.Or(repair, askElsewhere)
	switch {
	case len(quiet) > 0:
		remedy = fmt.Sprintf("do not restart any other replica before block %d is certified: an idle network reaches "+
			"it with empty blocks (docs/operate/incidents.md#a-replica-signs-nothing)", last)
		if last == ^uint64(0) { // the block is not known yet
			remedy = "do not restart any other replica until all replicas sign, and check that " + and(quiet) +
				" can reach the others (docs/operate/incidents.md#a-replica-signs-nothing)"
		}
		if repair != "" {
			remedy = repair + "; " + remedy
		}
	case len(missing) == 0:
		remedy = "add a replica (docs/operate/change.md#add-a-replica)"
	}
	say(false, found, remedy)
	a.Causes[len(a.Causes)-1].Needed = signing
	return false, false
}

// repair returns the remedy for replicas that are silent, and for others that answer but do not sign.
func (i Installation) repair(silent, other []string) string {
	switch {
	case len(silent) > 0:
		return "start " + and(silent) + " (" + i.Start(recordv1.Role_ROLE_REPLICA, silent[0]) + "), or repair " +
			"its network connection"
	case len(other) > 0:
		return "read the log of " + and(other) + " (" + i.Log(recordv1.Role_ROLE_REPLICA, other[0]) + ")"
	}
	return ""
}

// String describes why the replica does not sign.
func (r Replica) String() string {
	switch {
	case r.Unconfirmed:
		return r.ID + " is not counted (" + r.Why + ")"
	case !r.Answers:
		return r.ID + " does not answer"
	case r.SignsFrom == ^uint64(0):
		return r.ID + " does not sign until it has heard from other replicas"
	case r.SignsFrom > 0:
		return fmt.Sprintf("%s does not sign below block %d, and the newest block is %d", r.ID, r.SignsFrom, r.Certified)
	case r.Why != "":
		return r.ID + " answers but does not take part (" + r.Why + ")"
	}
	return r.ID + " answers but does not sign"
}

// endorsement assesses every approval. The first result is the number of approvals that can be used for measuring.
func (a *Answer) endorsement(n *Network) (working int, unknown bool) {
	if len(n.Approvals) == 0 {
		a.Causes = append(a.Causes, Cause{Stops: true, Part: "approval", Needed: []string{}, Found: NothingApproved,
			Remedy: "lacre approval draft, then lacre statement sign and submit (docs/tutorials/notified-body.md)"})
		return 0, false
	}
	for i := range n.Approvals {
		p := &n.Approvals[i]
		cause, known := endorsementOf(p, n)
		unknown = unknown || !known
		if known && (cause == nil || !cause.Stops) {
			working++
			a.Rests = append(a.Rests, count(p))
		}
		if cause != nil {
			a.Causes = append(a.Causes, *cause)
		}
	}
	return working, unknown
}

// gateways assesses whether meters can send. Losing one gateway stops nothing, because meters keep their samples and
// any gateway accepts them. uncertified is true if the state of the replicas already explains why a gateway sees no
// blocks being certified.
func (a *Answer) gateways(n *Network, uncertified bool) (stopped bool) {
	all := n.Gateways
	known := obstacles(n.Obstacles)
	var silent, unusable, short, cutOff []string
	for _, g := range all {
		switch _, obstructed := known[g.ID]; {
		case !g.Answers:
			silent = append(silent, g.ID)
		case obstructed:
			unusable = append(unusable, g.ID)
		case g.Short:
			short = append(short, g.ID)
		case g.CutOff && !uncertified:
			cutOff = append(cutOff, g.ID)
		}
	}
	if len(unusable) > 0 {
		a.Causes = append(a.Causes, Cause{Stops: true, Part: "gateways", Needed: []string{},
			Found:  strings.Join(known.describe(unusable), "; ") + "; meters keep their samples",
			Remedy: known.advise(unusable, "")})
	}
	told := slices.ContainsFunc(a.Causes, func(c Cause) bool { return c.Stops && c.Part == "endorsement" })
	if len(short) > 0 && !told {
		a.Causes = append(a.Causes, Cause{Stops: true, Part: "gateways", Needed: []string{},
			Found: and(short) + " cannot reach enough endorsers for at least one approval",
			Remedy: "the gateway's log names the endorsers; check the endorsers setting in its configuration, and its " +
				"network connection to them"})
	}
	if len(cutOff) > 0 {
		a.Causes = append(a.Causes, Cause{Stops: true, Part: "gateways", Needed: []string{},
			Found: and(cutOff) + " cannot reach replicas that certify; meters keep their samples",
			Remedy: "check ledger.replicas in the gateway's configuration, and its network connection to the replicas " +
				"(docs/operate/incidents.md#a-gateway-is-cut-off)"})
	}
	if len(silent) > 0 && len(silent) == len(all) {
		a.Causes = append(a.Causes, noGateway(silent, n))
	}
	return len(all) > 0 && len(silent)+len(unusable)+len(short)+len(cutOff) == len(all)
}

// noGateway returns the cause for a network whose gateways are all silent.
func noGateway(silent []string, n *Network) Cause {
	known := obstacles(n.Obstacles)
	facts := known.describe(silent)
	startOthers := ""
	if stopped := known.unexplained(silent); len(stopped) > 0 {
		facts = slices.Insert(facts, 0, "no gateway answers")
		startOthers = "start " + and(stopped) + " (" + n.Installation.Start(recordv1.Role_ROLE_GATEWAY, stopped[0]) + ")"
	}
	return Cause{Stops: true, Part: "gateways", Needed: []string{}, Nodes: silent,
		Found:  strings.Join(facts, "; ") + "; meters keep their samples",
		Remedy: known.advise(silent, startOthers)}
}

// awaitsGateway adds a cause, and returns true, if no gateway has shown that it follows a recovery. Until then, meters
// cannot learn of the recovery, however well the replicas work.
func (a *Answer) awaitsGateway(n *Network) bool {
	follows := func(g Gateway) bool { return g.Answers && g.FollowsRecovery }
	if !n.Recovered || slices.ContainsFunc(n.Gateways, follows) {
		return false
	}
	a.Causes = append(a.Causes, Cause{Part: "recovery", Needed: []string{},
		Found: "no gateway is known to follow the recovered ledger",
		Remedy: "try again in a minute, on a machine that reaches a gateway; if nothing changes, read the gateway's " +
			"log (docs/operate/incidents.md#after-blocks-were-dropped)"})
	return true
}

// delivery adds a cause for each gateway at which at least half of the active meters are stuck, unless
// another cause explains that. In a large fleet some meter is always stuck, so a few do not indicate a
// network problem, and a single one never does.
func (a *Answer) delivery(n *Network) {
	if slices.ContainsFunc(a.Causes, func(c Cause) bool { return c.Stops }) {
		return
	}
	for _, g := range n.Gateways {
		if g.Stuck > 1 && g.Stuck >= g.Active-g.Active/2 {
			found, remedy := n.Installation.StuckMeters(g)
			a.Causes = append(a.Causes, Cause{Stops: true, Part: "delivery", Needed: []string{}, Found: found,
				Remedy: remedy})
		}
	}
}

// StuckMeters is like [Installation.StuckMeters] with systemd.
func (g Gateway) StuckMeters() (found, remedy string) { return Installation{}.StuckMeters(g) }

// StuckMeters describes a gateway's stuck meters. Both results are empty if it has none.
func (i Installation) StuckMeters(g Gateway) (found, remedy string) {
	if g.Stuck == 0 {
		return "", ""
	}
	return fmt.Sprintf("%s gets nothing new from %d of its %d connected meters that have samples to send",
			g.ID, g.Stuck, g.Active),
		"its log names the meters (" + i.Log(recordv1.Role_ROLE_GATEWAY, g.ID) + "); " +
			"docs/operate/incidents.md#a-meter-delivers-nothing"
}

// String formats the answer for display, including the remedies.
func (a Answer) String() string {
	var b strings.Builder
	b.WriteString("Can the network measure now?  ")
	first := ""
	if len(a.Causes) > 0 {
		first = a.Causes[0].Found
	}
	switch a.Verdict {
	case Yes:
		fmt.Fprintf(&b, "Yes: %s\n", strings.Join(a.Rests, "; "))
	case Fragile:
		var needed []string
		for _, c := range a.Causes {
			needed = append(needed, c.Needed...)
		}
		fmt.Fprintf(&b, "Yes, but the loss of %s would stop it\n", or(needed))
	case Partly:
		fmt.Fprintf(&b, "Not with every meter, because %s\n", first)
	case No:
		fmt.Fprintf(&b, "No, because %s\n", first)
	default:
		why := "too few nodes could be asked"
		if slices.ContainsFunc(a.Causes, func(c Cause) bool { return c.Part == "certification" && len(c.Needed) == 0 }) {
			why = "it is not confirmed that a quorum of replicas makes progress"
		} else if slices.ContainsFunc(a.Causes, func(c Cause) bool { return c.Part == "recovery" }) {
			why = "it is not confirmed that a recovery is complete"
		}
		fmt.Fprintf(&b, "Unknown: %s\n", why)
	}
	for i, c := range a.Causes {
		switch {
		case c.Consequence:
			continue
		case i == 0 && c.Stops: // already printed above
		case c.Stops:
			fmt.Fprintf(&b, "  And %s\n", c.Found)
		default:
			fmt.Fprintf(&b, "  Now %s\n", c.Found)
		}
		for _, consequence := range a.ConsequencesOf(c) {
			fmt.Fprintf(&b, "  So %s\n", consequence.Found)
		}
		fmt.Fprintf(&b, "  Do: %s\n", c.Remedy)
	}
	return b.String()
}

// ConsequencesOf returns the causes that follow from c.
func (a Answer) ConsequencesOf(c Cause) []Cause {
	return slices.DeleteFunc(slices.Clone(a.Causes), func(other Cause) bool {
		return !other.Consequence || other.Remedy != c.Remedy
	})
}

func and(ids []string) string { return list(ids, "and") }
func or(ids []string) string  { return list(ids, "or") }

func list(ids []string, word string) string {
	if n := len(ids); n > 1 {
		return strings.Join(ids[:n-1], ", ") + " " + word + " " + ids[n-1]
	}
	return strings.Join(ids, "")
}
