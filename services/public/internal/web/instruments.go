package web

import (
	"net/http"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
)

// instruments reports for the name of each approved module whether it means a built-in instrument. Any manufacturer
// may call a module "energy", so a name alone does not tell the pages which words apply.
func (s *Server) instruments(r *http.Request) (any, error) {
	register, err := s.register(r.Context(), time.Now())
	if err != nil {
		return nil, err
	}
	builtIn := map[string]bool{}
	for _, id := range register.ledger.IDs(state.PrefixAlgorithm) {
		algorithm, err := digest.Parse(id)
		if err != nil {
			return nil, err
		}
		m, err := register.moduleOf(algorithm)
		if err != nil {
			return nil, err
		}
		name := m.terms.ModuleName
		of, _ := instrument.For(m.terms.Schema.Definition())
		others, seen := builtIn[name]
		builtIn[name] = of.Name == name && (others || !seen)
	}
	return map[string]any{"built_in": builtIn}, nil
}
