package histories

// This file has the procedure for the loss of every machine.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

var (
	publicKey  = regexp.MustCompile(`[0-9a-f]{64,}`)
	lostAdvice = regexp.MustCompile(`(\S+) counts as lost, because its ledger predates`)
)

// loseEverything destroys all machines, and recovers from their backups. The given organisation's backup predates the
// newest configuration; with a second argument, it is the backup of an earlier step. The others are of different ages,
// and miss some measurements and decisions.
func (n *network) loseEverything(args []string) {
	outdated := n.machine(args[0])
	survivors := n.others(outdated)
	traffic := n.meter.traffic
	n.holdFault()
	if len(args) == 1 {
		n.backUp(args)
	}
	lost := n.prepareDecisions(survivors[0])
	kept := n.backUpInTurn(survivors)
	parts := cast{"university": one(outdated), "survivors": survivors, "signers": survivors[:len(n.machines)/2+1],
		"authority": one(n.machine("authority")), "institute": one(survivors[0])}
	r := n.open("incidents.md", "All machines are lost", parts, lost.words...)
	restoring, deciding := r.next(), r.next()
	n.open("incidents.md", "All machines are lost", parts, lost.words...).lines(deciding...)
	n.awaitReceipts()
	n.setTraffic(traffic)
	n.destroyAll()

	r.restoreAll(restoring, outdated)
	beforeLoss := n.receipts()
	n.open("incidents.md", "Recovery by root keys", cast{"university": one(outdated), "survivors": survivors},
		"replica-authority,replica-university", outdated.nodes[replica].id).continueSurvivors()
	lost.check(n, survivors[0], false)
	r.lines(deciding...)
	lost.check(n, survivors[0], true)

	restoreLine := r.next()[0]
	for _, m := range n.machines {
		n.startRestored(m, r, restoreLine)
	}
	r.rest()
	n.revoked(outdated, replica)
	outdated.succeed(replica, outdated.nodes[replica].port)
	outdated.cold = ""
	outdated.backedUp = false // its backup has the replica that was replaced
	n.checkReceiptsAfterLoss(kept, beforeLoss)
}

// loseLedgers destroys the data of all replicas, and recovers from backups of different ages. The other services keep
// running, although they have seen blocks that the recovery drops.
func (n *network) loseLedgers([]string) {
	survivors := n.others()
	traffic := n.meter.traffic
	n.holdFault()
	kept := n.backUpInTurn(survivors)
	n.awaitReceipts()
	n.companionsFollow(slices.Max(n.receipts()))
	n.setTraffic(traffic)
	for _, m := range survivors {
		n.loseDisk(m)
	}
	renewMirror := n.expectMirrorToStop()

	r := n.open("incidents.md", "All machines are lost", cast{})
	r.restoreAll(r.next(), nil)
	beforeLoss := n.receipts()
	n.open("incidents.md", "Recovery by root keys", cast{"survivors": survivors},
		"replica-authority,replica-university", "none").continueSurvivors()
	n.checkReceiptsAfterLoss(kept, beforeLoss)
	renewMirror()
}

// expectMirrorToStop allows the mirror to end, because a recovery will drop some of its rows. The returned function
// checks that it does so, and starts it with a new database.
func (n *network) expectMirrorToStop() (renew func()) {
	mirror := n.companions.mirror
	if mirror == nil {
		return func() {}
	}
	old := n.running[mirror.name]
	delete(n.running, mirror.name)
	return func() {
		n.until("the mirror stops", func() error { return testwait.Want(hasEnded(old), "it runs") })
		said := supervisor.Tail(n.logOf(mirror.name), 1)
		if !strings.Contains(said, "a recovery dropped the records") {
			n.t.Fatalf("the mirror has ended for another reason:\n%s", said)
		}
		n.sh(mirror.home(), "mv lacre.db* $(mktemp -d -p %s)", n.dir)
		n.startCompanion(mirror)
	}
}

// backUpInTurn makes backups of different ages. It returns the receipts whose records the newest one has.
func (n *network) backUpInTurn(machines []*machine) (kept []string) {
	for _, m := range machines {
		n.awaitReceipts()
		kept = n.receipts()
		n.sh(n.dir, "lacre network wait %s %s --timeout 3m", m.dir(), m.nodes[replica].id)
		n.backUp([]string{m.name})
	}
	return kept
}

// destroyAll destroys every machine. The organisations keep their sticks and backups, and the meter keeps running.
func (n *network) destroyAll() {
	for name := range n.running {
		n.stop(name, syscall.SIGKILL)
	}
	for _, m := range n.machines {
		n.must(os.RemoveAll(m.dir()))
		n.must(os.RemoveAll(m.cold))
	}
}

// restoreAll restores each machine and publishes its lock. The outdated replica must be called lost, and no other.
func (r *runbook) restoreAll(block []string, outdated *machine) {
	r.restoreFiles(block[0])

	locking := *r // a delayed command may be repeated later, and must not sign then either
	locking.declines = true
	locking.lines(block[1])
	for _, m := range r.machines {
		said, err := locking.try(m, block[1])
		if isTold := lostAdvice.MatchString(said); err != nil || isTold != (m == outdated) {
			r.t.Fatalf("the %s is outdated: %t, but was told: %v\n%s", m.name, m == outdated, err, said)
		}
	}
}

