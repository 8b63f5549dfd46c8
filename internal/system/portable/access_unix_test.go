//go:build unix

package portable

import (
	"os"
	"strings"
	"testing"
)

// share lets other users read a file.
func share(path string) error { return os.Chmod(path, 0o640) }

func TestTheRemedyCoversFileSystemsWithoutModes(t *testing.T) {
	file := create(t, 0o600)
	check(t, file.Chmod(0o777)) // as on a Windows drive
	info, err := file.Stat()
	check(t, err)
	err = CheckPrivate(file.Name(), info)
	for _, advice := range []string{"chmod 600", "WSL", "home directory"} {
		if err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("got %v, want an error with %q", err, advice)
		}
	}
}
