//go:build unix && !linux

package supervisor

import "syscall"

// attributes cannot tie a child to this process on this platform, so a run that is killed leaves its processes
// running.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
