package feeder

import (
	"bytes"
	"context"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/asn1"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/mldsa"
	"github.com/smallstep/pkcs7"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/witness"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/devtsa"
	"github.com/lacre-metrology/lacre/internal/rfc3161"
	"github.com/lacre-metrology/lacre/internal/testrand"
)

const day = 24 * time.Hour

// stampedNetwork has the authorities one.example and two.example, and no witnesses.
type stampedNetwork struct {
	*network
	one    *devtsa.Authority
	hosts  map[string]http.HandlerFunc
	folder string
}

// withStamps runs a test on a simulated clock, which starts at midnight.
func withStamps(t *testing.T, test func(*testing.T, *stampedNetwork)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &stampedNetwork{network: newNetwork(t, 5)}
		n.one, n.folder = n.authority("one"), filepath.Join(n.config.Dir, PublicDir, TimestampsDir)
		two := n.authority("two")
		n.hosts = map[string]http.HandlerFunc{"one.example": n.one.ServeHTTP, "two.example": two.ServeHTTP}
		trusted, err := timestamp.ParseAuthorities(append(n.one.PEM(), two.PEM()...))
		n.must(err)
		n.config.Policy, n.config.HTTP = nil, &http.Client{Transport: n, Timeout: answerTimeout}
		n.config.Stamping = &Stamping{Authorities: trusted, URLs: []*url.URL{
			{Scheme: "https", Host: "one.example", User: url.UserPassword("u", "sesame"), RawQuery: "key=sesame"},
			{Scheme: "https", Host: "two.example"}}}
		test(t, n)
	})
}

func (n *stampedNetwork) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *stampedNetwork) authority(name string) *devtsa.Authority {
	a, err := devtsa.New(name, testrand.ECDSA(n.t, elliptic.P256()), time.Now().AddDate(1, 0, 0))
	n.must(err)
	return a
}

func (n *stampedNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	handler := n.hosts[r.URL.Host]
	if handler == nil {
		return n.network.RoundTrip(r)
	}
	w := httptest.NewRecorder()
	handler(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// round runs a round after a delay, and checks the number of stamps and of problems.
func (n *stampedNetwork) round(f *Feeder, delay time.Duration, stamps, problems int) *Round {
	n.t.Helper()
	<-time.After(delay)
	r, err := f.Feed(n.t.Context())
	n.must(err)
	if r.Stamped.Count != stamps || len(r.Stamped.Problems) != problems {
		n.t.Fatalf("%+v; want %d stamps and %d problems", r.Stamped, stamps, problems)
	}
	return r
}

func (n *stampedNetwork) stored() *Timestamps {
	n.t.Helper()
	stamps, err := OpenTimestamps(n.t.Context(), n.folder)
	n.must(err)
	return stamps
}

func (n *stampedNetwork) file(name string) []byte {
	n.t.Helper()
	content, err := os.ReadFile(filepath.Join(n.folder, name))
	n.must(err)
	return content
}

func served(f *Feeder, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	f.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, http.NoBody))
	return w
}

func (n *stampedNetwork) metric(f *Feeder, name string, want int64) {
	n.t.Helper()
	got := served(f, "/metrics").Body.String()
	if !strings.Contains(got, fmt.Sprintf("\nlacre_feeder_%s %d\n", name, want)) {
		n.t.Errorf("want %s %d in\n%s", name, want, got)
	}
}

func TestOneStampEachDay(t *testing.T) {
	withStamps(t, func(_ *testing.T, n *stampedNetwork) {
		for quarter := range 16 {
			f := n.open(n.config)
			n.round(f, 0, 1+quarter/4, 0)
			n.ledger.grow(quarter / 8) // an idle ledger is stamped too
			n.round(f, day/4-time.Minute, 1+quarter/4, 0)
			n.must(f.Close())
			<-time.After(time.Minute)
		}
		n.round(n.open(n.config), 30*day, 5, 0)
	})
}

