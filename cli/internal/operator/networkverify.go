package operator

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
)

func newNetworkVerify(a *base.App) *cobra.Command {
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "verify DIR|GENESIS",
		Short: "Check a network's genesis, and the files beside it",
		Long: `Replays the genesis by the ledger's own rules, and checks that every
organisation signed it, that no key has two uses, and that trust bundle, draft
and address book match it. Give the network's id as you know it from another
source: without --network-id the verdict is undecidable, because any valid
network would pass. The id does not cover node registrations, so also compare
the SHA-256 of the genesis.`,
		Example: `  lacre network verify network --network-id HEX
  lacre network verify institute/genesis --json`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if networkID != "" {
				if _, err := digest.ParseTyped(networkID); err != nil {
					return base.Usage("--network-id: %w", err)
				}
			}
			files, err := founding.ReadFiles(args[0])
			if err != nil {
				return err
			}
			r := founding.Verify(files, networkID)
			text := escape.Fields(r).Text()
			return cmp.Or(a.Answer(r, text, summariseGenesis(r, files)), base.Exit(base.ExitOf(r.Verdict)))
		},
	})
	base.DigestVar(c.Flags(), &networkID, "network-id", "the network's id, as \"lacre network sign\" printed it")
	a.Summarising(c)
	return c
}
