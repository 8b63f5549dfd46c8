package register

import (
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// modules returns both versions, with the fields that the browser build needs.
func modules() (current, first instrument.Module) {
	current = instrument.Module{Definition: ocmf2.Schema(), Bytes: ocmf2.Module, FuelLimit: ocmf2.FuelLimit}
	first = instrument.Module{Definition: ocmf.Schema(), Bytes: ocmf.Module, FuelLimit: ocmf.FuelLimit}
	current.ExplainResult, first.ExplainResult = ocmf2.Explain, ocmf2.Explain
	return current, first
}
