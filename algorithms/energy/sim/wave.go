package sim

import (
	"math"
	"math/cmplx"
)

// Waveform selects the harmonic distortion of the mains and of the load's current.
type Waveform int

const (
	// Sine has no harmonics.
	Sine Waveform = iota
	// Charger is a car's rectifier with power factor correction on realistic mains: a few percent of harmonics.
	Charger
	// Rectifier draws its current in the peaks of the voltage, as cheap power supplies do.
	Rectifier
)

// Waveforms lists every waveform.
var Waveforms = []Waveform{Sine, Charger, Rectifier}

// String returns the name used in reports.
func (w Waveform) String() string { return [...]string{"sine", "charger", "rectifier"}[w] }

// MarshalText encodes the waveform by name.
func (w Waveform) MarshalText() ([]byte, error) { return []byte(w.String()), nil }

// harmonic is an oscillation at a multiple of the mains' frequency: the real part of value * exp(i * order * angle).
type harmonic struct {
	order int
	value complex128 // complex peak amplitude
}

// Amplitudes relative to the fundamental, with their signs at its peak.
var (
	distortedMains   = map[int]float64{3: -0.015, 5: 0.035, 7: -0.02, 11: 0.01}
	chargerCurrent   = map[int]float64{3: -0.05, 5: 0.03, 7: -0.02, 9: 0.01, 11: -0.01}
	rectifierCurrent = map[int]float64{3: -0.8, 5: 0.6, 7: -0.4, 9: 0.22, 11: -0.1, 13: 0.05}
)

func harmonics(rms, angle float64, shares map[int]float64) []harmonic {
	list := []harmonic{{1, cmplx.Rect(rms*math.Sqrt2, angle)}}
	for order := 2; order <= 13; order++ {
		if share := shares[order]; share != 0 {
			// At the fundamental's peak, where its angle is 0, the harmonic peaks with this sign.
			sign := 1 - 2*float64(order/2%2)
			list = append(list, harmonic{order, cmplx.Rect(rms*math.Sqrt2*share*sign, float64(order)*angle)})
		}
	}
	return list
}

func (w Waveform) voltage(rms, angle float64) []harmonic {
	if w == Sine {
		return harmonics(rms, angle, nil)
	}
	return harmonics(rms, angle, distortedMains)
}

func (w Waveform) current(rms, angle float64) []harmonic {
	return harmonics(rms, angle, [...]map[int]float64{nil, chargerCurrent, rectifierCurrent}[w])
}

// filtered models the anti-aliasing filter: it drops all harmonics above 0.45 of the sample rate.
func filtered(list []harmonic, c Config) []harmonic {
	var out []harmonic
	for _, h := range list {
		if float64(h.order)*c.FrequencyHz < 0.45*c.RateHz {
			out = append(out, h)
		}
	}
	return out
}

// sampled returns n samples of a delayed wave.
func sampled(list []harmonic, omega float64, n int, rateHz, delayS float64) []float64 {
	out := make([]float64, n)
	for _, h := range list {
		value := h.value * cmplx.Rect(1, -omega*float64(h.order)*delayS)
		turn := cmplx.Rect(1, omega*float64(h.order)/rateHz)
		for k := range out {
			out[k] += real(value)
			value *= turn
		}
	}
	return out
}

// addEnergy adds the energy of each second, in J. The energy is the integral of voltage times current, in closed
// form.
func addEnergy(seconds []float64, voltage, current []harmonic, omega float64, parts []part) {
	from, second := 0.0, 0
	for _, p := range parts {
		for from < p.until {
			to := min(p.until, float64(second+1))
			seconds[second] += p.factor * (integral(voltage, current, omega, to) - integral(voltage, current, omega, from))
			from = to
			if to == float64(second+1) {
				second++
			}
		}
	}
}

// integral is an antiderivative, at a time, of the product of two waves. Each pair of harmonics u, i gives
// Re(u)Re(i) = (Re(u*i) + Re(u*conj(i))) / 2, which oscillate at the sum and at the difference of their frequencies.
func integral(voltage, current []harmonic, omega, at float64) float64 {
	sum := 0.0
	one := func(value complex128, order int) {
		if order == 0 {
			sum += real(value) / 2 * at
			return
		}
		w := omega * float64(order)
		sum += imag(value*cmplx.Rect(1, w*at)) / 2 / w
	}
	for _, u := range voltage {
		for _, i := range current {
			one(u.value*i.value, u.order+i.order)
			one(u.value*cmplx.Conj(i.value), u.order-i.order)
		}
	}
	return sum
}
