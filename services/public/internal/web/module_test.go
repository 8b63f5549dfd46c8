package web

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// supplyModule gives the site the approved module whatever its disclosure, as a cache or an outdated endorser would.
func (s *bench) supplyModule() (path string, module []byte) {
	s.ledger.Do(func(n *statetest.Network) { module = n.Module })
	s.module = func(context.Context, digest.Digest) ([]byte, error) { return module, nil }
	return "/api/modules/" + digest.Plain(module).String(), module
}

func TestTheNewestApprovalDecidesWhetherAModuleIsServed(t *testing.T) {
	statuses := map[approval.Disclosure]int{approval.Public: http.StatusOK, approval.Withheld: http.StatusForbidden}
	for _, version := range []uint32{1, state.RegisterSince} {
		s := siteOf(t, ledgerUnder(t, version), nil)
		path, module := s.supplyModule()
		for _, disclosure := range []approval.Disclosure{approval.Public, approval.Withheld, approval.Public} {
			s.ledger.Do(func(n *statetest.Network) {
				terms := n.Terms()
				terms.Disclosure = disclosure
				n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
			})
			if _, err := s.Server.ledger.Wait(t.Context(), s.ledger.Height()); err != nil {
				t.Fatal(err)
			}
			response := s.ask(path)
			body, _ := io.ReadAll(response.Body)
			served := bytes.Contains(body, module)
			if response.StatusCode != statuses[disclosure] || served != (disclosure == approval.Public) {
				t.Errorf("version %d, %s: got %s and %q", version, disclosure, response.Status, body)
			}
			if caching := response.Header.Get("Cache-Control"); caching != "no-store" {
				t.Errorf("a proxy may keep the response: %q", caching)
			}
		}
	}
}

func TestOnlyApprovedModulesAreRequestedFromEndorsers(t *testing.T) {
	s := newSite(t, nil)
	approved, _ := s.supplyModule()
	calls := 0
	s.module = func(context.Context, digest.Digest) ([]byte, error) {
		calls++
		return nil, reason.New(reason.PermissionDenied, "endorser.example claims that the module is withheld")
	}
	for path, want := range map[string]int{
		approved:            http.StatusServiceUnavailable,
		approved + "0":      http.StatusBadRequest,
		"/api/modules/fuel": http.StatusBadRequest,
		"/api/modules/" + digest.Plain(nil).String(): http.StatusNotFound,
	} {
		response := s.ask(path)
		body, _ := io.ReadAll(response.Body)
		if response.StatusCode != want || bytes.Contains(body, []byte("endorser.example")) {
			t.Errorf("%s: got %s and %s, want %d", path, response.Status, body, want)
		}
	}
	if calls != 1 {
		t.Errorf("%d requests to the endorsers, want 1", calls)
	}
}
