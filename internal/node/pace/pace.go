// Package pace contains the code that gateways and replicas use to limit the rate of blocks: the block_interval
// setting, and the token bucket that distinguishes a busy network from a quiet one.
//
// Source: docs/adr/0030-how-often-are-blocks-cut.md.
//
// Invariant: pacing is local policy. It decides when a record is submitted, never whether it is valid.
package pace

import (
	"fmt"
	"time"
)

const (
	// Default is the block interval used if the configuration does not set one.
	Default = 200 * time.Millisecond
	// Max is the longest block interval. A replica holds a submission for at most 1.25 intervals, which must stay below
	// the 800 ms after which a gateway of a BFT network also submits to another replica.
	Max = 500 * time.Millisecond
	// Many is the number of records that justify a block at any time.
	Many = 128
	// Burst is the number of tokens in a full Bucket.
	Burst = 16

	// overdraft is the number of tokens that a Bucket can owe. It keeps a paced node busy during a short lull.
	overdraft = 4
)

// Check returns an error if a block_interval setting is out of range.
func Check(setting time.Duration) error {
	if setting > Max {
		return fmt.Errorf("is %s, want at most %s; 0 means %s, and a negative value turns pacing off", setting, Max,
			Default)
	}
	return nil
}

// Interval returns the interval that a block_interval setting selects, or 0 if it turns pacing off.
func Interval(setting time.Duration) time.Duration {
	if setting == 0 {
		return Default
	}
	return max(setting, 0)
}

// Bucket is a token bucket that gains one token every two intervals. A node that is paced to one block per interval
// therefore keeps it empty. A new Bucket is full. It is not safe for concurrent use.
type Bucket struct {
	Interval time.Duration // 0 means that the bucket is never empty

	full time.Time // when it will be full again
}

// Take removes a token.
func (b *Bucket) Take(now time.Time) {
	missing := max(b.full.Sub(now), 0) + b.refill()
	b.full = now.Add(min(missing, (Burst+overdraft)*b.refill()))
}

// Empty reports whether less than one token is left.
func (b *Bucket) Empty(now time.Time) bool {
	return b.Interval > 0 && b.full.Sub(now) > (Burst-1)*b.refill()
}

func (b *Bucket) refill() time.Duration { return 2 * b.Interval }
