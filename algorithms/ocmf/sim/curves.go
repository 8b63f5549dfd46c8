package sim

import (
	"crypto/sha256"
	"fmt"

	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// KeyOn returns the key of the named simulated station on any curve. On P-256 it equals Key.
func KeyOn(c *curve.Curve, station string) *curve.Simulated {
	secret := sha256.Sum256([]byte("lacre simulated charging station " + station))
	return c.Simulate(secret[:])
}

// SignWith signs a payload with a key from KeyOn, and returns the record as a station writes it.
func SignWith(key *curve.Simulated, payload string) string {
	signature := curve.DER(key.Sign(sha256.Sum256([]byte(payload))))
	return fmt.Sprintf(`OCMF|%s|{"SA":%q,"SD":"%X"}`, payload, key.Curve.Algorithm(), signature)
}
