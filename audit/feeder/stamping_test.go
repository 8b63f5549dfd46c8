package feeder

import (
	"bytes"
	"context"
	"crypto/mldsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamptest"
	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/witness"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// stampedNetwork has the authorities one.example and two.example, and no witnesses.
type stampedNetwork struct {
	*network
	*stamptest.Fixture
}

// withStamps runs a test on a simulated clock, which starts at midnight.
func withStamps(t *testing.T, test func(*testing.T, *stampedNetwork)) {
	t.Helper()
	stamptest.Run(t, func(t *testing.T, fixture *stamptest.Fixture) {
		n := &stampedNetwork{network: newNetwork(t, 5), Fixture: fixture}
		n.Folder = filepath.Join(n.config.Dir, PublicDir, TimestampsDir)
		n.config.Policy = nil
		n.config.HTTP = &http.Client{Transport: n, Timeout: answerTimeout}
		n.config.Stamping = &Stamping{Authorities: fixture.Config.Authorities, URLs: fixture.Config.URLs}
		test(t, n)
	})
}

func (n *stampedNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.Hosts[r.URL.Host] == nil {
		return n.network.RoundTrip(r)
	}
	return n.Fixture.RoundTrip(r)
}

// round runs a round after a delay, and checks the number of stamps and of problems.
func (n *stampedNetwork) round(f *Feeder, delay time.Duration, stamps, problems int) *Round {
	n.t.Helper()
	<-time.After(delay)
	r, err := f.Feed(n.t.Context())
	n.Must(err)
	if r.Stamped.Count != stamps || len(r.Stamped.Problems) != problems {
		n.t.Fatalf("%+v; want %d stamps and %d problems", r.Stamped, stamps, problems)
	}
	return r
}

func (n *stampedNetwork) stored() *Timestamps {
	n.t.Helper()
	stamps, err := OpenTimestamps(n.t.Context(), n.Folder)
	n.Must(err)
	return stamps
}

func served(f *Feeder, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	f.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, http.NoBody))
	return w
}

func (n *stampedNetwork) metric(f *Feeder, name string, want int64) {
	n.t.Helper()
	n.MetricIn(served(f, "/metrics").Body.String(), name, want)
}

func TestFailedStampsAreRetriedWithBackOff(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		n.watched(origin)
		requests := 0
		n.Hosts = map[string]http.HandlerFunc{"one.example": func(http.ResponseWriter, *http.Request) { requests++ }}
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
		n.Hosts["one.example"] = n.One.ServeHTTP
		n.round(f, backoff.Max, 1, 1)
	})
}

func TestAFailedRoundShowsNoPassword(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		f := n.open(n.config)
		for i, handler := range []http.HandlerFunc{nil, http.NotFound} {
			n.Hosts["one.example"] = handler
			said := n.round(f, 24*time.Hour, i+1, 1).String() + served(f, "/metrics").Body.String()
			if !strings.Contains(said, "one.example") || strings.Contains(said, "sesame") {
				t.Errorf("want the authority without its password:\n%s", said)
			}
		}
	})
}

func TestAFeederRefusesDamagedStamps(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		f := n.open(n.config)
		n.round(f, 0, 1, 0)
		n.Must(f.Close())
		n.Must(os.Remove(filepath.Join(n.Folder, "000000.txt")))
		for range 2 { // the first refusal must release the lock
			if _, err := Open(n.config); err == nil || !strings.Contains(err.Error(), "from a backup") {
				t.Fatalf("got %v, want the advice to restore", err)
			}
		}
	})
}

func TestAStampKeepsCosignaturesEvenWithoutAQuorum(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		const name = "pq.example"
		private, err := mldsa.NewPrivateKey(mldsa.MLDSA44(), key(name).Seed())
		n.Must(err)
		public, c := append([]byte{6}, private.PublicKey().Bytes()...), n.ledger.checkpoint()
		id, encode := sha256.Sum256(append([]byte(name+"\n"), public...)), base64.StdEncoding.EncodeToString
		u64 := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
		signed, err := private.SignDeterministic(fmt.Appendf(nil, "subtree/v1\n\x00%c%s%s%c%s%s%s%s", len(name), name,
			u64(7), len(origin), origin, u64(0), u64(c.Size), c.Root[:]), &mldsa.Options{})
		n.Must(err)
		n.Hosts[name] = func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "\u2014 %s %s\n", name, encode(slices.Concat(id[:4], u64(7), signed)))
		}
		keys := fmt.Sprintf("log %s\nwitness a %s https://a.example/\nwitness b %s https://down.example/\n"+
			"witness pq %s+%x+%s https://pq.example/\n", n.witnesses[0].Log, n.witnesses[0].Key, n.witnesses[1].Key,
			name, id[:4], encode(public))
		n.config.Policy, err = witness.ParsePolicy(keys + "group g all a b pq\nquorum g\n")
		n.Must(err)
		f := n.open(n.config)
		r := n.round(f, 0, 1, 0)
		_, kept, err := witness.Cut(bytes.SplitN(n.File("000000.txt"), []byte("\n"), 3)[2])
		n.Must(err)
		two, err := witness.ParsePolicy(keys + "group g 2 a b pq\nquorum g\n")
		n.Must(err)
		if r.Reached || kept == nil || !two.Judge(f.verifier, c, kept).Reached {
			t.Errorf("%s\nwant two cosignatures in\n%s", r, n.File("000000.txt"))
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
	n.Must(err)
	policy, err := state.PolicyOf(config.Message, e.ID)
	n.Must(err)
	n.config.Trust, err = trust.New(trust.Epoch{Policy: policy})
	n.Must(err)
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
				n.Must(f.Close())
				n.round(n.open(n.config), time.Minute, 2, 0) // with the old trust bundle
				source := n.stored()
				n.Folder = t.TempDir()
				n.Must(source.CopyTo(n.Folder))
				ends, err := renewal.VerifyRetirements(n.File(stampfolder.RetirementsFile), f.Trust)
				if len(ends) != 1 {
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
		n.Must(f.Close())
		n.Must(os.WriteFile(filepath.Join(n.Folder, ".index.1.tmp"), nil, 0o600))
		for _, replica := range n.replicas {
			replica.down = true
		}
		f = n.open(n.config)
		for range 2 {
			n.metric(f, "stamp_time_seconds", date.Unix())
			n.metric(f, "stamp_period_seconds", 86400)
			for _, name := range []string{"index", "000000.txt", "000000-2.tsr"} {
				if w := served(f, "/timestamps/"+name); !bytes.Equal(w.Body.Bytes(), n.File(name)) {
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
		n.Must(err)
		names := regexp.MustCompile(`lacre_feeder_\w+`).FindAllString
		got, listed := slices.Compact(names(served(f, "/metrics").Body.String(), -1)), names(string(page), -1)
		slices.Sort(listed)
		if !slices.Equal(got, listed) {
			t.Errorf("the metrics are %v, but the reference lists %v", got, listed)
		}
		plain := newNetwork(t, 1)
		if w := served(plain.open(plain.config), "/metrics"); w.Code != http.StatusOK || w.Body.Len() > 0 {
			t.Errorf("without time stamps: status %d, %q; want no metrics", w.Code, w.Body)
		}
	})
}