// skewed returns an authority whose clock is wrong.
func (n *stampedNetwork) skewed(by time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q rfc3161.Request
		query, _ := io.ReadAll(r.Body)
		asn1.Unmarshal(query, &q)
		info, _ := asn1.Marshal(rfc3161.Info{Version: 1, Policy: asn1.ObjectIdentifier{2, 999}, Imprint: q.Imprint,
			Serial: q.Nonce, Nonce: q.Nonce, Time: time.Now().Add(by).UTC()})
		signed, _ := pkcs7.NewSignedData(info)
		signed.SetDigestAlgorithm(q.Imprint.Hash.Algorithm)
		signed.GetSignedData().Version, signed.GetSignedData().ContentInfo.ContentType = 3, rfc3161.OIDInfo
		id := sha256.Sum256(n.one.Certificate.Raw)
		named := rfc3161.SigningCertificate{Certificates: []rfc3161.CertificateID{{Digest: id[:]}}}
		signed.AddSigner(n.one.Certificate, n.one.Key, pkcs7.SignerInfoConfig{
			ExtraSignedAttributes: []pkcs7.Attribute{{Type: rfc3161.OIDSigningCertificateV2, Value: named}}})
		token, _ := signed.Finish()
		response, _ := asn1.Marshal(rfc3161.Response{Token: asn1.RawValue{FullBytes: token}})
		w.Write(response)
	}
}

func TestALateClockCausesNoExtraStamps(t *testing.T) {
	withStamps(t, func(_ *testing.T, n *stampedNetwork) {
		n.hosts["one.example"] = n.skewed(-5 * time.Minute)
		f := n.open(n.config)
		for range 10 {
			n.round(f, time.Minute, 1, 0)
		}
		n.round(f, day, 2, 0)
	})
}

func TestABadAuthorityDoesNotStopTheOther(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		altered := func(change func(*rfc3161.Request)) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				var q rfc3161.Request
				query, _ := io.ReadAll(r.Body)
				asn1.Unmarshal(query, &q)
				change(&q)
				query, _ = asn1.Marshal(q)
				response, _ := n.one.Respond(query)
				w.Write(response)
			}
		}
		const failures = `authority_failures{authority="one.example",position="1"}`
		f, count := n.open(n.config), 0
		for name, handler := range map[string]http.HandlerFunc{
			"down":          nil,
			"not found":     http.NotFound,
			"slow":          func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
			"empty":         func(http.ResponseWriter, *http.Request) {},
			"huge":          func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 1<<20)) },
			"rejection":     func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte{48, 5, 48, 3, 2, 1, 2}) },
			"untrusted":     n.authority("one").ServeHTTP,
			"ahead":         n.skewed(time.Hour),
			"behind":        n.skewed(-time.Hour),
			"no nonce":      altered(func(q *rfc3161.Request) { q.Nonce = nil }),
			"another nonce": altered(func(q *rfc3161.Request) { q.Nonce.Not(q.Nonce) }),
			"other data":    altered(func(q *rfc3161.Request) { q.Imprint.Digest[0]++ }),
		} {
			t.Log(name)
			n.hosts["one.example"] = handler
			count++
			said := n.round(f, day, count, 1).String() + n.logged.String() + served(f, "/metrics").Body.String()
			if len(n.stored().folder.Entry(count-1).Signers) != 1 || strings.Contains(said, "sesame") {
				t.Fatalf("want one response and no password:\n%s", said)
			}
			n.metric(f, failures, int64(count))
		}
		n.hosts["one.example"] = n.one.ServeHTTP
		n.round(f, day, count+1, 0)
		n.metric(f, failures, 0)
	})
}

