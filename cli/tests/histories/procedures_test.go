package histories

// This file implements the manual's text between its blocks of commands. It assigns the examples' parts, passes files
// on, and waits.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// signers gives the named parts to random organisations other than the given ones.
func (n *network) signers(c cast, parts []string, except ...*machine) cast {
	for i, m := range n.others(except...)[:len(parts)] {
		c[parts[i]] = one(m)
	}
	return c
}

// give puts a file into the runbook's folder.
func (r *runbook) give(path string) { r.sh(r.folder, "cp %s .", path) }

func (n *network) renewTLS(args []string) {
	m := n.machine(args[0])
	node := m.nodes[args[1]]
	r := n.open("change.md", "Give a node a new TLS key", cast{"institute": one(m)}, "replica-institute", node.id)
	// A replica that was restored several times in a row waits longer for its empty blocks (rule C7).
	r.adapt = func(_ *machine, command string) string {
		return strings.Replace(command, "node renew-tls ", "node renew-tls --timeout 3m ", 1)
	}
	r.rest()
}

// newSticks runs the block that writes the sticks c and d, which then replace a and b.
func (r *runbook) newSticks(m *machine) {
	r.adapt = func(_ *machine, command string) string { return strings.TrimSuffix(command, " --remove") }
	r.block()
	r.sh(m.root, "rm -r lacre/keys/*.pem lacre/ca/*.pem media/a media/b; mv media/c media/a; mv media/d media/b")
}

func (n *network) replaceRootKey(args []string) {
	m := n.machine(args[0])
	majority := n.others(m)[:len(n.machines)/2+1]
	r := n.open("keys.md", "Replace a root key", cast{"institute": one(m), "signers": majority})
	r.block()
	n.cheapen(m)
	r.block()
	r.newSticks(m)
}

func (n *network) replaceCA(args []string) {
	m := n.machine(args[0])
	r := n.open("keys.md", "Replace a CA key", cast{"institute": one(m)})
	r.block()
	n.cheapen(m)
	r.newSticks(m)
	for _, node := range m.nodes {
		n.sh(m.dir(), "openssl verify -attime %d -CAfile ca/%s.crt nodes/%s/tls.crt nodes/%[3]s/tls-p256.crt",
			time.Now().Unix(), m.name, node.id)
	}
}

func (n *network) replaceEndorser(args []string) {
	m, port := n.machine(args[0]), n.ports()
	n.open("changes/replace-a-node.md", "An endorser",
		cast{"university": one(m), "operator": one(n.machine("operator")), "others": n.others(m)},
		"compute2.university.example", fmt.Sprint("127.0.0.1:", port)).rest()
	n.revoked(m, endorser)
	m.succeed(endorser, port)
}

func (n *network) replaceGateway([]string) {
	m := n.machine("operator")
	r := n.open("changes/replace-a-node.md", "A gateway", cast{"operator": one(m), "others": n.others(m)})
	r.block()
	if old := m.nodes[gateway]; n.crashed[old.id] { // it has been revoked, and cannot announce its successor
		delete(n.crashed, old.id)
		r.rest()
		n.revoked(m, gateway)
		m.succeed(gateway, old.port)
		n.giveMeterTheGatewayOf(m)
		return
	}
	n.reconnectMeter()
	n.until("the meter knows the new gateway", func() error {
		return testwait.Want(n.meterKnows(m.nextID(gateway)), "it does not")
	})
	r.rest()
	n.revoked(m, gateway)
	m.succeed(gateway, m.nodes[gateway].port)
}

// revoked checks that a procedure has revoked the machine's node with a role.
func (n *network) revoked(m *machine, role string) {
	id := m.nodes[role].id
	n.until(id+" is revoked", func() error {
		said, err := n.showNode(m, id)
		return testwait.Want(err == nil && strings.Contains(said, "revoked"), "%v\n%s", err, said)
	})
}

func (n *network) showNode(m *machine, id string) (string, error) {
	return n.run(n.dir, fmt.Sprintf("lacre node show %s --network %s --json", id, m.dir()), "")
}

