package operator

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

const certificatePattern = "tls*.crt"

// noExpiryYear marks a certificate that does not expire (RFC 5280, section 4.1.2.5).
const noExpiryYear = 9999

// A nodeCertificate describes a TLS certificate of a node.
type nodeCertificate struct {
	nodeFile
	Issuer   string    `json:"issuer"`
	Hosts    []string  `json:"hosts"`
	SPKI     string    `json:"spki"`
	NotAfter time.Time `json:"not_after"`
}

func newCertificateList(a *base.App) *cobra.Command {
	return newNodeFilesCommand(a, &cobra.Command{
		Use:     "list",
		Short:   "List the certificates in a network directory, and when they expire",
		Example: `  lacre certificate list --network institute`,
		Args:    base.Exactly(0),
	}, certificatePattern, listCertificates)
}

func newCertificateShow(a *base.App) *cobra.Command {
	return newNodeFilesCommand(a, &cobra.Command{
		Use:     "show NODE",
		Short:   "Show a node's certificates, without verifying them",
		Example: `  lacre certificate show replica-institute --network institute`,
		Args:    base.Exactly(1),
	}, certificatePattern, showCertificates)
}

func listCertificates(a *base.App, files []nodeFile) error {
	list, err := readCertificates(files)
	var t table.Text
	t.Row("NODE", "FILE", "EXPIRES")
	for _, c := range list {
		t.Row(c.Node, filepath.Base(c.File), c.expiry())
	}
	return errors.Join(a.Print(list, t.String()), err)
}

func showCertificates(a *base.App, files []nodeFile) error {
	list, err := readCertificates(files)
	var t table.Text
	for _, c := range list {
		t.Row(base.ShortPath(c.File))
		t.Row("  issuer", c.Issuer)
		t.Row("  hosts", strings.Join(c.Hosts, ", "))
		t.Row("  SPKI", c.SPKI)
		t.Row("  expires", c.expiry())
	}
	return errors.Join(a.Print(list, t.String()), err)
}

func (c *nodeCertificate) expiry() string {
	switch {
	case c.NotAfter.Year() == noExpiryYear:
		return "never"
	case c.NotAfter.Before(time.Now()):
		return notation.Time(c.NotAfter) + " EXPIRED"
	}
	return notation.Time(c.NotAfter)
}

// readCertificates returns the certificates that it could read, and the errors of the others.
func readCertificates(files []nodeFile) ([]nodeCertificate, error) {
	list := []nodeCertificate{}
	var failures []error
	for _, f := range files {
		parsed, err := readCertificate(f.File)
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", f.File, err))
			continue
		}
		hosts := append([]string{}, parsed.DNSNames...)
		for _, address := range parsed.IPAddresses {
			hosts = append(hosts, address.String())
		}
		list = append(list, nodeCertificate{
			nodeFile: f,
			Issuer:   parsed.Issuer.String(),
			Hosts:    hosts,
			SPKI:     digest.Plain(parsed.RawSubjectPublicKeyInfo).String(),
			NotAfter: parsed.NotAfter,
		})
	}
	return list, errors.Join(failures...)
}

func readCertificate(path string) (*x509.Certificate, error) {
	file, err := keyfile.Read(path, keyfile.MaxTLSBytes)
	if err != nil {
		return nil, err
	}
	block, err := file.FirstBlock()
	if err != nil {
		return nil, errors.New("it is not a certificate in PEM or DER")
	}
	return x509.ParseCertificate(block.Bytes)
}
