//go:build unix

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// TestEngineInNode runs the tests of engine_test.go, which need a JavaScript engine.
func TestEngineInNode(t *testing.T) {
	testtier.Integration(t)
	testshort.StartsProcesses(t)
	testneed.Packages(t, "nodejs")
	root, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	// Go's test cache tracks only the files that this process reads.
	for _, name := range []string{"engine.go", "engine_test.go"} {
		if _, err := os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
	}

	// A program for js has room for only a few kilobytes of environment.
	runner := filepath.Join(strings.TrimSpace(string(root)), "lib", "wasm", "wasm_exec_node.js")
	node, err := exec.LookPath("node")
	if err != nil {
		t.Fatal(err)
	}
	test := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-exec", "env -i "+node+" "+runner, ".")
	test.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm")
	if output, err := test.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, output)
	}
}
