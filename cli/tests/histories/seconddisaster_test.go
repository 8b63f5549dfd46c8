package histories

// This file has the procedure for the loss of every machine after a recovery.

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The backups from which the machines are restored after a second disaster.
const (
	newBackups = "new" // made after the recovery
	oldBackups = "old" // made before it
)

var abandonAdvice = regexp.MustCompile(`all add((?: --abandon [0-9-]+)+)`)

func planSecondDisaster(m *model) ([]string, bool) {
	first := m.pick()
	return []string{first, m.pick(first), []string{newBackups, oldBackups}[m.rng.IntN(2)]}, true
}

// sufferSecondDisaster backs up every machine, loses two, recovers, loses all of them, and restores. The third
// argument selects the backups. The shared folder stays as the first recovery left it.
func (n *network) sufferSecondDisaster(args []string) {
	isOld := args[2] == oldBackups
	traffic := n.meter.traffic
	kept := n.backUpInTurn(n.others())
	n.setTraffic(traffic)
	returnToBackups := n.keepBackups()
	n.recoverByRootKeys(args[:2])
	n.endFault()
	n.settled()

	if !isOld {
		kept = n.backUpInTurn(n.others())
	}
	n.awaitReceipts()
	n.setTraffic(traffic)
	n.destroyAll()
	if isOld {
		returnToBackups()
	}

	r := n.open("incidents.md", "All machines are lost", cast{})
	restoring := r.next()
	r.restoreFiles(restoring[0])
	abandon := r.lockAfterRecovery(restoring[1], isOld)
	beforeLoss := n.receipts()
	if isOld {
		n.abandoned = slices.DeleteFunc(n.receipts(), func(path string) bool { return slices.Contains(kept, path) })
	}
	n.open("incidents.md", "Recovery by root keys", cast{"survivors": n.others()},
		"replica-authority,replica-university", "none"+abandon).continueSurvivors()

	r.next() // no decision was lost
	restoreLine := r.next()[0]
	for _, m := range n.machines {
		n.startRestored(m, r, restoreLine)
	}
	n.checkReceiptsAfterLoss(kept, beforeLoss)
	said, _ := n.run(n.dir, "lacre status --network "+n.machine("operator").dir(), "") // the exit code may be any
	if strings.Contains(said, "meters that knew it will stop") != isOld {
		n.t.Fatalf("the backups predate the recovery: %t, but status says:\n%s", isOld, said)
	}
	if isOld {
		n.visitMeters()
	}
}

// keepBackups copies the backups to a place that no disaster reaches. The returned function puts them back, and makes
// the model describe the machines that they contain.
func (n *network) keepBackups() (putBack func()) {
	vault, err := os.MkdirTemp(n.dir, "vault")
	n.must(err)
	var copies []machine
	for _, m := range n.machines {
		n.sh(m.root, "cp -a backup %s", filepath.Join(vault, m.name))
		copied := *m
		copied.nodes = maps.Clone(m.nodes)
		copied.replaced = maps.Clone(m.replaced)
		copies = append(copies, copied)
	}
	return func() {
		for i, m := range n.machines {
			*m = copies[i]
			n.sh(m.root, "rm -rf backup; mv %s backup", filepath.Join(vault, m.name))
		}
	}
}

// lockAfterRecovery publishes every lock, and returns the flags that the command advises. Every organisation must be
// refused if the backups predate the recovery, and none otherwise.
func (r *runbook) lockAfterRecovery(line string, isOld bool) (flags string) {
	locking := *r
	locking.declines = true
	for _, m := range r.machines {
		said, err := locking.try(m, line)
		advice := abandonAdvice.FindStringSubmatch(strings.Join(strings.Fields(said), " "))
		if (err != nil) != isOld || (advice != nil) != isOld {
			r.t.Fatalf("the backup of the %s predates the recovery: %t, but it was told: %v\n%s",
				m.name, isOld, err, said)
		}
		if isOld {
			flags = advice[1]
		}
	}
	return flags
}

// visitMeters does what "Meters after a recovery" prescribes for a meter that knew a dropped configuration.
func (n *network) visitMeters() {
	m := n.machine("operator")
	n.closeMeter()
	n.sh(n.dir, "lacre trust update --network %s", m.dir())
	accepted, err := filepath.Glob(n.dir + "/meter/meters/*/outbox/network.json")
	n.must(err)
	for _, path := range accepted {
		n.must(os.Rename(path, filepath.Join(filepath.Dir(path), "network.dropped.json")))
	}
	n.sh(n.dir, "cp %s/trust meter; rm -f meter/configurations", m.dir())
	n.giveMeterTheGatewayOf(m)
	for _, m := range n.machines {
		n.sh(m.dir(), "rm -f dropped-configuration") // as the notice advises, once the meters work again
	}
}
