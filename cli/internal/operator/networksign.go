package operator

import (
	"crypto"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/founding"
)

func newNetworkSign(a *base.App) *cobra.Command {
	var key base.RootKey
	var digest, member, out string
	c := a.Reading(&cobra.Command{
		Use:   "sign DRAFT",
		Short: "Review and sign a network draft for one organisation, offline",
		Long: `Checks and shows the draft, then asks for the network id, which is the digest of
what you sign. Get the id from the drafter separately from the file. The command
then signs the configuration and the registrations of your organisation's nodes
with the root key. It works offline. A script gives the id with --digest.

Give --member to refuse a draft that altered your member file. Write down the
network id: later steps are checked against it.`,
		Example: `  lacre network sign draft --key keys/institute.pem --member institute.member --out institute.sig
  lacre network sign draft --signer 'examples/signer/pkcs11-signer.sh MODULE TOKEN 01' --digest HEX --out institute.sig`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if out == "" {
				return base.Usage("give --out FILE")
			}
			if err := key.Check(); err != nil {
				return err
			}
			d, err := readNetworkDraft(args[0])
			if err != nil {
				return err
			}
			var own []byte
			if member != "" {
				if own, err = founding.ReadFile(member); err != nil {
					return err
				}
			}
			if err := printDraft(a, d); err != nil {
				return err
			}
			if err := a.Confirm(digest, d.NetworkID().String()); err != nil {
				return err
			}
			var organisation string
			var signed []byte
			err = key.Use(c.Context(), a, func(root crypto.Signer) (err error) {
				organisation, signed, err = founding.Sign(d, root, own)
				return err
			})
			if err != nil {
				return err
			}
			if err := a.CreateFile(out, signed); err != nil {
				return err
			}
			if member == "" {
				a.Say("the draft's entry for %s was not checked: --member compares it with your member file", organisation)
			}
			a.Say("signed for %s. Write down the network's id: %s", organisation, d.NetworkID())
			return nil
		},
	})
	key.Flags(c.Flags())
	base.DigestVar(c.Flags(), &digest, "digest",
		"network id, received separately from the draft (default: prompt)")
	c.Flags().StringVar(&member, "member", "", "your organisation's member `file`, to compare with the draft")
	c.Flags().StringVarP(&out, "out", "o", "", "new `file` to write")
	base.OnlyWith(c, "key", "passphrase-file")
	return c
}
