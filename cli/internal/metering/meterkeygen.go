package metering

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// NewMeterKeygen returns the command "lacre meter keygen".
func NewMeterKeygen(a *base.App) *cobra.Command {
	var m MeterFlags
	var kind string
	c := a.Reading(&cobra.Command{
		Use:   "keygen METER",
		Short: "Generate a meter's keys",
		Long: `Generates the meter's signing key and its TLS key, and writes both to files. A
real sensor unit keeps the signing key in a secure element.`,
		Example: `  lacre meter keygen my-meter
  lacre meter keygen my-meter --kind p256 --dir /var/lib/my-meter`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			dir, err := m.At(args[0])
			if err != nil {
				return err
			}
			if k := statement.KeyKind(kind); k != statement.Ed25519 && k != statement.P256 {
				return base.Usage("--kind is %q, want %q or %q", kind, statement.Ed25519, statement.P256)
			}
			key, _, err := netdir.GenerateMeterKeys(dir, statement.KeyKind(kind))
			if err != nil {
				return err
			}
			return a.PrintKey(filepath.Join(dir, meter.KeyFile), key.Public())
		},
	})
	m.Flags(c)
	c.Flags().StringVar(&kind, "kind", string(statement.Ed25519),
		"ed25519, or p256, which secure elements and TPMs support")
	return c
}
