package affected

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
)

// parts returns the capture times at which a meter's measurements may match the question.
func (w *wanted) parts(s *Scope, l *timeline) (parts []Part) {
	asked := receipt.Span{From: w.FromUnixNano, Until: cmp.Or(w.UntilUnixNano, math.MaxInt64)}
	var certificates []string
	if w.Certificate != "" {
		covered := receipt.Span{From: math.MaxInt64}
		for _, v := range w.certificates[l] {
			certificates = append(certificates, v.GetCertificate())
			covered.From = min(covered.From, v.GetValidFromUnixNano())
			covered.Until = max(covered.Until, v.GetValidUntilUnixNano())
		}
		asked = asked.And(covered)
	}
	if asked.Empty() {
		return nil
	}

	for i, p := range l.versions {
		under := receipt.Span{From: p.FromUnixNano, Until: math.MaxInt64}
		if i+1 < len(l.versions) {
			under.Until = l.versions[i+1].FromUnixNano
		}
		under = under.And(s.capturesFor(asked, p))
		if under.Empty() || w.module != nil && p.Algorithm != *w.module ||
			w.parameters != nil && p.Statement != *w.parameters {
			continue
		}
		w.used[p.Algorithm] = true
		until := under.Until
		if until == math.MaxInt64 {
			until = 0
		}
		if n := len(parts); n > 0 && parts[n-1].UntilUnixNano == under.From {
			parts[n-1].UntilUnixNano = until
			continue
		}
		parts = append(parts,
			Part{FromUnixNano: under.From, UntilUnixNano: until, timeline: l, asked: asked, certificate: certificates})
	}
	return parts
}

// capturesFor returns the capture times of the measurements with parameters p that can cover a part of a period.
// Intervals and sessions are captured at any time after they begin. A raw vector begins with its capture.
func (s *Scope) capturesFor(period receipt.Span, p *claim.Parameters) receipt.Span {
	if terms := s.modules[p.Algorithm]; terms != nil && receipt.StatesPeriod(terms.Schema.Values) {
		return receipt.Span{From: period.From, Until: math.MaxInt64}
	}
	longest := sample.MaxSamplesPerChannel * 1000 * int64(time.Second) / int64(max(p.SampleRateMillihertz, 1))
	return receipt.Span{From: period.From - longest, Until: period.Until}
}

// selects reports whether a row's capture, or a time that it covers, is in the period and under the certificate.
func (p *Part) selects(r *measurements.Row) (bool, error) {
	capture := receipt.Span{From: r.CapturedAtUnixNano, Until: r.CapturedAtUnixNano + 1}
	for _, times := range []receipt.Span{capture, coveredBy(r)} {
		times = times.And(p.asked)
		if times.Empty() {
			continue
		}
		if certified, err := p.hasCertificate(times, r.Record); err != nil || certified {
			return certified, err
		}
	}
	return false, nil
}

// coveredBy returns the time that a row covers. If its times are unusable, that may be any time before its capture. A
// refused sample of intervals or sessions covers no time.
func coveredBy(r *measurements.Row) receipt.Span {
	if !receipt.StatesPeriod(r.Fields) {
		return receipt.Span{From: r.CapturedAtUnixNano, Until: r.EndsAtUnixNano}
	}
	if r.Refused { // also for an invalid result, whose record has the code of a valid one
		return receipt.Span{}
	}
	period, has := receipt.PeriodOf(r.Fields, r.Measurement.Result, r.CapturedAtUnixNano)
	if has && period.Empty() {
		return receipt.Span{Until: r.CapturedAtUnixNano}
	}
	return period
}

// hasCertificate reports whether a requested certificate covers some of the times, according to the statements before
// a record or to all statements.
func (p *Part) hasCertificate(times receipt.Span, record uint64) (bool, error) {
	if p.certificate == nil {
		return true, nil
	}
	instants := []int64{times.From}
	for _, v := range p.timeline.given {
		for _, change := range []int64{v.GetValidFromUnixNano(), v.GetValidUntilUnixNano()} {
			if times.Contains(change) {
				instants = append(instants, change)
			}
		}
	}
	for _, at := range instants {
		for _, below := range []uint64{record, math.MaxUint64} {
			certificate, err := p.timeline.index.Certificate(p.Meter, at, below)
			if err != nil {
				return false, err
			}
			if slices.Contains(p.certificate, certificate) {
				return true, nil
			}
		}
	}
	return false, nil
}
