package web

import (
	"context"
	"net/http"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
)

// routesModule serves public modules. A renewal can withhold a module, so every request checks the approval, and no
// proxy may cache the response.
func (s *Server) routesModule(mux *http.ServeMux) {
	mux.Handle("GET /api/modules/{digest}", s.answers(0, func(r *http.Request) (any, error) {
		id, err := digest.Parse(r.PathValue("digest"))
		if err != nil {
			return nil, reason.New(reason.Malformed, "want the module's SHA-256 as 64 lower-case hexadecimal digits")
		}
		if err := s.checkPublic(r.Context(), id); err != nil {
			return nil, err
		}
		module, err := s.module(r.Context(), id)
		if err != nil { // its text has addresses, and an endorser's reason is not to be trusted
			return nil, reason.New(reason.NotReady, "no endorser supplied module %s", id.Short())
		}
		return &file{contentType: "application/wasm", name: id.String() + ".wasm", content: module}, nil
	}))
}

// checkPublic returns an error unless the module's newest approval on the certified ledger makes it public.
func (s *Server) checkPublic(ctx context.Context, id digest.Digest) error {
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	approved, err := state.GetAlgorithm(snapshot, id)
	if err != nil {
		return err
	}
	if approved == nil {
		return reason.New(reason.NotFound, "no approval names module %s", id.Short())
	}
	terms, err := approval.ParseAccepted(approved.GetApprovalPayload())
	if err != nil {
		return err
	}
	if terms.Disclosure != approval.Public {
		return reason.New(reason.PermissionDenied, "module %s is withheld; ask notified body %s for a copy",
			id.Short(), terms.NotifiedBody)
	}
	return nil
}
