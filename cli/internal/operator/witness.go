package operator

import (
	"crypto"
	"crypto/ed25519"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewWitness returns the command "lacre witness".
func NewWitness(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "witness",
		Short: "Have witnesses cosign the ledger, and check what they cosigned",
		Long: `Witnesses are independent servers that remember a ledger's size and root hash.
Once they have cosigned a checkpoint, the ledger cannot show different histories
to different readers. These commands work with any witness that implements C2SP
tlog-witness.`,
	}, newWitnessList(a), newWitnessKey(a), newWitnessFeed(a), newWitnessVerify(a))
}

// witnessPolicy reads the file that names the feeder's key and the witnesses.
func witnessPolicy(path string) (*witness.Policy, error) {
	if path == "" {
		return nil, base.Usage("no witnesses are named: give --witnesses FILE (docs/operate/witnesses.md shows one)")
	}
	text, err := userfile.ReadText(path)
	if err != nil {
		return nil, err
	}
	p, err := witness.ParsePolicy(string(text))
	if err != nil {
		return nil, base.Usage("%s: %w", path, err)
	}
	return p, nil
}

func witnessesVar(f *pflag.FlagSet, into *string) {
	f.StringVar(into, "witnesses", "", "`file` that names the feeder's key and the witnesses (C2SP tlog-policy)")
}

// feederKey locates the feeder's key.
type feederKey struct{ base.RootKey }

func (k *feederKey) flags(f *pflag.FlagSet) {
	f.StringVar(&k.File, "key", "", "`file` of the feeder's key, Ed25519")
	base.PassphraseVar(f, &k.PassphraseFile)
	f.StringVar(&k.Program, "signer", "",
		"instead of --key: `command` line of an external signer, such as for an HSM (docs/adr/0009)")
}

func (k *feederKey) check() error {
	if (k.File == "") == (k.Program == "") {
		return base.Usage("give --key FILE, the feeder's key, which \"lacre key new FILE\" makes, or --signer COMMAND")
	}
	return nil
}

func newWitnessKey(a *base.App) *cobra.Command {
	var t base.Target
	var trusted base.TrustFlags
	var key feederKey
	c := a.Reading(&cobra.Command{
		Use:   "key",
		Short: "Print the network's origin and the feeder's key, for witnesses",
		Long: `Prints a line with the feeder's public key. Give it to each witness operator,
and add it to the witnesses file, which is public.

Generate the key with "lacre key new". It is used only to sign checkpoints for
witnesses.`,
		Example: `  lacre witness key --key feeder.pem --trust trust
  lacre witness key --key feeder.pem --network /var/lib/lacre --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if err := key.check(); err != nil {
				return err
			}
			bundle, err := trusted.Required(&t)
			if err != nil {
				return err
			}
			return key.Use(c.Context(), a, func(signer crypto.Signer) error {
				public, ok := signer.Public().(ed25519.PublicKey)
				if !ok {
					return base.Usage("the feeder's key is a %T, and witnesses want Ed25519: make one with \"lacre key new FILE\"",
						signer.Public())
				}
				vkey, err := tlog.NewVerifierKey(bundle.Origin(), tlog.LogKey, public)
				if err != nil {
					return err
				}
				return a.Print(struct {
					Origin string `json:"origin"`
					VKey   string `json:"vkey"`
				}{bundle.Origin(), vkey.String()}, escape.Sprintf("log %s\n", vkey))
			})
		},
	})
	base.NetworkVar(c, &t.Dir, base.NetworkUsage)
	trusted.Flags(c)
	key.flags(c.Flags())
	base.OnlyWith(c, "key", "passphrase-file")
	return c
}

func newWitnessList(a *base.App) *cobra.Command {
	var file string
	c := a.Reading(&cobra.Command{
		Use:     "list",
		Short:   "List the witnesses that a witnesses file names",
		Example: `  lacre witness list --witnesses witnesses`,
		Args:    base.Exactly(0),
		RunE: func(*cobra.Command, []string) error {
			p, err := witnessPolicy(file)
			if err != nil {
				return err
			}
			names := []string{}
			var b strings.Builder
			for _, w := range p.Witnesses {
				names = append(names, w.Name)
				escape.Fprintf(&b, "witness  %s\n", w.Name)
			}
			escape.Fprintf(&b, "quorum   %s\n", p.Quorum)
			return a.Print(map[string]any{"witnesses": names, "quorum": p.Quorum}, b.String())
		},
	})
	witnessesVar(c.Flags(), &file)
	return c
}
