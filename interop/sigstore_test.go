//go:build sigstore

package interop

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sigstore/timestamp-authority/v2/pkg/server"
	"github.com/spf13/viper"
)

func init() { openAuthority = sigstoreAuthority }

// sigstoreAuthority runs sigstore's server in this process, with a key in memory and without its NTP monitor.
func sigstoreAuthority(t *testing.T) stampAuthority {
	t.Helper()
	viper.Set("timestamp-signer", "memory")
	viper.Set("timestamp-signer-hash", "sha256")
	viper.Set("default-policy-oid", "2.999.2")
	viper.Set("accepted-policy-oids", []string{"2.999.2"})
	viper.Set("max-request-body-size", 1<<20)
	handler := server.NewRestAPIServer("127.0.0.1", 0, []string{"http"}, false, patience, patience).GetHandler()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	chain := httptest.NewRecorder()
	handler.ServeHTTP(chain, httptest.NewRequest(http.MethodGet, "/api/v1/timestamp/certchain", http.NoBody))
	return stampAuthority{"Test TSA", s.URL + "/api/v1/timestamp", privateFile(t, chain.Body.Bytes())}
}
