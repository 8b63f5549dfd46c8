//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package base

import "golang.org/x/sys/unix"

// These requests read and write a terminal's settings. Neither discards input that was typed ahead.
const (
	getTermios = unix.TIOCGETA
	setTermios = unix.TIOCSETA
)
