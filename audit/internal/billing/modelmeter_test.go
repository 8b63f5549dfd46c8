package billing

import (
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// cut chooses the periods among n intervals or windows. Each period contains the start of one.
func (h *history) cut(start time.Time, n int) {
	for slot := h.intN(2); slot <= n; slot += 2 + h.intN(n/2) {
		at := start.Add(time.Duration(slot) * h.length)
		if slot < n && h.quirk("a period begins within an interval", 6) {
			at = at.Add(h.length * time.Duration(1+h.intN(2)) / 3)
		}
		h.cuts = append(h.cuts, at.UnixNano())
	}
}

// extent returns the time that a sample covers. A sample without a valid clock may last until it was signed.
func (h *history) extent(m *receipt.Measurement) period {
	captured := m.Sample.CapturedAtUnixNano
	if m.Sample.SamplesPerChannel > 0 {
		return period{captured, captured + int64(h.length)}
	}
	from := m.Result.Values[interval.ValueStart] * nanosPerSecond
	if m.Result.Code == interval.ClockInvalid {
		return period{from, captured}
	}
	return period{from, min(captured, m.Result.Values[interval.ValueEnd]*nanosPerSecond)}
}

// spoil records that m cannot be billed.
func (h *history) spoil(m *receipt.Measurement) {
	h.spoilt = true
	p := h.extent(m)
	h.damage(p.from-h.tolerance, p.until-1+h.tolerance)
}

// transmit puts a meter's signed samples on the ledger.
func (h *history) transmit(signed []*receipt.Measurement, faulty bool) {
	var arriving []*receipt.Measurement
	for i, m := range signed {
		m.Sample.Counter = uint64(i) + 1
		if i > 0 {
			m.Sample.Previous[0] = 1
		}
		switch {
		case faulty && h.quirk("a sample is lost", 20):
			h.spoil(m)
			if i > 0 { // a bill can only assume that the sample continued the previous one
				assumed := h.extent(signed[i-1]).until
				h.damage(assumed, assumed)
			}
			continue
		case faulty && h.quirk("a sample is late", 30):
			m.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE
			h.spoil(m)
		}
		arriving = append(arriving, m)
	}
	if h.quirk("samples are reordered", 3) {
		shuffle(h, arriving)
	}
	for _, m := range arriving {
		h.logf("arrived: %s/%d", m.Sample.MeterID, m.Sample.Counter)
	}
	h.ledger = append(h.ledger, arriving...)
}

// dispute signs a copy that differs from the truth. It arrives after all other samples: a bill cannot know that a copy
// is wrong unless it has the right one too.
func (h *history) dispute(m *receipt.Measurement, counter int, at int64) {
	if h.spoilt {
		return
	}
	m.Sample.Counter = uint64(counter)
	m.Sample.Previous[0] = 1
	h.ledger = append(h.ledger, m)
	h.disputed = append(h.disputed, at)
	h.damage(at, at+int64(h.length)-1)
}

// maxJitter is how far a window may begin from its slot. Bills accept twice as much between two windows.
const maxJitter = 10 * time.Millisecond

// windowStarts returns the starts of the windows for n slots.
func (h *history) windowStarts(start time.Time, n int) (starts []time.Time) {
	offsets := []time.Duration{0}
	switch {
	case h.quirk("all windows begin slightly early", 6):
		offsets = []time.Duration{-maxJitter}
	case h.quirk("windows begin slightly early or late", 8):
		offsets = []time.Duration{-maxJitter, maxJitter}
	}
	if offsets[0] != 0 {
		h.tolerance = int64(2 * maxJitter)
		n++ // only a further window proves the end of the last period
	}
	for i := range n {
		starts = append(starts, start.Add(time.Duration(i)*h.length+offsets[h.intN(len(offsets))]))
	}
	return starts
}

// generateWaveform simulates up to 25 windows around a midnight, of one meter or of two in succession.
func generateWaveform(h *history, midnight time.Time) {
	n := 6 + h.intN(19)
	faulty := h.oneIn(2)
	start := midnight.Add(-time.Duration(h.intN(n*5)) * 5 * time.Second)
	h.unit = 1
	h.length = 25 * time.Second
	h.every = []Every{0, Every(time.Minute), Day}[h.intN(3)]
	h.cut(start, n)
	id := "a"
	var signed []*receipt.Measurement
	sign := func(at int64, amounts pair) *receipt.Measurement {
		m := window(id, 0, at, h.length)
		m.Result.Values[0] = amounts[0]
		m.Result.Values[2] = amounts[1]
		signed = append(signed, m)
		h.logf("  %s/%d: %v %v", id, len(signed), utc(at), amounts)
		return m
	}
	for i, begin := range h.windowStarts(start, n) {
		if i > 0 && id == "a" && h.quirk("the meter is replaced", 40) {
			h.transmit(signed, faulty)
			id = "b"
			signed = nil
			h.meters = []string{"a", "b"}
		}
		at := begin.UnixNano()
		if h.quirk("a canary is sent", 40) {
			h.reveal(sign(at, pair{canaryImport, 0}))
		}
		amounts := h.deliver(at, int64(h.intN(1000)))
		m := sign(at, amounts)
		switch {
		case faulty && h.quirk("a window is refused", 30):
			m.Result.Code = 2
			h.spoil(m)
		case h.quirk("a window is signed twice", 20):
			sign(at, amounts)
		}
	}
	h.transmit(signed, faulty)

	last := h.truth[len(h.truth)-1]
	counter := len(signed) + 1
	switch {
	case faulty && h.quirk("a copy differs", 4):
		h.dispute(sign(last.at, plus(last.amounts, pair{7, 0})), counter, last.at)
	case faulty && h.quirk("part of a window is signed again", 4):
		later := last.at + int64(h.length/4)
		h.dispute(sign(later, last.amounts), counter, later)
	}
}
