package histories

import (
	"regexp"
	"slices"
	"strings"
)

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
	i := len(survivors) - 1 // the last survivor has drafted, unless it names another
	if awaited := awaitedDrafter.FindStringSubmatch(said); awaited != nil {
		i = slices.IndexFunc(survivors, func(m *machine) bool { return m.nodes[replica].id == awaited[1] })
	}
	drafter := survivors[i]
	others := slices.Concat(survivors[:i], survivors[i+1:])

	signing := r.next()
	said = r.syncRecovery(drafter, signing[0])
	if !readOut.MatchString(said) {
		r.t.Fatalf("the %s did not draft:\n%s", drafter.name, said)
	}
	r.syncRecovery(r.cast["university"][0], signing[1])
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
	r.cast["drafter"] = one(drafter)
	r.lines(applying[1:]...)
	r.cast["institute"] = one(drafter) // for the remaining steps
	r.cast["operator"] = others[:1]
}

// syncRecovery runs a line with "network sync --lost", and returns its output. It adds --rejoin if it is told to.
func (r *runbook) syncRecovery(m *machine, line string) string {
	said, err := r.try(m, line)
	if err != nil && strings.Contains(said, "not applied") {
		said, err = r.try(m, strings.Replace(line, " # ", " --rejoin # ", 1))
	}
	if err != nil {
		r.t.Fatalf("at the %s: %s\n%v\n%s", m.name, line, err, said)
	}
	return said
}
