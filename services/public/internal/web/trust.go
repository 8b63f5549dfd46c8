package web

import (
	"context"
	"net/http"
	"time"

	"github.com/lacre-metrology/lacre/core/governance"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// routesTrust serves the trust bundle, which a verifier needs in advance. A user who downloads it from here must
// compare its digest with one that was published elsewhere.
func (s *Server) routesTrust(mux *http.ServeMux) {
	mux.Handle("GET /api/trust", s.answers(time.Minute, func(r *http.Request) (any, error) {
		history, err := s.history(r.Context())
		if err != nil {
			return nil, err
		}
		return &file{contentType: "text/plain; charset=utf-8", name: "trust", content: history.Trust.Bytes()}, nil
	}))
	mux.Handle("GET /api/checkpoint", s.answers(freshFor, func(r *http.Request) (any, error) {
		snapshot, err := s.snapshot(r.Context())
		if err != nil {
			return nil, err
		}
		return &file{contentType: "text/plain; charset=utf-8", name: "checkpoint", content: snapshot.Certificate()}, nil
	}))
}

// startPatience is how long the first visitors wait for a site that has just started.
const startPatience = 10 * time.Second

// snapshot returns the newest certified state.
func (s *Server) snapshot(ctx context.Context) (*follower.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	return s.ledger.Wait(ctx, 0)
}

// history returns all configurations of the network, verified from the network id alone. It fetches them again when
// a new configuration takes effect.
func (s *Server) history(ctx context.Context) (*governance.History, error) {
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	if known := s.known.Load(); known != nil && known.InForce().Digest == snapshot.Config().Digest {
		return known, nil
	}
	var verified *governance.History
	err = s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		all, err := follower.Configurations(ctx, replica)
		if err == nil {
			verified, err = governance.VerifyFrom(all, s.ledger.NetworkID())
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	s.known.Store(verified)
	return verified, nil
}
