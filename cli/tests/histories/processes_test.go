package histories

// This file runs a history with real processes, sockets and time.

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
)

// processes is the platform of real processes.
type processes struct {
	t       *testing.T
	env     []string
	starter supervisor.Starter
}

func newProcesses(t *testing.T, bin, dir string) *processes {
	p := &processes{t: t, env: append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))}
	for name, value := range environment(dir) {
		p.env = append(p.env, name+"="+value)
	}
	t.Cleanup(p.starter.Close)
	return p
}

func shell(ctx context.Context, dir, text string) *exec.Cmd {
	c := exec.CommandContext(ctx, "bash", "-ec", text)
	c.Dir = dir
	c.WaitDelay = time.Second
	return c
}

// lacre kills an interrupted command at an early write, flush or rename, as a power cut would.
func (p *processes) lacre(ctx context.Context, dir, text string, o *officer, interruption int) error {
	if interruption > 0 {
		call := []string{"fsync", "write", "fdatasync", "renameat"}[interruption%4]
		text = fmt.Sprintf("strace -f -qq -o /dev/null -e trace=%s -e inject=%[1]s:signal=KILL:when=%d %s",
			call, 1+interruption/4%6, text)
	}
	c := shell(ctx, dir, text)
	c.Env = p.env
	c.Stdout = o
	c.Stderr = o
	keyboard, err := c.StdinPipe()
	if err != nil {
		return err
	}
	o.sitAt(keyboard)
	return c.Run()
}

type process struct {
	*supervisor.Process
	command *exec.Cmd
}

func (p process) exitCode() int { return p.command.ProcessState.ExitCode() }

func (p process) send(signal syscall.Signal) { p.Signal(signal) }

func (p *processes) spawn(program, config, log string) (service, error) {
	command := shell(context.Background(), filepath.Dir(log), fmt.Sprintf("exec %s --config %s >&2", program, config))
	command.Env = p.env
	started, err := p.starter.Spawn(command, log, nil)
	return process{started, command}, err
}

var portsTaken atomic.Int64

// ports returns ports below the ephemeral range.
func (p *processes) ports() int {
	for {
		first := 10000 + (os.Getpid()*400+4*int(portsTaken.Add(1)))%10000
		if p.isFree(first) && p.isFree(first+1) && p.isFree(first+2) {
			return first
		}
	}
}

func (p *processes) isFree(port int) bool {
	listener, err := new(net.ListenConfig).Listen(p.t.Context(), "tcp", fmt.Sprint("127.0.0.1:", port))
	return err == nil && listener.Close() == nil
}
