// Package model holds the Promela model of certification, and checks the recorded steps of real replicas against it.
// All rules are in rules.pml, which SPIN executes; the Go code only numbers keys, configurations and blocks.
//
// Source: README.md in this folder; architecture, rules C1 to C3 and C6 to C8.
package model

import (
	"context"
	_ "embed" // for the Promela files
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed rules.pml
var rules string

const mainFile = "main.pml"

// CheckInstalled returns an error if a program that Replay needs is missing. SPIN runs gcc as its preprocessor.
func CheckInstalled() error {
	for _, program := range []string{"spin", "gcc"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("the model of certification needs Debian's package %s: %w", program, err)
		}
	}
	return nil
}

// write stores the rules and a program that includes them.
func write(dir, program string) error {
	return errors.Join(os.WriteFile(filepath.Join(dir, "rules.pml"), []byte(rules), 0o600),
		os.WriteFile(filepath.Join(dir, mainFile), []byte(program), 0o600)) //nolint:gosec // the name is constant.
}

// run runs a program in a directory and returns its output.
func run(ctx context.Context, dir, input, program string, args ...string) (string, error) {
	command := exec.CommandContext(ctx, program, args...) //nolint:gosec // SPIN, gcc and what they build.
	command.Dir, command.Stdin = dir, strings.NewReader(input)
	out, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s (the model needs Debian's spin, gcc and libc6-dev): %w\n%s", program, err, out)
	}
	return string(out), nil
}
