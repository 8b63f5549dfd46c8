// Package backoff computes how long the feeder waits before it retries a witness or a time stamp.
package backoff

import (
	"time"
)

const (
	first = 10 * time.Second
	// Max is the longest delay.
	Max = 10 * time.Minute
	// maxDoublings is enough to reach Max, and prevents an overflow.
	maxDoublings = 10
)

// Delay returns the delay after a failure. It doubles with each of the consecutive earlierFailures, up to Max.
func Delay(earlierFailures int) time.Duration {
	doublings := min(earlierFailures, maxDoublings)
	return min(first<<doublings, Max)
}
