// Package stamptest simulates time-stamping authorities and a ledger for tests, without sockets.
package stamptest

import (
	"bytes"
	"crypto/ed25519"
	"crypto/elliptic"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamper"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

const origin = "ledger.example/0123456789abcdef"

// Fixture has the authorities one.example and two.example. The URL of the first has the secret "sesame".
type Fixture struct {
	Config     stamper.Config
	Folder     string
	LedgerSize uint64                      // size of the checkpoint that Round offers
	One        *devtsa.Authority           // the authority one.example
	Hosts      map[string]http.HandlerFunc // any other host is down
	Logged     bytes.Buffer

	t          *testing.T
	replicaKey ed25519.PrivateKey
	logKey     ed25519.PrivateKey
}

// Run runs test on a simulated clock, which starts at midnight.
func Run(t *testing.T, test func(*testing.T, *Fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &Fixture{
			Folder:     filepath.Join(t.TempDir(), stampfolder.Name),
			LedgerSize: 5,
			t:          t,
			replicaKey: testrand.Ed25519(t),
			logKey:     testrand.Ed25519(t),
		}
		f.One = f.Authority("one")
		two := f.Authority("two")
		f.Hosts = map[string]http.HandlerFunc{"one.example": f.One.ServeHTTP, "two.example": two.ServeHTTP}
		authorities, err := timestamp.ParseAuthorities(append(f.One.PEM(), two.PEM()...))
		f.Must(err)
		f.Config = stamper.Config{
			URLs: []*url.URL{
				{Scheme: "https", Host: "one.example", User: url.UserPassword("u", "sesame"), RawQuery: "key=sesame"},
				{Scheme: "https", Host: "two.example"},
			},
			Authorities: authorities,
			Trust:       f.trustBundle(),
			HTTP:        &http.Client{Transport: f, Timeout: 15 * time.Second},
			Log:         slog.New(slog.NewTextHandler(&f.Logged, nil)),
		}
		test(t, f)
	})
}

// trustBundle returns a bundle with one epoch and one replica.
func (f *Fixture) trustBundle() *trust.Bundle {
	keys := func(name string, kind tlog.KeyType, private ed25519.PrivateKey) []tlog.VerifierKey {
		public := ed25519.PublicKey(private[ed25519.SeedSize:])
		key, err := tlog.NewVerifierKey(name, kind, public)
		f.Must(err)
		return []tlog.VerifierKey{key}
	}
	logs := keys(origin, tlog.LogKey, f.logKey)
	replicas := keys("replica", tlog.CosignerKey, f.replicaKey)
	policy, err := tlog.NewQuorumPolicy(logs, replicas, 1)
	f.Must(err)
	bundle, err := trust.New(trust.Epoch{Policy: policy})
	f.Must(err)
	return bundle
}

// certify returns the certificate of a checkpoint with LedgerSize records and an arbitrary root.
func (f *Fixture) certify() *tlog.Certificate {
	checkpoint := tlog.Checkpoint{Origin: origin, Size: f.LedgerSize, Root: digest.Digest{1}}
	logSignature, err := tlog.SignLog(f.logKey, checkpoint)
	f.Must(err)
	cosignature, err := tlog.Cosign(f.replicaKey, "replica", checkpoint, 1_700_000_000)
	f.Must(err)
	certificate, err := tlog.NewCertificate(checkpoint, logSignature, []tlog.Cosignature{cosignature})
	f.Must(err)
	return certificate
}

// Must ends the test if err is not nil.
func (f *Fixture) Must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// Authority returns a new authority, which Config does not trust.
func (f *Fixture) Authority(name string) *devtsa.Authority {
	authority, err := devtsa.New(name, testrand.ECDSA(f.t, elliptic.P256()), time.Now().AddDate(1, 0, 0))
	f.Must(err)
	return authority
}

// RoundTrip passes a request to the handler in Hosts.
func (f *Fixture) RoundTrip(r *http.Request) (*http.Response, error) {
	handler := f.Hosts[r.URL.Host]
	if handler == nil {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	handler(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// Open returns a new stamper for Folder, as after a restart.
func (f *Fixture) Open() *stamper.Stamper {
	f.t.Helper()
	s, err := stamper.Open(f.Folder, f.Config)
	f.Must(err)
	return s
}

// Round offers s a checkpoint after delay, and checks the number of stamps and of problems.
func (f *Fixture) Round(s *stamper.Stamper, delay time.Duration, stamps, problems int) *stamper.Status {
	f.t.Helper()
	<-time.After(delay)
	certificate := f.certify()
	status := s.Stamp(f.t.Context(), certificate, certificate.Text())
	if status.Count != stamps || len(status.Problems) != problems {
		f.t.Fatalf("%+v; want %d stamps and %d problems", status, stamps, problems)
	}
	return status
}

// Stored opens Folder for reading.
func (f *Fixture) Stored() *stampfolder.Reader {
	f.t.Helper()
	reader, err := stampfolder.Open(f.t.Context(), f.Folder)
	f.Must(err)
	return reader
}

// File returns the content of a file in Folder.
func (f *Fixture) File(name string) []byte {
	f.t.Helper()
	content, err := os.ReadFile(filepath.Join(f.Folder, name))
	f.Must(err)
	return content
}

// Metrics returns the metrics of s as text.
func (f *Fixture) Metrics(s *stamper.Stamper) string {
	f.t.Helper()
	text, err := s.Metrics()
	f.Must(err)
	return string(text)
}

// Metric checks one series in the metrics of s.
func (f *Fixture) Metric(s *stamper.Stamper, name string, want int64) {
	f.t.Helper()
	f.MetricIn(f.Metrics(s), name, want)
}

// MetricIn checks one series in text. name has the labels, but not the prefix that all metrics share.
func (f *Fixture) MetricIn(text, name string, want int64) {
	f.t.Helper()
	if !strings.Contains(text, fmt.Sprintf("\nlacre_feeder_%s %g\n", name, float64(want))) {
		f.t.Errorf("want %s %d in\n%s", name, want, text)
	}
}
