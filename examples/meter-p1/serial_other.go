//go:build !linux

package main

import (
	"fmt"
	"os"
)

func openSerial(path string) (*os.File, error) {
	return nil, fmt.Errorf("%s: serial devices are supported only on Linux; send the telegrams through a pipe", path)
}
