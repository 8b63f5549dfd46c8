package standing

// This file is the part of the model that decides which measurements the ledger records (rules S1 and S2).

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// barred reports whether a meter's seal is broken or its key is compromised.
func (h history) barred(meter string) bool {
	last := h.newest(func(s *statement) bool {
		return s.meter == meter && slices.Contains([]string{sealBroken, keyCompromised, resealed}, s.kind) && h.counts(s)
	})
	return last != nil && last.kind != resealed
}

// obstacles reports, for each reason that the statements can give, whether it applies to a new measurement. The meter
// knew the first known records when it signed the sample.
func (h history) obstacles(m *measurement, known uint64) map[reason.Reason]bool {
	id, at := m.meter, m.captured
	seal := h.newest(func(s *statement) bool { return s.kind == resealed && s.meter == id })
	approval := h.newest(func(s *statement) bool { return s.kind == approved })
	decisions := h.decisions()
	return map[reason.Reason]bool{
		reason.WrongAlgorithm:    m.parameters.other,
		reason.OutOfVerification: h.verification(id, at) == nil,
		reason.MeterNotInService: h.barred(id) || h.any(decommission, id, at) || h.suspended(id, at) ||
			seal != nil && seal.index >= known,
		reason.AlgorithmNotInForce: h.any(withdraw, "", at) || decisions.any(supersede, "", at) ||
			decisions.suspends(at) || !approval.valid.has(at),
	}
}

// A flaw is one wrong field in a sample or in its submission.
type flaw struct {
	header func(*sample.Header)
	batch  func(*statetest.Batch)
}

var flaws = map[string]flaw{
	"a higher sample rate":  {header: func(h *sample.Header) { h.SampleRateMillihertz++ }},
	"a lower sample rate":   {header: func(h *sample.Header) { h.SampleRateMillihertz-- }},
	"another channel count": {header: func(h *sample.Header) { h.Channels = h.Channels%2 + 1 }},
	"another known block":   {header: func(h *sample.Header) { h.KnownBlock[0]++ }},
	"another raw vector":    {header: func(h *sample.Header) { h.RawDigest[0]++ }},
	"a higher fuel limit":   {batch: func(b *statetest.Batch) { b.Claims[0].FuelLimit++ }},
	"a lower fuel limit":    {batch: func(b *statetest.Batch) { b.Claims[0].FuelLimit-- }},
	"another profile":       {batch: func(b *statetest.Batch) { b.Claims[0].ProfileVersion++ }},
	"another sample":        {batch: func(b *statetest.Batch) { b.Claims[0].Sample[0]++ }},
	"another module":        {batch: func(b *statetest.Batch) { b.Claims[0].Algorithm = successor }},
	"other parameters":      {batch: func(b *statetest.Batch) { b.Claims[0].Registration[0]++ }},
	"another approval":      {batch: func(b *statetest.Batch) { b.Measurements[0].Approval[0]++ }},
	"another configuration": {batch: func(b *statetest.Batch) { b.Measurements[0].Config[0]++ }},
	"another claim index":   {batch: func(b *statetest.Batch) { b.Measurements[0].ClaimIndex++ }},
}

// submitFlawed checks that the ledger refuses a copy of a sample with the sample's flaw.
func (w *world) submitFlawed(s *signed, m *measurement) {
	f := flaws[s.flaw]
	capture := *s.Capture
	if f.header != nil {
		header := capture.Sample.Header
		f.header(&header)
		var err error
		capture.Sample, capture.Signature, err = sample.Sign(capture.Meter.Key, &header)
		w.must(err)
	}
	b := w.batch(&signed{&capture, s.recording}, m)
	if f.batch != nil {
		f.batch(b)
	}
	if w.send(b.Records(), b.Raw) {
		w.TB.Fatalf("the ledger accepted counter %d of %s with %s", m.counter, m.meter, s.flaw)
	}
}

// submit submits a sample, and compares the ledger's decision with the model's. The model does not know the rules for
// counters, so it allows refusals for other reasons than its own.
func (w *world) submit(s *signed, m *measurement) (accepted bool) {
	if s.flaw != "" {
		w.submitFlawed(s, m)
	}
	b := w.batch(s, m)
	accepted = w.send(b.Records(), b.Raw)
	if w.unchecked {
		return accepted
	}
	obstacles := w.obstacles(m, w.Store.Blocks[s.Sample.KnownHeight].Size)
	obstacles[reason.WrongSampleRate] = s.Sample.SampleRateMillihertz != w.rateOf(m.parameters)
	for why, applies := range obstacles {
		if applies && accepted || !applies && w.refusal.Reason == why {
			w.TB.Fatalf("counter %d of %s, captured %s:\nledger: accepted %t %s %s\n model: %v", m.counter, m.meter,
				moment(m.captured), accepted, w.refusal.Reason, w.refusal.Detail, obstacles)
		}
	}
	switch {
	case obstacles[w.refusal.Reason]:
		w.events = append(w.events, string(w.refusal.Reason))
	case accepted && s.flaw != "": // so the flaw was the only cause of the first refusal
		w.events = append(w.events, s.flaw)
	}
	return accepted
}
