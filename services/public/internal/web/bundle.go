package web

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// routesBundle serves the bundle of the measurement on a notice. The notice code is sent in the request body,
// because URLs appear in the logs of intermediate web servers, and this server never stores it. A request with
// "register" receives the bundle and its companion files, as bundleFiles.
func (s *Server) routesBundle(mux *http.ServeMux) {
	mux.Handle("POST /api/bundle", s.answers(0, func(r *http.Request) (any, error) {
		var question struct {
			Code     string `json:"code"`
			Register bool   `json:"register"`
		}
		if err := json.NewDecoder(r.Body).Decode(&question); err != nil {
			return nil, reason.New(reason.Malformed, "invalid request body: want a JSON object with the field code")
		}
		code, err := notice.Parse(question.Code)
		if err != nil {
			return nil, err
		}
		answer, err := s.bundleAsTyped(r.Context(), code, question.Register)
		if err != nil {
			return nil, err
		}
		content := answer.GetBundle()
		if question.Register {
			return s.filesOf(r.Context(), answer), nil
		}
		return &file{contentType: "application/octet-stream", name: "measurement.bundle", content: content}, nil
	}))
}

// bundleFiles are the contents of a bundle and of its companion files, which are absent below record version 5.
type bundleFiles struct {
	Bundle   []byte `json:"bundle"`
	Register []byte `json:"register,omitempty"`
	Table    []byte `json:"table,omitempty"` // only if a correction names another national table
	// Equivocations holds those of the meter. Only a comparison with today's ledger has it.
	Equivocations *receipt.Equivocations `json:"equivocations,omitempty"`
}

// filesOf returns a replica's bundle with its companion files. It omits a table that no replica proves, because the
// page can still show the correction without it.
func (s *Server) filesOf(ctx context.Context, answer *ledgerv1.GetBundleResponse) *bundleFiles {
	files := &bundleFiles{Bundle: answer.GetBundle(), Register: receiptcheck.RegisterFile(answer.GetRegisterProof())}
	if b, _ := receipt.ParseBundle(files.Bundle); len(b.GetStanding().GetCorrections()) == 0 {
		return files // without taking a call slot
	}
	err := s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) (err error) {
		files.Table, err = history.TableFile(ctx, replica, files.Bundle)
		return err
	})
	if err != nil {
		s.log.WarnContext(ctx, "no replica proved a corrected national table", "error", err)
	}
	return files
}

// maxLookalikes is how many other meters are tried for one code.
const maxLookalikes = 3

// bundleAsTyped is like bundle. If the code finds nothing, it tries the meters whose ids look like the one typed.
func (s *Server) bundleAsTyped(ctx context.Context, code notice.Code, register bool) (*ledgerv1.GetBundleResponse,
	error) {
	answer, err := s.bundle(ctx, code, register)
	if !foundNothing(err) {
		return answer, err
	}
	var ids []string
	if _, all, err := s.listing(ctx); err == nil {
		for _, m := range all {
			if m.id != code.MeterID && code.MayName(m.id) {
				ids = append(ids, m.id)
			}
		}
	}
	for _, code.MeterID = range ids[:min(len(ids), maxLookalikes)] {
		if answer, err := s.bundle(ctx, code, register); !foundNothing(err) {
			return answer, err
		}
	}
	return nil, err
}

func foundNothing(err error) bool {
	why := reason.Of(err)
	return why == reason.NotFound || why == reason.UnknownMeter || why == reason.PermissionDenied
}

// bundle fetches a measurement with all later statements about it. It omits the raw vector if that has expired, and
// skips a replica that hides the reveal of a canary test.
func (s *Server) bundle(ctx context.Context, code notice.Code, register bool) (*ledgerv1.GetBundleResponse, error) {
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	known, err := s.revealsOf(ctx, snapshot, code.MeterID)
	if err != nil {
		return nil, err
	}
	request := bundleRequest(code)
	request.WithRegisterProof = register
	var answer *ledgerv1.GetBundleResponse
	var wrongCode error // every replica would give the same bundle, so no other is asked
	get := func() error {
		return s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) (err error) {
			if answer, err = replica.GetBundle(ctx, request); err != nil {
				return err
			}
			b, r, err := openBundle(answer.GetBundle(), code)
			if wrongCode = err; wrongCode != nil {
				return nil //nolint:nilerr // the caller returns wrongCode.
			}
			return checkRevealed(b, r.Measurement, known)
		})
	}
	if err = get(); reason.Of(err) == reason.RawVectorExpired {
		request.WithoutRawVector = true
		err = get()
	}
	if err := cmp.Or(err, wrongCode); err != nil {
		return nil, err
	}
	return answer, nil
}

// bundleRequest returns the request for a measurement with all later statements and their register proof.
func bundleRequest(code notice.Code) *ledgerv1.GetBundleRequest {
	return &ledgerv1.GetBundleRequest{
		Measurement: &ledgerv1.MeasurementKey{MeterId: code.MeterID, Counter: code.Counter},
		NoticeCheck: code.Check[:], WithStanding: true, WithCorrections: true, WithRegisterProof: true,
	}
}

// openBundle decodes the bundle for a code, without verifying it. It checks the code because an open network serves
// every measurement without doing so, and a mistyped code would show another person's measurement.
func openBundle(content []byte, code notice.Code) (*recordv1.Bundle, *receipt.Receipt, error) {
	notFound := reason.New(reason.NotFound, "no measurement has this code")
	b, err := receipt.ParseBundle(content)
	if err != nil {
		return nil, nil, notFound
	}
	r, err := receipt.Parse(b.GetReceipt())
	if err != nil || !notice.CheckOf(r.Message.GetSignature()).Matches(code.Check[:]) {
		return nil, nil, notFound
	}
	return b, r, nil
}
