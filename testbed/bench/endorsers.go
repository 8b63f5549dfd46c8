package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// EndorserOptions are the settings of an endorser-only run: how the gateway calls the endorsers, and the settings of
// the network and its meters.
type EndorserOptions struct {
	Options
	Batch    int `json:"batch"`     // samples in a call
	InFlight int `json:"in_flight"` // calls in flight to each endorser
}

// EndorserDefaults use the gateway's largest batch size and its number of batches in flight, with one endorser and
// one replica.
func EndorserDefaults() EndorserOptions {
	o := EndorserOptions{Options: Defaults(), Batch: 512, InFlight: 2}
	o.Network = devnet.Shape{Replicas: 1, Endorsers: 1}
	o.Endorsements = 1
	return o
}

// Check reports every invalid setting.
func (o EndorserOptions) Check() error {
	var f faults
	f.add(o.Batch < 1 || o.Batch > record.MaxClaims, "batches of %d samples, want 1 to %d", o.Batch, record.MaxClaims)
	f.add(o.InFlight < 1, "%d calls in flight, want 1 or more", o.InFlight)
	return f.join(o.Options.Check())
}

// endorserLoad is the load on endorsers.
type endorserLoad struct {
	run       *run
	options   EndorserOptions
	latencies *latencies
	window    *window
	endorsers []*endorser
	next      atomic.Uint64 // index of the next meter
	failures  atomic.Int64
}

// endorser is one endorser under load.
type endorser struct {
	node       devnet.Node
	key        signature.Key // key that verifies its endorsements
	connection *grpc.ClientConn
	claims     atomic.Int64 // claims within the window
}

// Endorsers calls endorsers as the gateway does, over gRPC and mTLS, with freshly signed samples of registered meters.
// It counts the claims in the answers whose signatures verify. Nothing is submitted to the ledger.
func Endorsers(ctx context.Context, o EndorserOptions) (report *EndorsersReport, err error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	err = within(ctx, o.Options, func(ctx context.Context, r *run) error {
		o.Options = r.Options // now includes the recordings' channel and sample counts
		e := &endorserLoad{run: r, options: o, latencies: newLatencies()}
		defer e.close()
		if err := e.dial(); err != nil {
			return err
		}
		report, err = e.measure(ctx)
		return err
	})
	return report, err
}

// dial connects to every endorser as the gateway that contracted it.
func (e *endorserLoad) dial() error {
	gateway, err := e.run.network.NodeIdentity(devnet.Gateway)
	if err != nil {
		return err
	}
	for _, node := range e.run.network.ByRole(recordv1.Role_ROLE_ENDORSER) {
		signing, err := identity.ReadKey(filepath.Join(e.run.network.NodeDir(node.ID), "signing.pem"))
		if err != nil {
			return err
		}
		key, err := signature.KeyOf(signature.Ed25519ZIP215, signing.Public())
		if err != nil {
			return err
		}
		connection, err := e.run.network.Dial(node.ID, gateway)
		if err != nil {
			return err
		}
		e.endorsers = append(e.endorsers, &endorser{node: node, key: key, connection: connection})
	}
	return nil
}

func (e *endorserLoad) close() {
	for _, one := range e.endorsers {
		_ = one.connection.Close() // everything was answered
	}
}

// measure runs the load from warm-up to the last answer, and returns the report.
func (e *endorserLoad) measure(ctx context.Context) (*EndorsersReport, error) {
	o := e.options
	start := time.Now()
	e.window = newWindow(start.Add(o.Warmup), o.Duration)
	sending, stop := context.WithDeadline(ctx, e.window.until)
	defer stop()
	draining, giveUp := context.WithDeadline(ctx, e.window.until.Add(o.Drain))
	defer giveUp()
	g := &gauge{run: e.run}
	l := &load{run: e.run}
	edges := make(chan error, 1)
	go func() {
		edges <- l.edges(sending, draining, e.window,
			func() error { return g.begin(ctx) }, func() error { return g.end(ctx) })
	}()
	var working sync.WaitGroup
	for _, one := range e.endorsers {
		for range o.InFlight {
			working.Go(func() {
				for sending.Err() == nil {
					e.batch(draining, one)
				}
			})
		}
	}
	working.Wait()
	if err := <-edges; err != nil {
		return nil, err
	}
	return e.report(g)
}

// batch requests the endorsement of one batch. Its samples come from the meters in turn.
func (e *endorserLoad) batch(ctx context.Context, one *endorser) {
	module := digest.Digest(e.run.module.Digest)
	request := &computev1.EndorseRequest{Algorithm: module[:]}
	for len(request.Samples) < e.options.Batch {
		s := e.run.senders[(e.next.Add(1)-1)%uint64(len(e.run.senders))]
		shot, err := s.sign(e.run.vectors.take(), e.run.head.newest())
		if err != nil {
			e.fail("meter %s: %v", s.id, err)
			return
		}
		request.Samples = append(request.Samples, signedSample(shot))
	}
	began := time.Now()
	response, err := computev1.NewComputeServiceClient(one.connection).Endorse(ctx, request)
	now := time.Now()
	if err != nil {
		e.fail("endorser %s: %v", one.node.ID, err)
		return
	}
	claims, err := e.judge(one, module, len(request.Samples), response)
	if err != nil {
		e.fail("endorser %s: %v", one.node.ID, err)
	}
	if e.window.has(now) {
		one.claims.Add(int64(claims))
		e.latencies.record(now.Sub(began))
	}
}

// signedSample converts a shot to the form that an endorser accepts.
func signedSample(s *shot) *computev1.SignedSample {
	return &computev1.SignedSample{Header: s.request.GetHeader(), Signature: s.request.GetSignature(),
		RawVector: s.request.GetRawVector()}
}

// judge verifies an answer and counts its claims.
func (e *endorserLoad) judge(one *endorser, module digest.Digest, samples int,
	response *computev1.EndorseResponse) (int, error) {
	if len(response.GetOutcomes()) != samples {
		return 0, fmt.Errorf("%d outcomes for %d samples", len(response.GetOutcomes()), samples)
	}
	var hashes []digest.Digest
	var failures []error
	for i, o := range response.GetOutcomes() {
		if len(o.GetClaim()) == 0 {
			failures = append(failures,
				fmt.Errorf("sample %d of %d is refused with %s: %s", i+1, samples, o.GetReason(), o.GetDetail()))
			continue
		}
		hashes = append(hashes, claim.Hash(o.GetClaim()))
	}
	if !signature.Verify(one.key.Kind(), one.key, claim.EndorsementMessage(e.run.networkID, module, hashes),
		response.GetSignature()) {
		return 0,
			errors.Join(append(failures, fmt.Errorf("its signature over %d claims does not verify", len(hashes)))...)
	}
	return len(hashes), errors.Join(failures...)
}

func (e *endorserLoad) fail(format string, args ...any) {
	e.failures.Add(1)
	e.run.tally.note(format, args...)
}
