package demo

import (
	"context"
	"fmt"
	"math"
	"sync"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	charger         = "charger-1"
	chargingWindows = 3
	chargingWatts   = 7_000
)

// charge uses an electricity meter to measure a car that charges for a few seconds. It shows that a second instrument
// needs only its registry entry to run on the same network.
func (d *demo) charge(ctx context.Context) error {
	if err := d.registerCharger(ctx); err != nil {
		return err
	}
	config, err := d.network.LoadMeter(charger)
	if err != nil {
		return err
	}
	var answers sync.Mutex
	certified := map[uint64]int64{} // energy by counter, in millionths of a watt-hour
	path := ""                      // path of a receipt
	config.OnReceipt = func(r meter.Receipt) {
		answers.Lock()
		defer answers.Unlock()
		if m, err := receipt.Parse(r.Text); err == nil && m.Result.Code == abi.CodeValid {
			certified[r.Counter], path = m.Result.Values[energy.ValueImport], r.Path
		}
	}
	m, err := meter.Open(ctx, config)
	if err != nil {
		return err
	}
	truth, permissible, err := d.windows(ctx, m)
	if err == nil {
		err = m.Flush(ctx)
	}
	if failed := m.Close(); err == nil { // no callback runs after it
		err = failed
	}
	if err != nil {
		return fmt.Errorf("meter %s: %w", charger, err)
	}
	sum := 0.0
	for _, value := range certified {
		sum += float64(value) / 1e6
	}
	d.hold(len(certified) == chargingWindows, "%d of %d windows of meter %s are certified", len(certified), chargingWindows,
		charger)
	d.hold(math.Abs(sum-truth) <= permissible, "meter %s measured %.3f Wh of %.3f", charger, sum, truth)
	d.brief("charging   %d readings of an electric car's charger: %.3f Wh certified, %.3f Wh drawn",
		len(certified), sum, truth)
	d.detail("\ncharging   %d windows of a simulated car at %d W: %.3f Wh certified, %.3f Wh drawn",
		len(certified), chargingWatts, sum, truth)
	d.detail("           receipt %s", path)
	return nil
}

func (d *demo) registerCharger(ctx context.Context) error {
	of := instrument.Named(energy.Name)
	return d.network.AddMeter(ctx, d.approvals, charger, statement.Ed25519,
		func(m *statement.Meter) {
			m.Model = of.Model
			m.Site.Name = of.Site
			m.Module = of.Current().Digest
			m.Site.LatitudeE7 = 0
			m.Site.LongitudeE7 = 0
			m.Site.Lane = 0
			m.Channels = uint32(of.Channels)
			m.SampleRateMillihertz = of.SampleRateMillihertz
			m.SpacingMillimetres = 0
		})
}

// windows records contiguous windows, and returns the energy drawn and the permissible error.
func (d *demo) windows(ctx context.Context, m *meter.Meter) (truth, permissible float64, err error) {
	registration, err := meter.ReadRegistration(d.network.MeterDir(charger))
	if err != nil {
		return 0, 0, err
	}
	simulated, conditions, err := devnet.Simulator(registration)
	if err != nil {
		return 0, 0, err
	}
	conditions.Varied = chargingWatts
	pace := devnet.NewPace(registration)
	for i := range uint64(chargingWindows) {
		r, err := simulated.Simulator.Record(conditions, instrument.NewRand(d.Seed, i))
		if err != nil {
			return 0, 0, err
		}
		at, _ := pace.Next(len(r.Samples[0]))
		if err := pace.Wait(ctx); err != nil {
			return 0, 0, err
		}
		if _, err := m.Record(ctx, meter.Capture{Channels: r.Samples, CapturedAt: at}); err != nil {
			return 0, 0, err
		}
		truth, permissible = truth+r.Truth, permissible+r.PermissibleError
	}
	return truth, permissible, nil
}
