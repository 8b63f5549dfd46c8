package web

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// catchUpPatience is how long a proof waits for the server to reach a tree that a replica has just certified.
const catchUpPatience = 3 * time.Second

// routesCurrent serves the proof of how today's ledger begins. The sizes are sent in the request body, because they
// show when a visitor's file was made.
func (s *Server) routesCurrent(mux *http.ServeMux) {
	mux.Handle("POST /api/current", s.answers(0, func(r *http.Request) (any, error) {
		var question struct {
			Sizes []uint64 `json:"sizes"`
		}
		err := json.NewDecoder(r.Body).Decode(&question)
		if n := len(question.Sizes); err != nil || n == 0 || n > 2 || slices.Contains(question.Sizes, 0) {
			return nil, reason.New(reason.Malformed, "invalid request body: want a JSON object whose field sizes lists "+
				"one or two tree sizes")
		}
		snapshot, err := s.snapshot(r.Context())
		if err != nil {
			return nil, err
		}
		patient, cancel := context.WithTimeout(r.Context(), catchUpPatience)
		defer cancel()
		for snapshot.Head().Size < slices.Max(question.Sizes) {
			newer, err := s.ledger.Wait(patient, snapshot.Head().Height+1)
			if err != nil {
				break
			}
			snapshot = newer
		}
		var current receiptcheck.Current
		err = s.ask(r.Context(), func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
			current, err = history.Current(ctx, replica, snapshot, question.Sizes)
			return err
		})
		return current, err
	}))
}
