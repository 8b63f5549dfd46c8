package doctor

import (
	"context"
	"fmt"
	"time"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

const (
	warnClock = 5 * time.Second
	failClock = time.Minute
	// nextStamp is the longest wait for a cosigning replica's next timestamp. Replicas produce one per
	// second.
	nextStamp = 2 * time.Second
)

// clocks compares the replicas' clocks with this machine's. A replica's newest timestamp reflects its clock
// only while it cosigns, and goes stale when the ledger stalls or the replica stops signing. A replica that
// appears to be off is therefore queried again, and judged only by a new timestamp.
func (x *examination) clocks(ctx context.Context, replicas []*contact) {
	var doubted []*contact
	for _, c := range replicas {
		switch off, ok := stampAge(c.status, c.answeredAt); {
		case c.status == nil:
		case ok && off.Abs() <= warnClock:
			x.clock(c.ID, off)
		default:
			doubted = append(doubted, c)
		}
	}
	if len(doubted) == 0 {
		return
	}
	_ = sleep.For(ctx, nextStamp) // if ctx has ended, the queries below fail
	before := make([]*ledgerv1.GetStatusResponse, len(doubted))
	for i, c := range doubted {
		before[i] = c.status
	}
	x.askAgain(ctx, doubted)
	for i, c := range doubted {
		x.clockAgain(c, before[i])
	}
}

// clockAgain checks a replica's clock if its timestamp differs from the one that it reported earlier.
func (x *examination) clockAgain(c *contact, before *ledgerv1.GetStatusResponse) {
	off, ok := stampAge(c.status, c.answeredAt)
	if !ok || ownStamp(c.status) == ownStamp(before) {
		x.add(c.ID, "clock", Skipped, "", "it is not cosigning at present, so its clock is unknown")
		return
	}
	x.clock(c.ID, off)
}

func (x *examination) clock(id string, off time.Duration) {
	const remedy = "check the time service on that replica and on this machine; block time is the median of the " +
		"cosigners' clocks (rule C4)"
	level := OK
	switch {
	case off.Abs() > failClock:
		level = Fail
	case off.Abs() > warnClock:
		level = Warn
	}
	x.add(id, "clock", level, remedy, "its newest cosignature is stamped %s this machine's clock", difference(off))
}

func difference(d time.Duration) string {
	if d < 0 {
		return fmt.Sprintf("%s ahead of", -d)
	}
	return fmt.Sprintf("%s behind", d)
}

// stampAge returns the age of a replica's newest timestamp when it answered. It reports false if there is
// no timestamp.
func stampAge(status *ledgerv1.GetStatusResponse, answered time.Time) (time.Duration, bool) {
	stamp := ownStamp(status)
	return answered.Sub(time.Unix(int64(min(stamp, 1<<40)), 0)).Round(time.Second), stamp > 0
}

// ownStamp returns the timestamp of a replica's own newest cosignature.
func ownStamp(status *ledgerv1.GetStatusResponse) uint64 {
	for _, c := range status.GetCosigners() {
		if c.GetNodeId() == status.GetNodeId() {
			return c.GetTimestampUnix()
		}
	}
	return 0
}
