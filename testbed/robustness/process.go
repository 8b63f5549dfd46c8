package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// stopGrace is how long a process may take to stop.
const stopGrace = 20 * time.Second

// restartDelay imitates a service manager's pause before it restarts a service.
const restartDelay = time.Second

// process is the process of a node. It is safe for concurrent use.
type process struct {
	node    devnet.Node
	network *network
	log     *logPipe // nil if it writes directly to its log file

	mu      sync.Mutex
	env     []string            // additional environment for the next start
	current *supervisor.Process // nil unless it is running
	asked   bool                // the suite killed it or told it to exit
	frail   bool                // a disk fault was injected since its start, so exit codes 1 and 3 are expected
	failed  int                 // how often it exited that way
	hangs   bool                // a lasting fault may keep a write from finishing, so it may exit under rule R3
	// A kill failpoint was set since its start, so death by a signal is expected at any time.
	struck bool
	held   bool // it exited with DATA_LOSS and must not be restarted
	// Its stored data was altered, or a liar sent it different entries, so DATA_LOSS is expected.
	unsound bool
	absent  bool   // it has not joined the network yet
	lost    bool   // its machine is gone: only startAgain restarts it
	leaving bool   // it is being removed: it may exit with code 6, and then stays stopped
	retired int    // how often it exited with code 6
	exits   []exit // unexpected exits
}

// exit is an unexpected exit of a process.
type exit struct {
	Node string    `json:"node"`
	Code int       `json:"code"` // -1 for a signal
	At   time.Time `json:"at"`
	Log  string    `json:"log"` // the last lines
}

func (p *process) running() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.current != nil
}

func (p *process) start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held || p.absent || p.lost || p.retired > 0 {
		return nil
	}
	return p.launch()
}

// startAgain starts a retired process, to check that it exits again.
func (p *process) startAgain() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.launch()
}

// begin starts a process that was absent.
func (p *process) begin() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.absent = false
	return p.launch()
}

// doom starts an absent process with a failpoint that kills it.
func (p *process) doom(fault string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.env = []string{fault}
	err := p.launch()
	p.env, p.struck = nil, true
	return err
}

// setEnv sets the additional environment for later starts.
func (p *process) setEnv(env ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.env = env
}

// mayHang allows the process to exit under rule R3 from now on. It is then restarted.
func (p *process) mayHang() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hangs = true
}

// failures returns how often the process was restarted after an expected failure.
func (p *process) failures() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed
}

// renew resets the process's state for the next seed.
func (p *process) renew(absent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = false
	p.unsound = false
	p.absent = absent
	p.lost = false
	p.leaving = false
	p.retired = 0
}

// leave marks the process as being removed from the network.
func (p *process) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaving = true
}

// lose kills the process and keeps it stopped until the network has continued without it.
func (p *process) lose() {
	p.kill()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lost, p.leaving = true, true
}

func (p *process) retirements() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.retired
}

// mislead marks the process as expected to fail with DATA_LOSS.
func (p *process) mislead() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unsound = true
}

func (p *process) isUnsound() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unsound
}

func (p *process) isHeld() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held
}

func (p *process) isLost() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lost
}

// gone reports whether the process is not a member of the network, or is about to leave it.
func (p *process) gone() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held || p.absent || p.leaving
}

// here reports whether the process has been part of the network in this seed.
func (p *process) here() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.absent
}

// launch starts the process unless it is running. The caller holds mu.
func (p *process) launch() (err error) {
	if p.current != nil {
		return nil
	}
	n := p.network
	program, config := filepath.Join(n.bin, devnet.Program(p.node.Role)), founding.ConfigPath(n.Dir, p.node.ID)
	command := exec.Command(program, "-config", config) //nolint:gosec // our own program.
	command.Env = append(append(os.Environ(), "LACRE_FAULT_SOCKET="+p.socket(), "LACRE_STEPS="+n.stepsPath()), p.env...)
	if p.log != nil {
		command.Stderr = p.log.writer
	}
	if p.current, err = n.starter.Spawn(command, n.logPath(p.node.ID), p.exited); err != nil {
		return fmt.Errorf("start %s: %w", p.node.ID, err)
	}
	p.asked = false
	p.frail = false
	p.struck = false
	go p.awaitReach(p.current)
	return nil
}

