package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// The timeline of a limping history. Its fault lasts until every sample from the first limpFor has its receipt.
const (
	warmUp    = 3 * time.Second  // earlier samples do not count for the usual latency
	limpAt    = 20 * time.Second // the fault begins
	limpFor   = time.Minute
	adaptTime = 30 * time.Second // the latency with a limping replica is measured from this long after limpAt

	// receiptBound is how long a sample may wait. A meter waits a minute for receipts before it reconnects.
	receiptBound = 2 * time.Minute
)

// secondGateway is the gateway that fails in a limping history, and the first choice of the SDK's meters.
const secondGateway = devnet.Gateway + "-2"

// oneWay are the shapes in which a replica's links work in one direction.
var oneWay = []shape{deaf, mute, noDial, noAccept}

// limps are the lasting faults. A seed's last digit selects one, so any ten consecutive seeds have them all.
var limps = []fault{
	{Kind: slowFlush, Target: leader},
	{Kind: unreadLog, Target: everyNode},
	{Kind: partition, Target: leader},
	{Kind: slowFlush, Target: everyNode},
	{Kind: fullDisk, Target: smallMeter},
	{Kind: pause},
	{Kind: partition, Target: secondGateway, Shape: stale},
	{Kind: slowFlush, Target: follower},
	{Kind: closedLog, Target: everyNode},
	{Kind: partition, Target: follower},
}

// limpingSchedule returns a seed's lasting fault, and the short faults that give it an effect. None of them keeps a
// quorum from making progress for more than a few seconds.
func limpingSchedule(seed uint64, n nodes) []fault {
	random := rand.New(rand.NewPCG(seed, 5)) //nolint:gosec // reproducible, not secret.
	f := limps[seed%uint64(len(limps))]
	f.At = limpAt
	f.Length = limpFor
	f.Lasting = true
	f.Choice = random.Uint64()
	switch {
	case f.Kind == slowFlush:
		f.Delay = time.Duration(600+100*random.IntN(15)) * time.Millisecond
	case f.Kind == pause:
		f.Target = []string{leader, leader, leader, follower, n.endorsers[0][0], secondGateway}[random.IntN(6)]
	case f.Kind == partition && f.Shape == "":
		f.Shape = oneWay[random.IntN(len(oneWay))]
	case f.Kind == fullDisk: // it fills during an outage, so the meter has samples without receipts
		outage := fault{Kind: pause, At: limpAt - 5*time.Second, Length: 6 * time.Second, Target: devnet.Gateway}
		second := outage
		second.Target = secondGateway
		return []fault{outage, second, f}
	case f.Kind == unreadLog, f.Kind == closedLog:
		return append([]fault{f}, restarts(random, n)...)
	}
	return []fault{f}
}

// restarts returns a restart of each replica, of an endorser and of a gateway, one at a time. Both the restarted node
// and its peers have something to log.
func restarts(random *rand.Rand, n nodes) []fault {
	ids := append(slices.Clone(n.replicas), n.endorsers[0][0], secondGateway)
	var faults []fault
	interval := limpFor / time.Duration(len(ids)+1)
	for turn, i := range random.Perm(len(ids)) {
		at := limpAt + time.Duration(turn+1)*interval
		faults = append(faults, fault{Kind: kill, Target: ids[i], At: at, Length: 2 * time.Second})
	}
	return faults
}

// limp injects a fault of a disk or a log into the target, and returns the function that heals it.
func (s *striker) limp(f fault, target string) (heal func() error, err error) {
	var heals []func() error
	for _, id := range s.network.ids() {
		p := s.network.processes[id]
		if !p.here() || !slices.Contains([]string{id, everyNode}, target) {
			continue
		}
		switch {
		case f.Kind == unreadLog:
			heals = append(heals, p.log.stall())
			p.signal(syscall.SIGHUP) // every service logs it
		case f.Kind == closedLog: // it cannot be healed
			err = errors.Join(err, p.log.abandon())
			p.signal(syscall.SIGHUP)
		case s.network.isReplica(id):
			heals = append(heals, func() error { return p.delayFlushes(0) })
			err = errors.Join(err, p.delayFlushes(f.Delay))
		}
	}
	return func() error { return callAll(heals) }, err
}

func callAll(functions []func() error) (err error) {
	for _, f := range functions {
		err = errors.Join(err, f())
	}
	return err
}

// delayFlushes delays each flush of a replica's disk, also after a restart.
func (p *process) delayFlushes(by time.Duration) error {
	commands := []string{
		fmt.Sprint("before logsync delay ", by),
		fmt.Sprint("before sync delay ", by),
		fmt.Sprint("before commit delay ", 2*by), // bbolt flushes twice for each transaction
		fmt.Sprint("before term delay ", 2*by),
	}
	p.mayHang()
	p.setEnv("LACRE_FAULTS=" + strings.Join(commands, ";"))
	var err error
	for _, command := range commands {
		err = errors.Join(err, p.tell(command))
	}
	return err
}

// awaitReceipts waits until every sample that is signed before the given time has its answer. The meters continue
// meanwhile. It reports a violation, and returns, as soon as any sample has waited for receiptBound.
func (t *traffic) awaitReceipts(ctx context.Context, signedBefore time.Time) {
	for devnet.Pause(ctx, 250*time.Millisecond) == nil {
		oldest := time.Now()
		waiting := make(map[string]int) // by meter
		for _, s := range t.waiting() {
			waiting[s.meter]++
			if s.signed.Before(oldest) {
				oldest = s.signed
			}
		}
		if time.Since(oldest) > receiptBound {
			t.violation("STALLED: a sample has had no receipt for %s while the fault lasts; waiting samples: %v",
				receiptBound, waiting)
			return
		}
		if oldest.After(signedBefore) {
			return
		}
	}
}

// limpLatency compares the time from signature to receipt before a replica limps, and from adaptTime afterwards.
type limpLatency struct {
	UsualMs   int64 `json:"usual_p99_ms"`
	LimpingMs int64 `json:"limping_p99_ms"`
}

func (l limpLatency) String() string {
	return fmt.Sprintf("p99 %d ms with one limping replica, usually %d ms: %.1f times (the goal is at most 3)",
		l.LimpingMs, l.UsualMs, float64(l.LimpingMs)/float64(l.UsualMs))
}

// latencyOf returns the latencies of a history that began at the given time, or nil if a period has no receipts.
func latencyOf(acks []acknowledged, began time.Time) *limpLatency {
	var usual, limping []int64
	for _, a := range acks {
		signed := a.signed.Sub(began)
		ms := a.at.Sub(a.signed).Milliseconds()
		switch {
		case signed >= warmUp && signed < limpAt-time.Second: // the fault may strike a later sample in flight
			usual = append(usual, ms)
		case signed >= limpAt+adaptTime && signed < limpAt+limpFor:
			limping = append(limping, ms)
		}
	}
	if len(usual) == 0 || len(limping) == 0 {
		return nil
	}
	slices.Sort(usual)
	slices.Sort(limping)
	return &limpLatency{UsualMs: percentile(usual, 99), LimpingMs: percentile(limping, 99)}
}
