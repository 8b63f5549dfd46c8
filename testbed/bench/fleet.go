package bench

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// stopGrace is how long a process may take to end after SIGTERM.
const stopGrace = 30 * time.Second

// process is one node.
type process struct {
	*supervisor.Process
	node    devnet.Node
	program string
	asked   atomic.Bool // this run stopped it deliberately
}

// fleet is the processes of a network, in the order of starting.
type fleet struct {
	network     *devnet.Network
	processes   []*process
	starter     supervisor.Starter
	fail        func(error) // called when a process exits unexpectedly
	endorserCPU float64     // quota of each endorser, in cores; 0 means none
	cgroups     []cgroup
}

// findProgram looks beside this executable, then on the PATH.
func findProgram(name string) (string, error) {
	if self, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(self), name)
		if info, err := os.Stat(beside); err == nil && info.Mode()&0o111 != 0 {
			return beside, nil
		}
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "",
			fmt.Errorf("the program %s is neither beside this executable nor on the PATH: run \"make build\"", name)
	}
	return path, nil
}

// startFleet starts every node of the network. The caller stops the fleet, even after an error.
func startFleet(network *devnet.Network, endorserCPU float64, fail func(error)) (*fleet, error) {
	f := &fleet{network: network, fail: fail, endorserCPU: endorserCPU}
	for _, role := range devnet.Roles() {
		for _, node := range network.ByRole(role) {
			if _, err := f.start(node); err != nil {
				return f, fmt.Errorf("node %s: %w", node.ID, err)
			}
		}
	}
	return f, nil
}

// start starts the process of a node that is not running.
func (f *fleet) start(node devnet.Node) (*process, error) {
	program, err := findProgram(devnet.Program(node.Role))
	if err != nil {
		return nil, err
	}
	return f.spawn(program, node)
}

func (f *fleet) spawn(program string, node devnet.Node) (_ *process, err error) {
	p := &process{node: node, program: filepath.Base(program)}
	log := filepath.Join(f.network.Dir, "logs", node.ID+".log")
	config := founding.ConfigPath(f.network.Dir, node.ID)
	// Do not use CommandContext, because the stop method stops the processes in order.
	command := exec.Command(program, "-config", config) //nolint:gosec // our own program.
	if f.endorserCPU > 0 && node.Role == recordv1.Role_ROLE_ENDORSER {
		group, err := newCgroup(cgroupRoot, f.endorserCPU)
		if err != nil {
			return nil, err
		}
		f.cgroups = append(f.cgroups, group)
		command = group.command(command.Args)
	}
	p.Process, err = f.starter.Spawn(command, log, func(state *os.ProcessState) {
		if !p.asked.Load() {
			f.fail(escape.LaidOut(fmt.Errorf("node %s (%s) ended unexpectedly (%v); its log ends with\n%s", node.ID,
				p.program, state, supervisor.Tail(log, 5))))
		}
	})
	if err == nil {
		f.processes = append(f.processes, p)
	}
	return p, err
}

// live returns the running processes.
func (f *fleet) live() []*process {
	return slices.DeleteFunc(slices.Clone(f.processes), func(p *process) bool { return !p.Running() })
}

// signal sends a signal that is meant to end a node's process, and returns that process.
func (f *fleet) signal(id string, s os.Signal) (*process, error) {
	p, err := f.process(id)
	if err == nil {
		p.asked.Store(true)
		p.Signal(s)
	}
	return p, err
}

// process returns the running process of a node.
func (f *fleet) process(id string) (*process, error) {
	for _, p := range f.live() {
		if p.node.ID == id {
			return p, nil
		}
	}
	return nil, fmt.Errorf("no process of node %q", id)
}

// stop stops all processes in reverse order of starting, and waits for them.
func (f *fleet) stop() error {
	var failures []error
	for _, role := range slices.Backward(devnet.Roles()) {
		failures = append(failures, f.end(role))
	}
	f.starter.Close()
	for _, group := range f.cgroups {
		failures = append(failures, group.remove())
	}
	return errors.Join(failures...)
}

// end stops the processes of a role and waits for them. It stops them together, because the last replica alone would
// have no quorum to shut down with.
func (f *fleet) end(role recordv1.Role) error {
	var stopping []*process
	for _, p := range f.live() {
		if p.node.Role == role {
			p.asked.Store(true)
			p.Signal(syscall.SIGTERM)
			stopping = append(stopping, p)
		}
	}
	var failures []error
	for _, p := range stopping {
		failures = append(failures, p.await())
	}
	return errors.Join(failures...)
}

// await waits for a process that was signalled to stop, and kills it after the grace period.
func (p *process) await() error {
	if p.Await(stopGrace) {
		return nil
	}
	return fmt.Errorf("node %s did not end within %s of SIGTERM and was killed", p.node.ID, stopGrace)
}
