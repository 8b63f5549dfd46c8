package command

import (
	"errors"
	"os"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// TestMain keeps the commands under test out of the user's cache directory, and away from the user's network.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "lacre-cache-")
	if err == nil {
		err = errors.Join(os.Setenv("XDG_CACHE_HOME", dir),
			os.Unsetenv(base.NetworkVariable), os.Unsetenv(base.TrustVariable), os.Unsetenv(base.StrictVariable))
	}
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	m.Run()
}
