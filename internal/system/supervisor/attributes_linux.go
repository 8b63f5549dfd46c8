package supervisor

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// attributes makes the kernel kill a process when the thread that started it exits, which happens at the latest when
// this process exits, even by SIGKILL (PR_SET_PDEATHSIG of prctl(2)). Each process gets a separate process group, so
// that Ctrl-C reaches only the parent.
//
// It is called on the starting thread, from which the process inherits its scheduling settings. They match those in
// deploy/systemd (docs/adr/0019).
func attributes() *syscall.SysProcAttr {
	if now, err := unix.SchedGetAttr(0, 0); err == nil {
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_BATCH, Nice: now.Nice}, 0)
	}
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 5_000_000, 0, 0, 0) // nanoseconds
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
