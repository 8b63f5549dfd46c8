package agebench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
	"github.com/lacre-metrology/lacre/testbed/relay"
)

// networkDir is where commands look for a network if --network is not given.
const networkDir = ".lacre/dev"

// stage runs the nodes of a network and commands against them, each as a process.
type stage struct {
	Options
	dir      string // the commands' working directory
	network  *devnet.Network
	values   map[string]string // values of the variables in command lines
	starter  supervisor.Starter
	nodes    []func() error // functions that stop the nodes, in starting order
	relays   []net.Listener
	received atomic.Pointer[atomic.Int64] // bytes that the running command got from nodes
	cut      bool                         // the time limit stopped the last command
}

func newStage(o Options, dir string, network *devnet.Network) *stage {
	s := &stage{Options: o, dir: dir, network: network, values: make(map[string]string)}
	s.received.Store(new(atomic.Int64))
	return s
}

// findPrograms returns the absolute directory of the programs: dir, or that of this executable.
func findPrograms(dir string) (string, error) {
	if dir == "" {
		self, err := os.Executable()
		if err != nil {
			return "", err
		}
		dir = filepath.Dir(self)
	}
	names := []string{"lacre"}
	for _, role := range devnet.Roles() {
		names = append(names, devnet.Program(role))
	}
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return "", fmt.Errorf("%w: run \"make build\", or give the directory of all programs with --programs", err)
		}
	}
	return filepath.Abs(dir)
}

// countThrough rewrites a file so that the program that reads it reaches other nodes through relays. The relays count
// the bytes that those nodes send. The given node (own) is still reached directly.
func (s *stage) countThrough(path, own string, counter func() *atomic.Int64) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var replace []string
	for _, node := range s.network.Nodes {
		if node.ID == own {
			continue
		}
		listener, err := relay.Count(node.Address, counter)
		if err != nil {
			return err
		}
		s.relays = append(s.relays, listener)
		replace = append(replace, node.Address, listener.Addr().String())
	}
	text = []byte(strings.NewReplacer(replace...).Replace(string(text)))
	return os.WriteFile(path, text, 0o600) //nolint:gosec // a file of our own network.
}

// startCounted starts a node and returns the cost of its startup, until it is ready.
func (s *stage) startCounted(ctx context.Context, node devnet.Node) (Cost, error) {
	var received atomic.Int64
	counter := func() *atomic.Int64 { return &received }
	if err := s.countThrough(founding.ConfigPath(s.network.Dir, node.ID), node.ID, counter); err != nil {
		return Cost{}, err
	}
	begun := time.Now()
	ready, err := s.start(ctx, node)
	if err == nil {
		err = ready()
	}
	return Cost{Seconds: time.Since(begun).Seconds(), Bytes: received.Load()}, err
}

// start starts a node's process, and returns a function that waits until the node is ready.
func (s *stage) start(ctx context.Context, node devnet.Node) (ready func() error, err error) {
	log := filepath.Join(s.dir, node.ID+".log")
	program, config := filepath.Join(s.Programs, devnet.Program(node.Role)), founding.ConfigPath(s.network.Dir, node.ID)
	command := exec.Command(program, "-config", config) //nolint:gosec // the program to measure.
	running, ended := context.WithCancel(ctx)
	p, err := s.starter.Spawn(command, log, func(*os.ProcessState) { ended() })
	if err != nil {
		ended()
		return nil, err
	}
	s.nodes = append(s.nodes, func() error {
		p.Signal(syscall.SIGTERM)
		if err := p.Wait(); err != nil {
			return escape.LaidOut(fmt.Errorf("node %s: %w; its log ends with\n%s", node.ID, err, supervisor.Tail(log, 5)))
		}
		return nil
	})
	return func() error {
		// After a refused connection, gRPC backs off for longer than a node takes to start, so wait for the port
		// first.
		if err := p.AwaitPort(running, node.Address, 2*time.Millisecond); err != nil {
			return fmt.Errorf("node %s is not ready: %w", node.ID, err)
		}
		return s.network.WaitReady(running, node.ID)
	}, nil
}

// stop stops the running nodes, the replicas last.
func (s *stage) stop() error {
	var failures []error
	for _, stop := range slices.Backward(s.nodes) {
		failures = append(failures, stop())
	}
	s.nodes = nil
	return errors.Join(failures...)
}

func (s *stage) close() error {
	err := s.stop()
	for _, listener := range s.relays {
		listener.Close()
	}
	s.starter.Close()
	return err
}

// run runs a step's command with an empty cache.
func (s *stage) run(ctx context.Context, st step) Cost {
	if st.follows && s.cut {
		return Cost{Stopped: true}
	}
	cache, err := os.MkdirTemp(s.dir, "cache-")
	if err != nil {
		return Cost{Failure: err.Error()}
	}
	if s.Limit > 0 && !st.setup && !st.needed {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.Limit)
		defer cancel()
	}
	args := strings.Fields(os.Expand(st.line, func(name string) string { return s.values[name] }))
	program := filepath.Join(s.Programs, "lacre")
	command := exec.CommandContext(ctx, program, args...) //nolint:gosec // the program to measure.
	var stdout, stderr bytes.Buffer
	command.Dir, command.Stderr = s.dir, &stderr
	if st.into != "" {
		command.Stdout = &stdout
	}
	command.Env = append(os.Environ(), "HOME="+cache, "XDG_CACHE_HOME="+cache, "LACRE_STRICT=0")
	received, begun := new(atomic.Int64), time.Now()
	s.received.Store(received)
	if err = s.starter.Start(command); err == nil {
		err = command.Wait()
	}
	cost := Cost{Seconds: time.Since(begun).Seconds(), Bytes: received.Load()}
	switch {
	case err != nil && ctx.Err() != nil:
		cost.Stopped = true
	case err != nil && (st.exit == 0 || command.ProcessState.ExitCode() != st.exit):
		text := strings.TrimSpace(stderr.String())
		cost.Failure = fmt.Sprintf("%v: %s", err, text[max(0, len(text)-400):])
	}
	s.cut, s.values[st.into] = cost.Stopped, stdout.String()
	if words := strings.Fields(stdout.String()); st.word > 0 && st.word <= len(words) {
		s.values[st.into] = words[st.word-1]
	}
	return cost
}
