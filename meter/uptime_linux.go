package meter

import (
	"time"

	"golang.org/x/sys/unix"
)

// sleepCounts reports whether uptime advances while the machine sleeps.
const sleepCounts = true

// uptime returns a monotonic time that, unlike Go's, also advances while the machine sleeps.
func uptime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return time.Since(started)
	}
	return max(time.Duration(t.Nano()), time.Since(started)) // Go's clock is ahead only in simulated time
}
