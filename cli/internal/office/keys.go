package office

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/operate/statement"
)

// A Key is a way to sign. It holds no secret.
type Key struct {
	name      string        // shown in the browser
	id        *atomic.Value // a string, once the key has been opened; an encrypted file does not reveal it
	protected bool          // it takes a passphrase or a PIN
	// use opens the key, calls f and closes the key again.
	use func(ctx context.Context, secret string, f func(crypto.Signer) error) error
}

// KeyFile returns the key in a file. It must be encrypted, so that each signature needs its passphrase, unless the
// network is for development.
func KeyFile(path string, development bool) (Key, error) {
	asked := errors.New("the passphrase is needed")
	open, err := statement.OpenKey(path, func() (string, error) { return "", asked })
	switch {
	case err == nil && !development:
		return Key{}, fmt.Errorf("%s has no passphrase, and the office asks for one at each signature: encrypt the key, "+
			"for example with \"age -p -a -o NEW %s\"", path, path)
	case err != nil && !errors.Is(err, asked):
		return Key{}, err
	}
	id := new(atomic.Value)
	if err == nil {
		id.Store(keyID(open))
	}
	return Key{name: filepath.Base(path), id: id, protected: err != nil,
		use: func(_ context.Context, secret string, f func(crypto.Signer) error) error {
			signer, err := statement.OpenKey(path, func() (string, error) { return secret, nil })
			if err != nil {
				return err
			}
			return f(signer)
		}}, nil
}

// KeyProgram returns the key of an external signer, which gets the PIN in its environment. The browser sees only name,
// because the command line may contain secrets.
func KeyProgram(name, command string, diagnostics io.Writer) Key {
	use := func(ctx context.Context, pin string, f func(crypto.Signer) error) error {
		external, err := statement.StartExternalWithPIN(ctx, command, pin, diagnostics)
		if err != nil {
			return err
		}
		return errors.Join(f(external), external.Close())
	}
	return Key{name: name, id: new(atomic.Value), protected: true, use: use}
}

func keyID(signer crypto.Signer) string {
	key, _ := statement.VerifierKey(signer.Public()) // signing reports a key of an unknown kind.
	return key.ID()
}

// label identifies a key that the examiner can choose, as the lists of signers do.
func (r *request) label(k Key) string {
	id, known := k.id.Load().(string)
	if !known {
		return k.name
	}
	return r.translate(cmp.Or(r.office.KeyNames[id], fmt.Sprintf("key %.8s..", id))).Text + ", " + k.name
}
