package histories

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// recoverByRootKeys recovers from the loss of two machines. A third argument names a survivor that lacks the last
// blocks.
func (n *network) recoverByRootKeys(args []string) {
	lost := []*machine{n.machine(args[0]), n.machine(args[1])}
	survivors := n.others(lost...)
	hasFault := n.trouble.fault.kind != ""
	n.holdFault()
	if len(args) > 2 {
		n.stop(n.machine(args[2]).nodes[replica].id, syscall.SIGKILL)
		traffic := n.meter.traffic
		n.awaitReceipts()
		n.setTraffic(traffic)
	}
	n.lose(lost...)
	n.status(survivors[0], "not yes", func(answer string) bool { return !strings.Contains(answer, "Yes") })

	r := n.open("incidents.md", "Recovery by root keys",
		cast{"authority": one(lost[0]), "university": one(lost[1]), "survivors": survivors})
	r.continueSurvivors()
	r.adapt = withOwnNodes
	r.block()
	adding := r.next()
	r.lines(adding...)
	if hasFault || r.disorder {
		r.repeatWhileAwaited(adding[0])
	}
	r.rest()
	n.replaced(lost...)
}

// repeatWhileAwaited ends the fault, and has every organisation repeat a sync until none of them awaits another. A
// fault or a late file can keep one new replica out of the first draft, so that the runbook's signatures are too few.
func (r *runbook) repeatWhileAwaited(sync string) {
	r.endFault()
	r.until("no organisation awaits another", func() error {
		var awaiting error
		for _, m := range r.machines {
			if said := r.succeedIn(m, sync); isAwaiting(said) {
				awaiting = fmt.Errorf("at the %s: %s", m.name, said)
			}
		}
		return awaiting
	})
}

// holdFault usually keeps the step's fault until releaseFault, because few matter while the replicas are stopped.
func (n *network) holdFault() {
	if n.rng.IntN(4) > 0 {
		n.trouble.delay = math.MaxInt
	}
}

// releaseFault lets a fault that is still to come begin within the next commands.
func (n *network) releaseFault() {
	n.trouble.delay = min(n.trouble.delay, n.rng.IntN(3)*n.rng.IntN(8))
}

var awaitedDrafter = regexp.MustCompile(`awaited: the draft of (\S+)`)

// continueSurvivors runs steps 1 to 3 of "Recovery by root keys", after which the survivors certify blocks again.
func (r *runbook) continueSurvivors() {
	survivors := r.cast["survivors"]

	locking := r.next()
	r.lines(locking[0])
	var said string
	for _, m := range survivors {
		said = r.syncRecovery(m, locking[1])
	}
	i := slices.Index(survivors, r.drafter)
	if awaited := awaitedDrafter.FindStringSubmatch(said); awaited != nil {
		i = slices.IndexFunc(survivors, func(m *machine) bool { return m.nodes[replica].id == awaited[1] })
	}
	if i < 0 {
		r.t.Fatalf("no survivor has drafted, and the last one names no drafter:\n%s", said)
	}
	drafter := survivors[i]
	others := slices.Concat(survivors[:i], survivors[i+1:])

	signing := r.next()
	said = r.syncRecovery(drafter, signing[0])
	if r.drafter != drafter {
		r.t.Fatalf("the %s did not draft:\n%s", drafter.name, said)
	}
	for _, m := range r.cast["university"] {
		r.syncRecovery(m, signing[1])
	}
	if r.together && r.trouble.end == nil {
		r.signTogether(others, signing[2])
	}
	for range others { // of several, the one that makes the final copy may not be the last to sign
		for _, m := range others {
			r.syncRecovery(m, signing[2])
		}
	}

	applying := r.next()
	repeating := one(drafter)
	if len(others) > 1 {
		repeating = survivors
	}
	for _, m := range repeating {
		if said := r.syncRecovery(m, applying[0]); !strings.Contains(said, "systemctl start") {
			r.t.Fatalf("the %s did not apply the recovery:\n%s", m.name, said)
		}
	}
	r.releaseFault()
	r.cast["drafter"] = one(drafter)
	r.lines(applying[1:]...)
	r.cast["institute"] = one(drafter) // for the remaining steps
	r.cast["operator"] = others[:1]
}

// syncRecovery runs a line with "network sync --lost", and returns its output. It adds --rejoin if it is told to.
func (r *runbook) syncRecovery(m *machine, line string) string {
	if r.disorder {
		r.disturb(m, line, []string{line})
	}
	said, err := r.try(m, line)
	if err != nil && strings.Contains(said, "not applied") {
		said, err = r.try(m, strings.Replace(line, " # ", " --rejoin # ", 1))
	}
	if err != nil {
		r.t.Fatalf("at the %s: %s\n%v\n%s", m.name, line, err, said)
	}
	return said
}
