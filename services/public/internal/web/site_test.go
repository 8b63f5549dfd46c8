package web

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/fstest"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// bench is a web site before a ledger of four replicas.
type bench struct {
	*Server
	t        *testing.T
	ledger   *ledgertest.Ledger
	replicas []*ledgertest.Replica
}

// newSite has each replica serve the ledger that others names for it, or the common one.
func newSite(t *testing.T, others map[int]*ledgertest.Ledger, configure ...func(int, *ledgertest.Replica)) *bench {
	t.Helper()
	return siteOf(t, newLedger(t), others, configure...)
}

// siteOf is like newSite, with the given common ledger.
func siteOf(t *testing.T, common *ledgertest.Ledger, others map[int]*ledgertest.Ledger,
	configure ...func(int, *ledgertest.Replica)) *bench {
	t.Helper()
	s := &bench{t: t, ledger: common}
	c := follower.Config{}
	var nodes []statetest.Replica
	s.ledger.Do(func(n *statetest.Network) { c.NetworkID, nodes = n.ID.String(), n.Replicas })
	for i, node := range nodes {
		ledger := s.ledger
		if others[i] != nil {
			ledger = others[i]
		}
		replica := ledger.Serve(t, node.ID, func(r *ledgertest.Replica) {
			for _, f := range configure {
				f(i, r)
			}
		})
		s.replicas = append(s.replicas, replica)
		c.Replicas = append(c.Replicas, follower.Endpoint{Address: replica.Address, SPKI: replica.SPKI})
	}
	quiet := slog.New(slog.DiscardHandler)
	followed, err := follower.New(c, nil, quiet)
	if err != nil {
		t.Fatal(err)
	}
	followed.FetchOnDemand()
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := followed.Run(ctx); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	}()
	t.Cleanup(func() {
		stop()
		<-ended
		if err := followed.Close(); err != nil {
			t.Error(err)
		}
	})
	s.Server, err = New(Options{Ledger: followed, Logger: quiet, Daily: fstest.MapFS{
		"index.json": {Data: []byte(
			`{"format":"lacre/daily-index/v1","spans":[{"first":"2026-12-23","last":"2026-12-24"}]}`)},
		"days/2026-12-23/summary.json": {Data: []byte(
			`{"format":"lacre/daily-summary/v1","computed":[{"organisation":"b","measurements":2}]}`)},
		"days/2026-12-24/summary.json": {Data: []byte(
			`{"format":"lacre/daily-summary/v1","computed":[{"organisation":"b","measurements":3},` +
				`{"organisation":"a","measurements":4}]}`)},
		".secret.json": {Data: []byte("{}")},
	}})
	if err != nil {
		t.Fatal(err)
	}
	waiting, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if _, err := followed.Wait(waiting, s.ledger.Height()); err != nil {
		t.Fatal(err)
	}
	return s
}

// newLedger is the same ledger each time: its replicas' TLS keys are registered.
func newLedger(t *testing.T) *ledgertest.Ledger {
	t.Helper()
	return ledgerUnder(t, state.RecordVersion)
}

func ledgerUnder(t *testing.T, recordVersion uint32) *ledgertest.Ledger {
	t.Helper()
	ledger := ledgertest.New(t, statetest.Options{RecordVersion: recordVersion})
	var nodes []statetest.Replica
	ledger.Do(func(n *statetest.Network) { nodes = n.Replicas })
	for _, node := range nodes {
		ledger.TLS(t, node.Node)
	}
	ledger.Do(func(n *statetest.Network) { n.Approve() })
	return ledger
}

// ask makes a request; change may alter it.
func (s *bench) ask(path string, change ...func(*http.Request)) *http.Response {
	s.t.Helper()
	r := httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, path, nil)
	for _, f := range change {
		f(r)
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w.Result()
}

// get wants an answer with status 200, in JSON.
func get[T any](s *bench, path string) (answer T) {
	s.t.Helper()
	response := s.ask(path)
	text, err := io.ReadAll(response.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s: %s: %s", path, response.Status, text)
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		s.t.Fatalf("%s: %v: %s", path, err, text)
	}
	return answer
}
