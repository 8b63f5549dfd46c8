package command

import (
	"os"
	"testing"
)

// TestMain keeps the commands under test out of the user's cache directory.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "lacre-cache-")
	if err == nil {
		err = os.Setenv("XDG_CACHE_HOME", dir)
	}
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	m.Run()
}