// restoreFiles restores each machine while no replica runs.
func (r *runbook) restoreFiles(line string) {
	for _, m := range r.machines {
		if said, _ := r.try(m, line); !strings.Contains(said, "The files are restored") {
			r.t.Fatalf("at the %s: %s\n%s", m.name, line, said)
		}
	}
}

// startRestored repeats a machine's restore, and starts those of the printed units that do not run yet.
func (n *network) startRestored(m *machine, r *runbook, line string) {
	said, err := r.try(m, line)
	start := startLine.FindStringSubmatch(said)
	if err != nil || start == nil {
		n.t.Fatalf("at the %s: %s\n%v\n%s", m.name, line, err, said)
	}
	n.systemctl(m, strings.Fields(start[1]))
}

// decisions are the subjects of the revocation, the suspension and the erasure that the backups miss.
type decisions struct {
	node, meter string
	words       []string // for the variables in the runbook
}

// prepareDecisions registers a spare endorser of m and a spare meter. It also gives the authority a new evidence key,
// which makes a new configuration.
func (n *network) prepareDecisions(m *machine) *decisions {
	name := fmt.Sprint("spare", n.ports())
	d := &decisions{node: "endorser-" + name, meter: name}
	n.sh(m.root, "lacre node new %s --medium media/a --key media/a/keys/%s.pem --learn lacre/network.json --enlist "+
		"--endorser %s=127.0.0.1:%d", name, m.name, d.node, n.ports())
	n.sh(n.dir, "lacre meter keygen %s --network %s", d.meter, m.dir())
	n.sh(n.dir, "lacre meter register %s --network %s --key inspection.pem "+meterFacts, d.meter, m.dir())

	keyFile := filepath.Join(n.dir, name+".evidence")
	key := publicKey.FindString(n.sh(n.dir, "lacre evidence key %s", keyFile))
	changing := cast{"authority": one(n.machine("authority")), "signers": n.others()[:3]}
	n.open("change.md", "How every change is made", changing,
		"--limit lateness=96h", "--evidence-key authority="+key).rest()

	d.words = []string{"$NODE", d.node, "$METER", d.meter, "$TIME", time.Now().UTC().Format(time.RFC3339), "$KEY", key,
		"$PIECE", digest.Plain([]byte(name)).String(), "inspection.pem", filepath.Join(n.dir, "inspection.pem")}
	return d
}

// check checks whether the ledger has the revocation and the suspension.
func (d *decisions) check(n *network, m *machine, want bool) {
	n.endFault() // a machine that is cut off cannot tell
	node, err := n.showNode(m, d.node)
	if err != nil {
		n.t.Fatalf("node show %s: %v\n%s", d.node, err, node)
	}
	meter := n.sh(n.dir, "lacre meter history %s --network %s", d.meter, m.dir())
	if strings.Contains(node, "revoked") != want || strings.Contains(meter, "under examination") != want {
		n.t.Fatalf("the ledger has the decisions: want %t, got\n%s%s", want, node, meter)
	}
}

// checkReceiptsAfterLoss checks that the ledger has the record of each kept receipt. The holder of any other receipt
// from before the loss must either find it there too, or be told that a recovery may have dropped it. The keys of an
// abandoned recovery are in no trust bundle, so the signers of its receipts are reported as unknown.
//
// A process for each of a thousand receipts would take minutes, during which the meter adds more. With real processes,
// only every twentieth kept receipt therefore gets a command. The verify method looks up the records of all.
func (n *network) checkReceiptsAfterLoss(kept, beforeLoss []string) {
	m := n.others()[0]
	n.sh(n.dir, "lacre trust update --network %s", m.dir())
	droppedEarlier := len(n.dropped)
	_, isSimulated := n.platform.(*simulation)
	for i, path := range beforeLoss {
		isLeftToVerify := !isSimulated && slices.Contains(kept, path) && i%20 != 0
		if isLeftToVerify || slices.Contains(n.dropped, path) {
			continue
		}
		said, err := n.verifyAfterRecovery(m, path)
		isExplained := strings.Contains(said, "recovery dropped")
		if slices.Contains(n.abandoned, path) {
			isExplained = isExplained || strings.Contains(said, "unknown to the trust bundle")
		}
		switch {
		case err == nil:
		case slices.Contains(kept, path) || !isExplained:
			n.t.Fatalf("%s: %v\n%s", path, err, said)
		default:
			n.dropped = append(n.dropped, path)
			n.meter.forget(path)
		}
	}
	if len(n.dropped) == droppedEarlier {
		n.t.Fatal("the recovery dropped no receipt")
	}
}

// verifyAfterRecovery compares a receipt with the ledger of m. Until m has the recovery's certificate, its answer for
// a dropped receipt is only that it is behind.
func (n *network) verifyAfterRecovery(m *machine, path string) (said string, err error) {
	n.watch("the recovery is certified at the "+m.name, func() error {
		said, err = n.run(n.dir, fmt.Sprintf("lacre receipt verify %s --today --strict=false --network %s", path,
			m.dir()), "")
		if strings.Contains(said, "the replica is behind") && !strings.Contains(said, "recovery dropped") {
			return err
		}
		return nil
	})
	return said, err
}

// forget ends the wait for the capture that has a receipt. The SDK rightly refuses to return one that was dropped.
func (d *device) forget(receiptFile string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = slices.DeleteFunc(d.pending, func(c capture) bool {
		return filepath.Base(receiptFile) == fmt.Sprintf("%020d.receipt", c.ticket.Counter)
	})
}
