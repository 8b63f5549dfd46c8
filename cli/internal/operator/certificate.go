package operator

import (
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// NewCertificate returns the command "lacre certificate".
func NewCertificate(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "certificate",
		Short: "List and renew the TLS certificates of a node",
		Long: `Nodes identify each other by the TLS keys registered on the ledger, and ignore
certificates and their dates. Certificates are only for other TLS clients, such
as browsers.`,
	}, newCertificateList(a), newCertificateShow(a), newCertificateIssue(a), newCertificateNewCA(a))
}

func newCertificateNewCA(a *base.App) *cobra.Command {
	var passphraseFile string
	c := a.Reading(&cobra.Command{
		Use:   "new-ca DIR",
		Short: "Replace an organisation's CA, after its key was lost or copied",
		Long: `Generates a new encrypted CA key, replaces the organisation's files in DIR/ca,
and issues certificates that do not expire for every node in DIR. Running nodes
use them within ten seconds. The ledger does not change, and neither nodes nor
meters notice. Give the new DIR/ca/ORGANISATION.crt to the clients that trusted
the old one, and move the key off the machine with "lacre key backup".`,
		Example: `  lacre certificate new-ca /var/lib/lacre`,
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			secret, err := a.NewPassphrase("the new CA key", passphraseFile)
			if err != nil {
				return err
			}
			nodes, err := founding.ReplaceAuthority(args[0], secret, time.Now())
			if err != nil {
				return err
			}
			keys := founding.Offline{Passphrase: func(string) (string, error) { return secret, nil }}
			all, text := []founding.Issued{}, ""
			for _, id := range nodes {
				issued, err := keys.IssueCertificates(args[0], id, time.Now().Add(-time.Hour), time.Time{}, false)
				if err != nil {
					return err
				}
				all, text = append(all, issued), text+escape.Sprintf("%s: certificate of %s\n", issued.Certificate, id)
			}
			a.Say("the CA is replaced: give its certificate in %s to other TLS clients, and run \"lacre key backup\"",
				filepath.Join(args[0], "ca"))
			return a.Print(all, text)
		},
	})
	base.PassphraseVar(c.Flags(), &passphraseFile)
	return c
}

func newCertificateIssue(a *base.App) *cobra.Command {
	var days int
	var until time.Time
	var p256 bool
	var passphraseFile, medium string
	c := a.Reading(&cobra.Command{
		Use:   "issue DIR NODE",
		Short: "Issue new certificates for a node's TLS keys",
		Long: `Issues a certificate for each of the node's TLS keys and for the hosts in the
organisation's member file, signed by the organisation's CA (DIR/ca), and
replaces DIR/nodes/NODE/tls.crt and tls-p256.crt. A running node uses them
within ten seconds, without a restart. Without --days and --until they do not
expire.

--p256 adds a P-256 key to a node that has none; restart the node afterwards.
The node presents this key to BoringSSL (browsers, gRPC in C++ and Python) and
Mbed TLS, which cannot verify the Ed25519 key registered on the ledger.`,
		Example: `  lacre certificate issue institute replica-institute
  lacre certificate issue institute replica-institute --days 365
  lacre certificate issue institute replica-institute --p256`,
		Args: base.Exactly(2),
		RunE: func(_ *cobra.Command, args []string) error {
			from := time.Now()
			var end time.Time
			switch {
			case !until.IsZero() && days != 0:
				return base.Usage("give --days or --until, not both")
			case days < 0:
				return base.Usage("--days is %d, want at least 1", days)
			case days > 0:
				end = from.AddDate(0, 0, days)
			case !until.IsZero():
				if end = until; end.Before(from) {
					a.Say("the certificate has already expired: other TLS tools will refuse it")
				}
			}
			if from = from.Add(-time.Hour); !end.IsZero() && end.Before(from) {
				from = end.Add(-time.Hour)
			}
			keys := founding.Offline{Passphrase: a.Passphrases(passphraseFile), Medium: medium}
			issued, err := keys.IssueCertificates(args[0], args[1], from, end, p256)
			if err != nil {
				return err
			}
			pin, err := founding.P256Pin(args[0], args[1])
			if err != nil {
				return err
			}
			v := struct {
				Node string `json:"node"`
				founding.Issued
				P256SPKI string     `json:"p256_spki,omitempty"`
				NotAfter *time.Time `json:"not_after,omitempty"` // absent if the certificate does not expire
			}{Node: args[1], Issued: issued, P256SPKI: pin}
			ends := "does not expire"
			if !end.IsZero() {
				end = end.UTC().Truncate(time.Second)
				v.NotAfter, ends = &end, "until "+notation.Time(end)
			}
			text := escape.Sprintf("%s: certificate of %s, %s\n", issued.Certificate, args[1], ends)
			if issued.P256Certificate != "" {
				text += escape.Sprintf("%s: certificate of its P-256 key, %s\n  SPKI %s\n  clients trust the CA in %s\n",
					issued.P256Certificate, ends, v.P256SPKI, issued.P256Trust)
			}
			if issued.Config != "" {
				a.Say("%s names the P-256 key: restart the node", issued.Config)
			}
			return a.Print(v, text)
		},
	})
	c.Flags().IntVar(&days, "days", 0, "number of days until it expires")
	base.PassphraseVar(c.Flags(), &passphraseFile)
	c.Flags().StringVar(&medium, "medium", "", "`medium` that \"lacre key backup\" wrote, with the CA's key")
	base.TimeVar(c.Flags(), &until, "until", "time at which it expires")
	c.Flags().BoolVar(&p256, "p256", false, "make a P-256 key first, if the node has none")
	return c
}
