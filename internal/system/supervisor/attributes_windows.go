package supervisor

import "syscall"

// attributes returns the defaults. The commands that supervise processes refuse to run on Windows.
func attributes() *syscall.SysProcAttr { return nil }
