package operator

import (
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/operate/doctor"
)

// pace follows the growth of the ledger from one screen of `status --watch` to the next.
type pace struct {
	last   doctor.Block
	seenAt time.Time // zero before the first screen
}

// describe returns the age of the newest block, and the rate since the previous call.
func (p *pace) describe(newest doctor.Block, now time.Time) string {
	previous := *p
	*p = pace{last: newest, seenAt: now}
	text := fmt.Sprintf("block %d is %s old", newest.Height, max(0, now.Sub(newest.Time)).Round(time.Second))

	// Each block ends with a header, which is not counted.
	before := previous.last.Size - previous.last.Height
	after := newest.Size - newest.Height
	if previous.seenAt.IsZero() || !now.After(previous.seenAt) || after < before {
		return text
	}
	return fmt.Sprintf("%s; %.1f records per second", text, float64(after-before)/now.Sub(previous.seenAt).Seconds())
}
