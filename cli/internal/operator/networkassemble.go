package operator

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
)

func newNetworkAssemble(a *base.App) *cobra.Command {
	var out string
	c := a.Reading(&cobra.Command{
		Use:   "assemble DRAFT SIGNATURES...",
		Short: "Build the genesis, trust bundle and address book from a signed draft",
		Long: `Verifies every organisation's signature and lists any that are missing or
invalid. It then writes the network directory: genesis, trust, network.json, the
draft and the CA certificates. None of these files is secret.`,
		Example: `  lacre network assemble draft *.sig --out network`,
		Args:    base.AtLeastOne,
		RunE: func(_ *cobra.Command, args []string) error {
			if out == "" {
				return base.Usage("give --out DIR")
			}
			d, err := readNetworkDraft(args[0])
			if err != nil {
				return err
			}
			var signatures []founding.Signatures
			for _, path := range args[1:] {
				text, err := founding.ReadFile(path)
				if err != nil {
					return err
				}
				signatures = append(signatures, founding.Signatures{Name: path, Text: text})
			}
			f, err := founding.Assemble(d, signatures...)
			if err != nil {
				return err
			}
			if err := f.Write(out); err != nil {
				return err
			}
			a.Say("give the directory %s to all organisations; compare the digests of trust bundle and genesis with them", out)
			v := struct {
				Name          string `json:"name"`
				NetworkID     string `json:"network_id"`
				TrustDigest   string `json:"trust_digest"`
				GenesisDigest string `json:"genesis_sha256"`
				Dir           string `json:"dir"`
			}{d.Terms.Name, d.NetworkID().String(), f.Trust.Digest().String(), f.GenesisDigest().String(), out}
			return a.Print(v, escape.Sprintf("network  %s\n         id %s\ntrust    digest %s\ngenesis  SHA-256 %s\n",
				v.Name,
				v.NetworkID, v.TrustDigest, v.GenesisDigest))
		},
	})
	c.Flags().StringVarP(&out, "out", "o", "", "new or empty `directory` to write")
	return c
}
