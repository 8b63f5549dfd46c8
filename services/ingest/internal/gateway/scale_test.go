package gateway

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// The tests in this file run a whole gateway on a simulated clock, with endorsers and a ledger that only take time.

// timedEndorser needs a fixed time for each sample, plus the sample's own cost. It computes one sample of a call at a
// time, and one for each core.
type timedEndorser struct {
	node      statetest.Node
	network   *simulation
	perSample time.Duration
	core      chan struct{}

	uninterrupted bool                                 // a run keeps its core until it ends, as in release 0.5.0
	reports       func(computing time.Duration) uint64 // nil: the truth
	down          atomic.Bool
	hanging       atomic.Bool
	computed      atomic.Int64
	costlyRuns    atomic.Int64 // runs begun for samples with a cost of their own
}

func (e *timedEndorser) NodeID() string { return e.node.ID }

func (e *timedEndorser) Endorse(ctx context.Context,
	request *computev1.EndorseRequest) (*computev1.EndorseResponse, error) {
	n := e.network
	if e.hanging.Load() {
		<-ctx.Done()
	}
	<-time.After(time.Until(time.Unix(0, n.stalledUntil.Load())))
	<-time.After(n.roundTrip)
	if err := sleep.For(ctx, n.loading(request)); err != nil {
		return nil, err
	}
	began := time.Now()
	<-time.After(n.checking(request))
	response := &computev1.EndorseResponse{Workers: n.workers}
	var hashes []digest.Digest
	for _, sample := range request.GetSamples() {
		if e.down.Load() || ctx.Err() != nil {
			return nil, errors.New("the call is broken")
		}
		e.core <- struct{}{}
		<-time.After(e.perSample)
		<-e.core
		if err := e.run(ctx, costOf(sample)); err != nil {
			return nil, err
		}
		e.computed.Add(1)
		claimed := n.claim
		if costOf(sample) > 0 {
			claimed = n.costlyClaim
		}
		response.Outcomes = append(response.Outcomes, &computev1.SampleOutcome{Claim: claimed})
		hashes = append(hashes, claim.Hash(claimed))
	}
	response.ComputingNano = uint64(time.Since(began))
	if e.reports != nil {
		response.ComputingNano = e.reports(time.Since(began))
	}
	var err error
	response.Signature, err = signature.Sign(e.node.Key, signature.Ed25519ZIP215,
		claim.EndorsementMessage(n.id, n.algorithm, hashes))
	return response, err
}

// run spends a sample's own cost, in slices between which other runs take the core.
func (e *timedEndorser) run(ctx context.Context, cost time.Duration) error {
	if cost == 0 {
		return nil
	}
	e.costlyRuns.Add(1)
	slice := 2 * time.Millisecond
	if e.uninterrupted {
		slice = cost
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ; cost > 0 && ctx.Err() == nil; cost -= slice {
			e.core <- struct{}{}
			<-time.After(min(cost, slice))
			<-e.core
		}
	}()
	select {
	case <-ended:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// simulation is a network whose policy requires two of its organisations. Its ledger accepts everything after three
// round trips.
type simulation struct {
	Ledger
	id, algorithm digest.Digest
	snapshot      *follower.Snapshot
	request       *ingestv1.SubmitRequest
	claim         []byte
	costlyClaim   []byte // like claim, with more fuel
	roundTrip     time.Duration
	stalledUntil  atomic.Int64 // Unix nanoseconds
	workers       uint32       // as the endorsers report it
	endorsers     []*timedEndorser
	gateway       *Gateway
	serial        atomic.Uint64
	log           lockedBuffer

	// How long an endorser waits for the ledger before it computes, and for its interpreter while it computes.
	loading, checking func(*computev1.EndorseRequest) time.Duration

	mu        sync.Mutex
	latencies []time.Duration
	refusals  map[reason.Reason]int
}

// simulate starts a gateway with the given number of endorsers in each organisation, and calls f in a bubble.
func simulate(t *testing.T, organisations, each int, perSample time.Duration, f func(*testing.T, *simulation)) {
	t.Helper()
	s := &simulation{roundTrip: time.Millisecond, workers: 1, refusals: make(map[reason.Reason]int)}
	s.loading = func(*computev1.EndorseRequest) time.Duration { return 0 }
	s.checking = s.loading
	l := ledgertest.New(t, statetest.Options{})
	l.Do(func(n *statetest.Network) {
		n.Approve()
		for i := range organisations * each {
			id := fmt.Sprintf("timed-%02d", i)
			node := statetest.Node{ID: id, Organisation: statetest.OrganisationID(i / each),
				Role: recordv1.Role_ROLE_ENDORSER, Key: statetest.Key(id)}
			n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root(node.Organisation), node.Key))
			s.endorsers = append(s.endorsers, &timedEndorser{node: node, network: s, perSample: perSample})
		}
		c := n.Register("meter-01").Capture()
		s.id = n.ID
		s.algorithm = n.Algorithm
		s.request = &ingestv1.SubmitRequest{Header: c.Sample.Bytes, Signature: c.Signature, RawVector: c.Raw}
		s.expect(t, c.Sample.Digest)
	})
	chain := follower.NewChain(s.id)
	for height := range l.Height() + 1 {
		block := l.Block(height)
		leaves, err := blocks.Leaves(block)
		if err := errors.Join(err, chain.Add(height, leaves, block.GetCertificate())); err != nil {
			t.Fatal(err)
		}
	}
	s.snapshot = chain.Certified()
	synctest.Test(t, func(t *testing.T) {
		var endorsers []Endorser
		for _, e := range s.endorsers {
			e.core = make(chan struct{}, 1)
			endorsers = append(endorsers, e)
		}
		s.gateway = New(s.id, "gateway", s, nil, endorsers, slog.New(slog.NewTextHandler(&s.log, nil)))
		s.gateway.SetInterval(pace.Default)
		f(t, s)
		<-time.After(time.Minute) // abandoned calls end
		for _, c := range *s.gateway.contacts.Load() {
			if calls := c.calls.Load(); calls != 0 {
				t.Errorf("%s still has %d calls", c.NodeID(), calls)
			}
		}
		if stats := s.gateway.Stats(); stats.Flying != 0 || stats.Queued != 0 || stats.HeldBytes != 0 {
			t.Errorf("the idle gateway has %+v", stats)
		}
	})
}

