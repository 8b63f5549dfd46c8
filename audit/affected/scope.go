// Package affected lists the measurements that depend on a module, a meter, a version of a meter's parameters or a
// verification. These are the measurements that a defect, a broken seal or a wrong certificate puts in doubt.
//
// Sources: docs/architecture.md, rules S2 (what is in force at a capture), S4 and S6; package audit/measurements,
// which verifies each row.
//
// Invariants:
//   - The meters and their relevant capture times are derived from all certified statements on meters, so a replica
//     cannot hide a meter.
//   - A period selects a measurement by its capture or by the time that it covers, like a doubt (rule S12). A meter of
//     intervals or sessions is therefore read up to its newest counter.
//   - A list is reported as complete only if no meter's counters have a gap and the measurements just before and
//     after the period were seen. Gaps are listed.
//   - A scan of the blocks, which serves many meters, gives the same rows and gaps as their receipts do.
//
// Known limitation: a replica can hide each meter's newest measurements by serving an older ledger. The result
// includes the height and time of the newest block.
package affected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// Question selects measurements by what they depend on. Names are given as a user would type them. All
// fields that are set must match.
type Question struct {
	Module      string // SHA-256 or a prefix of it, or name and version
	Meter       string
	Parameters  string // statement digest or a prefix of it, or METER/VERSION
	Certificate string // verification certificate, or its statement digest or a prefix

	// The period selects measurements that were captured in it, or that cover a part of it. The end is exclusive, and 0
	// means no bound.
	FromUnixNano, UntilUnixNano int64
}

// Scope lists the meters and periods that match a Question, according to the
// ledger's statements.
type Scope struct {
	Parts           []Part           // by meter, and then by time
	Fields          []approval.Field // result fields of the modules involved
	CertifiedHeight uint64           // the newest block whose statements count
	AsOf            string           // its time, RFC 3339

	modules     map[digest.Digest]*approval.Approval // first approval of each module
	onModules   []receipt.Stated                     // all statements on modules
	registered  int                                  // the number of meters that the register has
	unconfirmed string                               // as in history.Register
}

// Part is a range of one meter's capture times in which measurements may match.
type Part struct {
	Meter                       string
	FromUnixNano, UntilUnixNano int64 // capture times; the end is exclusive, 0 means no bound

	timeline    *timeline
	asked       receipt.Span // the question's period, within the validity of the certificates
	certificate []string     // one of these certificates must cover the measurement; nil means any
}

// timeline is a meter's history, derived from its statements.
type timeline struct {
	index      *objections.Index
	parameters map[digest.Digest]*claim.Parameters // by the statement that a claim names
	versions   []*claim.Parameters                 // ascending
	given      []given                             // verifications, in the order of the statements
}

// given is a verification with the digests of the statements that identify it. For a correction, these are the
// correction and the corrected statement.
type given struct {
	*recordv1.Verification
	by []digest.Digest
}

// ErrNothing indicates that no meter matches a question.
var ErrNothing = errors.New("no meter depended on the selected item in this period")

// Read reads the statements that Find needs for a question: those on one meter if the question names it, and otherwise
// those on all meters.
func Read(ctx context.Context, replica history.Replica, bundle *trust.Bundle, q Question) (*history.Register, error) {
	id, _, versioned := strings.Cut(strings.TrimSpace(q.Parameters), "/")
	if q.Parameters == "" {
		id, versioned = q.Meter, true
	}
	if versioned && q.Certificate == "" && (q.Meter == "" || q.Meter == id) && record.CheckID(id) == nil {
		register, err := replica.Register(ctx, bundle, id)
		if err != nil || register.Meters[id] != nil { // for an unknown meter, Find lists the known ones
			return register, err
		}
	}
	return replica.Register(ctx, bundle)
}

