package base

import (
	"cmp"
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Signing selects the keys that a command signs with: key files, which may be encrypted, and external signer programs.
type Signing struct {
	Keys           []string
	passphraseFile string
	Programs       []string
}

// Flags declares --key, --passphrase-file and --signer.
func (s *Signing) Flags(c *cobra.Command) {
	f := c.Flags()
	f.StringArrayVar(&s.Keys, "key", nil, "`file` of a private key to sign with (repeat)")
	PassphraseVar(f, &s.passphraseFile)
	f.StringArrayVar(&s.Programs, "signer", nil,
		"`command` line of an external signer, such as for an HSM (docs/adr/0009; repeat)")
}

// Passphrases is like App.Passphrases with the value of --passphrase-file.
func (s *Signing) Passphrases(a *App) func(key string) (string, error) {
	return a.Passphrases(s.passphraseFile)
}

// Each opens each signer in turn, and closes it after use.
func (s *Signing) Each(ctx context.Context, a *App, use func(name string, signer crypto.Signer) error) error {
	if len(s.Keys)+len(s.Programs) == 0 {
		return Usage("no key to sign with: give --key FILE or --signer COMMAND")
	}
	for _, file := range s.Keys {
		key, err := a.OpenKey(file, s.passphraseFile)
		if err != nil {
			return err
		}
		if err := use(file, key); err != nil {
			return err
		}
	}
	for _, command := range s.Programs {
		external, err := statement.StartExternal(ctx, command, a.Err)
		if err != nil {
			return err
		}
		useErr := use(command, external)
		closeErr := external.Close()
		if err := errors.Join(useErr, closeErr); err != nil {
			return err
		}
	}
	return nil
}

// Sign signs a statement with every key. If basis is not nil, it must authorise the keys.
func (s *Signing) Sign(ctx context.Context, a *App, basis *signers.Basis, e *envelope.Envelope) error {
	return s.Each(ctx, a, func(name string, key crypto.Signer) error { return signers.Sign(basis, e, name, key) })
}

// RootKey locates an organisation's root key: a file or an external signer program.
type RootKey struct{ File, PassphraseFile, Program string }

// Flags declares --key, --passphrase-file and --signer.
func (k *RootKey) Flags(f *pflag.FlagSet) {
	f.StringVar(&k.File, "key", "", "`file` of the organisation's root key")
	PassphraseVar(f, &k.PassphraseFile)
	f.StringVar(&k.Program, "signer", "",
		"instead of --key: `command` line of an external signer of the root key, such as an HSM (docs/adr/0009)")
}

// Check requires exactly one of --key and --signer.
func (k *RootKey) Check() error {
	if (k.File == "") == (k.Program == "") {
		return Usage("give --key FILE, the organisation's root key, or --signer COMMAND, a program that signs with it")
	}
	return nil
}

// Signing returns a list with only this key.
func (k *RootKey) Signing() Signing {
	if k.Program != "" {
		return Signing{Programs: []string{k.Program}}
	}
	return Signing{Keys: []string{k.File}, passphraseFile: k.PassphraseFile}
}

// Use opens the key, calls use and closes the key.
func (k *RootKey) Use(ctx context.Context, a *App, use func(root crypto.Signer) error) error {
	if err := k.Check(); err != nil {
		return err
	}
	s := k.Signing()
	return s.Each(ctx, a, func(_ string, root crypto.Signer) error { return use(root) })
}

// PassphraseVar declares --passphrase-file for a command that reads a private key.
func PassphraseVar(f *pflag.FlagSet, into *string) {
	f.StringVar(into, "passphrase-file", "",
		"`file` with the passphrase of an encrypted key, mode 0600 (default: $"+passphraseVariable+", or prompt)")
}

// OpenKey reads a private key, and asks for the passphrase if the key is encrypted.
func (a *App) OpenKey(path, passphraseFile string) (crypto.Signer, error) {
	return inTPMOr(path, func(path string) (crypto.Signer, error) {
		return statement.OpenKey(path, a.Passphrase(path, passphraseFile))
	})
}

// PublicHalf reads a public key from a public or private key file.
func (a *App) PublicHalf(path, passphraseFile string) (crypto.PublicKey, error) {
	public, err := statement.ReadPublicKey(path)
	if !errors.Is(err, keyfile.ErrPrivate) {
		return public, err
	}
	key, err := a.OpenKey(path, passphraseFile)
	if err != nil {
		return nil, err
	}
	return key.Public(), nil
}

// passphraseVariable is the environment variable that names a file containing the passphrase, for scripts.
const passphraseVariable = "LACRE_PASSPHRASE_FILE"

func passphraseFile(given string) string { return cmp.Or(given, os.Getenv(passphraseVariable)) }

// Passphrase returns a function that reads the passphrase from file, or else from the terminal.
func (a *App) Passphrase(key, file string) func() (string, error) {
	return func() (string, error) {
		if file := passphraseFile(file); file != "" {
			content, err := statement.ReadSecret(file)
			return keyfile.Passphrase(content), err
		}
		return a.askPassphrase("passphrase of " + key)
	}
}

// Passphrases is like Passphrase for several keys. Each prompt names the key file.
func (a *App) Passphrases(file string) func(key string) (string, error) {
	return func(key string) (string, error) { return a.Passphrase(key, file)() }
}

// ErrNoDigest reports that the signer did not confirm a digest.
var ErrNoDigest = errors.New("the statement's digest is missing; type it, or give --digest HEX")

// AskDigest returns the digest that the signer confirms. It returns given, the digest on the command line, unless that
// is empty. Otherwise it shows want, the statement's digest, and asks the signer to type a digest.
func (a *App) AskDigest(given, want string) (string, error) {
	if given != "" {
		return given, nil
	}
	typed, err := a.Ask("\nThe statement has the digest\n  " + want + "\n" +
		"To sign, type the digest or fingerprint that you received separately from this file: ")
	if err != nil {
		return "", err
	}
	if typed == "" {
		return "", Usage("not signed: %w", ErrNoDigest)
	}
	return typed, nil
}

// Confirm is like AskDigest, but also compares the digest with the expected one.
func (a *App) Confirm(given, want string) error {
	typed, err := a.AskDigest(given, want)
	if err != nil {
		return err
	}
	return drafting.CheckDigest(typed, want)
}

// NewPassphrase reads the passphrase of a new key from a file, or asks twice.
func (a *App) NewPassphrase(path, file string) (string, error) {
	file = passphraseFile(file)
	secret, err := a.Passphrase(path, file)()
	if err != nil {
		return "", err
	}
	// The length is checked before the second prompt. An empty passphrase would disable encryption.
	if length := len(keyfile.PassphraseText(secret)); length < statement.MinPassphrase {
		return "", fmt.Errorf("%w: it has %d bytes, want at least %d", statement.ErrPassphrase, length,
			statement.MinPassphrase)
	}
	if file != "" && !keyfile.IsTypeable(secret) {
		a.Say(warn.Key+"the passphrase in %s %s; keep that file, because the key opens only with the same bytes",
			file, keyfile.NotTypeable)
	}
	if file == "" {
		again, err := a.askPassphrase("the same passphrase again")
		if err != nil {
			return "", err
		}
		if again != secret {
			return "", Usage("the two passphrases are different; no key was created")
		}
	}
	return secret, nil
}

// KeyDescription is a public key as commands print it.
type KeyDescription struct {
	File      string `json:"file"`
	Kind      string `json:"kind"`
	PublicKey string `json:"public_key"` // raw bytes in hexadecimal
	SPKI      string `json:"spki_sha256"`
	KeyID     string `json:"key_id"`
}

// DescribeKey describes the public key of a file.
func DescribeKey(file string, public crypto.PublicKey) (KeyDescription, error) {
	key, err := statement.VerifierKey(public)
	if err != nil {
		return KeyDescription{}, err
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return KeyDescription{}, err
	}
	spki := sha256.Sum256(der)
	return KeyDescription{File: file, Kind: key.Kind().String(), PublicKey: hex.EncodeToString(key.Raw()),
		SPKI: hex.EncodeToString(spki[:]), KeyID: key.ID()}, nil
}

// PrintKey prints a public key, its SPKI digest, and the id whose first digits identify it elsewhere.
func (a *App) PrintKey(file string, public crypto.PublicKey) error {
	v, err := DescribeKey(file, public)
	if err != nil {
		return err
	}
	return a.Print(v, escape.Sprintf("file        %s\nkind        %s\npublic key  %s\nSPKI digest %s\nkey id      %s\n",
		v.File, v.Kind, v.PublicKey, v.SPKI, v.KeyID))
}