// expect sets the sample on which the endorsers make their claim.
func (s *simulation) expect(t *testing.T, id digest.Digest) {
	t.Helper()
	using := func(fuel uint64) []byte {
		encoded, err := (&claim.Claim{NetworkID: s.id, Sample: id, Algorithm: s.algorithm, FuelUsed: fuel,
			ProfileVersion: claim.ProfileVersion, FuelLimit: 1000, Result: statetest.Result(0, 80)}).Encode()
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}
	s.claim = using(10)
	s.costlyClaim = using(1000)
}

func (s *simulation) Snapshot() (*follower.Snapshot, error) { return s.snapshot, nil }

func (s *simulation) SubmitChecked(_ context.Context, request *ledgerv1.SubmitRequest,
	_ follower.Check) (*ledgerv1.SubmitResponse, error) {
	<-time.After(3 * s.roundTrip)
	response := new(ledgerv1.SubmitResponse)
	for range request.GetRecords() {
		response.Outcomes = append(response.Outcomes, &ledgerv1.RecordOutcome{Accepted: true, Receipt: []byte{1}})
	}
	return response, nil
}

// capture returns a new sample with the given cost. Nothing here verifies its signature, which therefore holds a
// serial number and the cost.
func (s *simulation) capture(cost time.Duration) *ingestv1.SubmitRequest {
	serial := make([]byte, signature.Size)
	binary.BigEndian.PutUint64(serial, uint64(cost))
	binary.BigEndian.PutUint64(serial[8:], s.serial.Add(1))
	return &ingestv1.SubmitRequest{Header: s.request.GetHeader(), Signature: serial,
		RawVector: s.request.GetRawVector()}
}

func costOf(sample *computev1.SignedSample) time.Duration {
	return time.Duration(binary.BigEndian.Uint64(sample.GetSignature()))
}

// deliver submits a sample until it has a receipt, as a meter does.
func (s *simulation) deliver(t *testing.T, meter int) {
	first := time.Now()
	request := s.capture(0)
	for time.Since(first) < time.Hour {
		began := time.Now()
		answers := make(chan Answer, 1)
		_, err := s.gateway.Submit(Source{ID: strconv.Itoa(meter)}, request, func(a Answer) { answers <- a })
		if err == nil {
			err = (<-answers).Err
		}
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("an answer took %s, so its meter got PENDING", took)
		}
		s.mu.Lock()
		if err == nil {
			s.latencies = append(s.latencies, time.Since(first))
			s.mu.Unlock()
			return
		}
		s.refusals[reason.Of(err)]++
		s.mu.Unlock()
		<-time.After(max(rpcerror.Delay(err), 250*time.Millisecond))
	}
	t.Error("a sample has no receipt after an hour")
}

