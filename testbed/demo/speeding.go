package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	carMeter = "motorway-1"
	carKmh   = 142
	carFile  = "car.zip" // the car's case file, in the network's directory
)

// carRecording returns the signals of the speeding car. They do not depend on Options.Seed, because the module may
// refuse a random vehicle.
func carRecording() sim.Recording {
	rng := sim.NewRand(defaultSeed, 0)
	c := sim.Good(carKmh, devnet.SampleRateMillihertz/1000, devnet.SpacingMillimetres/1000., sim.Families, rng)
	c.Vehicle = sim.Car
	c.AgainstDirection = false
	c.AccelerationMss = 0
	return sim.Pass(c, rng)
}

// speedingCar measures one car at a meter to which the national table applies. It writes the car's case file, verifies
// the file and prints the assessment.
func (d *demo) speedingCar(ctx context.Context) error {
	err := d.network.AddMeter(ctx, d.approvals, carMeter, statement.Ed25519, func(m *statement.Meter) {
		m.Site.Name = "simulated motorway"
		m.NationalTable = tableID
	})
	if err != nil {
		return err
	}
	d.say("\nspeeding   one more car passes the meter %s at a true speed of %d km/h", carMeter, carKmh)
	if err := devnet.Pause(ctx, time.Until(d.tableFrom)); err != nil {
		return err
	}
	counter, err := d.recordCar(ctx)
	if err != nil {
		return fmt.Errorf("meter %s: %w", carMeter, err)
	}
	content, err := d.fetchCase(ctx, counter)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(d.Dir, carFile), content, 0o600); err != nil {
		return err
	}
	file := receiptcheck.File{Name: carFile, Content: content}
	verified, err := receiptcheck.Verify(file, receiptcheck.Options{Trust: d.trust})
	if err != nil {
		return err
	}
	d.showCar(verified)
	return nil
}

// recordCar records the car, waits for its receipt and returns its counter.
func (d *demo) recordCar(ctx context.Context) (counter uint64, err error) {
	config, err := d.network.LoadMeter(carMeter)
	if err != nil {
		return 0, err
	}
	m, err := meter.Open(ctx, config)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	ticket, err := m.Record(ctx, meter.Capture{Channels: carRecording().Samples, CapturedAt: time.Now(),
		ClockSync: recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED})
	if err != nil {
		return 0, err
	}
	return ticket.Counter, m.Flush(ctx)
}

// fetchCase returns the car's case file.
func (d *demo) fetchCase(ctx context.Context, counter uint64) ([]byte, error) {
	response, err := d.awaitBundle(ctx, &ledgerv1.GetBundleRequest{
		Measurement:  &ledgerv1.MeasurementKey{MeterId: carMeter, Counter: counter},
		WithStanding: true, WithCorrections: true, WithRegisterProof: true,
	})
	if err != nil {
		return nil, err
	}
	return receiptcheck.PackCase(map[string][]byte{
		receiptcheck.CaseBundle:   response.GetBundle(),
		receiptcheck.CaseRegister: receiptcheck.RegisterFile(response.GetRegisterProof()),
		receiptcheck.CaseModule:   instrument.Default().Current().Bytes(),
	}, time.Now(), nil)
}

// showCar prints the value that the assessment selects.
func (d *demo) showCar(v *receiptcheck.Verified) {
	assessment := v.Assessment()
	figure := v.Summary.Figure(assessment.Use)
	if figure == nil {
		d.hold(false, "the speeding car has no value to use: %s (%s)", assessment.Headline, v.Conclusion)
		return
	}
	considered := v.Summary.Considered
	if figure.Considered == "" {
		d.hold(false, "the speeding car has no considered value: %s", considered.Why)
		return
	}
	d.say("           considered speed %s: the value that a fine would be based on", figure.Considered)
	d.say("           measured %s, less the permissible error of %s %s, rounded down",
		figure.Measured, considered.PermissibleError, considered.Unit)
	d.say("           %s.", assessment.Headline)
	for _, caveat := range assessment.Caveats {
		d.say("           %s", caveat.Text())
	}
}
