package operator

import (
	"crypto"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// NewKeyNew returns the command "lacre key new".
func NewKeyNew(a *base.App) *cobra.Command {
	var kind, passphraseFile, publicOut string
	var encrypt bool
	c := a.Reading(&cobra.Command{
		Use:   "new FILE",
		Short: "Generate a private key and print its public key",
		Long: `Generates a private key and prints its public key. The file is PKCS#8 in PEM,
with mode 0600. An existing file is never overwritten.

--encrypt protects the file with a passphrase, as an armoured age file. Use it
for keys that sign statements. Node and meter keys must not be encrypted,
because nodes and meters start unattended.`,
		Example: `  lacre key new notified-body.age --encrypt --public-out notified-body.pub
  lacre key new meter.pem --kind p256`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if k := statement.KeyKind(kind); k != statement.Ed25519 && k != statement.P256 {
				return base.Usage("--kind is %q, want %q or %q", kind, statement.Ed25519, statement.P256)
			}
			if passphraseFile != "" && !encrypt {
				return base.Usage("--passphrase-file needs --encrypt")
			}
			if _, err := os.Lstat(publicOut); err == nil {
				return base.Usage("--public-out: %s already exists, so no key was created; name a new file", publicOut)
			}
			key, err := generateKey(a, args[0], statement.KeyKind(kind), encrypt, passphraseFile)
			if errors.Is(err, os.ErrExist) && publicOut != "" {
				return remedy.With(err, `"lacre key show KEY --public-out FILE" writes an existing key's public key`)
			}
			if err != nil {
				return err
			}
			return publishKey(a, args[0], publicOut, key.Public())
		},
	})
	c.Flags().StringVar(&kind, "kind", string(statement.Ed25519),
		"ed25519, or p256, which secure elements and TPMs support")
	base.PublicOutVar(c.Flags(), &publicOut)
	c.Flags().BoolVar(&encrypt, "encrypt", false, "protect the file with a passphrase")
	c.Flags().StringVar(&passphraseFile, "passphrase-file", "",
		"`file` with the passphrase, mode 0600 (default: prompt twice)")
	return c
}

// publishKey prints the public key of source, and writes it to the file publicOut unless that is empty.
func publishKey(a *base.App, source, publicOut string, public crypto.PublicKey) error {
	if err := a.WritePublicKey(publicOut, public); err != nil {
		return err
	}
	return a.PrintKey(source, public)
}

func generateKey(a *base.App, path string, kind statement.KeyKind, encrypt bool, passphraseFile string) (crypto.Signer,
	error) {
	if !encrypt {
		return statement.GenerateKey(path, kind)
	}
	secret, err := a.NewPassphrase(path, passphraseFile)
	if err != nil {
		return nil, err
	}
	return statement.GenerateEncryptedKey(path, kind, secret)
}

// NewKeyShow returns the command "lacre key show".
func NewKeyShow(a *base.App) *cobra.Command {
	var passphraseFile, program, publicOut string
	c := a.Reading(&cobra.Command{
		Use:   "show [FILE]",
		Short: "Print the public key that belongs to a private key",
		Example: `  lacre key show meter.pem
  lacre key show --signer 'examples/signer/pkcs11-signer.sh MODULE TOKEN 01'`,
		Args: func(c *cobra.Command, args []string) error {
			if program != "" {
				return base.Exactly(0)(c, args)
			}
			return base.Exactly(1)(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			if program != "" {
				external, err := statement.StartExternal(c.Context(), program, a.Err)
				if err != nil {
					return err
				}
				return errors.Join(publishKey(a, program, publicOut, external.Public()), external.Close())
			}
			public, err := a.PublicHalf(args[0], passphraseFile)
			if err != nil {
				return err
			}
			return publishKey(a, args[0], publicOut, public)
		},
	})
	base.PublicOutVar(c.Flags(), &publicOut)
	base.PassphraseVar(c.Flags(), &passphraseFile)
	c.Flags().StringVar(&program, "signer", "",
		"instead of FILE: `command` line of an external signer (docs/adr/0009)")
	base.IgnoredWith(c, "signer", "passphrase-file")
	return c
}
