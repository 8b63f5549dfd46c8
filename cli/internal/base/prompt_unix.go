//go:build unix

package base

import "golang.org/x/sys/unix"

// disableEcho makes the terminal fd read whole lines without showing them.
func disableEcho(fd int) error {
	settings, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return err
	}
	settings.Lflag &^= unix.ECHO
	settings.Lflag |= unix.ICANON // the user can edit the line
	settings.Lflag |= unix.ISIG   // Ctrl-C sends a signal
	settings.Iflag |= unix.ICRNL  // Enter sends a newline
	return unix.IoctlSetTermios(fd, setTermios, settings)
}