// exited records how the process exited.
func (p *process) exited(state *os.ProcessState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current = nil
	p.network.outages.begin(p, p.node.ID)
	code, log := state.ExitCode(), p.network.logPath(p.node.ID)
	switch {
	case code == exitLoss:
		p.held = true // never restarted automatically: docs/reference/ports.md
		p.exits = append(p.exits, exit{Node: p.node.ID, Code: code, At: time.Now(), Log: supervisor.Tail(log, 12)})
	case code == exitRetired && p.leaving:
		p.retired++
	case p.asked || p.struck && code < 0:
	case p.frail && (code == exitFailed || code == exitHung), p.hangs && code == exitHung:
		p.failed++
		// Restart it as a service manager would. A failed start shows up when the node is needed.
		time.AfterFunc(restartDelay, func() { _ = p.start() })
	default:
		p.exits = append(p.exits, exit{Node: p.node.ID, Code: code, At: time.Now(), Log: supervisor.Tail(log, 12)})
	}
}

// Exit codes of the services (docs/reference/ports.md) that the suite handles.
const (
	exitFailed  = 1
	exitHung    = 3
	exitLoss    = 4
	exitRetired = 6
)

// socket returns the path of the socket on which a replica accepts fault commands (services/ledger/internal/fault).
func (p *process) socket() string { return filepath.Join(p.network.live(), p.node.ID+".sock") }

// tell sends a fault command to the process. It is not an error if the process is stopped or still starting. It is an
// error if the process rejects the command.
func (p *process) tell(command string) error {
	if answer, err := p.send(command); err == nil && answer != "ok\n" {
		return fmt.Errorf("%s answers %q to the command %q", p.node.ID, answer, command)
	}
	return nil // it may not run, or may have been killed or paused
}

// ask sends a command that returns a number. It is an error if the process does not answer.
func (p *process) ask(command string) (n int, err error) {
	answer, err := p.send(command)
	if err == nil {
		_, err = fmt.Sscan(answer, &n)
	}
	return n, err
}

// send writes a command to the fault socket, and returns the line of the answer.
func (p *process) send(command string) (string, error) {
	connection, err := net.DialTimeout("unix", p.socket(), time.Second) //nolint:noctx // bounded by its time-out.
	if err != nil {
		return "", err
	}
	defer connection.Close()
	if err := connection.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return "", err
	}
	if _, err := fmt.Fprintln(connection, command); err != nil {
		return "", err
	}
	return bufio.NewReader(connection).ReadString('\n')
}

// expect sets which exits are expected from now on. The flag for disk faults (frail) stays set until the next start,
// because a disk fault takes effect whenever the process reaches that step, whatever other faults were injected since.
func (p *process) expect(asked, frail bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked = asked
	p.frail = p.frail || frail
	p.struck = p.struck || asked
}

// kill kills the process, as a power cut would.
func (p *process) kill() {
	p.mu.Lock()
	running := p.current
	if running != nil {
		p.asked, p.frail = true, false
	}
	p.mu.Unlock()
	if running != nil {
		running.Signal(os.Kill)
		<-running.Done()
	}
}

func (p *process) signal(s syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != nil {
		p.current.Signal(s)
	}
}

func (p *process) terminate() {
	p.mu.Lock()
	p.asked = true
	p.mu.Unlock()
	p.signal(syscall.SIGCONT)
	p.signal(syscall.SIGTERM)
}

// await waits for a process that was told to stop. After stopGrace it kills the process and returns an error.
func (p *process) await() error {
	p.mu.Lock()
	running := p.current
	p.mu.Unlock()
	if running == nil || running.Await(stopGrace) {
		return nil
	}
	return fmt.Errorf("%s did not stop within %s of SIGTERM", p.node.ID, stopGrace)
}

// unexpected returns the unexpected exits so far, and clears them.
func (p *process) unexpected() []exit {
	p.mu.Lock()
	defer p.mu.Unlock()
	exits := p.exits
	p.exits = nil
	return exits
}
