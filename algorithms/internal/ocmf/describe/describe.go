// Package describe adds charging records to the instrument registry, for readers of their measurements. Package
// register completes the entry.
package describe

import (
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

func init() {
	instrument.Register(instrument.Instrument{
		Name:  ocmf.Name,
		Title: "charging station that signs records (OCMF)",
		Modules: []instrument.Module{
			module(ocmf2.Schema(), ocmf2.Module, ocmf2.FuelLimit),
			module(ocmf.Schema(), ocmf.Module, ocmf.FuelLimit),
		},
		Session: session, Shown: []string{"energy", "register", "begun_at", "ended_at", "last_page"},
		Simulator: instrument.NoSimulator, TypeTest: instrument.NoTypeTest,
	})
}

// module describes one version of the software. Its typical parameters are the key of the simulated station, so they
// are zero until package register sets them.
func module(d schema.Definition, file func() []byte, fuelLimit uint64) instrument.Module {
	return instrument.Module{Definition: d, Bytes: file, FuelLimit: fuelLimit, ExplainResult: ocmf2.Explain,
		Typical: make([]int64, len(d.Parameters))}
}

func session(v []int64) instrument.Session {
	return instrument.Session{
		FirstPage: v[ocmf.ValueFirstPage], LastPage: v[ocmf.ValueLastPage],
		Begin: v[ocmf.ValueRegisterBegin], End: v[ocmf.ValueRegisterEnd],
		BegunAt: v[ocmf.ValueBegunAt], EndedAt: v[ocmf.ValueEndedAt], Extract: v[ocmf.ValueSignatures] == 0,
	}
}