// offer delivers samples at the given spacing, and returns the number of receipts per second.
func (s *simulation) offer(t *testing.T, samples int, spacing time.Duration) float64 {
	began := time.Now()
	var meters sync.WaitGroup
	for i := range samples {
		meters.Go(func() { s.deliver(t, i) })
		<-time.After(spacing)
	}
	meters.Wait()
	return float64(samples) / time.Since(began).Seconds()
}

// computed returns the number of samples that each endorser has computed, and their sum.
func (s *simulation) computed() (each []int64, sum int64) {
	for _, e := range s.endorsers {
		each = append(each, e.computed.Load())
		sum += e.computed.Load()
	}
	return each, sum
}

func TestEveryEndorserAddsItsCapacity(t *testing.T) {
	const perSample = 20 * time.Millisecond
	for _, c := range []struct{ organisations, each int }{{2, 1}, {3, 1}, {2, 4}, {3, 3}, {2, 16}} {
		simulate(t, c.organisations, c.each, perSample, func(t *testing.T, s *simulation) {
			s.roundTrip = 80 * time.Millisecond
			capacity := float64(len(s.endorsers)) / 2 / perSample.Seconds()
			samples := int(8 * capacity)
			if rate := s.offer(t, samples, 0); rate < 0.85*capacity {
				t.Errorf("%+v: %.0f receipts a second, and the endorsers can compute %.0f", c, rate, capacity)
			}
			if each, sum := s.computed(); sum != int64(2*samples) {
				t.Errorf("%+v: the endorsers computed %d results for %d samples: %v", c, sum, samples, each)
			}
		})
	}
}

// With two of three organisations, an endorser can finish its calls while both of its possible partners are busy.
func TestNoEndorserIdlesForLackOfAPartner(t *testing.T) {
	const meters, perSample, duration = 200, 20 * time.Millisecond, time.Minute
	simulate(t, 3, 1, perSample, func(t *testing.T, s *simulation) {
		s.roundTrip = 80 * time.Millisecond
		began := time.Now()
		var sending sync.WaitGroup
		for meter := range meters {
			sending.Go(func() {
				for time.Since(began) < duration {
					s.deliver(t, meter)
				}
			})
		}
		<-time.After(duration)
		capacity := int64(duration / perSample)
		if each, _ := s.computed(); slices.Min(each) < capacity*95/100 {
			t.Errorf("the endorsers computed %v samples, and each can compute %d", each, capacity)
		}
		sending.Wait()
	})
}

// A further call would only wait at the slow endorser, and bring all of its calls closer to their timeout.
func TestAnEndorserThatEveryBatchNeedsGetsNoFurtherCall(t *testing.T) {
	simulate(t, 2, 1, 0, func(t *testing.T, s *simulation) {
		s.endorsers[0].perSample = 100 * time.Millisecond
		slow := (*s.gateway.contacts.Load())[0]
		time.AfterFunc(500*time.Millisecond, func() {
			if calls := slow.calls.Load(); calls != callsPerEndorser {
				t.Errorf("the slow endorser has %d calls, want %d", calls, callsPerEndorser)
			}
		})
		s.offer(t, 50, 0)
	})
}

func TestAQuietGatewayAsksEveryEndorserInTurn(t *testing.T) {
	simulate(t, 2, 3, time.Millisecond, func(t *testing.T, s *simulation) {
		s.offer(t, 30, time.Second)
		if each, _ := s.computed(); slices.Min(each) != 10 || slices.Max(each) != 10 {
			t.Errorf("the endorsers computed %v samples, want 10 each", each)
		}
	})
}

func TestOneEndorserCannotStopTheOthers(t *testing.T) {
	const samples, perSample = 1200, 20 * time.Millisecond
	for name, trouble := range map[string]func(*timedEndorser){
		"it is lost":    func(e *timedEndorser) { time.AfterFunc(3*time.Second, func() { e.down.Store(true) }) },
		"it hangs":      func(e *timedEndorser) { time.AfterFunc(3*time.Second, func() { e.hanging.Store(true) }) },
		"it interprets": func(e *timedEndorser) { e.perSample *= 60 },
		"it reports no time": func(e *timedEndorser) {
			e.reports = func(time.Duration) uint64 { return 0 }
		},
		"it reports years": func(e *timedEndorser) {
			e.reports = func(time.Duration) uint64 { return 1<<64 - 1 }
		},
	} {
		simulate(t, 2, 4, perSample, func(t *testing.T, s *simulation) {
			trouble(s.endorsers[0])
			capacity := 3 / perSample.Seconds()
			if rate := s.offer(t, samples, 0); rate < 0.7*capacity || len(s.refusals) > 0 {
				t.Errorf("%s: %.0f receipts a second, and the others can compute %.0f; refusals: %v", name, rate,
					capacity, s.refusals)
			}
		})
	}
}

