package raft

import (
	"context"
	"reflect"

	hraft "github.com/hashicorp/raft"
)

// result waits for a future. It returns hraft.ErrRaftShutdown if the engine stops first.
//
// The library never answers the futures that are in its queues when it shuts down. Each future has a field that ends
// the wait, but the library sets it only for its own calls, and only reflection can reach it.
func (e *Engine) result(future hraft.Future) error {
	if v := reflect.ValueOf(future); v.Kind() == reflect.Pointer { // other futures are already answered
		v.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(e.stopped))
	}
	err := future.Error()
	e.watchTransfer(err)
	return err
}

// await makes a blocking library call, which takes no context, and waits for its result or until ctx ends. An
// abandoned call ends with the engine at the latest.
func (e *Engine) await(ctx context.Context, call func() hraft.Future) error {
	result := make(chan error, 1)
	go func() { result <- e.result(call()) }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
