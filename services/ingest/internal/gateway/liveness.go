package gateway

import (
	"context"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

const (
	// watchEvery is how often the newest certificate's time is checked.
	watchEvery = 3 * time.Second
	// minObserved is how long the certificate time must have been seen to advance. maxDrift is how far that advance may
	// differ from the locally elapsed time. Replicas refresh the certificate every second, and its time is in whole
	// seconds.
	minObserved = 3 * time.Second
	maxDrift    = 2 * time.Second
	// currentFor is how long the ledger's time is extrapolated from a current certificate.
	currentFor = 30 * time.Second
)

// liveness distinguishes a live ledger from a stalled one or a disconnected replica. On a live ledger, the time of
// the newest certificate advances like local time. Only durations are compared, so this machine's clock may be
// wrong. The zero value is ready for use.
type liveness struct {
	mu      sync.Mutex
	seen    []observation // recent observations, at least a second apart
	current observation   // the newest that was live, or that agreed with this machine's clock
}

// observation is a certificate's time, and when it was seen here.
type observation struct{ certified, at time.Time }

// live records an observation, and reports whether the ledger is live by comparing it with the newest observation
// that is old enough.
func (l *liveness) live(now observation) (live bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.seen) - 1; i >= 0; i-- {
		if passed := now.at.Sub(l.seen[i].at); passed >= minObserved {
			live = (now.certified.Sub(l.seen[i].certified) - passed).Abs() <= maxDrift
			l.seen = l.seen[i:]
			break
		}
	}
	if n := len(l.seen); n == 0 || now.at.Sub(l.seen[n-1].at) >= time.Second {
		l.seen = append(l.seen, now)
	}
	if live || now.certified.Sub(now.at).Abs() <= currentFor {
		l.current = now
	}
	return live
}

// ledgerTime returns the time of the replicas' cosignatures, or false if no recent certificate was current.
func (l *liveness) ledgerTime(now time.Time) (cosigned time.Time, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	passed := now.Sub(l.current.at)
	if passed > currentFor {
		return time.Time{}, false
	}
	return l.current.certified.Add(passed), true
}

// checkpoint returns the ledger's newest certificate, or nil if it may be stale. Meters verify the certificate, so
// a replica that forges a later one can only keep them from learning the time.
func (g *Gateway) checkpoint(ctx context.Context) []byte {
	ctx, cancel := context.WithTimeout(ctx, placeTimeout)
	defer cancel()
	type answer struct {
		text      []byte
		certified uint64
	}
	replicas := g.ledger.Replicas()
	answers := make(chan answer, len(replicas))
	for _, replica := range replicas {
		go func() {
			newest, err := replica.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
			if err != nil {
				answers <- answer{}
				return
			}
			certificate, err := tlog.ParseCertificate(newest.GetCertificate())
			if err != nil {
				answers <- answer{}
				return
			}
			answers <- answer{newest.GetCertificate(), certificate.MedianTime()}
		}()
	}
	newest := answer{}
	for range replicas {
		if a := <-answers; a.certified > newest.certified && a.certified < 1<<62 {
			newest = a
		}
	}
	if newest.text == nil || !g.liveness.live(observation{time.Unix(int64(newest.certified), 0), time.Now()}) {
		return nil
	}
	return newest.text
}

// Watch tracks the ledger's time until ctx ends, so that even the first meter to ask can get it.
func (g *Gateway) Watch(ctx context.Context) error {
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	for {
		g.checkpoint(ctx)
		_, _, _ = g.changes.update(g.ledger) // AwaitChange reports an error to its own callers
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
