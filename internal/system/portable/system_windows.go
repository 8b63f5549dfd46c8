package portable

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"
)

// These are the errors that sockets return. Package syscall defines the Unix names too, but Windows never returns
// them.
const (
	ErrAddressInUse       = windows.WSAEADDRINUSE
	ErrConnectionRefused  = windows.WSAECONNREFUSED
	ErrConnectionReset    = windows.WSAECONNRESET
	ErrBrokenConnection   = windows.WSAECONNABORTED
	ErrHostUnreachable    = windows.WSAEHOSTUNREACH
	ErrNetworkUnreachable = windows.WSAENETUNREACH
	ErrTimedOut           = windows.WSAETIMEDOUT
)

// IsInvalidName reports whether err means that a name is too long or contains a reserved character.
func IsInvalidName(err error) bool {
	return errors.Is(err, windows.ERROR_INVALID_NAME) || errors.Is(err, windows.ERROR_FILENAME_EXCED_RANGE)
}

// IsDiskFull reports whether err means that a disk or a quota has no space left.
func IsDiskFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) ||
		errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED) || errors.Is(err, syscall.ENOSPC)
}

// SystemDir returns the Windows directory.
func SystemDir() string { return cmp.Or(os.Getenv("SystemRoot"), `C:\Windows`) }

// ShellCommand returns a command that runs line in cmd.exe.
func ShellCommand(ctx context.Context, line string) *exec.Cmd {
	shell := filepath.Join(SystemDir(), "System32", "cmd.exe")
	command := exec.CommandContext(ctx, shell) //nolint:gosec // a fixed program.
	// cmd.exe does not understand Go's quoting of arguments. With /s, it removes only the outer quotes.
	command.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	// By default, cmd.exe prefers a program in the current directory, which may be a shared inbox, to one in PATH.
	command.Env = append(os.Environ(), "NoDefaultCurrentDirectoryInExePath=1")
	return command
}
