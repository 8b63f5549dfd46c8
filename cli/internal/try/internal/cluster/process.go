package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// RunNode is the main function of a node's process. It writes a line to stdout once the node has opened its data and
// ports. It stops when ctx or stdin ends. The supervisor holds the other end of stdin, so the node also stops
// with it on systems that cannot tie a child to its parent.
func RunNode(ctx context.Context, n *devnet.Network, id string, stdin io.Reader, stdout io.Writer,
	log *slog.Logger) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, stdin) // an error ends the input too
		stop()
	}()
	err := n.RunNode(ctx, id, log, func() {
		_, _ = io.WriteString(stdout, "opened\n") // if the supervisor has gone, stdin has ended
	})
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// process is the supervisor's side of one call of RunNode.
type process struct {
	node     Node
	child    *supervisor.Process
	lifeline io.Closer     // the child's stdin
	opened   chan struct{} // closed when the child has opened its data and ports
	logStart int64         // the size of the log before the child began to write
}

// spawn starts a process for a node.
func (s *Supervisor) spawn(id string) (*process, error) {
	log := filepath.Join(Dir(s.Network), id+".log")
	p := &process{opened: make(chan struct{})}
	if info, err := os.Stat(log); err == nil {
		p.logStart = info.Size()
	}

	command := s.Command(id)
	command.Stdout = onWrite(sync.OnceFunc(func() { close(p.opened) }))
	var err error
	if p.lifeline, err = command.StdinPipe(); err != nil {
		return nil, err
	}
	p.child, err = s.starter.Spawn(command, log, func(state *os.ProcessState) {
		s.reportExit(Node{ID: id, PID: state.Pid(), Log: log}, state)
	})
	if err != nil {
		return nil, err
	}
	p.node = Node{ID: id, PID: p.child.PID(), Log: log}
	return p, nil
}

// onWrite is a writer that discards its input and calls the function.
type onWrite func()

func (f onWrite) Write(b []byte) (int, error) {
	f()
	return len(b), nil
}

// running reports whether p is a process that has not exited. p may be nil.
func (p *process) running() bool { return p != nil && p.child.Running() }

// failure describes how a process has exited, with the last lines that it logged.
func (p *process) failure() error {
	const shownLines = 4
	exit := cmp.Or(p.child.Wait(), errors.New("it was told to stop"))
	text, err := os.ReadFile(p.node.Log)
	if err != nil || int64(len(text)) <= p.logStart {
		return exit
	}
	lines := strings.Split(strings.TrimSpace(string(text[p.logStart:])), "\n")
	lines = lines[max(0, len(lines)-shownLines):]
	return escape.LaidOut(fmt.Errorf("%w; its log %s ends with:\n  %s", exit, escape.Line(p.node.Log),
		strings.Join(lines, "\n  ")))
}
