package indexer

import (
	"context"
	"iter"
	"runtime"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// job is a block that is being decoded.
type job struct {
	response *ledgerv1.StreamBlocksResponse
	block    *block
	err      error
	done     chan struct{}
}

// blocks yields the currently certified blocks in order, decoding them in parallel. end is the height before which the
// caller expects to stop, or 0 if that is unknown. Later blocks are requested only if the caller continues.
func (r *run) blocks(ctx context.Context, view ledgerv1.StreamView, end uint64) iter.Seq2[*block, error] {
	return func(yield func(*block, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		read := func(limit uint64) bool {
			served := blocks.Stream(ctx, r.source.today, &ledgerv1.StreamBlocksRequest{FromHeight: r.chain.Next(),
				View: view, StopAtHead: true, Subtrees: true, Limit: limit})
			goOn := true
			for j := range decoded(ctx, view, blocks.Bounded(served)) { // drain, so that no reader outlives the call
				<-j.done
				if goOn && (!yield(j.block, j.err) || j.err != nil) {
					goOn = false
					cancel()
				}
			}
			return goOn
		}
		if next := r.chain.Next(); end > next && (!read(end-next) || r.chain.Next() < end) {
			return
		}
		read(0)
	}
}

// decoded decodes a stream of blocks in parallel and returns the jobs in stream order.
func decoded(ctx context.Context, view ledgerv1.StreamView, served iter.Seq2[*blocks.Served, error]) <-chan *job {
	workers := runtime.GOMAXPROCS(0)
	inOrder, work := make(chan *job, 4*workers), make(chan *job, 4*workers)
	for range workers {
		go func() {
			for j := range work {
				j.block, j.err = decode(j.response, view)
				close(j.done)
			}
		}()
	}
	go func() {
		defer close(inOrder)
		defer close(work)
		for response, err := range served {
			j := &job{response: response, err: err, done: make(chan struct{})}
			failed := j.err != nil
			if failed {
				close(j.done)
			}
			select {
			case inOrder <- j:
			case <-ctx.Done():
				return
			}
			if failed {
				return
			}
			work <- j
		}
	}()
	return inOrder
}
