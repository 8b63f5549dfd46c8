package propose

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/core/wire"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// These tests run on the fake clock of synctest, so their durations are exact.
const (
	interval  = pace.Default
	blockTime = 5 * time.Millisecond
)

// pacedLedger is a paced cutter on an engine that applies and certifies each proposal after blockTime.
type pacedLedger struct {
	engine
	t      *testing.T
	cutter *Cutter
	blocks atomic.Int64
	stale  atomic.Int64 // proposals whose certificate was chosen before they were held
}

type callerKey struct{}

func startPaced(t *testing.T, interval time.Duration) *pacedLedger {
	l := &pacedLedger{t: t}
	l.cutter = NewCutter(l, l, func() Head { return Head{MaxUncertified: 64} }, slog.New(slog.DiscardHandler))
	l.cutter.Pace(interval, func(ctx context.Context) string { return ctx.Value(callerKey{}).(string) })
	go l.cutter.Run(t.Context())
	return l
}

func (l *pacedLedger) Fresh() certify.Certified {
	return certify.Certified{Text: []byte(time.Now().String())}
}

func (l *pacedLedger) Submit(_ context.Context, entry []byte) ordering.Proposal {
	content, p := new(replicav1.Proposal), ordering.NewPending()
	if err := wire.Decode(entry, content); err != nil {
		l.t.Error(err)
	}
	if string(content.GetCertificate()) != time.Now().String() {
		l.stale.Add(1)
	}
	applied := Applied{Height: uint64(l.blocks.Add(1)), Results: make([][]state.Outcome, len(content.GetSubmissions()))}
	time.AfterFunc(blockTime, func() { p.Resolve(ordering.Applied{Response: applied}, nil) })
	return p
}

// send submits records of a kind, and returns how long the cutter held them.
func (l *pacedLedger) send(caller string, kind protowire.Number, records int, separate bool) time.Duration {
	leaf := protowire.AppendTag(nil, kind, protowire.BytesType)
	began := time.Now()
	if _, err := l.cutter.Submit(context.WithValue(l.t.Context(), callerKey{}, caller),
		&replicav1.Submission{Records: slices.Repeat([][]byte{leaf}, records)}, separate); err != nil {
		l.t.Error(err)
	}
	return time.Since(began) - blockTime
}

// flood submits heartbeats every millisecond for a while, without waiting for answers. It returns the longest hold.
func (l *pacedLedger) flood(d time.Duration) time.Duration {
	held := make([]time.Duration, d/time.Millisecond)
	var sending sync.WaitGroup
	for i := range held {
		sending.Go(func() { held[i] = l.send("gateway", record.KindHeartbeat, 1, false) })
		<-time.After(time.Millisecond)
	}
	sending.Wait()
	return slices.Max(held)
}

func TestABusyCutterCutsAboutOneBlockPerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startPaced(t, interval)
		longest := l.flood(2 * time.Second)
		// Heartbeats at this rate also fill a proposal every 128 ms.
		if n := l.blocks.Load(); n < 10 || n > pace.Burst+2000/pace.Many+1 {
			t.Errorf("2,000 heartbeats in 2 s made %d blocks", n)
		}
		if longest > interval+interval/4 || l.stale.Load() > 0 {
			t.Errorf("a submission was held for %s, and %d certificates were stale", longest, l.stale.Load())
		}
	})
}

func TestPacingCanBeOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startPaced(t, 0)
		if longest := l.flood(time.Second); longest > blockTime {
			t.Errorf("a submission was held for %s", longest)
		}
	})
}

func TestWhatABusyCutterDoesNotHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startPaced(t, interval)
		l.flood(time.Second)
		for name, held := range map[string]time.Duration{
			"a statement":     l.send("approval", record.KindStatement, 1, false),
			"a configuration": l.send("approval", record.KindStatement, 1, true),
			"many records":    l.send("gateway", record.KindEndorsementSet, pace.Many, false),
		} {
			if held != 0 {
				t.Errorf("%s was held for %s", name, held)
			}
		}
		if held := l.send("gateway", record.KindEndorsementSet, 2, false); held == 0 {
			t.Error("a small set was not held, so the cutter was not busy")
		}
	})
}

func TestQuietCallersAreNotHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startPaced(t, interval)
		for i := range 200 {
			if held := l.send("gateway", record.KindEndorsementSet, 2, false); held != 0 {
				t.Fatalf("submission %d of the only caller was held for %s", i, held)
			}
		}
		l.flood(time.Second)
		<-time.After(12 * interval)
		for i := range 200 {
			if held := l.send(fmt.Sprint("gateway-", i%4), record.KindEndorsementSet, 2, false); held != 0 {
				t.Fatalf("submission %d at two a second was held for %s", i, held)
			}
			<-time.After(500 * time.Millisecond)
		}
	})
}

// Gateways submit a few milliseconds after the start of each interval. They must come to share one block without
// waiting for the next, whatever state the cutter is in, and again after one of them was late or silent.
func TestGatewaysInStepShareABlockAndWaitOnce(t *testing.T) {
	const rounds, upset, settling, jitter = 60, 30, 12, 20 * time.Millisecond
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 50 {
		gateways, records := 2+random.IntN(5), 2+random.IntN(60)
		synctest.Test(t, func(t *testing.T) {
			l := startPaced(t, interval)
			l.flood(time.Duration(50+random.IntN(200)) * time.Millisecond)
			<-time.After(time.Duration(random.Int64N(int64(interval))))
			var sending sync.WaitGroup
			var before int64
			for round := range rounds {
				if round == upset+settling {
					before = l.blocks.Load()
				}
				for g := range gateways {
					delay := time.Duration(random.Int64N(int64(jitter)))
					if round == upset && g == 0 {
						delay = time.Duration(random.Int64N(int64(2 * interval)))
					}
					sending.Go(func() {
						<-time.After(delay)
						held := l.send(fmt.Sprint("gateway-", g), record.KindEndorsementSet, records, false)
						if settled := round%upset >= settling; held > interval+interval/4 || settled && held > jitter {
							t.Errorf("%d gateways with %d records: one was held for %s in round %d", gateways, records,
								held, round)
						}
					})
				}
				<-time.After(interval)
			}
			sending.Wait()
			if got, want := l.blocks.Load()-before, int64(rounds-upset-settling); got != want {
				t.Errorf("%d gateways made %d blocks in %d intervals", gateways, got, want)
			}
		})
	}
}
