package supervisor

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// Process is a process that Spawn started. It is safe for concurrent use.
type Process struct {
	command *exec.Cmd
	done    chan struct{} // closed when it has exited
	err     error         // the result of command.Wait; written before done is closed
}

// Spawn starts a command, and waits for it in the background. It appends the standard error to a log file, unless
// command.Stderr is set. If ended is not nil, it is called once when the process has exited, and returns before the
// methods of Process report the exit.
func (s *Starter) Spawn(command *exec.Cmd, log string, ended func(*os.ProcessState)) (*Process, error) {
	if err := os.MkdirAll(filepath.Dir(log), 0o700); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // the process has its own descriptor.
	if command.Stderr == nil {
		command.Stderr = file
	}
	if err := s.Start(command); err != nil {
		return nil, err
	}
	p := &Process{command: command, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.err = command.Wait()
		if ended != nil {
			ended(command.ProcessState)
		}
	}()
	return p, nil
}

// PID returns the id of the process.
func (p *Process) PID() int { return p.command.Process.Pid }

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends a signal. It does nothing if the process has exited, which can happen at any time.
func (p *Process) Signal(s os.Signal) { _ = p.command.Process.Signal(s) }

// Wait waits until the process has exited. It returns an error unless the exit code is 0.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Await waits for a process that was signalled to stop. After the grace period, it kills the process and returns
// false.
func (p *Process) Await(grace time.Duration) bool {
	if p.exitsWithin(grace) {
		return true
	}
	p.Signal(os.Kill)
	<-p.done
	return false
}

// AwaitPort probes an address at an interval until it accepts connections. It fails if ctx ends or the process exits.
func (p *Process) AwaitPort(ctx context.Context, address string, interval time.Duration) error {
	for ctx.Err() == nil {
		if connection, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
			return connection.Close()
		}
		if p.exitsWithin(interval) {
			return fmt.Errorf("the process has ended (%v)", p.command.ProcessState)
		}
	}
	return context.Cause(ctx)
}

func (p *Process) exitsWithin(d time.Duration) bool {
	select {
	case <-p.done:
		return true
	case <-time.After(d):
		return false
	}
}
