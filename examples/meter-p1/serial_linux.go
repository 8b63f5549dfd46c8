package main

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// openSerial opens a device in raw mode at 115200 baud, 8N1, and discards the input that was received before.
func openSerial(path string) (*os.File, error) {
	device, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOCTTY|unix.O_NONBLOCK, 0) // does not wait for a carrier
	if err != nil {
		return nil, err
	}
	mode := unix.Termios{Cflag: unix.B115200 | unix.CS8 | unix.CREAD | unix.CLOCAL}
	mode.Cc[unix.VMIN] = 1
	if err := unix.IoctlSetTermios(int(device.Fd()), unix.TCSETSF, &mode); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot configure %s as a serial device: %w", path, err), device.Close())
	}
	return device, nil
}
