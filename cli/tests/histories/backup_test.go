package histories

// This file has the procedures that back up and restore.

import (
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// stillFetching is the answer of a replica that has just caught up, until the leader's entries reach it.
const stillFetching = "still fetching blocks: back up another one, or try again later"

// backUp continues the machine's backup, whatever has happened since the last one.
func (n *network) backUp(args []string) {
	m := n.machine(args[0])
	r := n.open("change.md", "Back up a machine", cast{})
	line := r.next()[0]
	if m.cold != "" {
		line += " --with-cold"
	}
	said, err := r.try(m, line)
	if strings.Contains(said, stillFetching) {
		n.until("the replica can be backed up", func() error {
			said, err = r.attempt(m, line)
			return testwait.Want(!strings.Contains(said, stillFetching), "%s", said)
		})
	}
	if err != nil || !strings.Contains(said, "The backup is whole") {
		n.t.Fatalf("at the %s: %s\n%v\n%s", m.name, line, err, said)
	}
	m.backedUp = true
}

var startLine = regexp.MustCompile(`(?m)^  systemctl (enable .*)`)

// runRestore restores a machine's files, and returns the arguments for systemctl. The output must contain want.
func (n *network) runRestore(m *machine, want string) []string {
	r := n.open("change.md", "Restore a machine", cast{})
	line := r.next()[0]
	said, err := r.try(m, line)
	start := startLine.FindStringSubmatch(said)
	if start == nil || !strings.Contains(said, want) {
		n.t.Fatalf("at the %s: %s\nwant %q, got %v\n%s", m.name, line, want, err, said)
	}
	return strings.Fields(start[1])
}

// restore replaces a lost ledger with that of the last backup, whatever has happened since.
func (n *network) restore(args []string) {
	m := n.machine(args[0])
	if !m.backedUp {
		n.backUp(args)
	}
	n.loseDisk(m)
	n.runRestore(m, "The backup is restored")
	n.start(m, m.nodes[replica].id) // the other units are running
}

// planRestoreMachine chooses an organisation and, sometimes, a node whose TLS key is newer than the backup.
func planRestoreMachine(m *model) ([]string, bool) {
	if m.rng.IntN(3) == 0 {
		return []string{m.pick(), replica}, true
	}
	return []string{m.pick()}, true
}

// restoreMachine backs up a machine, destroys it with its cold store, and restores it.
func (n *network) restoreMachine(args []string) {
	m := n.machine(args[0])
	n.backUp(args)
	renewed := len(args) > 1
	want := "The backup is restored"
	if renewed {
		n.renewTLS(args)
		want = "renew the key"
	}
	for _, node := range m.nodes {
		n.stop(node.id, syscall.SIGKILL)
	}
	n.loseCompanions(m)
	n.must(os.RemoveAll(m.dir()))
	n.must(os.RemoveAll(m.cold))
	n.systemctl(m, n.runRestore(m, want))
	for _, c := range n.companions.all() {
		if n.running[c.name] == nil {
			n.t.Fatalf("the restore did not name the unit of the %s", c.name)
		}
	}
	if renewed {
		n.renewTLS(args)
	}
}
