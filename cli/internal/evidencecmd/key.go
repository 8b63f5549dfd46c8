package evidencecmd

import (
	"encoding/hex"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/evidencekey"
)

func newEvidenceKey(a *base.App) *cobra.Command {
	var passphraseFile, publicOut string
	var encrypt bool
	c := a.Reading(&cobra.Command{
		Use:   "key FILE",
		Short: "Create a key that decrypts evidence, or print its public key",
		Long: `Prints the public key to pass to "lacre init --evidence-key". If FILE does not
exist, the command first creates a new X25519 key in it. With --encrypt, the new
file is protected with a passphrase, in the armoured age format.

No node needs this file, so keep it offline with the organisation's root key. If
it is lost, the evidence that was encrypted for it can never be read again.`,
		Example: `  lacre evidence key authority.evidence.age --encrypt --public-out authority.evidence.pub
  lacre evidence key authority.evidence.age --passphrase-file secret`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			key, err := evidencekey.Open(args[0], a.Passphrase(args[0], passphraseFile))
			if err == nil {
				a.NoEffect(c, "on a file that exists already", "encrypt")
			}
			if errors.Is(err, os.ErrNotExist) {
				if passphraseFile != "" && !encrypt {
					return base.Usage("%s does not exist; to create it with a passphrase, add --encrypt", args[0])
				}
				secret := ""
				if encrypt {
					if secret, err = a.NewPassphrase(args[0], passphraseFile); err != nil {
						return err
					}
				}
				key, err = evidencekey.Generate(args[0], secret)
			}
			if err != nil {
				return err
			}
			if err := a.WritePublicKey(publicOut, key.PublicKey()); err != nil {
				return err
			}
			public := hex.EncodeToString(key.PublicKey().Bytes())
			return a.Print(struct {
				Public string `json:"evidence_key"`
				File   string `json:"file"`
			}{public, args[0]}, public+"\n")
		},
	})
	base.PublicOutVar(c.Flags(), &publicOut)
	c.Flags().BoolVar(&encrypt, "encrypt", false, "protect a new file with a passphrase")
	c.Flags().StringVar(&passphraseFile, "passphrase-file", "",
		"`file` with the passphrase, mode 0600 (default: prompt for it)")
	return c
}