// meterKnows reports whether the meter has saved the proof of a gateway's registration.
func (n *network) meterKnows(id string) bool {
	text, err := os.ReadFile(n.dir + "/meter/meters/north/outbox/network.json")
	n.must(err)
	var saved struct{ Gateways [][]byte }
	n.must(json.Unmarshal(text, &saved))
	return slices.ContainsFunc(saved.Gateways, func(text []byte) bool {
		proof, err := tlog.ParseProof(text)
		n.must(err)
		return bytes.Contains(proof.Extra, []byte(id))
	})
}

func (n *network) moveReplica(args []string) {
	m := n.machine(args[0])
	m.nodes[replica].port = n.ports()
	n.open("changes/move-a-node.md", "Move a node to another address or name", cast{"institute": one(m)},
		"ledger2.institute.example", m.nodes[replica].flag()).rest()
}

func (n *network) addOrganisation(args []string) {
	m := n.newMachine(args[0])
	parts := cast{"county": one(m), "others": n.others(), "signers": n.others()[:3]}
	r := n.open("changes/organisation-joins.md", "Add an organisation",
		n.signers(parts, []string{"institute", "operator", "university"}), " --encrypt", "")
	n.machines = append(n.machines, m)
	r.rest()
	if n.trouble.awaiting { // the repeated commands still need the root key on the machine
		n.endFault()
	}
	n.lockAway(m)
}

func (n *network) removeOrganisation(args []string) {
	m := n.machine(args[0])
	r := n.open("changes/organisation-leaves.md", "Remove an organisation",
		n.signers(cast{"county": one(m), "signers": n.others(m)[:3]}, []string{"operator"}, m))
	r.adapt = func(_ *machine, command string) string {
		if extra := m.nodes[approval]; extra != nil && strings.HasPrefix(command, "systemctl disable") {
			command += " lacre-approval@" + extra.id
		}
		return command
	}
	r.rest()
	n.machines = n.others(m)
}

func (n *network) raiseVersion([]string) {
	majority := n.others()[:len(n.machines)/2+1]
	n.open("upgrade.md", "2. Raise the record version", cast{"authority": majority[:1], "signers": majority},
		"--record-version 6", fmt.Sprint("--record-version ", state.RecordVersion)).rest()
}

// changeInFolder uses the folder of the founding, with all that earlier procedures have left in it.
func (n *network) changeInFolder(args []string) {
	m, days := n.machine(args[0]), 4+n.step
	signers := n.others()
	if !n.together { // otherwise the last signer finds that the change was submitted meanwhile
		signers = signers[:3]
	}
	r := n.open("change.md", "How every change is made", cast{"authority": one(m), "signers": signers},
		"96h", fmt.Sprint(days*24, "h"))
	r.rest()
	n.endFault()
	said := n.sh(r.folder, "lacre network change draft --network %s --limit lateness=1h --out next.json", m.dir())
	if !strings.Contains(said, fmt.Sprintf(" %dd  ->", days)) {
		n.t.Fatalf("the limit is not %d days:\n%s", days, said)
	}
}

func (n *network) loseAddressBook(args []string) {
	m := n.machine(args[0])
	r := n.open("change.md", "network.json is lost", cast{"operator": one(m)})
	r.give(filepath.Join(n.others(m)[0].dir(), "network.json"))
	n.must(os.Remove(filepath.Join(m.dir(), "network.json")))
	r.rest()
}

func (n *network) loseDisk(m *machine) {
	n.stop(m.nodes[replica].id, syscall.SIGKILL)
	n.must(os.RemoveAll(filepath.Join(m.node(), "data")))
}

func (n *network) joinByReplay(args []string)     { n.join(n.machine(args[0]), "") }
func (n *network) joinFromSnapshot(args []string) { n.join(n.machine(args[0]), " --snapshot") }

func (n *network) join(m *machine, flag string) {
	n.loseDisk(m)
	n.rejoin(m, flag)
}

