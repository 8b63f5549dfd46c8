// Package keysafe copies an organisation's offline keys to backup media and removes them from the machine.
// The offline keys are the root key, the CA key and any other key in DIR/keys.
//
// Invariants:
//   - Every copy of a private key is encrypted, even if the original is not. A copy counts only after it
//     has been read back, decrypted and compared.
//   - A key is removed only if two media hold a valid copy, and neither is on the key's own file system or, on
//     Linux, in memory.
//   - Nothing on a medium is overwritten except public files, which change over time.
//
// A medium has the same layout as the organisation's directory. Its keys can sign in place, and a new
// machine can be set up from a copy of it.
package keysafe

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// These patterns match the offline keys and the public files in an organisation's directory.
var (
	offline = []string{"keys/*.pem", "keys/*.age", "ca/*.pem"}
	public  = []string{"*.member", "ca/*.crt", founding.GenesisFile, founding.TrustFile, founding.BookFile,
		"configurations"}
)

// Passphrases holds the callbacks that supply passphrases.
type Passphrases struct {
	Of  func(path string) (string, error) // returns the passphrase of an encrypted file
	New func() (string, error)            // for the copies of unencrypted keys; called at most once
}

// Copied is the result of copying one key.
type Copied struct {
	Key     string   `json:"key"`     // path relative to the organisation's directory
	Copies  []string `json:"copies"`  // files on the media, each encrypted, read back and opened
	Plain   bool     `json:"plain"`   // the original is not encrypted
	Removed bool     `json:"removed"` // the original was removed
}

// ErrUnsafe reports that it is not yet safe to remove the keys.
var ErrUnsafe = errors.New("no key was removed")

// Copy copies the offline keys in dir to each medium, and verifies any existing copies. If the caller asks for removal
// and it is safe to do so, Copy then removes the originals.
func Copy(dir string, media []string, ask Passphrases, remove bool) ([]Copied, error) {
	names := find(dir, offline)
	if len(names) == 0 {
		return nil, fmt.Errorf("%s has no keys to copy: neither %s/keys nor %s/ca contains a private key", dir, dir, dir)
	}
	k := keeper{ask: ask, remove: remove}
	list := make([]Copied, len(names))
	for i, name := range names {
		copied, err := k.copy(dir, name, media)
		if err != nil {
			return nil, err
		}
		list[i] = copied
	}
	if err := copyPublic(dir, media); err != nil {
		return nil, err
	}
	if !remove {
		return list, nil
	}
	if err := checkLasting(list); err != nil {
		return list, err
	}
	if err := apart(append([]string{dir}, media...)); err != nil {
		return list, err
	}
	if err := flushCopies(list); err != nil {
		return list, err
	}
	for i, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.Remove(path), durable.SyncDir(filepath.Dir(path))); err != nil {
			return list, err
		}
		list[i].Removed = true
	}
	return list, nil
}

// checkLasting refuses a copy that a reboot would lose. Each tmpfs has its own device number, so apart would take it
// for a medium.
func checkLasting(list []Copied) error {
	for _, key := range list {
		for _, path := range key.Copies {
			volatile, err := inMemory(path)
			if err != nil {
				return fmt.Errorf("file system of %s: %w", path, err)
			}
			if volatile {
				return fmt.Errorf("%w: %s is in memory (tmpfs or ramfs), and a reboot would lose it; "+
					"mount the medium, and copy again", ErrUnsafe, path)
			}
		}
	}
	return nil
}

// flushCopies makes the names of the copies durable. Unlike durable.SyncDir, it never settles for a warning.
func flushCopies(list []Copied) error {
	for _, key := range list {
		for _, path := range key.Copies {
			if err := portable.SyncDir(filepath.Dir(path)); err != nil {
				return remedy.With(fmt.Errorf("no key was removed, because a power cut could lose %s: %w", path, err),
					"use another medium")
			}
		}
	}
	return nil
}

func find(dir string, patterns []string) (names []string) {
	for _, pattern := range patterns {
		names = append(names, userdir.Glob(dir, pattern)...)
	}
	return names
}

// keeper opens keys and caches the passphrases that were entered.
type keeper struct {
	ask     Passphrases
	secrets []string
	fresh   string // passphrase for copies of unencrypted keys
	remove  bool   // the originals will be removed afterwards
}

// open reads a private key of any kind.
func (k *keeper) open(path string) (key any, encrypted bool, err error) {
	for _, secret := range k.secrets {
		key, err = statement.OpenPKCS8(path, func() (string, error) {
			encrypted = true
			return secret, nil
		})
		if !errors.Is(err, statement.ErrPassphrase) {
			return key, encrypted, err
		}
	}
	key, err = statement.OpenPKCS8(path, func() (string, error) {
		encrypted = true
		secret, err := k.ask.Of(path)
		if err == nil {
			k.secrets = append(k.secrets, secret)
		}
		return secret, err
	})
	return key, encrypted, err
}

