package bench

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// Restart describes one start of a node on its existing data.
type Restart struct {
	After          string  `json:"after"` // how it was stopped
	ServingSeconds float64 `json:"serving_seconds"`
	AnonymousBytes uint64  `json:"anonymous_bytes"` // once it was serving
	Node           string  `json:"node"`
	Measurements   int64   `json:"measurements"` // on the ledger
}

func (r Restart) text() string {
	return fmt.Sprintf("restart     %s serves %.2f s after its start at %d measurements, following a %s, "+
		"with %d MiB of heap", r.Node, r.ServingSeconds, r.Measurements, r.After, r.AnonymousBytes>>20)
}

// restartTimeout is long, so that a slow start is measured instead of ending the run.
const restartTimeout = 10 * time.Minute

// restart ends a node with a signal, starts it, and measures the time until its health check reports that it serves.
func (r *run) restart(ctx context.Context, node devnet.Node, signal syscall.Signal) (Restart, error) {
	result := Restart{Node: node.ID, After: signalName(signal)}
	p, err := r.fleet.signal(node.ID, signal)
	if err != nil {
		return result, err
	}
	if err := p.await(); err != nil {
		return result, err
	}
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	began := time.Now()
	if p, err = r.fleet.start(node); err != nil {
		return result, err
	}
	// Wait for the port first, because gRPC's backoff would add up to a second to the measured time.
	if err := p.AwaitPort(ctx, node.Address, 10*time.Millisecond); err != nil {
		return result, fmt.Errorf("node %s does not listen after its restart: %w", node.ID, err)
	}
	if err := r.network.WaitReady(ctx, node.ID); err != nil {
		return result, err
	}
	result.ServingSeconds = time.Since(began).Seconds()
	used, err := readUsage(p.PID())
	result.AnonymousBytes = used.anonymousBytes
	return result, err
}
