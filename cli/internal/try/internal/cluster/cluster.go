// Package cluster runs a development network with one process for each node, and lets other commands kill and start
// those processes.
//
//	DIR/processes/ID.log        the log of a node
//	DIR/processes/control.json  how to reach the supervising process
//	DIR/processes/LOCK          held by the supervising process
//
// Invariants:
//   - Every node is a child of the supervising process, also after a restart, and exits when that process exits.
//   - A node that has exited stays down until Start names it.
//   - Only the supervising process sends signals, and only to its children. No stored process id is ever used.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	// startTimeout bounds the start of nodes. It is generous, for busy machines.
	startTimeout = 3 * time.Minute
	// readyPatience is how long Start waits for restarted nodes to be ready. Without a quorum they may never be.
	readyPatience = 10 * time.Second
	// stopGrace is how long a node may take to stop before it is killed.
	stopGrace = 30 * time.Second
)

// Dir returns the directory with the logs of a network's processes.
func Dir(n *devnet.Network) string { return filepath.Join(n.Dir, health.DevProcessesDir) }

// Node describes the process of a node that was killed or started.
type Node struct {
	ID  string `json:"id"`
	PID int    `json:"pid"`
	Log string `json:"log"`
}

// A Supervisor runs the nodes of one network. It runs only once.
type Supervisor struct {
	Network *devnet.Network
	// Command returns a command that calls RunNode for a node.
	Command func(id string) *exec.Cmd
	// Exited is called when a node exits while the network is in use. Calls may be concurrent.
	Exited func(Node, *os.ProcessState)

	starter supervisor.Starter

	mu        sync.Mutex
	processes map[string]*process // the newest process of each node
	inUse     bool                // every node has been ready, and the shutdown has not begun
}

// ServeFor is like [devnet.Network.ServeFor], but the network keeps running when a node exits.
func (s *Supervisor) ServeFor(ctx context.Context, use func(context.Context) error) (err error) {
	lock, err := durable.LockDir(s.Network.Dir, "lacre dev")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Unlock()) }()

	s.processes = make(map[string]*process)
	defer s.starter.Close()
	err = s.startAll(ctx)
	if err == nil {
		err = s.withControl(ctx, use)
	}
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		err = nil
	}
	return errors.Join(err, s.stopAll())
}

// startAll starts every node, and waits until all are ready.
func (s *Supervisor) startAll(ctx context.Context) error {
	started, err := s.spawnAll(nil)
	if err != nil {
		return err
	}
	if err := s.awaitReady(ctx, started, startTimeout); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.inUse = true
	return firstFailure(started)
}

// start starts the named nodes, or all that are down if none is named.
func (s *Supervisor) start(ctx context.Context, ids []string) ([]Node, error) {
	started, err := s.spawnAll(ids)
	if err != nil {
		return nil, err
	}
	err = s.awaitReady(ctx, started, readyPatience)
	if err != nil && !errors.Is(err, errNotReady) {
		return nil, err
	}

	var nodes []Node
	for _, p := range started {
		nodes = append(nodes, p.node)
	}
	return nodes, nil
}

// spawnAll starts a process for each named node, or for each node that is down if none is named. It starts nothing
// if a name is wrong.
func (s *Supervisor) spawnAll(ids []string) ([]*process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if _, err := s.Network.Node(id); err != nil {
			return nil, err
		}
		if p := s.processes[id]; p.running() {
			return nil, fmt.Errorf("%s is already running, as process %d", id, p.node.PID)
		}
	}

	var started []*process
	for _, role := range devnet.Roles() {
		for _, node := range s.Network.ByRole(role) {
			if s.processes[node.ID].running() || len(ids) > 0 && !slices.Contains(ids, node.ID) {
				continue
			}
			p, err := s.spawn(node.ID)
			if err != nil {
				return nil, fmt.Errorf("start %s: %w", node.ID, err)
			}
			s.processes[node.ID] = p
			started = append(started, p)
		}
	}
	if len(started) == 0 {
		return nil, errors.New("every node is already running")
	}
	return started, nil
}

var errNotReady = errors.New("not every node is ready")

// awaitReady waits until the processes have opened their ports, and then until they are ready. It fails as soon as one
// of them exits. If they are running but not ready after the given time, the error is errNotReady.
func (s *Supervisor) awaitReady(ctx context.Context, started []*process, patience time.Duration) error {
	running, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var ids []string
	for _, p := range started {
		ids = append(ids, p.node.ID)
		go func() {
			select {
			case <-p.child.Done():
				cancel()
			case <-running.Done():
			}
		}()
	}

	// Until a process has its ports, a copy of the network could answer in its place.
	for _, p := range started {
		select {
		case <-p.opened:
		case <-running.Done():
			if err := firstFailure(started); err != nil {
				return err
			}
			return fmt.Errorf("%s has not started; see %s: %w", p.node.ID, p.node.Log, running.Err())
		}
	}

	patient, stop := context.WithTimeout(running, patience)
	defer stop()
	err := s.Network.WaitReady(patient, ids...)
	if failure := firstFailure(started); failure != nil {
		return failure
	}
	if err != nil {
		return fmt.Errorf("%w; the logs are in %s: %w", errNotReady, Dir(s.Network), err)
	}
	return nil
}

// firstFailure describes the first of the processes that has exited. It returns nil if all are running.
func firstFailure(started []*process) error {
	for _, p := range started {
		if !p.running() {
			return fmt.Errorf("%s could not start: %w", p.node.ID, p.failure())
		}
	}
	return nil
}

// kill sends SIGKILL to a node, or to the leader if id is Leader, and waits until the process has exited.
func (s *Supervisor) kill(ctx context.Context, id string) (_ Node, err error) {
	if id == Leader {
		if id, err = s.findLeader(ctx); err != nil {
			return Node{}, err
		}
	}
	if _, err := s.Network.Node(id); err != nil {
		return Node{}, err
	}
	p := s.process(id)
	if !p.running() {
		return Node{}, remedy.With(fmt.Errorf("%s is already down", id), `"lacre dev start" starts it`)
	}
	p.child.Signal(os.Kill)
	<-p.child.Done()
	return p.node, nil
}

// process returns the newest process of a node, or nil.
func (s *Supervisor) process(id string) *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.processes[id]
}

// reportExit calls s.Exited, unless the network is starting or stopping.
func (s *Supervisor) reportExit(node Node, state *os.ProcessState) {
	s.mu.Lock()
	inUse := s.inUse
	s.mu.Unlock()
	if inUse {
		s.Exited(node, state)
	}
}

// stopAll stops the running nodes, replicas last. No node may be started during or after the call.
func (s *Supervisor) stopAll() error {
	s.mu.Lock()
	wasInUse := s.inUse
	s.inUse = false
	s.mu.Unlock()

	var failures []error
	for _, role := range slices.Backward(devnet.Roles()) {
		var stopping []*process
		for _, node := range s.Network.ByRole(role) {
			if p := s.process(node.ID); p.running() {
				_ = p.lifeline.Close() // already closed if the process has just exited
				stopping = append(stopping, p)
			}
		}
		for _, p := range stopping {
			p.child.Await(stopGrace)
			if p.child.Wait() != nil && wasInUse { // after a failed start, the first failure is the cause
				failures = append(failures, fmt.Errorf("%s did not stop cleanly: %w", p.node.ID, p.failure()))
			}
		}
	}
	return errors.Join(failures...)
}
