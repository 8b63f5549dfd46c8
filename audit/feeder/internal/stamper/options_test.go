package stamper

import (
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestAnAuthorityThatRequiresAPolicyAndAClientCertificate(t *testing.T) {
	authority := must(devtsa.New("strict", testrand.ECDSA(t, elliptic.P256()), time.Now().AddDate(1, 0, 0)))
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request rfc3161.Request
		query := must(io.ReadAll(r.Body))
		must(asn1.Unmarshal(query, &request))
		switch {
		case len(r.TLS.PeerCertificates) == 0:
			w.WriteHeader(http.StatusForbidden)
		case request.Policy == nil:
			status := rfc3161.Status{Code: 2, Failure: asn1.BitString{Bytes: []byte{0, 1}, BitLength: 16}}
			w.Write(must(asn1.Marshal(rfc3161.Response{Status: status})))
		default:
			w.Write(must(authority.Respond(query)))
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	defer server.Close()

	file := filepath.Join(t.TempDir(), "client.pem")
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(authority.Key))})
	must(0, os.WriteFile(file, append(key, authority.PEM()...), 0o600))
	must(0, os.WriteFile(file+".keyless", authority.PEM(), 0o600))
	must(0, os.WriteFile(file+".public", key, 0o600))
	must(0, os.Chmod(file+".public", 0o644))
	for _, c := range []struct{ fragment, want string }{
		{"policy=2.999.1&client=" + file, "<nil>"},
		{"policy=2.999.1", "403"},
		{"client=" + file, "unacceptedPolicy"},
		{"policy=2.999.2&client=" + file, "the policy 2.999.1, but the request had 2.999.2"},
		{"polcy=2.999.1", "unknown or repeated"},
		{"policy=2.999.1&policy=2.999.1", "unknown or repeated"},
		{"policy=", "object identifier"},
		{"policy=7.1", "object identifier"},
		{"client=" + file + ".absent", "client certificate: "},
		{"client=" + file + ".keyless", "unencrypted key"},
		{"client=" + file + ".public", "chmod 600"},
	} {
		address := must(url.Parse(server.URL + "#" + c.fragment))
		s, err := Open(t.TempDir(), Config{URLs: []*url.URL{address}, HTTP: server.Client(),
			Authorities: must(timestamp.ParseAuthorities(authority.PEM()))})
		if err == nil {
			_, err = s.askAuthority(t.Context(), address, []byte("a statement"))
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("#%s: got %v, want %q", c.fragment, err, c.want)
		}
	}
}

func FuzzOptions(f *testing.F) {
	f.Add("policy=0.4.0.2023.1.1")
	f.Add("policy=1.2&client=file")
	f.Fuzz(func(t *testing.T, fragment string) {
		o, err := readOptions(&url.URL{Scheme: "http", Fragment: fragment}) // with http, no file is read
		if err == nil && fragment != "" && o.policy == nil {
			t.Errorf("%q is ignored", fragment)
		}
	})
}
