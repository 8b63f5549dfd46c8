// Package simulate selects the simulator for a registered meter, and paces its recordings.
package simulate

import (
	"context"
	"fmt"
	"time"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/meter"
)

// Simulator returns the simulator for a registered meter, and its conditions without the varied quantity.
func Simulator(m *meter.Registration) (*instrument.Instrument, instrument.Conditions, error) {
	c := instrument.Conditions{Parameters: m.Parameters, Channels: int(m.Channels),
		SampleRateMillihertz: m.SampleRateMillihertz}
	if m.Schema == nil { // the file was written by a version that supported only speed meters
		c.Parameters = speed.DefaultParameters(m.SpacingMillimetres)
		return instrument.Named(speed.Name), c, nil
	}
	i, _ := instrument.Like(m.Schema.Definition())
	if i == nil {
		return nil, c, fmt.Errorf("module %s of meter %s belongs to no instrument that this program can simulate: send "+
			"recordings with \"lacre meter send\"", m.Module.Short(), m.MeterID)
	}
	return i, c, nil
}

// Pace determines the capture times of a meter's recordings: the current time or, if recordings must be contiguous,
// the end of the previous one.
type Pace struct {
	joined bool
	rate   float64   // samples per second
	end    time.Time // end of the previous recording; zero if there is none
}

// NewPace returns the Pace for a registered meter's future recordings.
func NewPace(m *meter.Registration) *Pace {
	i, _, err := Simulator(m)
	return &Pace{joined: err == nil && i.Joined, rate: float64(m.SampleRateMillihertz) / 1000}
}

// Join makes the recordings contiguous, whatever the meter's instrument.
func (p *Pace) Join() { p.joined = true }

// IsJoined reports whether the recordings are contiguous.
func (p *Pace) IsJoined() bool { return p.joined }

// Next returns the start and the duration of the next recording. The duration is 0 unless recordings are contiguous.
func (p *Pace) Next(samples int) (time.Time, time.Duration) {
	if !p.joined {
		return time.Now(), 0
	}
	if p.end.IsZero() {
		p.end = time.Now()
	}
	at, length := p.end, time.Duration(float64(samples)/p.rate*float64(time.Second))
	p.end = at.Add(length)
	return at, length
}

// Wait waits until the recording is complete. It fails only if the context ends.
func (p *Pace) Wait(ctx context.Context) error {
	left := time.Until(p.end)
	if left <= 0 { // always true unless recordings are contiguous; there is nothing to wait for
		return nil
	}
	select {
	case <-time.After(left):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
