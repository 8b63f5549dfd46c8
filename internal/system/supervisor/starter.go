// Package supervisor starts, watches and stops processes. They exit when this process exits, for any reason.
//
// Source: prctl(2), PR_SET_PDEATHSIG. The kernel ties such a process to the thread that started it, and Go's runtime
// may end any thread. All processes are therefore started from one thread that lives as long as the Starter.
package supervisor

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
)

// Starter starts processes. The zero value is ready, and safe for concurrent use.
type Starter struct {
	once  sync.Once
	calls chan func() // to the thread that starts processes
}

// Start starts a command in a new process group, so that Ctrl-C reaches only this process.
func (s *Starter) Start(command *exec.Cmd) (err error) {
	s.once.Do(func() {
		s.calls = make(chan func())
		go func() {
			runtime.LockOSThread() // and never unlocked: the thread ends with this function
			for call := range s.calls {
				call()
			}
		}()
	})
	done := make(chan struct{})
	s.calls <- func() {
		defer close(done)
		command.SysProcAttr = attributes()
		err = command.Start()
	}
	<-done
	return err
}

// Close ends the thread, and with it every process that still runs. Nothing may be
// started afterwards.
func (s *Starter) Close() {
	if s.calls != nil {
		close(s.calls)
	}
}

// Tail returns the last lines of a process's log, or the reason why it cannot be read.
func Tail(path string, lines int) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
