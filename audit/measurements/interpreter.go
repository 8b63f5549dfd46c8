package measurements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// An interpreter assesses the measurements of a Reader's meter. It takes the statements from the replica's bundles,
// except the reveals of canary tests: nothing proves that a bundle has all of those. No bundle has the equivocations.
type interpreter struct {
	reader      *Reader
	bundles     receipt.Reader
	unprovenErr error // why the reveals or the equivocations are not known for one of the bundles
}

// newInterpreter returns an interpreter that has no statements yet.
func (r *Reader) newInterpreter() *interpreter {
	in := &interpreter{reader: r}
	in.bundles = receipt.Reader{Verifier: r.verifier, BundleWithRegister: in.fetch}
	return in
}

// read is like receipt.Reader.Read, but fails unless the reveals and the equivocations are known up to the time of
// the assessment.
func (in *interpreter) read(ctx context.Context, m *receipt.Measurement, index uint64,
	table uint32) (*receipt.Reading, error) {
	reading, err := in.bundles.Read(ctx, m, index, table)
	if err != nil { // a bad bundle is the better explanation
		return nil, err
	}
	if in.unprovenErr == nil {
		return reading, nil
	}
	err = in.unprovenErr
	switch {
	case errors.Is(err, history.ErrRefuted):
		return nil, &RowError{m.Sample.Counter, receipt.Refuted, err.Error()}
	case errors.Is(err, history.ErrUndecided):
		return nil, &RowError{m.Sample.Counter, receipt.Undecidable, err.Error()}
	}
	return nil, err
}

// fetch returns the bundle of a measurement, and gives in.bundles the reveals and equivocations to use with it.
func (in *interpreter) fetch(ctx context.Context, m *receipt.Measurement) (bundle, registerProof []byte, err error) {
	r := in.reader
	response, err := r.client.GetBundle(ctx, &ledgerv1.GetBundleRequest{
		Measurement:      &ledgerv1.MeasurementKey{MeterId: m.Sample.MeterID, Counter: m.Sample.Counter},
		WithoutRawVector: true, WithStanding: true, WithCorrections: true, WithRegisterProof: true})
	if err != nil {
		return nil, nil, err
	}
	reveals, err := r.tests.Reveals(ctx, r.options.Trust, m.Sample.MeterID, response.GetBundle())
	if err != nil {
		in.unprovenErr = fmt.Errorf("the list of canary tests: %w", err)
	}
	in.bundles.Reveals = slices.Concat(reveals, r.options.Reveals)

	equivocations, err := r.tests.EquivocationsFor(ctx, r.options.Trust, response.GetBundle())
	in.unprovenErr = cmp.Or(in.unprovenErr, err)
	in.bundles.Equivocations = equivocations.Of(m.Sample.MeterID)
	return response.GetBundle(), response.GetRegisterProof(), nil
}
