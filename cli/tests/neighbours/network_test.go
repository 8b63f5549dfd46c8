package neighbours

// This file runs a development network and its meters in one synctest bubble.

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/command"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/node/runcost"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	cores     = 2                      // of each endorser
	linkDelay = time.Millisecond       // in each direction
	usualCost = 500 * time.Microsecond // of a run of the module
)

// simulatedStart is later than the real time, because a meter's uptime follows the simulated clock only then.
var simulatedStart = time.Date(2200, time.June, 1, 0, 0, 0, 0, time.UTC)

// A network is a running development network, whose meters all use the speed module.
type network struct {
	t       *testing.T
	dev     *devnet.Network
	logPath string
	log     *slog.Logger
	stop    func() error

	mu   sync.Mutex
	cost runcost.Func
	runs map[string]int // by meter, on all endorsers
}

// simulate runs test on a new network that has registered the given meters.
func simulate(t *testing.T, meters []string, test func(*testing.T, *network)) {
	testshort.Slow(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	routes := func(string, netip.AddrPort) socketstest.Link { return socketstest.Link{Delay: linkDelay} }

	socketstest.SimulateLoopback(t, routes, func(t *testing.T) {
		n := &network{t: t, logPath: filepath.Join(t.TempDir(), "log"), runs: map[string]int{}}
		n.wait(time.Until(simulatedStart))
		n.setCost(func(string, string, uint64) time.Duration { return usualCost })
		logFile, err := os.Create(n.logPath)
		n.must(err)
		t.Cleanup(func() { n.must(logFile.Close()) })
		n.log = slog.New(slog.NewTextHandler(logFile, &slog.HandlerOptions{Level: slog.LevelWarn}))

		n.dev, err = devnet.Create(t.TempDir(), devnet.DefaultShape(), time.Now())
		n.must(err)
		n.start()
		t.Cleanup(func() { n.must(n.stop()) })
		n.register(meters)
		config, err := n.dev.LoadMeter(meters[0])
		n.must(err)
		t.Cleanup(runcost.Attach(config.NetworkID, n.countRun))

		test(t, n)
		if t.Failed() {
			t.Logf("the nodes' warnings:\n%.8000s", n.warnings())
		}
	})
}

func (n *network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *network) wait(d time.Duration) { n.must(sleep.For(n.t.Context(), d)) }

func (n *network) start() {
	var err error
	n.stop, err = n.dev.Start(context.WithoutCancel(n.t.Context()), n.log)
	n.must(err)
}

// pause stops all nodes for the given time.
func (n *network) pause(d time.Duration) {
	n.must(n.stop())
	n.wait(d)
	n.start()
}

func (n *network) register(meters []string) {
	n.must(n.dev.Prepare(n.t.Context()))
	connection, err := n.dev.Dial(devnet.Approval, nil)
	n.must(err)
	client := approvalv1.NewApprovalServiceClient(connection)
	for _, id := range meters {
		n.must(n.dev.AddMeter(n.t.Context(), client, id, statement.Ed25519))
	}
	n.must(connection.Close())
	n.wait(time.Second) // until the gateway has seen the last registration
}

// setCost sets the duration of the runs that begin from now on.
func (n *network) setCost(cost runcost.Func) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cost = cost
}

// makeCostly gives each run on a sample of one meter the given duration.
func (n *network) makeCostly(id string, cost time.Duration) {
	n.setCost(func(_, meter string, _ uint64) time.Duration {
		if meter == id {
			return cost
		}
		return usualCost
	})
}

func (n *network) countRun(node, meter string, counter uint64) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.runs[meter]++
	return n.cost(node, meter, counter)
}

// runsOf returns how many runs on a meter's samples have begun.
func (n *network) runsOf(meter string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.runs[meter]
}

// warnings returns what the nodes have logged at the level of a warning or above.
func (n *network) warnings() string {
	text, err := os.ReadFile(n.logPath)
	n.must(err)
	return string(text)
}

// status returns the output of `lacre status`.
func (n *network) status() string {
	var output bytes.Buffer
	noInput := io.NopCloser(strings.NewReader(""))
	command.Run(n.t.Context(), []string{"status", "--network", n.dev.Dir}, noInput, &output, &output)
	return output.String()
}
