package schedule

import "time"

const (
	// Overhead is the memory cost of a sample besides its bytes.
	Overhead = 2 << 10

	// These bound the retry delay for a sample that does not fit.
	minRetryDelay = 250 * time.Millisecond
	maxRetryDelay = time.Minute
)

// Full is the error for a sample that does not fit.
type Full struct {
	Queue      string        // describes the queue and its limit
	RetryAfter time.Duration // 0 if the submitter should back off
}

func (f *Full) Error() string { return f.Queue }

// budget counts the memory of the unanswered samples. Refusing also costs work, and a sample that is resent too early
// is refused again. So each refused sample gets a retry time later than that of the previous one. The retry times are
// spaced at the rate at which samples are answered.
type budget struct {
	used         int
	heldBy       map[string]int // each submitter's part of used
	reservations uint64
	latency      time.Duration // of the last answered sample
	nextRetry    time.Time     // retry time of the last refused sample
}

// reserve accepts a sample, which must then be answered.
func (b *budget) reserve(sample *Sample, now time.Time) {
	b.used += sample.Size
	b.heldBy[sample.Submitter] += sample.Size
	b.reservations++
	sample.number = b.reservations
	sample.accepted = now
}

func (b *budget) release(sample *Sample) {
	b.used -= sample.Size
	b.heldBy[sample.Submitter] -= sample.Size
	if b.heldBy[sample.Submitter] == 0 {
		delete(b.heldBy, sample.Submitter)
	}
}

// noteLatency records a sample's latency up to maxWait. A longer latency comes from an outage, which is over once
// samples are answered. Retry times based on it would leave the gateway idle.
func (b *budget) noteLatency(took time.Duration) { b.latency = min(took, maxWait) }

// refusal returns a refusal with a retry time. By that time, all current samples should have been answered and all
// samples refused earlier should have been retried.
func (b *budget) refusal(queue string, size int, now time.Time) *Full {
	delay := max(b.nextRetry.Sub(now), b.latency, minRetryDelay)
	// A round can carry a full batch, however few samples are stuck behind a slow one.
	delay += b.latency * time.Duration(size) / time.Duration(max(b.used, size, maxBatchBytes))
	delay = min(delay, maxRetryDelay)
	b.nextRetry = now.Add(delay)
	return &Full{Queue: queue, RetryAfter: delay}
}
