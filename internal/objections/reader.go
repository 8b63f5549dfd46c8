package objections

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
)

// A Reader interprets the measurements of all meters from a ledger's statements, with the results that receipt.Reader
// derives from bundles. The caller adds every statement on [Subjects] and the equivocations to Index, and keeps the
// other fields in step with it. A Reader is not safe for concurrent use.
type Reader struct {
	Index         Index
	Origin        string     // of the ledger's log
	Tables        state.View // has the national tables
	KnownUnixNano int64      // Index has every statement up to this time

	modules     map[digest.Digest]*readModule
	equivocated map[string]*keptSet // by meter
}

// keptSet is the newest set of objections of a meter with equivocations. Those can be many, so the set is reused.
type keptSet struct {
	*receipt.ObjectionSet
	basis setBasis
}

// setBasis identifies what a set of objections was derived from.
type setBasis struct {
	module        digest.Digest
	statements    int
	equivocations *Equivocations
}

// readModule holds what follows from the statements on a module. Parsing an approval costs more than everything else
// that a measurement needs, so it is not repeated for each meter.
type readModule struct {
	statements int // how many were read
	approvals  map[digest.Digest]*approval.Approval
	ranges     []receipt.Range
}

// Read interprets the measurement at an index, which the caller has proven.
func (r *Reader) Read(m *receipt.Measurement, index uint64) (*receipt.Reading, error) {
	meter := m.Sample.MeterID
	module, err := r.module(m.Claim.Algorithm)
	if err != nil {
		return nil, fmt.Errorf("statements on module %s: %w", m.Claim.Algorithm.Short(), err)
	}
	lives := r.Index.Lives(meter, m.Claim.Algorithm)
	lives.KnownUnixNano = r.KnownUnixNano
	set, err := r.set(module, meter, m.Claim.Algorithm, lives)
	if err != nil {
		return nil, fmt.Errorf("statements on meter %q: %w", meter, err)
	}
	known := receipt.Known{Origin: r.Origin, Approval: module.approvals[m.Approval], Lives: *lives, Objections: set,
		Tables: r.Tables}
	return known.Read(m, index)
}

// set returns the objections to a meter's measurements with the module that has the given id.
func (r *Reader) set(module *readModule, meter string, id digest.Digest,
	lives *receipt.Lives) (*receipt.ObjectionSet, error) {
	basis := setBasis{id, len(r.Index.all), r.Index.Equivocations}
	if kept := r.equivocated[meter]; kept != nil && kept.basis == basis {
		return kept.ObjectionSet, nil
	}
	set, err := module.setOf(meter, id, *lives)
	if err != nil || !r.Index.Equivocations.Has(meter) {
		return set, err
	}
	if r.equivocated == nil {
		r.equivocated = map[string]*keptSet{}
	}
	r.equivocated[meter] = &keptSet{set, basis}
	return set, nil
}

// module returns what follows from all statements on a module.
func (r *Reader) module(id digest.Digest) (*readModule, error) {
	chain := r.Index.module(id).chain
	if kept := r.modules[id]; kept != nil && kept.statements == len(chain) {
		return kept, nil
	}

	set, err := receipt.NewObjectionSet("", id, &receipt.Lives{Algorithm: chain})
	if err != nil {
		return nil, err
	}
	module := &readModule{statements: len(chain), approvals: map[digest.Digest]*approval.Approval{}, ranges: set.Ranges}
	for _, st := range chain {
		statement := st.Envelope.Digest()
		if _, isApproval := r.Index.schemas[statement]; !isApproval {
			continue
		}
		if module.approvals[statement], err = approval.ParseAccepted(st.Envelope.Payload); err != nil {
			return nil, fmt.Errorf("record %d: %w", st.Index, err)
		}
	}
	if r.modules == nil {
		r.modules = map[digest.Digest]*readModule{}
	}
	r.modules[id] = module
	return module, nil
}

// setOf is like receipt.NewObjectionSet, but takes the module's ranges from m.
func (m *readModule) setOf(meter string, module digest.Digest, lives receipt.Lives) (*receipt.ObjectionSet, error) {
	lives.Algorithm = nil
	set, err := receipt.NewObjectionSet(meter, module, &lives)
	if err != nil {
		return nil, err
	}
	// The module's ranges follow those of the meter, and precede those of corrections and doubts.
	at := slices.IndexFunc(set.Ranges, func(r receipt.Range) bool { return slices.Contains(markIDs, r.ID) })
	if at < 0 {
		at = len(set.Ranges)
	}
	set.Ranges = slices.Insert(set.Ranges, at, m.ranges...)
	return set, nil
}

// markIDs lists the objections that corrections and doubts raise without changing the meter's state.
var markIDs = []receipt.ObjectionID{receipt.ParametersCorrected, receipt.RegistrationCorrected, receipt.MeterDoubted,
	receipt.ModuleDoubted, receipt.ParametersDoubted, receipt.VerificationDoubted}
