package affected

import "testing"

// SetLimits overrides the limits of scans until the test ends.
func SetLimits(t *testing.T, minMeters, maxBytes int) {
	before := limits
	t.Cleanup(func() { limits = before })
	limits.minMeters = minMeters
	limits.maxBytes = maxBytes
}
