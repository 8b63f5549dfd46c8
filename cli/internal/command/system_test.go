package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

func TestOtherSystemsRefuseOnlyCommandsForNodes(t *testing.T) {
	root := newRoot(&base.App{})
	check := func(path, goos string) error {
		c, _, err := root.Find(strings.Fields(path)[1:])
		if err != nil || c.CommandPath() != path {
			t.Fatalf("there is no command %q: %v", path, err)
		}
		return checkSystem(c, goos)
	}
	for _, path := range slices.Concat(unixOnly, linuxOnly) {
		if err := check(path, "windows"); err == nil || !strings.Contains(err.Error(), "WSL") {
			t.Errorf("%s on Windows: got %v, want an error that names WSL", path, err)
		}
		if err := check(path, "darwin"); (err != nil) != slices.Contains(linuxOnly, path) {
			t.Errorf("%s on macOS: got %v, want an error only if it needs Linux", path, err)
		}
		if err := check(path, "linux"); err != nil {
			t.Errorf("on Linux: %v", err)
		}
	}
	for _, path := range []string{"lacre receipt verify", "lacre statement sign", "lacre office", "lacre bench table"} {
		if err := check(path, "windows"); err != nil {
			t.Error(err)
		}
	}
}
