package keysafe

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/statement"
)

const secret = "four words of a test"

func says() (string, error) { return secret, nil }

var passphrases = Passphrases{Of: func(string) (string, error) { return secret, nil }, New: says}

// organisation is a directory with a root key that everybody may read, as all files on a USB stick.
func organisation(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "keys", "county.pem")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := statement.GenerateEncryptedKey(path, statement.Ed25519, secret); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// One stick is copied to another.
func TestCopyOfAStick(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	medium := t.TempDir()
	list, err := Copy(organisation(t), []string{medium}, passphrases, false)
	if err != nil || len(list) != 1 || list[0].Plain || list[0].Removed {
		t.Fatalf("%+v, %v", list, err)
	}
	if _, err := statement.OpenKey(filepath.Join(medium, "keys", "county.pem"), says); err != nil {
		t.Error(err)
	}
}

// A directory without its stick gets no copy when the originals are to go: it is on the machine's own disk.
func TestRemoveWantsMedia(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	dir, medium := organisation(t), t.TempDir()
	for _, medium := range []string{medium, filepath.Join(medium, "gone")} {
		if _, err := Copy(dir, []string{medium}, passphrases, true); !errors.Is(err, ErrUnsafe) {
			t.Errorf("%s: %v, want ErrUnsafe", medium, err)
		}
	}
	if made, err := os.ReadDir(medium); err != nil || len(made) != 0 {
		t.Errorf("%v was made, %v", made, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "keys", "county.pem")); err != nil {
		t.Error(err)
	}
}

func TestOneFileSystemIsNotTwoMedia(t *testing.T) {
	if err := apart([]string{t.TempDir(), t.TempDir(), t.TempDir()}); !errors.Is(err, ErrUnsafe) {
		t.Errorf("got %v, want ErrUnsafe", err)
	}
}
