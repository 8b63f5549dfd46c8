//go:build aix || linux || solaris

package base

import "golang.org/x/sys/unix"

// These requests read and write a terminal's settings. Neither discards input that was typed ahead.
const (
	getTermios = unix.TCGETS
	setTermios = unix.TCSETS
)
