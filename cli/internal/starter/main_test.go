package starter_test

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/cli/internal/command"
)

// TestMain puts lacre on the PATH, because build.sh runs it.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"lacre": func() {
			os.Exit(command.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) //nolint:forbidigo // a process's main.
		},
	})
}
