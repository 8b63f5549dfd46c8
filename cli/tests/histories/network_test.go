package histories

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/sockets"
	"github.com/lacre-metrology/lacre/internal/supervisor"
	"github.com/lacre-metrology/lacre/internal/testwait"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/platform/trustfile"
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

	meter      device
	companions companions

	step     int
	trouble  trouble
	disorder bool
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

// run runs a shell command and returns its output. A command of Lacre must stand alone, without operators.
func (n *network) run(dir, text, input string) (string, error) {
	return n.runInterrupted(dir, text, input, 0)
}

func (n *network) runInterrupted(dir, text, input string, interruption int) (said string, err error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), testwait.Patience)
	defer cancel()
	began := time.Now()
	if strings.HasPrefix(text, "lacre ") {
		o := &officer{input: input, converses: strings.Contains(text, " --folder ")}
		err = n.lacre(ctx, dir, text, o, interruption)
		said = o.screen.String()
	} else {
		var output []byte
		output, err = shell(ctx, dir, text).CombinedOutput()
		said = string(output)
	}

	_, failed := fmt.Fprintf(n.journal, "%s $ %s\n%s[error: %v, %.1f s]\n", began.UTC().Format(time.TimeOnly),
		strings.ReplaceAll(text, n.dir+"/", ""), said, err, time.Since(began).Seconds())
	n.must(failed)
	return said, err
}

// sh is like run for a command that must succeed, at the latest once the fault has ended.
func (n *network) sh(dir, format string, args ...any) string {
	n.t.Helper()
	text := fmt.Sprintf(format, args...)
	said, err := n.run(dir, text, "")
	if err != nil && n.endFault() {
		said, err = n.run(dir, text, "")
		if done.MatchString(said) {
			return said
		}
	}
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", text, err, said)
	}
	return said
}

// edit replaces the matches of a regular expression in a file.
func (n *network) edit(path, pattern, replacement string) {
	text, err := os.ReadFile(path)
	n.must(err)
	n.must(os.WriteFile(path, regexp.MustCompile(pattern).ReplaceAll(text, []byte(replacement)), 0o600))
}

func (n *network) logOf(name string) string { return filepath.Join(n.dir, name+".log") }

func (n *network) launch(name, program, config string) {
	n.note("%s starts", name)
	started, err := n.spawn(program, config, n.logOf(name))
	n.must(err)
	n.running[name] = started
	delete(n.crashed, name)
}

var listenLine = regexp.MustCompile(`listen: (127\S+)`)

// start starts a node, and waits until it listens.
func (n *network) start(m *machine, id string) {
	role, _, _ := strings.Cut(id, "-")
	config := filepath.Join(m.dir(), "nodes", id, "config.yaml")
	if role == replica { // small segments, so that some of them can move to cold storage
		n.edit(config, `(?m)^segment_bytes:.*`, "segment_bytes: 65536")
	}
	text, err := os.ReadFile(config)
	n.must(err)
	address := netip.MustParseAddrPort(string(listenLine.FindSubmatch(text)[1]))
	if s, ok := n.platform.(*simulation); ok {
		s.locate(place{m.name, id}, address.Port())
	}

	n.launch(id, "lacre-"+programs[role], config)
	n.watch(id+" listens", func() error {
		connection, err := sockets.Dial(n.t.Context(), net.Dialer{}, address.String())
		if err != nil {
			return err
		}
		return connection.Close()
	})
}

// stop ends a service if it runs. It is then not started when a fault ends.
func (n *network) stop(name string, signal syscall.Signal) {
	delete(n.crashed, name)
	s := n.running[name]
	if s == nil {
		return
	}
	n.note("%s is %v", name, signal)
	delete(n.running, name)
	s.send(signal)
	<-s.Done()
	if code := s.exitCode(); signal == syscall.SIGTERM && code != 0 && code != daemon.ExitRetired {
		n.t.Fatalf("%s ended with code %d:\n%s", name, code, supervisor.Tail(n.logOf(name), 5))
	}
}

// until ends the fault, if there is one, and waits for a condition.
func (n *network) until(what string, check func() error) {
	n.t.Helper()
	n.endFault()
	n.watch(what, check)
}

// watch waits for a condition. It fails as soon as a service has ended by itself, unless it was a removed replica.
func (n *network) watch(what string, check func() error) {
	n.t.Helper()
	testwait.Until(n.t, what, func() error {
		for name, s := range n.running {
			if hasEnded(s) && s.exitCode() != daemon.ExitRetired {
				return testwait.Final(fmt.Errorf("%s has ended with code %d:\n%s", name, s.exitCode(),
					supervisor.Tail(n.logOf(name), 5)))
			}
		}
		return check()
	})
}

