package raft

import (
	"errors"
	"fmt"
	"time"

	hraft "github.com/hashicorp/raft"
)

// transferBound is how long the library may refuse calls because it is transferring the leadership. A transfer takes
// at most two election timeouts and one message.
const transferBound = 30 * time.Second

// watchTransfer takes the result of each call to the library, and stops the node if the calls are refused for longer
// than any transfer lasts. The library can miss the end of a transfer. As the leader, it then refuses every entry
// until the process restarts (hashicorp/raft#696).
func (e *Engine) watchTransfer(result error) {
	if !errors.Is(result, hraft.ErrLeadershipTransferInProgress) {
		e.refusedSince.Store(nil)
		return
	}
	now := time.Now()
	e.refusedSince.CompareAndSwap(nil, &now)
	if since := e.refusedSince.Load(); since != nil && now.Sub(*since) > transferBound {
		e.fail(fmt.Errorf("raft: this leader has refused all entries for %v, and must be restarted: %w",
			now.Sub(*since).Round(time.Second), result))
	}
}
