package histories

// This file has the network of a history, and plays the history on it.

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// The roles, as they appear in node ids.
const (
	replica  = "replica"
	endorser = "endorser"
	gateway  = "gateway"
	approval = "approval"
)

var (
	programs = map[string]string{replica: "ledger", endorser: "compute", gateway: "ingest", approval: "approval"}
	flags    = map[string]string{replica: "--replica", endorser: "--endorser", gateway: "--gateway",
		approval: "--approval-service"}
)

// A node has four consecutive ports on loopback. The second is for ordering, and the third is the admin port.
type node struct {
	id   string
	port int
}

// flag returns the node's address as "lacre init" takes it.
func (n *node) flag() string {
	if strings.HasPrefix(n.id, replica) {
		return fmt.Sprintf("127.0.0.1:%d,%d", n.port, n.port+1)
	}
	return fmt.Sprintf("127.0.0.1:%d", n.port)
}

// A machine is a directory with an organisation's files, its USB sticks and its backups.
type machine struct {
	name, root string
	nodes      map[string]*node // by role
	replaced   map[string]int   // by role, how many nodes have been replaced
	cold       string           // the replica's cold store, if it has one
	backedUp   bool
}

func (m *machine) dir() string  { return filepath.Join(m.root, "lacre") }
func (m *machine) node() string { return filepath.Join(m.dir(), "nodes", m.nodes[replica].id) }

func (m *machine) roles() []string { return slices.Sorted(maps.Keys(m.nodes)) }

func (m *machine) ids() (ids []string) {
	for _, role := range m.roles() {
		ids = append(ids, m.nodes[role].id)
	}
	return ids
}

func (m *machine) nextID(role string) string {
	return fmt.Sprintf("%s-%s-%d", role, m.name, m.replaced[role]+2)
}

// succeed records that a new node has taken the place of the machine's node with that role.
func (m *machine) succeed(role string, port int) {
	id := m.nextID(role)
	m.replaced[role]++
	m.nodes[role] = &node{id, port}
}

// A platform runs the programs of a network, either as processes or in a simulation.
type platform interface {
	// lacre runs a command in a directory. A positive interruption selects a point at which to end it early.
	lacre(ctx context.Context, dir, text string, o *officer, interruption int) error
	spawn(program, config, log string) (service, error)
	// ports returns the first of four unused ports.
	ports() int
}

// A service is a program that has been started.
type service interface {
	send(syscall.Signal)
	Done() <-chan struct{}
	exitCode() int // valid once Done is closed
}

// environment returns the variables that the programs of the network in dir get.
func environment(dir string) map[string]string {
	return map[string]string{
		"XDG_CACHE_HOME":        filepath.Join(dir, "cache"),
		"LACRE_PASSPHRASE_FILE": filepath.Join(dir, "passphrase"),
	}
}

// A network is the running network of one history.
type network struct {
	platform
	t        *testing.T
	rng      *rand.Rand
	dir      string
	machines []*machine
	running  map[string]service // by node id, and the companions
	crashed  map[string]bool    // the nodes that will be started when the fault ends
	journal  *os.File           // every command with its output
	dropped  []string           // the files of receipts whose blocks a recovery has dropped
	// abandoned has the files of the receipts that were issued between the last backups and a second disaster.
	abandoned []string

	meter      device
	companions companions

	step     int
	trouble  trouble
	disorder bool
	together bool
	// atPrompt, if not nil, is called once before the next command's first prompt is answered.
	atPrompt func()
	posts    map[string]post // by name, the newest version of each file that the shared folder has had
}

func (n *network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *network) machine(name string) *machine {
	i := slices.IndexFunc(n.machines, func(m *machine) bool { return m.name == name })
	if i < 0 {
		n.t.Fatalf("the network has no organisation %s", name)
	}
	return n.machines[i]
}

// others returns all machines but the given ones, in random order.
func (n *network) others(except ...*machine) []*machine {
	list := slices.DeleteFunc(slices.Clone(n.machines), func(m *machine) bool { return slices.Contains(except, m) })
	n.rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// play runs a history on a platform, in an empty directory.
func play(t *testing.T, p platform, h history, dir string) {
	n := &network{
		platform: p,
		t:        t,
		rng:      rand.New(rand.NewPCG(h.seed, 0)),
		dir:      dir,
		running:  map[string]service{},
		crashed:  map[string]bool{},
		posts:    map[string]post{},
		meter:    device{mu: make(tokenLock, 1)},
	}
	var err error
	n.journal, err = os.Create(filepath.Join(dir, "commands.log"))
	n.must(err)
	played := h
	played.steps = nil
	defer func() {
		if t.Failed() {
			t.Logf("it failed after: %s", played)
		}
		n.closeMeter()
		for name := range n.running {
			n.stop(name, syscall.SIGKILL)
		}
		n.must(n.journal.Close())
	}()

	n.found(h)
	n.setTraffic(busy)
	n.settled()
	for _, s := range h.steps {
		played.steps = append(played.steps, s)
		n.take(h.seed, s)
	}
	n.verify()
}

// take runs one step until the network has settled. Its random choices do not depend on the earlier steps, so that a
// failing history can be shortened.
func (n *network) take(seed uint64, s step) {
	n.note("step %s", s)
	name := fnv.New64()
	_, _ = name.Write([]byte(s.procedure.String())) // it never fails
	n.rng = rand.New(rand.NewPCG(seed, name.Sum64()))
	n.step++
	n.disorder = s.disorder
	n.together = s.together
	n.setTraffic(s.traffic)
	n.scheduleFault(s.fault)

	procedures[s.procedure.kind].run(n, s.procedure.args)
	n.beginFault() // if the procedure was too short for it
	n.endFault()
	n.disorder = false
	n.together = false
	n.settled()
}
