// Package metertest tests the C meter's position and its decoders. It builds them with gcc and its sanitisers.
package metertest

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
)

const maxCounter = 1 << 62

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// build links the library with further sources, and returns the program.
func build(t testing.TB, args ...string) string {
	t.Helper()
	testneed.Packages(t, "gcc", "libc6-dev")
	for _, pattern := range []string{"../*.[ch]", "../../firmware-m0/clock.[ch]", "testdata/*.c"} {
		for _, source := range must(filepath.Glob(pattern)) {
			must(os.Stat(source)) // makes the test cache depend on the file
		}
	}
	program := filepath.Join(t.TempDir(), "program")
	//nolint:misspell // a compiler flag
	args = append([]string{"-std=c11", "-Wall", "-Wextra", "-Werror", "-fsanitize=address,undefined",
		"-fno-sanitize-recover=all", "-I..", "-o", program, "../lacre_meter.c", "../sha256.c"}, args...)
	if out, err := exec.Command("gcc", args...).CombinedOutput(); err != nil {
		t.Fatalf("gcc: %v\n%s", err, out)
	}
	return program
}

// run runs a program, which may end with exit code 0 or 1.
func run(t testing.TB, program string, input []string, args ...string) (lines []string, log string) {
	t.Helper()
	var stderr strings.Builder
	command := exec.Command(program, args...)
	command.Env = append(os.Environ(), "ASAN_OPTIONS=detect_leaks=0:exitcode=99", "UBSAN_OPTIONS=exitcode=99")
	command.Stdin = strings.NewReader(strings.Join(input, "\n") + "\n")
	command.Stderr = &stderr
	out, err := command.Output()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 1) {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), stderr.String()
}

func checked(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	return fmt.Sprintf("%s %08x", text, crc32.ChecksumIEEE([]byte(text)))
}
