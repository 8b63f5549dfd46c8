package keysafe

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// The drill keys.sh repeats this with a tmpfs and a ramfs that pass every other check.
func TestRemoveRefusesCopiesInMemory(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	dir := organisation(t)
	medium, err := os.MkdirTemp("/dev/shm", "lacre-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(medium) })
	if _, err := Copy(dir, []string{medium}, passphrases, false); err != nil {
		t.Fatal(err)
	}

	_, err = Copy(dir, []string{medium}, passphrases, true)
	if !errors.Is(err, ErrUnsafe) || !strings.Contains(err.Error(), "is in memory") {
		t.Errorf("got %v, want a refusal of the copy in memory", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "keys", "county.pem")); err != nil {
		t.Error(err)
	}
}