func TestFailedStampsAreRetriedWithBackOff(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		n.watched(origin)
		requests := 0
		n.hosts = map[string]http.HandlerFunc{"one.example": func(http.ResponseWriter, *http.Request) { requests++ }}
		f := n.open(n.config)
		for range 60 {
			if !n.round(f, time.Minute, 0, 2).Reached {
				t.Fatal("the witnesses did not cosign")
			}
		}
		if requests < 6 || requests > 15 {
			t.Errorf("%d requests in 60 rounds, want 6 to 15", requests)
		}
		n.metric(f, "stamp_time_seconds", 0)
		n.hosts["one.example"] = n.one.ServeHTTP
		n.round(f, backoff.Max, 1, 1)
	})
}

func TestAStampKeepsCosignaturesEvenWithoutAQuorum(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		const name = "pq.example"
		private, err := mldsa.NewPrivateKey(mldsa.MLDSA44(), key(name).Seed())
		n.must(err)
		public, c := append([]byte{6}, private.PublicKey().Bytes()...), n.ledger.checkpoint()
		id, encode := sha256.Sum256(append([]byte(name+"\n"), public...)), base64.StdEncoding.EncodeToString
		u64 := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
		signed, err := private.SignDeterministic(fmt.Appendf(nil, "subtree/v1\n\x00%c%s%s%c%s%s%s%s", len(name), name,
			u64(7), len(origin), origin, u64(0), u64(c.Size), c.Root[:]), &mldsa.Options{})
		n.must(err)
		n.hosts[name] = func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "\u2014 %s %s\n", name, encode(slices.Concat(id[:4], u64(7), signed)))
		}
		keys := fmt.Sprintf("log %s\nwitness a %s https://a.example/\nwitness b %s https://down.example/\n"+
			"witness pq %s+%x+%s https://pq.example/\n", n.witnesses[0].Log, n.witnesses[0].Key, n.witnesses[1].Key,
			name, id[:4], encode(public))
		n.config.Policy, err = witness.ParsePolicy(keys + "group g all a b pq\nquorum g\n")
		n.must(err)
		f := n.open(n.config)
		r := n.round(f, 0, 1, 0)
		_, kept, err := witness.Cut(bytes.SplitN(n.file("000000.txt"), []byte("\n"), 3)[2])
		n.must(err)
		two, err := witness.ParsePolicy(keys + "group g 2 a b pq\nquorum g\n")
		n.must(err)
		if r.Reached || kept == nil || !two.Judge(f.verifier, c, kept).Reached {
			t.Errorf("%s\nwant two cosignatures in\n%s", r, n.file("000000.txt"))
		}
	})
}

// recordClient is a replica that also serves records.
type recordClient struct {
	*client
	e *evolving
}

func (c recordClient) GetRecord(_ context.Context, r *ledgerv1.GetRecordRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRecordResponse, error) {
	response := &ledgerv1.GetRecordResponse{Record: c.e.Store.Leaves[r.GetIndex()], Certificate: c.e.newest().Text()}
	for _, hash := range (&receipttest.Network{Network: c.e.Network}).Path(r.GetIndex()) {
		response.Proof = append(response.Proof, hash.Bytes())
	}
	return response, nil
}

// evolve replaces the network's ledger with a real one, of which there is one replica.
func (n *stampedNetwork) evolve() *evolving {
	e := &evolving{Network: statetest.New(n.t, statetest.Options{}), history: new(recordv1.ConfigurationHistory)}
	e.note(0, e.Replicas...)
	config, err := state.GetConfig(e.Store)
	n.must(err)
	policy, err := state.PolicyOf(config.Message, e.ID)
	n.must(err)
	n.config.Trust, err = trust.New(trust.Epoch{Policy: policy})
	n.must(err)
	n.config.Replicas = []Replica{
		{"honest", recordClient{&client{ledger: n.ledger, certificate: e.newest, history: e.history}, e}}}
	return e
}

