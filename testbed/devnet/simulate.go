package devnet

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/simulate"
)

// Simulator returns the simulator for a registered meter, and its conditions without the varied quantity.
func Simulator(m *meter.Registration) (*instrument.Instrument, instrument.Conditions, error) {
	return simulate.Simulator(m)
}

// Pace determines the capture times of a meter's recordings: the current time or, if recordings must be contiguous,
// the end of the previous one.
type Pace simulate.Pace

// NewPace returns the Pace for a registered meter's future recordings.
func NewPace(m *meter.Registration) *Pace { return (*Pace)(simulate.NewPace(m)) }

// Next returns the start and the duration of the next recording. The duration is 0 unless recordings are contiguous.
func (p *Pace) Next(samples int) (time.Time, time.Duration) { return (*simulate.Pace)(p).Next(samples) }

// Wait waits until the recording is complete. It fails only if the context ends.
func (p *Pace) Wait(ctx context.Context) error { return (*simulate.Pace)(p).Wait(ctx) }
