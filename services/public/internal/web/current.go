package web

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// catchUpPatience is how long a proof waits for the server to reach a tree that a replica has just certified.
const catchUpPatience = 3 * time.Second

// comparison is what the check page needs to compare a file with today's ledger.
type comparison struct {
	receiptcheck.Current
	// Files is nil if the request has no code, or if no replica supplied an up-to-date bundle for it.
	Files *bundleFiles `json:"files,omitempty"`
}

// routesCurrent serves the proof of how today's ledger begins and, for a notice code, today's statements about that
// measurement. The sizes and the code are sent in the request body, which keeps them out of access logs.
func (s *Server) routesCurrent(mux *http.ServeMux) {
	mux.Handle("POST /api/current", s.answers(0, func(r *http.Request) (any, error) {
		var question struct {
			Sizes []uint64 `json:"sizes"`
			Code  string   `json:"code"`
		}
		err := json.NewDecoder(r.Body).Decode(&question)
		if n := len(question.Sizes); err != nil || n == 0 || n > 2 || slices.Contains(question.Sizes, 0) {
			return nil, reason.New(reason.Malformed, "invalid request body: want a JSON object whose field sizes lists "+
				"one or two tree sizes")
		}
		code, err := notice.Parse(question.Code)
		if err != nil && question.Code != "" {
			return nil, err
		}
		snapshot, err := s.catchUp(r.Context(), slices.Max(question.Sizes))
		if err != nil {
			return nil, err
		}
		var c comparison
		err = s.ask(r.Context(), func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
			c.Current, err = history.Current(ctx, replica, snapshot, question.Sizes)
			return err
		})
		if err != nil || question.Code == "" {
			return c, err
		}
		// The proof is sent even without the files, because it refutes a forged record, whose code finds nothing.
		c.Files, err = s.todaysFiles(r.Context(), snapshot, code)
		if err != nil && !foundNothing(err) { // the error's text may name the measurement
			s.log.WarnContext(r.Context(), "no replica supplied an up-to-date bundle", "reason", reason.Of(err))
		}
		return c, nil
	}))
}

// catchUp returns the newest snapshot, after waiting briefly for the followed ledger to reach a size.
func (s *Server) catchUp(ctx context.Context, size uint64) (*follower.Snapshot, error) {
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	patient, cancel := context.WithTimeout(ctx, catchUpPatience)
	defer cancel()
	for snapshot.Head().Size < size {
		newer, err := s.ledger.Wait(patient, snapshot.Head().Height+1)
		if err != nil {
			break
		}
		snapshot = newer
	}
	return snapshot, nil
}

// todaysFiles fetches a measurement's bundle without its raw vector, and the meter's equivocations. It skips a replica
// that is behind the snapshot or hides the reveal of a canary test.
func (s *Server) todaysFiles(ctx context.Context, snapshot *follower.Snapshot,
	code notice.Code) (*bundleFiles, error) {
	known, err := s.revealsOf(ctx, snapshot, code.MeterID)
	if err != nil {
		return nil, err
	}
	equivocations, err := s.equivocations(ctx, snapshot)
	if err != nil {
		return nil, err
	}
	request := bundleRequest(code)
	request.WithoutRawVector = true
	var answer *ledgerv1.GetBundleResponse
	err = s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		if answer, err = replica.GetBundle(ctx, request); err != nil {
			return err
		}
		b, r, err := openBundle(answer.GetBundle(), code)
		if err != nil {
			return err
		}
		if have, want := r.Proof.Certificate.Checkpoint.Size, snapshot.Head().Size; have < want {
			return reason.New(reason.NotReady, "the bundle covers %d records, but the ledger has %d", have, want)
		}
		return checkRevealed(b, r.Measurement, known)
	})
	if err != nil {
		return nil, err
	}
	files := s.filesOf(ctx, answer)
	files.Equivocations = equivocations.Of(code.MeterID)
	return files, nil
}
