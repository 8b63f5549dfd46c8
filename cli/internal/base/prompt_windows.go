package base

import "golang.org/x/sys/windows"

// disableEcho makes the console fd read whole lines without showing them.
func disableEcho(fd int) error {
	console := windows.Handle(fd)
	var mode uint32
	if err := windows.GetConsoleMode(console, &mode); err != nil {
		return err
	}
	mode &^= windows.ENABLE_ECHO_INPUT
	mode |= windows.ENABLE_LINE_INPUT      // the user can edit the line
	mode |= windows.ENABLE_PROCESSED_INPUT // Ctrl-C sends a signal, and Enter sends "\r\n"
	return windows.SetConsoleMode(console, mode)
}
