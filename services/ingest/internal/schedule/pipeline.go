package schedule

import "time"

const (
	// maxBatchBytes limits the size of a batch. A single larger sample is still sent.
	maxBatchBytes = 2 << 20
	// minPipeline is the number of batches that an algorithm may have in flight whatever their size. Further batches
	// must fit into the window. maxPipeline is the most. A batch that is overtaken can leave a gap in a meter's
	// counters, and the ledger allows 64 gaps by default.
	minPipeline, maxPipeline = 2, 64
	// maxWindow is the size of the samples that an algorithm may have in flight, about 5,000 of a speed meter.
	maxWindow = 16 << 20
	// slowRound is the duration of a round after which the window shrinks, down to minWindow. Without shrinking,
	// batches that a slow link cannot carry in time would fail, and be sent again, for ever.
	slowRound = CallTimeout / 2
	minWindow = 128 << 10
)

// pipeline counts and limits the shared batches of one algorithm that are in flight.
type pipeline struct {
	filling     bool // whether a call has started and is not yet filled
	leftover    bool // whether the newest batch left part of a backlog waiting
	sampleLimit int  // limit of the newest batch
	batches     int
	endorsing   int // batches that are waiting for the endorsers
	samples     int
	bytes       int
	window      int // limit of bytes
	peak        int // recent peak of samples waiting or in flight
}

// byteLimit returns the current size limit of a batch.
func (p *pipeline) byteLimit() int { return min(maxBatchBytes, p.window/minPipeline) }

// hasRoom reports whether a batch of the given size can start.
func (p *pipeline) hasRoom(bytes int) bool {
	if p.filling || p.batches >= maxPipeline {
		return false
	}
	return p.batches < minPipeline || p.bytes+bytes <= p.window
}

// enter counts a call that has been filled with at most sampleLimit samples.
func (p *pipeline) enter(call *Call, sampleLimit int) {
	p.filling = false
	p.sampleLimit = sampleLimit
	p.batches++
	p.endorsing++
	p.samples += len(call.Samples)
	p.bytes += call.bytes
	p.peak -= p.peak / 64 // the peak drops when meters leave
	call.room = &p.endorsing
	call.pipelineBytes = p.bytes
}

// leave removes a finished call, and adjusts the window to the duration of its round.
func (p *pipeline) leave(call *Call, took time.Duration) {
	carried := max(call.pipelineBytes, p.bytes)
	switch {
	case took >= slowRound && carried > minWindow:
		p.window = min(p.window, max(carried/2, minWindow))
	case took < slowRound && carried > p.window/4:
		p.window = min(p.window+p.window/4, maxWindow)
	}
	p.batches--
	p.samples -= len(call.Samples)
	p.bytes -= call.bytes
}