func TestABurstForAHeavyModuleIsComputedOnce(t *testing.T) {
	const samples, perSample = 1000, 50 * time.Millisecond
	simulate(t, 2, 1, perSample, func(t *testing.T, s *simulation) {
		rate := s.offer(t, samples, 0)
		if _, sum := s.computed(); sum != 2*samples || rate < 0.5/perSample.Seconds() {
			t.Errorf("%d results for %d samples, and %.1f receipts a second", sum, samples, rate)
		}
		if len(s.refusals) != 1 || s.refusals[reason.Overloaded] == 0 {
			t.Errorf("refusals %v, want only OVERLOADED", s.refusals)
		}
	})
}

// Single samples are computed in time, but they show that a larger batch would not be.
func TestABurstAfterAQuietTimeIsComputedOnce(t *testing.T) {
	const quiet, burst = 5, 30
	simulate(t, 2, 1, computingTarget*3/4, func(t *testing.T, s *simulation) {
		s.offer(t, quiet, time.Second)
		before := s.gateway.Stats().Batches
		s.offer(t, burst, 0)
		if _, sum := s.computed(); sum != 2*(quiet+burst) || s.gateway.Stats().Batches-before != burst {
			t.Errorf("%d results for %d samples, and %d batches in the burst", sum, quiet+burst,
				s.gateway.Stats().Batches-before)
		}
	})
}

// The first batches are too large for these endorsers.
func TestBatchesShrinkForEndorsersThatNeedSecondsForASample(t *testing.T) {
	simulate(t, 2, 1, 3*time.Second, func(t *testing.T, s *simulation) {
		const samples = 40
		var wanted atomic.Int64
		var answers sync.WaitGroup
		for round := 0; wanted.Load() < samples; round++ {
			if round == samples {
				t.Fatalf("%d receipts after %d rounds", wanted.Load(), round)
			}
			for meter := range samples {
				answers.Add(1)
				_, err := s.gateway.Submit(Source{ID: strconv.Itoa(meter)}, s.capture(0), func(a Answer) {
					if a.Err == nil {
						wanted.Add(1)
					}
					answers.Done()
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			answers.Wait()
		}
	})
}

// One sample takes longer than computingTarget, so a batch that is limited by time alone would leave workers idle.
func TestABatchHasASampleForEachWorker(t *testing.T) {
	const workers, samples, perSample = 8, 160, computingTarget * 5 / 4
	simulate(t, 2, 1, 0, func(t *testing.T, s *simulation) {
		s.workers = workers
		s.checking = func(request *computev1.EndorseRequest) time.Duration {
			rounds := (len(request.GetSamples()) + workers - 1) / workers
			return time.Duration(rounds) * perSample
		}
		s.offer(t, 1, 0) // the gateway learns the number of workers
		before := s.gateway.Stats().Batches
		s.offer(t, samples, 0)
		// The first and the last batch may be partly filled.
		if batches := s.gateway.Stats().Batches - before; batches < samples/workers || batches > samples/workers+2 {
			t.Errorf("%d batches for %d samples and %d workers", batches, samples, workers)
		}
	})
}

func TestDistanceCostsNoThroughput(t *testing.T) {
	const perSecond, maxOverlapWait = 4000, 200 * time.Millisecond
	simulate(t, 3, 1, 0, func(t *testing.T, s *simulation) {
		s.roundTrip = 200 * time.Millisecond
		s.offer(t, 4*perSecond, time.Second/perSecond)
		if longest, bound := slices.Max(s.latencies), 4*s.roundTrip+3*maxOverlapWait; longest > bound {
			t.Errorf("a receipt took %s, want at most %s", longest, bound)
		}
		if batches := s.gateway.Stats().Batches; batches > 4*10 {
			t.Errorf("%d batches in four seconds", batches)
		}
	})
}

// Smaller batches would not make these calls quicker, and each would carry less.
func TestCallsThatAreSlowWithoutComputingKeepTheirBatchesLarge(t *testing.T) {
	const samples = 300
	simulate(t, 2, 1, 0, func(t *testing.T, s *simulation) {
		s.roundTrip = hedgeDelay + hedgeDelay/10
		s.offer(t, samples, 0)
		if batches := s.gateway.Stats().Batches; batches > samples/10 {
			t.Errorf("%d batches for %d samples", batches, samples)
		}
	})
}
