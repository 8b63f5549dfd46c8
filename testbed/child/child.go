// Package child starts processes that exit when this process exits, for any reason.
//
// Deprecated: the package only forwards to a private one, and remains for programs that already import it.
package child

import (
	"os/exec"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
)

// Starter starts processes. The zero value is ready, and safe for concurrent use.
type Starter struct{ starter supervisor.Starter }

// Start starts a command in a new process group, so that Ctrl-C reaches only this process.
func (s *Starter) Start(command *exec.Cmd) error { return s.starter.Start(command) }

// Close ends every process that still runs. Nothing may be started afterwards.
func (s *Starter) Close() { s.starter.Close() }

// Tail returns the last lines of a process's log, or the reason why it cannot be read.
func Tail(path string, lines int) string { return supervisor.Tail(path, lines) }
