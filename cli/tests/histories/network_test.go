package histories

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/supervisor"
	"github.com/lacre-metrology/lacre/internal/testwait"
	"github.com/lacre-metrology/lacre/operate/statement"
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

func (m *machine) nextID(role string) string {
	return fmt.Sprintf("%s-%s-%d", role, m.name, m.replaced[role]+2)
}

// succeed records that a new node has taken the place of the machine's node with that role.
func (m *machine) succeed(role string, port int) {
	id := m.nextID(role)
	m.replaced[role]++
	m.nodes[role] = &node{id, port}
}

type process struct {
	*supervisor.Process
	command *exec.Cmd
}

// A network is the running network of one history.
type network struct {
	t        *testing.T
	rng      *rand.Rand
	bin, dir string
	machines []*machine
	running  map[string]*process // by node id, and the meter and the companions
	starter  supervisor.Starter
	journal  *os.File // every command with its output
	dropped  []string // the files of receipts whose blocks a recovery has dropped

	companions companions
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

var portsTaken atomic.Int64

// port returns the first of four free ports below the ephemeral range.
func (n *network) port() int {
	for {
		first, free := 10000+(os.Getpid()*400+4*int(portsTaken.Add(1)))%10000, true
		for port := first; port < first+3 && free; port++ {
			listener, err := new(net.ListenConfig).Listen(n.t.Context(), "tcp", fmt.Sprint("127.0.0.1:", port))
			if free = err == nil; free {
				n.must(listener.Close())
			}
		}
		if free {
			return first
		}
	}
}

func (n *network) command(ctx context.Context, dir, text string) *exec.Cmd {
	c := exec.CommandContext(ctx, "bash", "-ec", text)
	c.Dir, c.WaitDelay = dir, time.Second
	c.Env = append(os.Environ(), "PATH="+n.bin+":"+os.Getenv("PATH"), "XDG_CACHE_HOME="+filepath.Join(n.dir, "cache"),
		"LACRE_PASSPHRASE_FILE="+filepath.Join(n.dir, "passphrase"))
	return c
}

// run runs a shell command and returns its output.
func (n *network) run(dir, text, input string) (string, error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), testwait.Patience)
	defer cancel()
	c, began := n.command(ctx, dir, text), time.Now()
	said, err := converse(c, input)
	_, failed := fmt.Fprintf(n.journal, "%s $ %s\n%s[%v, %.1f s]\n", began.UTC().Format(time.TimeOnly),
		strings.ReplaceAll(text, n.dir+"/", ""), said, c.ProcessState, time.Since(began).Seconds())
	n.must(failed)
	return string(said), err
}

// sh is like run for a command that must succeed.
func (n *network) sh(dir, format string, args ...any) string {
	n.t.Helper()
	text := fmt.Sprintf(format, args...)
	said, err := n.run(dir, text, "")
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", text, err, said)
	}
	return said
}

func (n *network) spawn(name, text string) {
	command := n.command(context.Background(), n.dir, "exec "+text+" >&2")
	p, err := n.starter.Spawn(command, filepath.Join(n.dir, name+".log"), nil)
	n.must(err)
	n.running[name] = &process{p, command}
}