// Find returns the meters and periods that match q. If none does, the error is ErrNothing, or wraps
// history.ErrUndecided if the register is unconfirmed.
func Find(register *history.Register, q Question) (*Scope, error) {
	s := &Scope{CertifiedHeight: register.CertifiedHeight, modules: map[digest.Digest]*approval.Approval{},
		AsOf: notation.Moment(register.BlockTimeUnixNano), unconfirmed: register.Unconfirmed,
		registered: len(register.Meters)}
	for module, stated := range register.Modules {
		terms, err := approval.ParseAccepted(stated[0].Envelope.Payload)
		if err != nil {
			return nil, fmt.Errorf("approval of module %s: %w", module.Short(), err)
		}
		s.modules[module] = terms
		s.onModules = append(s.onModules, stated...)
	}
	timelines := make(map[string]*timeline, len(register.Meters))
	ids := slices.Sorted(maps.Keys(register.Meters))
	for _, id := range ids {
		var err error
		if timelines[id], err = timelineOf(id, register.Meters[id]); err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
	}
	w := &wanted{Question: q, used: map[digest.Digest]bool{}}
	if err := w.resolve(s, ids, timelines); err != nil {
		return nil, err
	}
	for _, id := range ids {
		if q.Meter != "" && id != q.Meter {
			continue
		}
		for _, part := range w.parts(s, timelines[id]) {
			part.Meter = id
			s.Parts = append(s.Parts, part)
		}
	}
	if len(s.Parts) == 0 && s.unconfirmed != "" {
		return nil, fmt.Errorf("no meter matches, but %w. %s", history.ErrUndecided, s.unconfirmed)
	}
	if len(s.Parts) == 0 {
		return nil, ErrNothing
	}
	for _, module := range slices.SortedFunc(maps.Keys(w.used), func(a, b digest.Digest) int {
		return cmp.Compare(a.String(), b.String())
	}) {
		if terms := s.modules[module]; terms != nil {
			s.Fields = append(s.Fields, terms.Schema.Values...)
		}
	}
	return s, nil
}

func timelineOf(id string, stated []receipt.Stated) (*timeline, error) {
	index, err := objections.Of(stated)
	if err != nil {
		return nil, err
	}
	l := &timeline{index: index, parameters: map[digest.Digest]*claim.Parameters{}}
	for _, st := range stated {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, err
		}
		if gives, ok := m.(interface {
			GetVerification() *recordv1.Verification
		}); ok && gives.GetVerification() != nil {
			v := given{gives.GetVerification(), []digest.Digest{st.Envelope.Digest()}}
			if c, ok := m.(*recordv1.Correction); ok {
				wrong, err := record.Parse(c.GetCorrected().GetRecord())
				if err != nil {
					return nil, err
				}
				v.by = append(v.by, record.ToEnvelope(wrong.GetStatement()).Digest())
			}
			l.given = append(l.given, v)
		}
	}
	meter, err := index.Meter(id)
	if err != nil {
		return nil, err
	}
	from := []int64{0}
	for _, v := range meter.GetParameters() {
		from = append(from, v.GetFromUnixNano())
	}
	for _, at := range from {
		p, err := state.ParametersAt(meter, at)
		if err != nil {
			return nil, err
		}
		l.versions, l.parameters[p.Statement] = append(l.versions, p), p
	}
	return l, nil
}

// basis returns what a row depends on, or nil if the row does not match the question.
func (p *Part) basis(s *Scope, r *measurements.Row, owner string) (*measurements.Basis, error) {
	if selected, err := p.selects(r); err != nil || !selected {
		return nil, err
	}
	certificate, err := p.timeline.index.Certificate(p.Meter, r.CapturedAtUnixNano, r.Record)
	if err != nil {
		return nil, err
	}
	parameters := p.timeline.parameters[r.Measurement.Claim.Registration]
	if parameters == nil {
		return nil, &measurements.RowError{Counter: r.Counter, Verdict: receipt.Refuted,
			Why: fmt.Sprintf("the ledger has no parameters %s of meter %s", r.Measurement.Claim.Registration, p.Meter)}
	}
	b := &measurements.Basis{Owner: owner, Site: parameters.Site.GetName(), Algorithm: parameters.Algorithm.String(),
		Parameters: fmt.Sprintf("%s/%d", p.Meter, parameters.Version), Certificate: certificate}
	if l := r.Lives; l != nil {
		site, err := receipt.CorrectedSite(r.Measurement, l.Meter, l.Corrections)
		if err != nil {
			return nil, err
		}
		b.Site = cmp.Or(site.GetName(), b.Site)
	}
	if terms := s.modules[parameters.Algorithm]; terms != nil {
		b.Module = terms.ModuleName + " " + terms.ModuleVersion
	}
	return b, nil
}