// rejoin brings back a replica that has lost its disk.
func (n *network) rejoin(m *machine, flag string) {
	n.open("incidents.md", "A machine is lost", cast{"institute": one(m)}, "ledger join", "ledger join"+flag).rest()
	n.until("the replica is a full copy", func() error {
		said := n.sh(n.dir, "lacre network wait %s %s --timeout 3m", m.dir(), m.nodes[replica].id)
		return testwait.Want(!strings.Contains(said, "partial"), "%s", said)
	})
}

func (n *network) moveToCold(args []string) {
	m := n.machine(args[0])
	m.cold = filepath.Join(m.root, "cold-"+m.nodes[replica].id)
	config := filepath.Join(m.node(), "config.yaml")
	for key, value := range map[string]string{"store": m.cold, "after": "1s", "records": "true"} {
		n.edit(config, `(?ms)(^cold:.*?^  `+key+`:)[^\n]*`, "$1 "+value)
	}
	n.sh(n.dir, "cp %s/network.json meter", n.machine("operator").dir())
	n.sh(n.dir, "lacre meter simulate south --network meter --passes 50")
	n.setTraffic(busy) // the newest blocks never move
	n.systemctl(m, []string{"restart", "lacre-ledger@" + m.nodes[replica].id})
	n.until("raw vectors have moved", func() error {
		moved, err := filepath.Glob(filepath.Join(m.cold, "*.raw"))
		return testwait.Want(len(moved) > 0, "the store has none: %v", err)
	})
}

// lose destroys machines. Their organisations keep the sticks.
func (n *network) lose(lost ...*machine) {
	for _, m := range lost {
		for _, node := range m.nodes {
			n.stop(node.id, syscall.SIGKILL)
		}
		n.loseCompanions(m)
		n.sh(m.root, "rm -rf lacre backup")
		m.cold, m.backedUp = "", false
	}
}

var (
	nodeFlags = regexp.MustCompile(`( --(replica|endorser|approval-service) \S+)+( --replaces \S+)+`)
	newUnits  = regexp.MustCompile(`--now lacre-ledger@.*`)
)

// withOwnNodes makes a command for a lost machine name the nodes that this machine ran, instead of the example's.
func withOwnNodes(m *machine, command string) string {
	nodes := ""
	units := "--now"
	for _, role := range m.roles() {
		nodes += fmt.Sprintf(" %s %s=%s --replaces %s", flags[role], m.nextID(role), m.nodes[role].flag(), m.nodes[role].id)
		units += fmt.Sprintf(" lacre-%s@%s", programs[role], m.nextID(role))
	}
	return newUnits.ReplaceAllString(nodeFlags.ReplaceAllString(command, nodes), units)
}

// replaced records the new nodes of lost machines. A meter whose only gateway was lost needs the new gateway's key.
func (n *network) replaced(lost ...*machine) {
	for _, m := range lost {
		for role, node := range m.nodes {
			n.revoked(m, role)
			m.succeed(role, node.port)
		}
		if m.nodes[gateway] != nil {
			n.giveMeterTheGatewayOf(m)
		}
	}
}

// giveMeterTheGatewayOf restarts the meter with the key of a machine's gateway.
func (n *network) giveMeterTheGatewayOf(m *machine) {
	n.closeMeter()
	n.sh(n.dir, "cp %s/network.json meter", m.dir())
	n.setTraffic(n.meter.traffic)
}

func (n *network) addApprovalService(args []string) {
	m := n.machine(args[0])
	port := n.ports()
	n.open("incidents.md", "No approval service is left", cast{"operator": one(m), "others": n.others(m)},
		"approval.operator.example", fmt.Sprint("127.0.0.1:", port)).rest()
	m.succeed(approval, port)
}

func (n *network) replaceMachine(args []string) {
	m := n.machine(args[0])
	n.lose(m)
	r := n.open("change.md", "Replace a lost machine",
		n.signers(cast{"institute": one(m), "others": n.others(m)}, []string{"operator", "university"}, m))
	r.adapt = withOwnNodes
	r.rest()
	n.replaced(m)
}
