// Package safepathtest gives symbolic links to another user in tests.
//
// Invariant: root changes the real owner. For other users, only package safepath sees the change.
package safepathtest

import (
	"io/fs"
	"os"
	"testing"

	"github.com/lacre-metrology/lacre/internal/system/safepath"
)

// SetOwner gives a link to a user. The test must not be parallel.
func SetOwner(t *testing.T, link string, uid int) {
	t.Helper()
	if os.Lchown(link, uid, -1) == nil {
		return
	}
	given, err := os.Lstat(link)
	if err != nil {
		t.Fatal(err)
	}
	previous := safepath.Owner
	t.Cleanup(func() { safepath.Owner = previous })
	safepath.Owner = func(info fs.FileInfo) (int, int) {
		if os.SameFile(info, given) {
			return uid, -1
		}
		return previous(info)
	}
}
