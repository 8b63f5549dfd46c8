package metering

import (
	"crypto"
	"encoding/hex"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/tpm"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// NewMeterKeygen returns the command "lacre meter keygen".
func NewMeterKeygen(a *base.App) *cobra.Command {
	var m MeterFlags
	var kind, device string
	c := a.Reading(&cobra.Command{
		Use:   "keygen METER",
		Short: "Generate a meter's keys",
		Long: `Generates the meter's signing key and its TLS key, and writes both to files. A
real sensor unit keeps the signing key in a secure element or a TPM.

The printed SPKI digest is that of the TLS key; in JSON it is "tls_spki". Once
the meter is registered, it fetches its registration from a gateway.

With --tpm, the signing key is a P-256 key that cannot leave that TPM 2.0, and
key.pem only refers to it. "lacre meter enrol" proves this to the notified body.`,
		Example: `  lacre meter keygen my-meter
  lacre meter keygen my-meter --kind p256 --dir /var/lib/my-meter
  lacre meter keygen my-meter --tpm /dev/tpmrm0`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			warnOffline(a, c)
			dir, err := m.At(args[0])
			if err != nil {
				return err
			}
			if k := statement.KeyKind(kind); k != statement.Ed25519 && k != statement.P256 {
				return base.Usage("--kind is %q, want %q or %q", kind, statement.Ed25519, statement.P256)
			}
			if c.Flags().Changed("tpm") {
				if device == "" || c.Flags().Changed("kind") && kind != string(statement.P256) {
					return base.Usage("--tpm needs a device, and supports only --kind %s", statement.P256)
				}
				return generateInTPM(a, device, dir)
			}
			key, tls, err := netdir.GenerateMeterKeys(dir, statement.KeyKind(kind))
			if err != nil {
				return err
			}
			return printKeys(a, dir, key.Public(), tls.SPKI())
		},
	})
	m.Flags(c)
	c.Flags().StringVar(&kind, "kind", string(statement.Ed25519),
		"`kind` of key: ed25519, or p256, which secure elements and TPMs support")
	c.Flags().StringVar(&device, "tpm", "",
		"`device` of the TPM that keeps the signing key, or a software TPM's socket")
	base.IgnoredWith(c, "dir", "network")
	return c
}

func generateInTPM(a *base.App, device, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(dir, meter.KeyFile)
	key, err := tpm.Generate(device, path)
	if err != nil {
		return err
	}
	tls, err := identity.Generate(filepath.Join(dir, meter.TLSKeyFile))
	if err != nil {
		return err
	}
	return printKeys(a, dir, key.Public(), tls.SPKI())
}

// printKeys prints a meter's public keys. The text has only one SPKI digest: the one that a registration needs.
func printKeys(a *base.App, dir string, public crypto.PublicKey, tls identity.SPKI) error {
	signing, err := base.DescribeKey(filepath.Join(dir, meter.KeyFile), public)
	if err != nil {
		return err
	}
	keys := struct {
		base.KeyDescription
		TLSFile string `json:"tls_file"`
		TLSSPKI string `json:"tls_spki"`
	}{signing, filepath.Join(dir, meter.TLSKeyFile), hex.EncodeToString(tls[:])}
	return a.Print(keys, escape.Sprintf("file        %s\nkind        %s\npublic key  %s\nkey id      %s\n\n"+
		"TLS key     %s, whose digest is the value of --tls-spki\nSPKI digest %s\n",
		keys.File, keys.Kind, keys.PublicKey, keys.KeyID, keys.TLSFile, keys.TLSSPKI))
}
