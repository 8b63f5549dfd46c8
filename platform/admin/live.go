package admin

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// probeInterval is the time between two rounds of probes.
	probeInterval = 5 * time.Second
	// hungAfterRounds is the number of rounds that a probe may miss. They take a minute, six times the bound of rule
	// R3. Rounds are counted instead of time, because a paused process runs none.
	hungAfterRounds = 12
)

// liveness decides what /livez answers. It calls each probe in every round, unless the previous call is pending.
type liveness struct {
	probes []*probe
	log    *slog.Logger
}

type probe struct {
	part   string
	call   func()
	rounds atomic.Int64 // that have begun since the pending call; 0 if none is pending, and 1 in the call's own round
}

func newLiveness(probes map[string]func(), log *slog.Logger) *liveness {
	l := &liveness{log: log}
	for part, call := range probes {
		l.probes = append(l.probes, &probe{part: part, call: call})
	}
	return l
}

// run begins a round at each tick, until ctx ends.
func (l *liveness) run(ctx context.Context) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			l.round(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (l *liveness) round(ctx context.Context) {
	for _, p := range l.probes {
		switch missed := p.rounds.Add(1) - 1; missed {
		case 0:
			go func() {
				p.call()
				p.rounds.Store(0)
			}()
		case hungAfterRounds:
			l.log.ErrorContext(ctx, "a part of this service hangs", "part", p.part,
				"remedy", "save its stacks and restart it: docs/operate/incidents.md#a-service-hangs")
		}
	}
}

// ServeHTTP answers /livez. It takes no lock, so it cannot hang with the service.
func (l *liveness) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	var hung []string
	for _, p := range l.probes {
		if p.rounds.Load() > hungAfterRounds {
			hung = append(hung, p.part)
		}
	}
	if len(hung) == 0 {
		answer(w, http.StatusOK, map[string]string{"status": "alive"})
		return
	}
	slices.Sort(hung)
	answer(w, http.StatusServiceUnavailable, map[string]any{"status": "hung", "parts": hung})
}
