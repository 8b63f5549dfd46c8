// Package affected lists the measurements that rest on a module, a meter, a version of a meter's parameters or a
// verification: those that a defect, a broken seal or a wrong certificate puts in doubt.
//
// Sources: docs/architecture.md, rules S2 (what is in force at a capture), S4 and S6; package audit/measurements,
// which verifies each row.
//
// Invariants:
//   - The meters, and the capture times that count of each, come from all certified statements on them:
//     no replica can hide a meter.
//   - A list is called complete only where the counters of each meter have no gap, and the measurements before and
//     after its time were seen. Gaps are named.
//
// Known hole: a replica can serve an older ledger and hide each meter's newest measurements with it. The height and
// the time of the newest block are told.
package affected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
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
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Question says what the measurements rest on. Names are as people write them; all that is given must hold.
type Question struct {
	Module      string // SHA-256 or its beginning, or name and version
	Meter       string
	Parameters  string // digest of their statement or its beginning, or METER/VERSION
	Certificate string // of a verification, or the digest of its statement or its beginning

	FromUnixNano, UntilUnixNano int64 // capture times; the end is not included, 0 is open
}

// Scope is where the measurements are, by the ledger's statements.
type Scope struct {
	Parts           []Part           // by meter, and then by time
	Fields          []approval.Field // what the modules of these give
	CertifiedHeight uint64           // the newest block whose statements count
	AsOf            string           // its time, RFC 3339

	modules map[digest.Digest]*approval.Approval // the first of each
}

// Part is a meter for some time.
type Part struct {
	Meter                       string
	FromUnixNano, UntilUnixNano int64 // capture times; the end is not included, 0 is open

	life        *life
	certificate []string // one of which must have covered the capture; nil: any
}

// life is what the statements on a meter say.
type life struct {
	stated     []receipt.Stated                    // in order, corrections among them
	parameters map[digest.Digest]*claim.Parameters // by the statement that a claim names
	versions   []*claim.Parameters                 // ascending
	given      []given                             // verifications, in the order of the statements
	bounds     []int64                             // where one of them begins or ends, ascending
	covering   map[[2]int]string                   // certificates that were asked for: see certificate
}

// given is a verification with the statement that gives it. A correction gives it by itself, and for the statement
// that it corrects.
type given struct {
	*recordv1.Verification
	by []digest.Digest
}

// ErrNothing says that no meter fits a question.
var ErrNothing = errors.New("no meter rested on that in this time")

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

// Find finds the meters and times.
func Find(register *history.Register, q Question) (*Scope, error) {
	s := &Scope{CertifiedHeight: register.CertifiedHeight, modules: map[digest.Digest]*approval.Approval{},
		AsOf: notation.Moment(register.BlockTimeUnixNano)}
	for module, stated := range register.Modules {
		terms, err := approval.ParseAccepted(stated[0].Envelope.Payload)
		if err != nil {
			return nil, fmt.Errorf("approval of module %s: %w", module.Short(), err)
		}
		s.modules[module] = terms
	}
	lives := make(map[string]*life, len(register.Meters))
	ids := slices.Sorted(maps.Keys(register.Meters))
	for _, id := range ids {
		var err error
		if lives[id], err = lifeOf(register.Meters[id]); err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
	}
	w := &wanted{Question: q, used: map[digest.Digest]bool{}}
	if err := w.resolve(s, ids, lives); err != nil {
		return nil, err
	}
	for _, id := range ids {
		if q.Meter != "" && id != q.Meter {
			continue
		}
		for _, part := range w.parts(lives[id]) {
			part.Meter = id
			s.Parts = append(s.Parts, part)
		}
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

func lifeOf(stated []receipt.Stated) (*life, error) {
	l := &life{stated: stated, parameters: map[digest.Digest]*claim.Parameters{}, covering: map[[2]int]string{}}
	var meter *statev1.Meter
	for _, st := range stated {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, err
		}
		if meter, err = state.MeterAfter(meter, st.Envelope, st.Index); err != nil {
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
			l.bounds = append(l.bounds, v.GetValidFromUnixNano(), v.GetValidUntilUnixNano())
		}
	}
	slices.Sort(l.bounds)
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

// certificate is that of the verification that covered a capture, by the statements below a place in the log. It is
// the same between two bounds, and found once.
func (l *life) certificate(capturedAtUnixNano int64, below uint64) (string, error) {
	known, _ := slices.BinarySearchFunc(l.stated, below, func(st receipt.Stated, below uint64) int {
		return cmp.Compare(st.Index, below)
	})
	at, _ := slices.BinarySearch(l.bounds, capturedAtUnixNano+1)
	key := [2]int{known, at}
	if name, ok := l.covering[key]; ok {
		return name, nil
	}
	v, err := receipt.CertificateAt(l.stated[:known], capturedAtUnixNano)
	l.covering[key] = v.GetCertificate()
	return v.GetCertificate(), err
}

// span is a time; the end is not included.
type span struct{ from, until int64 }

func (a span) and(b span) span { return span{max(a.from, b.from), min(a.until, b.until)} }

// parts are the times of a meter that a question is about.
func (w *wanted) parts(l *life) (parts []Part) {
	asked := span{w.FromUnixNano, cmp.Or(w.UntilUnixNano, math.MaxInt64)}
	var certificates []string
	if w.Certificate != "" {
		covered := span{math.MaxInt64, 0}
		for _, v := range w.certificates[l] {
			certificates = append(certificates, v.GetCertificate())
			covered = span{min(covered.from, v.GetValidFromUnixNano()), max(covered.until, v.GetValidUntilUnixNano())}
		}
		asked = asked.and(covered)
	}
	for i, p := range l.versions {
		under := span{p.FromUnixNano, math.MaxInt64}
		if i+1 < len(l.versions) {
			under.until = l.versions[i+1].FromUnixNano
		}
		if under = under.and(asked); under.from >= under.until || w.module != nil && p.Algorithm != *w.module ||
			w.parameters != nil && p.Statement != *w.parameters {
			continue
		}
		w.used[p.Algorithm] = true
		until := under.until
		if until == math.MaxInt64 {
			until = 0
		}
		if n := len(parts); n > 0 && parts[n-1].UntilUnixNano == under.from {
			parts[n-1].UntilUnixNano = until
			continue
		}
		parts = append(parts, Part{FromUnixNano: under.from, UntilUnixNano: until, life: l, certificate: certificates})
	}
	return parts
}

// basis is what a row of the part rests on; nil if not on the certificate that was asked for.
func (p *Part) basis(s *Scope, r *measurements.Row, owner string) (*measurements.Basis, error) {
	certificate, err := p.life.certificate(r.CapturedAtUnixNano, r.Record)
	if err != nil {
		return nil, err
	}
	if p.certificate != nil && !slices.Contains(p.certificate, certificate) {
		corrected, err := p.life.certificate(r.CapturedAtUnixNano, math.MaxUint64)
		if err != nil || !slices.Contains(p.certificate, corrected) {
			return nil, err
		}
	}
	parameters := p.life.parameters[r.Measurement.Claim.Registration]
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
