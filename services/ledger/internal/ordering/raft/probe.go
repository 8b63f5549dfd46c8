package raft

import (
	"time"

	hraft "github.com/hashicorp/raft"
)

// Probe implements ordering.Orderer. It waits for a sign of life from the library's main goroutine. No peer notices if
// that goroutine hangs, because other goroutines send and acknowledge the heartbeats.
//
// The goroutine may rightly wait for the Applier, which can need hours to restore a snapshot. Probe then returns too.
func (e *Engine) Probe() {
	// The library refuses a message without a header before it reads or changes any state.
	empty := hraft.RPC{RespChan: make(chan hraft.RPCResponse, 1)}
	writes := e.guarded.writes.Load() // with a slow disk, the goroutine may take other work first for a long time
	for !e.machine.busy.Load() && e.guarded.writes.Load() == writes {
		select {
		case e.transport.rpcs <- empty:
			return
		case <-e.closing.Done():
			return
		case <-time.After(time.Second):
		}
	}
}
