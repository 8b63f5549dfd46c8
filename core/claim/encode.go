package claim

import (
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Encode returns the claim's exact bytes.
func (c *Claim) Encode() ([]byte, error) {
	b, err := wire.Encode(&recordv1.Claim{
		NetworkId: c.NetworkID[:], Sample: c.Sample[:], Algorithm: c.Algorithm[:],
		Registration: c.Registration[:], ProfileVersion: c.ProfileVersion,
		FuelLimit: c.FuelLimit, FuelUsed: c.FuelUsed, Input: c.Input[:], Result: c.Result,
	})
	if err == nil && len(b) > MaxBytes {
		return nil, reason.New(reason.TooLarge, "claim has %d bytes, the limit is %d", len(b), MaxBytes)
	}
	return b, err
}