func hasEnded(s service) bool {
	select {
	case <-s.Done():
		return true
	default:
		return false
	}
}

var (
	stoppingVerbs = []string{"stop", "disable", "restart"}
	startingVerbs = []string{"start", "enable", "restart"}
)

// systemctl does what systemd would do with the units of a machine.
func (n *network) systemctl(m *machine, args []string) {
	if args[0] == "reload" {
		for id, p := range n.running {
			if _, err := os.Stat(filepath.Join(m.dir(), "nodes", id)); err == nil {
				p.send(syscall.SIGHUP)
			}
		}
		return
	}
	for _, unit := range args[1:] {
		if n.controlCompanion(m, args[0], unit) {
			continue
		}
		_, id, ok := strings.Cut(unit, "@")
		if ok && slices.Contains(stoppingVerbs, args[0]) {
			n.stop(id, syscall.SIGTERM)
		}
		if ok && n.running[id] == nil && slices.Contains(startingVerbs, args[0]) {
			n.start(m, id)
		}
	}
}

func (n *network) newMachine(name string, roles ...string) *machine {
	m := &machine{name: name, root: filepath.Join(n.dir, name), nodes: map[string]*node{}, replaced: map[string]int{}}
	for _, role := range roles {
		m.nodes[role] = &node{role + "-" + name, n.ports()}
	}
	n.must(os.Mkdir(m.root, 0o700))
	return m
}

// cheapen encrypts the offline keys on a machine with one iteration, because a real key takes a second to open.
func (n *network) cheapen(m *machine) {
	keys, err := filepath.Glob(filepath.Join(m.dir(), "[kc]*", "*.pem")) // in keys and ca
	n.must(err)
	for _, path := range keys {
		key, err := statement.OpenPKCS8(path, func() (string, error) { return passphrase, nil })
		n.must(err)
		der, err := x509.MarshalPKCS8PrivateKey(key)
		n.must(err)
		n.must(os.WriteFile(path+".der", der, 0o600))
		n.sh(n.dir, "openssl pkcs8 -topk8 -iter 1 -passout file:passphrase -inform der -in %s.der -out %[1]s; rm %[1]s.der",
			path)
	}
}

// lockAway leaves the offline keys only on the sticks a and b. The sticks are directories, so --remove would refuse.
func (n *network) lockAway(m *machine) {
	n.cheapen(m)
	n.sh(m.root, "lacre key backup lacre --out media/a --out media/b")
	n.sh(m.root, "rm lacre/keys/*.pem lacre/ca/*.pem")
}

const passphrase = "what an officer types"

// found starts the network of the deployment guide, and registers two meters.
func (n *network) found(h history) {
	n.must(os.WriteFile(filepath.Join(n.dir, "passphrase"), []byte(passphrase), 0o600))
	n.machines = []*machine{n.newMachine("authority", replica, approval), n.newMachine("institute", replica, endorser),
		n.newMachine("operator", replica, endorser, gateway), n.newMachine("university", replica, endorser)}
	authority, shared := n.machines[0], n.shared()
	n.must(os.Mkdir(shared, 0o700))
	n.sh(n.dir, "lacre key new inspection.pem --public-out inspection.pub")
	all, fingerprint := cast{"others": n.machines[1:]}, ""
	for _, m := range n.machines {
		all[m.name] = one(m)
	}
	observer := n.planCompanions(h.seed)
	follow := func(heading string) {
		n.open("deploy.md", heading, all, "/mnt/shared", shared, " --encrypt", "", "$FINGERPRINT", fingerprint,
			"inspection.pub", n.dir+"/inspection.pub --ordering "+h.ordering+observer).rest()
	}
	follow("1. Each organisation generates its keys")
	follow("2. One organisation drafts")
	if h.old { // as the previous release drafted it
		n.edit(filepath.Join(shared, "network.draft"), `^(.*"record_version":)\d+`,
			fmt.Sprint("${1}", state.RecordVersion-1))
	}
	draft, err := os.ReadFile(filepath.Join(shared, "network.draft"))
	n.must(err)
	sum := digest.Plain(draft)
	fingerprint = fmt.Sprintf("%040d", new(big.Int).SetBytes(sum[:]))
	fingerprint = fingerprint[len(fingerprint)-40:]
	follow("3. The others sign")
	follow("4. The drafter signs, and each organisation sets up its nodes")
	follow("5. Each organisation starts its nodes")
	for _, m := range n.machines {
		n.lockAway(m)
	}
	n.sh(n.dir, "cp -r %s/founded network; cp -r network meter", authority.dir())
	n.sh(n.dir, "lacre network wait operator/lacre")
	n.approveModule()
	for _, id := range []string{"north", "south"} {
		n.sh(n.dir, "lacre meter keygen %s --network meter", id)
		n.sh(n.dir, "lacre meter register %s --network meter --key inspection.pem", id)
	}
}

