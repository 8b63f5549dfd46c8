package web

import (
	"context"
	"net/http"
	"time"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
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

// history returns all configurations of the network, verified from the network id alone. It fetches them again when
// a new configuration takes effect.
func (s *Server) history(ctx context.Context) (*governance.History, error) {
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	if known := s.network.Configurations(); known != nil && recoveries.Has(known, snapshot.Config().Digest) {
		return known, nil
	}
	if err := s.ask(ctx, s.network.Learn); err != nil {
		return nil, err
	}
	return s.network.Configurations(), nil
}
