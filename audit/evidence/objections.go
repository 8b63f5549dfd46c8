package evidence

import (
	"cmp"
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// objections looks up later objections to a meter's measurements, as reported by a
// replica. It fetches one bundle per module, because the statements in a bundle apply
// to all of the meter's measurements under that module. A counter that a canary test names needs its own bundle.
type objections struct {
	client  ledgerv1.LedgerServiceClient
	lives   map[digest.Digest]*receipt.Lives // by module; nil if the replica did not supply them
	meter   *ledgerv1.GetMeterResponse       // nil until it is needed
	unknown bool                             // objections to some measurement are unknown
}

func newObjections(client ledgerv1.LedgerServiceClient) *objections {
	return &objections{client: client, lives: map[digest.Digest]*receipt.Lives{}}
}

// against returns the objections to the measurement at an index.
func (o *objections) against(ctx context.Context, m *receipt.Measurement, index uint64) ([]string, error) {
	if o.meter == nil {
		meter, err := o.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: m.Sample.MeterID, WithCanaries: true})
		o.meter, o.unknown = cmp.Or(meter, new(ledgerv1.GetMeterResponse)), o.unknown || err != nil
	}
	lives, asked := o.lives[m.Claim.Algorithm]
	if !asked || slices.ContainsFunc(o.meter.GetCanaryCounters(), func(r *ledgerv1.CounterRange) bool {
		return r.GetFirst() <= m.Sample.Counter && m.Sample.Counter <= r.GetLast()
	}) {
		lives = o.ask(ctx, m)
		o.lives[m.Claim.Algorithm] = lives
	}
	if lives == nil {
		o.unknown = true
		return nil, nil
	}
	s, err := receipt.StandingOf(m, index, lives)
	if err != nil {
		return nil, err
	}
	return s.Against, nil
}

func (o *objections) ask(ctx context.Context, m *receipt.Measurement) *receipt.Lives {
	response, err := o.client.GetBundle(ctx, &ledgerv1.GetBundleRequest{
		Measurement:      &ledgerv1.MeasurementKey{MeterId: m.Sample.MeterID, Counter: m.Sample.Counter},
		WithoutRawVector: true, WithStanding: true, WithCorrections: true, WithRegisterProof: true,
	})
	if err != nil {
		return nil
	}
	contents, _ := receipt.Verifier{}.BundleWithRegister(response.GetBundle(), response.GetRegisterProof())
	if contents == nil || contents.Lives == nil || contents.Lives.Algorithm == nil {
		return nil
	}
	if contents.RegisterError != nil || contents.LacksRegister() {
		o.unknown = true
	}
	lives := *contents.Lives
	lives.RecordedUnixNano = 0 // applies to this measurement only
	return &lives
}
