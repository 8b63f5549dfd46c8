package devnet

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/meter"
)

// Drive simulates a vehicle at a meter once per interval until ctx ends. It calls the first callback when the first
// vehicles have receipts, and stops if that callback returns an error. It passes other errors to the second callback
// and continues. The meter's chain is stored in its outbox, so a later Drive resumes where this one stopped.
func (n *Network) Drive(ctx context.Context, id string, every time.Duration, ready func() error,
	tell func(error)) (err error) {
	registration, err := meter.ReadRegistration(n.MeterDir(id))
	if err != nil {
		return err
	}
	simulated, conditions, err := Simulator(registration)
	if err != nil {
		return err
	}
	config, err := n.LoadMeter(id)
	if err != nil {
		return err
	}
	config.OnAlarm = func(a meter.Alarm) { tell(a.Err) }
	m, err := meter.Open(ctx, config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	pass := func() {
		channels, err := recording(simulated, conditions, m.Stats().NextCounter)
		if err == nil {
			_, err = m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()})
		}
		if err != nil && ctx.Err() == nil {
			tell(err)
		}
	}
	vehicles := 1
	if next := m.Stats().NextCounter; next < faultyEach { // on first start, create some measurements to read
		vehicles = int(faultyEach - next + 1)
	}
	for range vehicles {
		pass()
	}
	if err := flush(ctx, m); err != nil && ctx.Err() == nil {
		tell(err)
	}
	if err := ready(); err != nil {
		return err
	}
	ticks := time.NewTicker(every)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
			pass()
		}
	}
}

func flush(ctx context.Context, m *meter.Meter) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return m.Flush(ctx)
}

// faultyEach sets how often a vehicle has faulty signals: one in every faultyEach vehicles. This ensures that readers
// of measurements also see refusals.
const faultyEach = 10

// firstSeed determines the first faultyEach vehicles.
const firstSeed = 1

// recording returns a simulated recording with a random value in the instrument's range. The first vehicles are the
// same in every network, because the module may refuse a random one, and the manual shows their values.
func recording(i *instrument.Instrument, c instrument.Conditions, counter uint64) ([][]int16, error) {
	rng := instrument.NewRand(rand.Uint64(), 0) //nolint:gosec // simulated traffic.
	if counter <= faultyEach {
		rng = instrument.NewRand(firstSeed, counter)
	}
	s := i.Simulator
	c.Varied = s.Least + (s.Most-s.Least)*rng.Float64()
	if counter%faultyEach == 0 && len(s.Faults) > 0 {
		c.Fault, c.Severity = s.Faults[0], 1
	}
	r, err := s.Record(c, rng)
	return r.Samples, err
}