// start starts a node, and waits until it listens.
func (n *network) start(m *machine, id string) {
	role, _, _ := strings.Cut(id, "-")
	config := filepath.Join(m.dir(), "nodes", id, "config.yaml")
	if role == replica { // small segments, so that some of them can move to cold storage
		n.sh(n.dir, "sed -i 's/^segment_bytes:.*/segment_bytes: 262144/' %s", config)
	}
	text, err := os.ReadFile(config)
	n.must(err)
	address := string(regexp.MustCompile(`listen: (127\S+)`).FindSubmatch(text)[1])
	n.spawn(id, fmt.Sprintf("lacre-%s -config %s", programs[role], config))
	n.until(id+" listens", func() error {
		connection, err := new(net.Dialer).DialContext(n.t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return connection.Close()
	})
}

// exitRemoved is the exit code of a replica that the configuration no longer names.
const exitRemoved = 6

func (n *network) stop(name string, signal syscall.Signal) {
	p := n.running[name]
	delete(n.running, name)
	p.Signal(signal)
	<-p.Done()
	if code := p.command.ProcessState.ExitCode(); signal == syscall.SIGTERM && code != 0 && code != exitRemoved {
		n.t.Fatalf("%s ended with code %d:\n%s", name, code, supervisor.Tail(filepath.Join(n.dir, name+".log"), 5))
	}
}

// until waits for a condition. It fails as soon as a process has ended by itself, unless it was a removed replica.
func (n *network) until(what string, check func() error) {
	n.t.Helper()
	testwait.Until(n.t, what, func() error {
		for name, p := range n.running {
			if !p.Running() && p.command.ProcessState.ExitCode() != exitRemoved {
				return testwait.Final(fmt.Errorf("%s has ended with %v:\n%s", name, p.command.ProcessState,
					supervisor.Tail(filepath.Join(n.dir, name+".log"), 5)))
			}
		}
		return check()
	})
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
				p.Signal(syscall.SIGHUP)
			}
		}
		return
	}
	for _, unit := range args[1:] {
		if n.controlCompanion(m, args[0], unit) {
			continue
		}
		_, id, ok := strings.Cut(unit, "@")
		if ok && n.running[id] != nil && slices.Contains(stoppingVerbs, args[0]) {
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
		m.nodes[role] = &node{role + "-" + name, n.port()}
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
	n.sh(m.root, "lacre key backup lacre --out media/a --out media/b; rm lacre/keys/*.pem lacre/ca/*.pem")
}

const passphrase = "what an officer types"

// found starts the network of the deployment guide, and a meter that keeps the founding trust bundle.
func (n *network) found(h history) {
	n.must(os.WriteFile(filepath.Join(n.dir, "passphrase"), []byte(passphrase), 0o600))
	n.machines = []*machine{n.newMachine("authority", replica, approval), n.newMachine("institute", replica, endorser),
		n.newMachine("operator", replica, endorser, gateway), n.newMachine("university", replica, endorser)}
	authority, shared := n.machines[0], filepath.Join(n.dir, "shared")
	n.sh(n.dir, "mkdir shared; lacre key new inspection.pem --public-out inspection.pub")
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
		n.sh(shared, `sed -i '1s/"record_version":%d/"record_version":%d/' network.draft`, state.RecordVersion,
			state.RecordVersion-1)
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
	n.sh(n.dir, "cp -r %s/founded network; cp -r network meter; lacre key new maker.pem", authority.dir())
	n.sh(n.dir, `lacre network wait operator/lacre; echo '{}' >report.json
		lacre approval draft --network network --notified-body inspection --manufacturer-key maker.pem \
			--test-report report.json --require 2 --of institute --of operator --of university --out approval.json
		lacre statement sign approval.json --key inspection.pem --key maker.pem --network network --submit \
			--digest $(lacre statement show approval.json --digest)
		lacre module install speed --network operator/lacre
		for meter in north south; do
			lacre meter keygen $meter --network meter; lacre meter register $meter --network meter --key inspection.pem
		done`)
	n.startMeter()
}

func (n *network) startMeter() {
	n.spawn("meter", "lacre meter simulate north --network meter --passes 100000 --every 700ms --timeout 1h")
}

func (n *network) receipts() []string {
	files, err := filepath.Glob(n.dir + "/meter/meters/*/outbox/receipts/*.receipt")
	n.must(err)
	return files
}

// awaitReceipts waits until the meter has further receipts.
func (n *network) awaitReceipts() {
	want := len(n.receipts()) + 2
	n.until("receipts arrive", func() error { return testwait.Want(len(n.receipts()) >= want, "fewer than %d", want) })
}

// settled checks that all nodes are ready, that new samples get receipts, that a machine's status agrees, and that the
// companions follow.
func (n *network) settled() {
	m := n.others()[0]
	n.sh(n.dir, "lacre network wait %s --timeout 3m", m.dir())
	n.setUpCompanions()
	earlier := n.receipts()
	n.awaitReceipts()
	yes := fmt.Sprintf("Yes: %d of %[1]d replicas are signing", len(n.machines))
	n.status(m, yes, func(answer string) bool { return strings.Contains(answer, yes) })
	fresh := slices.DeleteFunc(n.receipts(), func(path string) bool { return slices.Contains(earlier, path) })
	n.companionsFollow(fresh[0])
}

// status waits until the first line of a machine's status is as expected.
func (n *network) status(m *machine, want string, expected func(answer string) bool) {
	n.until(fmt.Sprintf("the status at the %s is %q", m.name, want), func() error {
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
	n.stop("meter", syscall.SIGKILL)
	m := n.others()[0]
	n.sh(n.dir, "lacre network learn --network %s; lacre audit --network %[1]s", m.dir())
	trusted, err := trustfile.Read(filepath.Join(m.dir(), "trust"))
	n.must(err)
	for _, path := range n.receipts() {
		if slices.Contains(n.dropped, path) {
			continue
		}
		text, err := os.ReadFile(path)
		n.must(err)
		if _, report := receipt.Verify(text, trusted); report.Verdict != receipt.Verified {
			n.t.Errorf("%s: %s, %s", path, report.Verdict, report.Conclusion)
		}
	}
	reasons, err := filepath.Glob(n.dir + "/meter/meters/*/outbox/refused/*.json")
	n.must(err)
	for _, path := range reasons {
		text, err := os.ReadFile(path)
		n.must(err)
		if isSignedAgain := strings.Contains(string(text), "was signed again"); !isSignedAgain || len(n.dropped) == 0 {
			n.t.Errorf("a sample was refused: %s", text)
		}
	}
}

// play runs a history with the programs in bin. After a failure it keeps all files and logs.
func play(t *testing.T, bin string, h history) {
	dir, err := os.MkdirTemp("", "lacre-history")
	if err != nil {
		t.Fatal(err)
	}
	n := &network{t: t, rng: rand.New(rand.NewPCG(h.seed, 0)), bin: bin, dir: dir, running: map[string]*process{}}
	n.journal, err = os.Create(filepath.Join(dir, "commands.log"))
	n.must(err)
	played := h
	played.steps = nil
	defer func() {
		for name := range n.running {
			n.stop(name, syscall.SIGKILL)
		}
		n.starter.Close()
		n.must(n.journal.Close())
		if t.Failed() {
			t.Logf("the logs are in %s\nrepeat with: make histories HISTORY='%s'", dir, played)
			return
		}
		n.must(os.RemoveAll(dir))
	}()
	n.found(h)
	n.settled()
	for _, s := range h.steps {
		played.steps = append(played.steps, s)
		_, err := fmt.Fprintf(n.journal, "\n== %s\n", s)
		n.must(err)
		procedures[s.kind].run(n, s.args)
		n.settled()
	}
	n.verify()
}
