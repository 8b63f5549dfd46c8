//go:build unix

package safepath

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func linkedDir(t *testing.T) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	err = errors.Join(err, os.MkdirAll(dir+"/a/b", 0o700))
	for name, target := range map[string]string{
		"relative": "a/b", "absolute": dir + "/relative", "up": "relative/..", "loop": "loop", "dangling": "missing",
		"a/out": "..",
	} {
		err = errors.Join(err, os.Symlink(target, filepath.Join(dir, name)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestOwnLinksAreFollowed(t *testing.T) {
	dir := linkedDir(t)
	for _, name := range []string{"relative", "absolute", "up/b", "loop", "dangling", "a/out"} {
		path := filepath.Join(dir, name)
		want, wantErr := filepath.EvalSymlinks(path)
		if got, err := Resolve(path); got != want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
		root, err := MakeDir(path+"/new/dir", 0o700)
		if err == nil {
			err = root.Close()
		}
		if (err == nil) != (wantErr == nil) {
			t.Errorf("%s: got %v, want %v", name, err, wantErr)
		}
	}
}

func TestForeignAndLateLinksAreRefused(t *testing.T) {
	dir := linkedDir(t)
	previous := Owner
	t.Cleanup(func() { Owner = previous })
	Owner = func(info fs.FileInfo) (int, int) {
		if info.Name() == "relative" {
			return os.Geteuid() + 1, -1
		}
		return previous(info)
	}
	_, openErr := Open(dir + "/relative/file")
	for i, err := range []error{openErr, Check(dir + "/absolute/missing"), CheckTree(dir)} {
		if !errors.Is(err, errForeignLink) {
			t.Errorf("case %d: got %v", i, err)
		}
	}
	if _, err := openResolved(dir + "/a/out/a"); err == nil && os.Geteuid() == 0 {
		t.Error("a link that appeared after the check led out of its directory")
	}
}
