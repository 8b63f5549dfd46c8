package ledger

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// lateEngine is a proxy for the ordering engine, for components that need one before it runs. The engine starts only
// after the check of rule C7, and until then there is no leader. The zero value is ready to use.
type lateEngine struct {
	running atomic.Pointer[ordering.Orderer]
}

// get returns the running engine or, before it starts, a placeholder that orders nothing.
func (l *lateEngine) get() ordering.Orderer {
	if e := l.running.Load(); e != nil {
		return *e
	}
	return notRunning{}
}

func (l *lateEngine) Accepts() bool                            { return l.get().Accepts() }
func (l *lateEngine) IsLeader() bool                           { return l.get().IsLeader() }
func (l *lateEngine) Leader() (string, bool)                   { return l.get().Leader() }
func (l *lateEngine) LeaderChanges() (<-chan struct{}, func()) { return l.get().LeaderChanges() }
func (l *lateEngine) Barrier(ctx context.Context) error        { return l.get().Barrier(ctx) }
func (l *lateEngine) LogTime() time.Duration                   { return l.get().LogTime() }

func (l *lateEngine) Submit(ctx context.Context, entry []byte) ordering.Proposal {
	return l.get().Submit(ctx, entry)
}

// notRunning is the placeholder for an engine that has not started.
type notRunning struct{ ordering.Orderer }

func (notRunning) Accepts() bool                            { return false }
func (notRunning) CheckFiles() error                        { return nil }
func (notRunning) Probe()                                   {}
func (notRunning) LogTime() time.Duration                   { return 0 }
func (notRunning) IsLeader() bool                           { return false }
func (notRunning) Leader() (string, bool)                   { return "", false }
func (notRunning) LeaderChanges() (<-chan struct{}, func()) { return nil, func() {} }
func (notRunning) Barrier(context.Context) error            { return &ordering.NotLeaderError{} }

func (notRunning) Submit(context.Context, []byte) ordering.Proposal { return notOrdered{} }

// notOrdered is the result of a proposal submitted before the engine runs.
type notOrdered struct{}

func (notOrdered) Done() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

func (notOrdered) Wait(context.Context) (ordering.Applied, error) {
	return ordering.Applied{}, &ordering.NotLeaderError{}
}
