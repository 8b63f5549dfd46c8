package demo

import (
	"context"
	"errors"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// firstBundle returns the encoded bundle of a meter's first measurement.
func (d *demo) firstBundle(ctx context.Context, meterID string) ([]byte, error) {
	response, err := d.awaitBundle(ctx, &ledgerv1.GetBundleRequest{
		Measurement: &ledgerv1.MeasurementKey{MeterId: meterID, Counter: 1}, WithStanding: true,
	})
	return response.GetBundle(), err
}

// awaitBundle requests a bundle. It waits up to a minute for the replica, which may be behind the quorum that
// certified the measurement.
func (d *demo) awaitBundle(ctx context.Context,
	request *ledgerv1.GetBundleRequest) (*ledgerv1.GetBundleResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		response, err := d.ledger.GetBundle(ctx, request)
		if why := reason.Of(err); why != reason.NotFound && why != reason.NotCertified {
			return response, err
		}
		if ended := devnet.Pause(ctx, 50*time.Millisecond); ended != nil {
			return nil, errors.Join(ended, err)
		}
	}
}
