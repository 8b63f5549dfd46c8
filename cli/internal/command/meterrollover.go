package command

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

func newMeterRollover(a *app) *cobra.Command {
	var d drafting
	var dir string
	var first uint64
	c := &cobra.Command{
		Use:   "rollover METER --new DIR --first-counter N",
		Short: "Draft the change to a new key for a meter",
		Long: `Writes a draft that both the notified body and the meter's old key must sign
("lacre approval sign"). The new key signs the samples from counter N on;
earlier samples stay valid only under the old key. DIR contains the new key.pem
and tls.pem, which "lacre meter keygen" makes.`,
		Example: `  lacre meter keygen my-meter --dir new
  lacre meter rollover my-meter --new new --first-counter 1042 --out rollover.json
  lacre approval sign rollover.json --key notified-body.pem --key old/key.pem --out rollover.dsse`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if dir == "" || first == 0 {
				return usage("give --new DIR (the new key) and --first-counter N (the first counter that it signs)")
			}
			key, spki, err := readMeterKeys(dir)
			if err != nil {
				return err
			}
			m := &recordv1.MeterKeyRollover{MeterId: args[0], Key: key, FirstCounter: first, TlsSpki: spki}
			if m.Header, err = d.header(c.Context(), args[0]); err != nil {
				return err
			}
			if d.networkID == "" {
				if err := d.checkDraft(c.Context(), a, d.listed(c.Context(), a, m), m); err != nil {
					return err
				}
			}
			return a.writeDraft(d.out, m)
		},
	}
	d.flags(c)
	c.Flags().StringVar(&dir, "new", "", "directory with the new key.pem and tls.pem")
	c.Flags().Uint64Var(&first, "first-counter", 0, "the first counter that the new key signs")
	return c
}

// readMeterKeys returns the tagged public key and the TLS key's digest from a directory of "lacre meter keygen".
func readMeterKeys(dir string) (tagged, tlsSPKI []byte, err error) {
	signer, err := statement.ReadKey(filepath.Join(dir, "key.pem"))
	if err != nil {
		return nil, nil, err
	}
	kind, err := sample.KindOf(signer.Public())
	if err != nil {
		return nil, nil, err
	}
	key, err := signature.KeyOf(kind, signer.Public())
	if err != nil {
		return nil, nil, err
	}
	tls, err := identity.Load(filepath.Join(dir, "tls.pem"))
	if err != nil {
		return nil, nil, err
	}
	spki := tls.SPKI()
	return key.Bytes(), spki[:], nil
}
