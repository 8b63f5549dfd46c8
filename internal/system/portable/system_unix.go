//go:build unix

package portable

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
)

// These are the errors that sockets return.
const (
	ErrAddressInUse       = syscall.EADDRINUSE
	ErrConnectionRefused  = syscall.ECONNREFUSED
	ErrConnectionReset    = syscall.ECONNRESET
	ErrBrokenConnection   = syscall.EPIPE
	ErrHostUnreachable    = syscall.EHOSTUNREACH
	ErrNetworkUnreachable = syscall.ENETUNREACH
	ErrTimedOut           = syscall.ETIMEDOUT
)

// IsInvalidName reports whether err means that no file can have the name that was given.
func IsInvalidName(err error) bool { return errors.Is(err, syscall.ENAMETOOLONG) }

// IsDiskFull reports whether err means that a disk or a quota has no space left.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// SystemDir returns a directory on the file system that contains the operating system.
func SystemDir() string { return "/" }

// ShellCommand returns a command that runs line in the system's shell.
func ShellCommand(ctx context.Context, line string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line) //nolint:gosec // the user's own command line.
}
