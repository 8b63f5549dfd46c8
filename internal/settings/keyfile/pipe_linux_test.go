package keyfile

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
)

// pipe returns a path like that of a shell's <(...), with the given mode.
func pipe(t *testing.T, content []byte, mode os.FileMode) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	defer w.Close()
	must(w.Write(content))
	must(0, w.Chmod(mode))
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

func TestAPipeCanBeReadAgain(t *testing.T) {
	paths := map[string]string{"one": pipe(t, []byte("one"), 0o600), "two": pipe(t, []byte("two"), 0o600)}
	for range 2 {
		for want, path := range paths {
			if got, err := must(Read(path, MaxKeyBytes)).Secret(); err != nil || string(got) != want {
				t.Errorf("got %q and %v, want %q", got, err, want)
			}
		}
	}
}

func TestTheRestOfALongPipeIsNoKey(t *testing.T) {
	path := pipe(t, bytes.Repeat([]byte("x"), 15), 0o600)
	for range 2 {
		if _, err := Read(path, 10); err == nil || !strings.Contains(err.Error(), "too large") {
			t.Errorf("got %v", err)
		}
	}
}

func TestPermissionsAreCheckedInEveryForm(t *testing.T) {
	for _, form := range privateForms(t) {
		regular := write(t, form.content)
		must(0, os.Chmod(regular, 0o640))
		for _, path := range []string{regular, pipe(t, form.content, 0o640)} {
			file := must(Read(path, MaxKeyBytes))
			_, keyErr := file.PrivateKey()
			_, secretErr := file.Secret()
			for _, err := range []error{keyErr, secretErr} {
				if err == nil || !strings.Contains(err.Error(), "chmod 600") {
					t.Errorf("%s in %s: %v", form.name, path, err)
				}
			}
		}
	}
}