// copy creates the missing copies of one key and verifies all of its copies.
func (k *keeper) copy(dir, name string, media []string) (c Copied, err error) {
	path := filepath.Join(dir, name)
	key, encrypted, err := k.open(path)
	if err != nil {
		return c, err
	}
	text, err := founding.ReadFile(path) // open has checked the permissions
	if err != nil {
		return c, err
	}
	if !encrypted {
		if text, err = k.encrypt(text); err != nil {
			return c, err
		}
	}
	c = Copied{Key: name, Plain: !encrypted}
	opened := encrypted // already verified; skipping identical copies saves a second for each
	for _, medium := range media {
		copied := filepath.Join(medium, name)
		if err := k.mayCreate(medium, copied); err != nil {
			return c, err
		}
		if err := os.MkdirAll(filepath.Dir(copied), 0o700); err != nil {
			return c, err
		}
		if err := durable.CreateFile(copied, text, 0o600); err != nil && !errors.Is(err, fs.ErrExist) {
			return c, err
		}
		held, err := founding.ReadFile(copied)
		if err != nil {
			return c, err
		}
		c.Copies = append(c.Copies, copied)
		if opened && bytes.Equal(held, text) {
			continue
		}
		again, encrypted, err := k.open(copied)
		if err != nil {
			return c, err
		}
		same, ok := key.(interface{ Equal(crypto.PrivateKey) bool })
		switch {
		case !ok || !same.Equal(again):
			return c, fmt.Errorf("%s is a different key from %s: give another directory; nothing is "+
				"overwritten", copied, path)
		case !encrypted:
			return c, fmt.Errorf("%s is not encrypted: remove it, or give another directory", copied)
		}
		opened = opened || bytes.Equal(held, text)
	}
	return c, nil
}

// mayCreate returns an error if the originals will be removed and a new copy would be created where no
// medium is mounted. Such a copy would be on the machine's own disk.
func (k *keeper) mayCreate(medium, copied string) error {
	if !k.remove {
		return nil
	}
	if _, err := os.Stat(copied); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	place, err := filepath.Abs(medium)
	if err == nil {
		place, err = filepath.EvalSymlinks(place)
	}
	if err != nil {
		return fmt.Errorf("%w: %w; mount the medium", ErrUnsafe, err)
	}
	own, err := device(place)
	if err != nil {
		return err
	}
	above, err := device(filepath.Dir(place))
	if err == nil && own == above {
		err = fmt.Errorf("%w: %s has no copy of the key, and no medium is mounted there; mount the medium, or copy first "+
			"without --remove", ErrUnsafe, medium)
	}
	return err
}

func (k *keeper) encrypt(text []byte) ([]byte, error) {
	if k.fresh == "" {
		secret, err := k.ask.New()
		if err != nil {
			return nil, err
		}
		k.fresh, k.secrets = secret, append(k.secrets, secret)
	}
	return statement.Encrypt(text, k.fresh)
}

func copyPublic(dir string, media []string) error {
	for _, name := range find(dir, public) {
		text, err := founding.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		for _, medium := range media {
			path := filepath.Join(medium, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), durable.WriteFile(path, text, 0o644)); err != nil {
				return err
			}
		}
	}
	return nil
}

// apart checks that dirs holds the organisation's directory and at least two media, that each is on a
// separate file system, and that no medium is on the root file system. The keys then survive the loss of
// any one device.
func apart(dirs []string) error {
	root, err := device(portable.SystemDir())
	if err != nil {
		return err
	}
	var seen []uint64
	for i, dir := range dirs {
		device, err := device(dir)
		if err != nil {
			return err
		}
		if i > 0 && device == root {
			return fmt.Errorf("%w: %s is on the machine's own disk; mount the medium there", ErrUnsafe, dir)
		}
		if at := slices.Index(seen, device); at >= 0 {
			return fmt.Errorf("%w: %s and %s are on the same file system, and would be lost together; give two media",
				ErrUnsafe, dirs[at], dirs[i])
		}
		seen = append(seen, device)
	}
	if len(dirs) < 3 {
		return fmt.Errorf("%w: %s would hold the only copy; give a second medium with another --out", ErrUnsafe, dirs[1])
	}
	return nil
}

// device returns the id of the file system that contains path.
func device(path string) (uint64, error) {
	status, err := portable.Stat(path)
	if err != nil {
		return 0, fmt.Errorf("file system of %s: %w", path, err)
	}
	return status.Device, nil
}

// RestorePublic copies the public files that Copy wrote to a medium into dir, except those that dir already has. No
// private key leaves the medium.
func RestorePublic(medium, dir string) error {
	names := find(medium, public)
	if len(names) == 0 {
		return fmt.Errorf("%s has none of the files that \"lacre key backup\" writes: is the medium mounted?", medium)
	}
	for _, name := range names {
		content, err := founding.ReadFile(filepath.Join(medium, name))
		if err != nil {
			return err
		}
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { //nolint:gosec // services read these files.
			return err
		}
		if _, err := os.Lstat(path); err == nil {
			continue
		}
		if err := durable.CreateFile(path, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
