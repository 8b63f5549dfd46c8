package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// foundingMeter is the field meter that runs through a change of the replicas or a recovery.
const foundingMeter = "meter-field"

// fieldMeter is a meter of the SDK. Unlike the other meters, it gets no help: it has the founding trust bundle, and
// must learn the rest from its gateway.
type fieldMeter struct {
	id      string
	meter   *meter.Meter
	samples [][]int16
}

// openFieldMeter starts a meter, with its outbox below the given directory. The caller closes it.
func (n *network) openFieldMeter(ctx context.Context, id, dir string, endpoints ...string) (*fieldMeter, error) {
	var keys []identity.SPKI
	for _, gateway := range n.ByRole(recordv1.Role_ROLE_GATEWAY) {
		spki, err := digest.Parse(gateway.SPKI)
		if err != nil {
			return nil, err
		}
		keys = append(keys, identity.SPKI(spki))
	}
	m, err := meter.Open(ctx, meter.Config{
		NetworkID: n.networkID, MeterID: id, Channels: 2, SampleRateMillihertz: devnet.SampleRateMillihertz,
		Signer: n.field[id].key, TLS: n.field[id].tls.ClientTLS(identity.Pin(keys...)), Trust: n.trusted(),
		Endpoints: endpoints, Dir: filepath.Join(dir, id), ClockSync: meter.HostClock,
	})
	if err != nil {
		return nil, err
	}
	random := sim.NewRand(20261127, vectorCount)
	pass := sim.Pass(sim.Good(150, devnet.SampleRateMillihertz/1000, devnet.SpacingMillimetres/1000., sim.Families,
		random), random)
	return &fieldMeter{id: id, meter: m, samples: pass.Samples}, nil
}

func (f *fieldMeter) record(ctx context.Context) (meter.Ticket, error) {
	return f.meter.Record(ctx, meter.Capture{Channels: f.samples, CapturedAt: time.Now()})
}

// measure records a capture every second until ctx ends.
func (f *fieldMeter) measure(ctx context.Context) {
	for devnet.Pause(ctx, time.Second) == nil {
		_, _ = f.record(ctx) // a clock fault may refuse a capture; finish checks those that were stored
	}
}

// finish checks that a new capture and all earlier ones get receipts.
func (f *fieldMeter) finish(ctx context.Context) error {
	_, err := f.record(ctx)
	err = errors.Join(err, f.meter.Flush(ctx))
	if stats := f.meter.Stats(); err == nil && stats.Certified != stats.Recorded {
		err = fmt.Errorf("%d of %d samples have a receipt", stats.Certified, stats.Recorded)
	}
	if err != nil {
		return fmt.Errorf("STUCK: %s: %w", f.id, err)
	}
	return nil
}
