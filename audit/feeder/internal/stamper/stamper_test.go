package stamper_test

import (
	"crypto/sha256"
	"encoding/asn1"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/smallstep/pkcs7"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamptest"
	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
)

const day = 24 * time.Hour

func TestOneStampEachDay(t *testing.T) {
	stamptest.Run(t, func(_ *testing.T, n *stamptest.Fixture) {
		for quarter := range 16 {
			f := n.Open()
			n.Round(f, 0, 1+quarter/4, 0)
			n.LedgerSize += uint64(quarter / 8) // an idle ledger is stamped too
			n.Round(f, day/4-time.Minute, 1+quarter/4, 0)
			<-time.After(time.Minute)
		}
		n.Round(n.Open(), 30*day, 5, 0)
	})
}

// skewed returns an authority whose clock is wrong.
func skewed(n *stamptest.Fixture, by time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q rfc3161.Request
		query, _ := io.ReadAll(r.Body)
		asn1.Unmarshal(query, &q)
		info, _ := asn1.Marshal(rfc3161.Info{Version: 1, Policy: asn1.ObjectIdentifier{2, 999}, Imprint: q.Imprint,
			Serial: q.Nonce, Nonce: q.Nonce, Time: time.Now().Add(by).UTC()})
		signed, _ := pkcs7.NewSignedData(info)
		signed.SetDigestAlgorithm(q.Imprint.Hash.Algorithm)
		signed.GetSignedData().Version, signed.GetSignedData().ContentInfo.ContentType = 3, rfc3161.OIDInfo
		id := sha256.Sum256(n.One.Certificate.Raw)
		named := rfc3161.SigningCertificate{Certificates: []rfc3161.CertificateID{{Digest: id[:]}}}
		signed.AddSigner(n.One.Certificate, n.One.Key, pkcs7.SignerInfoConfig{
			ExtraSignedAttributes: []pkcs7.Attribute{{Type: rfc3161.OIDSigningCertificateV2, Value: named}}})
		token, _ := signed.Finish()
		response, _ := asn1.Marshal(rfc3161.Response{Token: asn1.RawValue{FullBytes: token}})
		w.Write(response)
	}
}

func TestALateClockCausesNoExtraStamps(t *testing.T) {
	stamptest.Run(t, func(_ *testing.T, n *stamptest.Fixture) {
		n.Hosts["one.example"] = skewed(n, -5*time.Minute)
		f := n.Open()
		for range 10 {
			n.Round(f, time.Minute, 1, 0)
		}
		n.Round(f, day, 2, 0)
	})
}

func TestABadAuthorityDoesNotStopTheOther(t *testing.T) {
	stamptest.Run(t, func(t *testing.T, n *stamptest.Fixture) {
		altered := func(change func(*rfc3161.Request)) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				var q rfc3161.Request
				query, _ := io.ReadAll(r.Body)
				asn1.Unmarshal(query, &q)
				change(&q)
				query, _ = asn1.Marshal(q)
				response, _ := n.One.Respond(query)
				w.Write(response)
			}
		}
		const failures = `authority_failures{authority="one.example",position="1"}`
		f, count := n.Open(), 0
		for name, handler := range map[string]http.HandlerFunc{
			"down":          nil,
			"not found":     http.NotFound,
			"slow":          func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
			"empty":         func(http.ResponseWriter, *http.Request) {},
			"huge":          func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 1<<20)) },
			"rejection":     func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte{48, 5, 48, 3, 2, 1, 2}) },
			"untrusted":     n.Authority("one").ServeHTTP,
			"ahead":         skewed(n, time.Hour),
			"behind":        skewed(n, -time.Hour),
			"no nonce":      altered(func(q *rfc3161.Request) { q.Nonce = nil }),
			"another nonce": altered(func(q *rfc3161.Request) { q.Nonce.Not(q.Nonce) }),
			"other data":    altered(func(q *rfc3161.Request) { q.Imprint.Digest[0]++ }),
		} {
			t.Log(name)
			n.Hosts["one.example"] = handler
			count++
			said := fmt.Sprint(n.Round(f, day, count, 1)) + n.Logged.String() + n.Metrics(f)
			if len(n.Stored().Entry(count-1).Signers) != 1 || strings.Contains(said, "sesame") {
				t.Fatalf("want one response and no password:\n%s", said)
			}
			n.Metric(f, failures, int64(count))
		}
		n.Hosts["one.example"] = n.One.ServeHTTP
		n.Round(f, day, count+1, 0)
		n.Metric(f, failures, 0)
	})
}
