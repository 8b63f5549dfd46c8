package meter

import (
	"cmp"
	"time"
)

// Window limits the number of samples in flight to a gateway. Like TCP's congestion window (RFC 5681, additive
// increase and multiplicative decrease), it halves when the gateway reports overload, and grows by one for each full
// window of receipts. Meters that send more than the gateway can handle therefore slow down instead of sending each
// sample twice. Each Meter has its own Window. The type is exported for programs that send for many meters. It is not
// safe for concurrent use.
type Window struct {
	most   float64
	size   float64   // current window size, between 1 and the maximum
	halved time.Time // refusals of samples sent before this time are ignored
}

// NewWindow returns a Window with the given initial and maximum size. If that size is 0, the default of
// Config.MaxInFlight applies.
func NewWindow(most int) *Window {
	most = cmp.Or(most, defaultMaxInFlight)
	return &Window{most: float64(most), size: float64(most)}
}

// Room reports whether another sample may be sent, given the number in flight.
func (w *Window) Room(flying int) bool { return flying < int(w.size) }

// Served records a receipt.
func (w *Window) Served() { w.size = min(w.size+1/w.size, w.most) }

// Overloaded records that a sample was refused because of overload.
func (w *Window) Overloaded(sent, now time.Time) {
	if sent.After(w.halved) {
		w.size, w.halved = max(w.size/2, 1), now
	}
}