func TestTheEndOfAnEpochIsStamped(t *testing.T) {
	for name, change := range map[string]func(*evolving){
		"a new replica": (*evolving).replace,
		"the same keys": func(e *evolving) {
			config, err := state.GetConfig(e.Store)
			e.must(err)
			config.Message.Header = e.Header(record.SubjectNetwork)
			e.note(e.Accept(e.Sign(config.Message, statetest.Root("org-00"), statetest.Root("org-01"),
				statetest.Root("org-02"))), e.Replicas[:3]...)
			e.Apply(e.Begin())
		},
	} {
		t.Run(name, func(t *testing.T) {
			withStamps(t, func(t *testing.T, n *stampedNetwork) {
				e := n.evolve()
				f := n.open(n.config)
				n.round(f, 0, 1, 0)
				change(e)
				n.round(f, time.Minute, 2, 0)
				e.Apply(e.Begin())
				n.round(f, time.Minute, 2, 0)
				n.must(f.Close())
				n.round(n.open(n.config), time.Minute, 2, 0) // with the old trust bundle
				source := n.stored()
				n.folder = t.TempDir()
				n.must(source.CopyTo(n.folder))
				if ends, err := renewal.VerifyRetirements(n.file(stampfolder.RetirementsFile), f.Trust); len(ends) != 1 {
					t.Errorf("the copy has the retirements %v, %v; want one", ends, err)
				}
			})
		})
	}
}

// A feeder that starts with an old trust bundle learns of the change in the round in which it sees the checkpoint.
func TestACheckpointByRetiredKeysIsNotStamped(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		other := n.evolve()
		other.Replicas = other.Replicas[1:] // includes the replica that is about to retire
		e := n.evolve()
		e.replace()
		for other.Store.Head().Size <= e.Store.Head().Size {
			other.Apply(other.Begin())
		}
		n.config.Replicas = slices.Insert(n.config.Replicas, 0,
			Replica{"retired", recordClient{&client{ledger: n.ledger, certificate: other.newest}, other}})
		if r := n.round(n.open(n.config), 0, 1, 0); r.Root != e.Store.Head().Root {
			t.Errorf("%d records were stamped, want %d", r.Size, e.Store.Head().Size)
		}
	})
}

func TestStampsAndMetricsAreServedWithoutReplicas(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		f := n.open(n.config)
		date := n.round(f, 0, 1, 0).Stamped.Date
		n.must(f.Close())
		n.must(os.WriteFile(filepath.Join(n.folder, ".index.1.tmp"), nil, 0o600))
		for _, replica := range n.replicas {
			replica.down = true
		}
		f = n.open(n.config)
		for range 2 {
			n.metric(f, "stamp_time_seconds", date.Unix())
			n.metric(f, "stamp_period_seconds", 86400)
			for _, name := range []string{"index", "000000.txt", "000000-2.tsr"} {
				if w := served(f, "/timestamps/"+name); !bytes.Equal(w.Body.Bytes(), n.file(name)) {
					t.Errorf("%s: status %d, and not the file's content", name, w.Code)
				}
			}
			f.Feed(t.Context())
		}
		for _, name := range []string{"", "000001.txt", ".index.1.tmp", "%2e", "..%2f..%2fidentity"} {
			if w := served(f, "/timestamps/"+name); w.Code != http.StatusNotFound {
				t.Errorf("%q: status %d, want 404", name, w.Code)
			}
		}
		page, err := os.ReadFile("../../docs/reference/metrics.md")
		n.must(err)
		names := regexp.MustCompile(`lacre_feeder_\w+`).FindAllString
		got, listed := slices.Compact(names(served(f, "/metrics").Body.String(), -1)), names(string(page), -1)
		if !slices.Equal(got, listed) {
			t.Errorf("the metrics are %v, but the reference lists %v", got, listed)
		}
		plain := newNetwork(t, 1)
		if w := served(plain.open(plain.config), "/metrics"); w.Code != http.StatusOK || w.Body.Len() > 0 {
			t.Errorf("without time stamps: status %d, %q; want no metrics", w.Code, w.Body)
		}
	})
}
