package fsm

import (
	"bytes"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// commitDeadline bounds each write of a commit. The ordering log has a separate deadline. Without this one, a leader
// whose ledger hangs on a different disk would keep leading and never answer.
const commitDeadline = 10 * time.Second

// treeBytesPerSecond is the slowest rate at which a working disk stores the register's tree.
const treeBytesPerSecond = 8 << 20

// deadlineFor returns how long a write of blocks may take. The first block under record version 5 stores the tree
// of the whole register, about 450 bytes for each meter, and a replica that was stopped for taking too long over it
// would stop again at every start. The bytes of all other writes are bounded by the size of a proposal.
func deadlineFor(blocks []storage.Block) time.Duration {
	tree := 0
	for i := range blocks {
		for _, w := range blocks[i].Writes {
			if bytes.HasPrefix(w.Key, []byte(state.PrefixTree)) {
				tree += len(w.Value)
			}
		}
	}
	return commitDeadline + time.Duration(tree/treeBytesPerSecond)*time.Second
}

// withWatchdog calls f, and calls hang once if no write reaches the disk for the deadline meanwhile. flushed returns
// when the last one did. A slow disk may need longer than the deadline for all writes of a commit together.
func withWatchdog(hang func(error), deadline time.Duration, flushed func() time.Time, f func() error) error {
	if hang == nil {
		return f()
	}
	done := make(chan struct{})
	defer close(done)
	timer := time.AfterFunc(deadline, func() {
		for left := deadline - time.Since(flushed()); left > 0; left = deadline - time.Since(flushed()) {
			select {
			case <-time.After(left):
			case <-done:
				return
			}
		}
		hang(fmt.Errorf("a ledger commit is taking longer than %v (rule R3): the disk hangs", deadline))
	})
	defer timer.Stop()
	return f()
}
