package web

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/services/public/internal/station"
)

func askStation(s *bench, body string) *http.Response {
	return s.ask("/api/station", func(r *http.Request) {
		r.Method, r.Body = http.MethodPost, io.NopCloser(strings.NewReader(body))
	})
}

func TestStationProofCoversWhatTheBrowserReads(t *testing.T) {
	ledger, key := ledgerUnder(t, state.RegisterSince), state.StationKeyDigest([]int64{7, 8})
	ledger.Do(func(n *statetest.Network) {
		terms := n.Terms()
		terms.Module, terms.Sequence, terms.Predecessor = digest.Plain([]byte("stations")), 1, digest.Zero
		terms.Schema.Parameters[0].Name = "public_key_1"
		n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
		m := n.MeterRegistration("a", statetest.Key("a"))
		m.Algorithm, m.Parameters = terms.Module.Bytes(), []int64{7, 8}
		n.Accept(n.Sign(m, statetest.Body()))
	})
	s, question := siteOf(t, ledger, nil), `{"key":"`+key.String()+`"}`
	response, proof := askStation(s, question), new(station.Proof)
	if err := json.NewDecoder(response.Body).Decode(proof); err != nil || response.Header.Get("Cache-Control") != "no-store" {
		t.Fatal(response, err)
	}
	register, _, err := proof.Open()
	if err != nil {
		t.Fatal(err)
	}
	ranges := station.Ranges(key, register)
	if len(ranges) != 4 { // the key, the meter, and doubts about the meter and its registration
		t.Errorf("ranges: %q", ranges)
	}
	for _, r := range ranges {
		if _, missing := register.Missing(r); missing {
			t.Errorf("%q is not proven", r)
		}
	}
	for _, body := range []string{"", "{}", `{"key":"00"}`} {
		if got := askStation(s, body).StatusCode; got != http.StatusBadRequest {
			t.Errorf("%q: status %d", body, got)
		}
	}
	text, err := io.ReadAll(askStation(siteOf(t, ledgerUnder(t, state.RegisterSince-1), nil), question).Body)
	if err != nil || !strings.Contains(string(text), "UNSUPPORTED_VERSION") {
		t.Errorf("below record version 5: %s, %v", text, err)
	}
}