func (n *network) approveModule() {
	n.must(os.WriteFile(filepath.Join(n.dir, "report.json"), []byte("{}"), 0o600))
	n.sh(n.dir, "lacre key new maker.pem")
	n.sh(n.dir, "lacre approval draft --network network --notified-body inspection --manufacturer-key maker.pem "+
		"--test-report report.json --require 2 --of institute --of operator --of university --out approval.json")
	sum := strings.TrimSpace(n.sh(n.dir, "lacre statement show approval.json --digest"))
	n.sh(n.dir, "lacre statement sign approval.json --key inspection.pem --key maker.pem --network network --submit "+
		"--digest %s", sum)
	n.sh(n.dir, "lacre module install speed --network operator/lacre")
}

// settled checks that all nodes are ready, and that a machine's status says so. Unless the meter is idle, all samples
// must get their answers, and the companions must follow.
func (n *network) settled() {
	m := n.others()[0]
	n.sh(n.dir, "lacre network wait %s --timeout 3m", m.dir())
	n.setUpCompanions()
	if n.meter.traffic != idle {
		earlier := n.receipts()
		n.awaitReceipts()
		fresh := slices.DeleteFunc(n.receipts(), func(path string) bool { return slices.Contains(earlier, path) })
		n.companionsFollow(fresh[0])
	}
	yes := fmt.Sprintf("Yes: %d of %[1]d replicas are signing", len(n.machines))
	n.status(m, yes, func(answer string) bool { return strings.Contains(answer, yes) })
}

// status waits until the first line of a machine's status is as expected.
func (n *network) status(m *machine, want string, expected func(answer string) bool) {
	n.watch(fmt.Sprintf("the status at the %s is %q", m.name, want), func() error {
		said, _ := n.run(n.dir, "lacre status --network "+m.dir(), "") // its exit code includes lesser problems
		answer := regexp.MustCompile(`Can the network measure now.*`).FindString(said)
		if answer != "" && expected(answer) {
			return nil
		}
		<-time.After(time.Second) // each status opens a connection to every node
		return errors.New(said)
	})
}

// verify checks the evidence of the whole history.
func (n *network) verify() {
	n.setTraffic(idle)
	n.awaitReceipts()
	m := n.others()[0]
	n.sh(n.dir, "lacre network learn --network %s", m.dir())
	kept := slices.DeleteFunc(n.receipts(), func(path string) bool { return slices.Contains(n.dropped, path) })
	for _, holder := range n.machines {
		n.findRecords(holder, kept)
	}

	n.sh(n.dir, "lacre audit --network %s", m.dir())
	trusted, err := trustfile.Read(filepath.Join(m.dir(), "trust"))
	n.must(err)
	for _, path := range kept {
		text, err := os.ReadFile(path)
		n.must(err)
		if _, report := receipt.Verify(text, trusted); report.Verdict != receipt.Verified {
			n.t.Fatalf("%s: %s, %s", path, report.Verdict, report.Conclusion)
		}
	}
	n.checkRefusals()
}

// findRecords waits until a machine's replica has the records of the receipts in the given files.
func (n *network) findRecords(m *machine, receipts []string) {
	id := m.nodes[replica].id
	directory, err := netdir.Load(m.dir())
	n.must(err)
	own, err := directory.NodeIdentity(id)
	n.must(err)
	connection, err := directory.Dial(id, own)
	n.must(err)
	defer connection.Close()

	for _, path := range receipts {
		text, err := os.ReadFile(path)
		n.must(err)
		n.until(id+" has the record of "+path, func() error { return n.findRecord(connection, text) })
	}
}

// findRecord checks that a replica has the record of a receipt, at the receipt's index.
func (n *network) findRecord(replica grpc.ClientConnInterface, receiptText []byte) error {
	proof, err := tlog.ParseProof(receiptText)
	n.must(err)
	request := &ledgerv1.GetRecordRequest{Index: proof.Index}
	answer, err := ledgerv1.NewLedgerServiceClient(replica).GetRecord(n.t.Context(), request)
	if err != nil {
		return err // the replica may not have the newest block yet
	}
	return testwait.Final(testwait.Want(bytes.Equal(answer.GetRecord(), proof.Extra), "record %d differs", proof.Index))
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
	n.setTraffic(s.traffic)
	n.scheduleFault(s.fault)

	procedures[s.procedure.kind].run(n, s.procedure.args)
	n.beginFault() // if the procedure was too short for it
	n.endFault()
	n.disorder = false
	n.settled()
}
