package node

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/admin"
)

// slowStart is how long a start may take before the admin port is opened for it.
const slowStart = 2 * time.Second

// AnswerWhileStarting serves the admin port during a slow step of a node's start, so that a supervisor does not
// restart the node for it: /livez passes, and /readyz fails. Call stop before the node opens the port itself. Further
// calls of stop do nothing.
func AnswerWhileStarting(c admin.Config, kind, id string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		if sleep.For(ctx, slowStart) != nil {
			return
		}
		port, err := admin.New(c, admin.Options{
			Service: kind, NodeID: id, Registry: admin.NewRegistry(), Logger: slog.New(slog.DiscardHandler),
			Ready: func() map[string]bool { return map[string]bool{"started": false} },
			Why:   func() []string { return []string{"this node is still opening its data"} },
		})
		if err == nil { // otherwise the node reports the error when it opens the port
			_ = port.Run(ctx)
		}
	})
	return func() {
		cancel()
		serving.Wait()
	}
}
