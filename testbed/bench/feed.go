package bench

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// FeedOptions are the settings of feeding one replica.
type FeedOptions struct {
	Options
	Measurements int `json:"measurements"`
	Batch        int `json:"batch"`     // measurements in a submission
	InFlight     int `json:"in_flight"` // submissions in flight
	// RestartAt is a smaller number of measurements at which the replica is also examined and restarted; 0 means none.
	RestartAt int `json:"restart_at,omitempty"`
	// Cold makes the replica move every full segment to cold storage, which is a directory, at once.
	Cold bool `json:"cold,omitempty"`
}

// vehicleSamples is the fewest samples that can hold a simulated vehicle's pass. A feed of shorter recordings shows an
// empty road, so its results are refusals.
const vehicleSamples = 192

// FeedDefaults returns settings for a million measurements of 1,024 meters with small raw vectors.
func FeedDefaults() FeedOptions {
	o := FeedOptions{Options: Defaults(), Measurements: 1_000_000, Batch: 512, InFlight: 4}
	o.Network = devnet.Shape{Replicas: 1, Endorsers: 1}
	o.Clients = 1024
	o.Endorsements = 1
	o.Samples = vehicleSamples
	return o
}

// Check reports every invalid setting.
func (o FeedOptions) Check() error {
	var f faults
	f.add(o.Measurements < feedIntervals, "%d measurements, want %d or more", o.Measurements, feedIntervals)
	f.add(o.Batch < 1 || o.Batch > record.MaxClaims, "submissions of %d measurements, want 1 to %d", o.Batch,
		record.MaxClaims)
	f.add(o.InFlight < 1, "%d submissions in flight, want 1 or more", o.InFlight)
	f.add(o.RestartAt < 0 || o.RestartAt >= o.Measurements && o.RestartAt > 0,
		"a restart at %d measurements, want fewer than all %d", o.RestartAt, o.Measurements)
	return f.join(o.Options.Check())
}

// feedIntervals is the number of intervals in which a feed is measured.
const feedIntervals = 10

// feed submits fully endorsed measurements directly to one replica.
type feed struct {
	run      *run
	options  FeedOptions
	replica  devnet.Node
	ledger   ledgerv1.LedgerServiceClient
	endorser string        // node id of the endorser that signs
	signer   crypto.Signer // its key
	known    meter.KnownBlock
	results  []claim.Claim // by vector: the result from the endorser's sandbox
	meters   []claim.Claim // by sender: the meter's registration
	approval digest.Digest
	config   digest.Digest

	pace    *rate.Limiter // of submitted bytes; see awaitMoves
	moves   sync.Mutex    // held by awaitMoves; guards the next two fields
	backlog int64         // bytes of local segments above which submissions wait
	waited  time.Duration // for how long they have waited

	taken   atomic.Int64 // measurements that are prepared or in preparation
	mu      sync.Mutex   // guards the rest
	fed     int64        // measurements with a receipt
	reading []reading    // at the beginning, and after each interval

	// Only examine writes these fields, while nothing is submitted.
	paused   time.Duration // time that the readings leave out
	carried  usage         // added to the process's counters, which a restart resets
	sizes    []FeedSize
	restarts []Restart
}

// reading is a snapshot of the feed's progress.
type reading struct {
	at    time.Time
	fed   int64
	usage usage
}

// Feed submits a number of measurements to a network's only replica, as fast as it accepts them, and then restarts
// it. The replica does the same work as in a larger network: dry run, ordering, signature checks, validation,
// writing and cosigning. The other nodes are stopped first. Their answers, including the endorser's result for each
// raw vector, are collected in advance, so that preparing a measurement is cheap.
func Feed(ctx context.Context, o FeedOptions) (report *FeedReport, err error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	o.mostVectors = o.Measurements // an endorser computes the result for each vector in advance
	o.noVehicles, o.cold = o.Samples < vehicleSamples, o.Cold
	o.segmentBytes = segmentBytesFor(o.Measurements, o.Batch*o.InFlight)
	err = within(ctx, o.Options, func(ctx context.Context, r *run) error {
		o.Options = r.Options // now includes the recordings' channel and sample counts
		f := &feed{run: r, options: o, backlog: backlogBytes, pace: segmentPace(r.segmentBytes)}
		connection, err := f.prepare(ctx)
		if err != nil {
			return err
		}
		defer connection.Close() //nolint:errcheck // everything was answered.
		if err := f.count(0); err != nil {
			return err
		}
		if o.RestartAt > 0 {
			if err := f.feed(ctx, int64(o.RestartAt)); err != nil {
				return err
			}
			if err := f.examine(ctx); err != nil {
				return err
			}
		}
		if err := f.feed(ctx, int64(o.Measurements)); err != nil {
			return err
		}
		if report, err = f.report(); err != nil {
			return err
		}
		err = f.examine(ctx)
		f.compareSizes(report)
		return err
	})
	return report, err
}

// prepare collects what measurements need from the other nodes, and then stops all nodes except the replica.
func (f *feed) prepare(ctx context.Context) (*grpc.ClientConn, error) {
	network := f.run.network
	f.replica = network.ByRole(recordv1.Role_ROLE_REPLICA)[0]
	f.endorser = network.ByRole(recordv1.Role_ROLE_ENDORSER)[0].ID
	f.known = f.run.head.newest()
	var err error
	if f.signer, err = identity.ReadKey(filepath.Join(network.NodeDir(f.endorser), "signing.pem")); err != nil {
		return nil, err
	}
	if err := f.first(ctx); err != nil {
		return nil, fmt.Errorf("the first measurement: %w", err)
	}
	if err := f.ask(ctx); err != nil {
		return nil, err
	}
	for _, role := range []recordv1.Role{recordv1.Role_ROLE_GATEWAY, recordv1.Role_ROLE_APPROVAL,
		recordv1.Role_ROLE_ENDORSER} {
		if err := f.run.fleet.end(role); err != nil {
			return nil, err
		}
	}
	gateway, err := network.NodeIdentity(devnet.Gateway)
	if err != nil {
		return nil, err
	}
	connection, err := network.Dial(f.replica.ID, gateway)
	f.ledger = ledgerv1.NewLedgerServiceClient(connection)
	return connection, err
}

// first sends one measurement through the whole path. Its receipt identifies the approval and the configuration.
func (f *feed) first(ctx context.Context) error {
	gateway, err := f.run.network.Node(devnet.Gateway)
	if err != nil {
		return err
	}
	s := f.run.senders[0]
	// ctx bounds both the handshake and the life of the streams.
	if err := s.connect(ctx, ctx, gateway); err != nil {
		return err
	}
	shot, err := s.sign(f.run.vectors.take(), f.known)
	if err != nil {
		return err
	}
	answer, err := ingestv1.NewIngestServiceClient(s.connection).Submit(ctx, shot.request)
	if err != nil {
		return err
	}
	receipt, err := f.run.verifier.Receipt(answer.GetReceipt().GetReceipt(), shot.id)
	if err != nil {
		return fmt.Errorf("answered %v: %w", answer.GetRefusal(), err)
	}
	f.approval, f.config = receipt.Approval, receipt.Config
	return s.cutOff()
}

// ask asks the endorser to run its module on every vector and to report each meter's registration. These samples are
// not submitted, so the meters' chains restart from what the ledger has.
func (f *feed) ask(ctx context.Context) error {
	o := EndorserOptions{Options: f.options.Options, Batch: f.options.Batch, InFlight: 1}
	e := &endorserLoad{run: f.run, options: o, latencies: newLatencies()}
	defer e.close()
	if err := e.dial(); err != nil {
		return err
	}
	vectors, senders := f.run.vectors.vectors, f.run.senders
	f.results, f.meters = make([]claim.Claim, len(vectors)), make([]claim.Claim, len(senders))
	chainLengths := make([]int, len(senders))
	for i, s := range senders {
		chainLengths[i] = len(s.samples)
	}
	module := digest.Digest(f.run.of().Current().Digest)
	client := computev1.NewComputeServiceClient(e.endorsers[0].connection)
	for from := 0; from < max(len(vectors), len(senders)); from += o.Batch {
		request := &computev1.EndorseRequest{Algorithm: module[:]}
		for i := from; i < from+o.Batch; i++ {
			shot, err := senders[i%len(senders)].sign(vectors[i%len(vectors)], f.known)
			if err != nil {
				return err
			}
			request.Samples = append(request.Samples, signedSample(shot))
		}
		response, err := client.Endorse(ctx, request)
		if err != nil {
			return fmt.Errorf("endorser %s: %w", f.endorser, err)
		}
		if _, err := e.judge(e.endorsers[0], module, o.Batch, response); err != nil {
			return fmt.Errorf("endorser %s: %w", f.endorser, err)
		}
		for i, outcome := range response.GetOutcomes() {
			c, err := claim.Parse(outcome.GetClaim())
			if err != nil {
				return err
			}
			f.results[(from+i)%len(vectors)], f.meters[(from+i)%len(senders)] = *c, *c
		}
	}
	for i, s := range senders {
		s.samples = s.samples[:chainLengths[i]]
		s.fates = s.fates[:chainLengths[i]]
		s.forgets = true // keep only the newest sample's digest, so that memory does not grow with the feed
	}
	return nil
}

// feed submits until a total number of measurements are on the ledger.
func (f *feed) feed(ctx context.Context, total int64) error {
	f.taken.Store(f.fed)
	return parallel(ctx, f.options.InFlight, f.options.InFlight, func(int) error {
		for ctx.Err() == nil {
			reserved := f.taken.Add(int64(f.options.Batch))
			begin := reserved - int64(f.options.Batch)
			end := min(reserved, total)
			if begin >= end {
				return nil
			}
			if err := f.submit(ctx, int(begin), int(end)); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	})
}

// awaitMoves holds back submissions while the replica has more than backlogBytes to move to cold storage. Otherwise
// the index would grow to the size of the backlog, and its free pages would count as local bytes of old measurements.
// It also keeps to the pace of segmentPace.
func (f *feed) awaitMoves(ctx context.Context, requestBytes int) error {
	if !f.options.Cold {
		return nil
	}
	f.moves.Lock()
	defer f.moves.Unlock()
	early := f.pace.ReserveN(time.Now(), min(requestBytes, f.pace.Burst())).Delay()
	f.waited += early
	if err := devnet.Pause(ctx, early); err != nil {
		return err
	}
	segments := filepath.Join(f.run.network.NodeDir(f.replica.ID), "data", "store", "segments")
	waited, err := awaitBacklog(ctx, segments, f.backlog, restTimeout)
	f.waited += waited
	if errors.Is(err, errNoMoves) {
		f.run.say("warning     %s has not packed or moved a segment for %s", f.replica.ID, restTimeout)
		f.backlog = math.MaxInt64
		return nil
	}
	return err
}

// submit prepares and submits a range of measurements.
func (f *feed) submit(ctx context.Context, begin, end int) error {
	request, ids, err := f.batch(begin, end)
	if err != nil {
		return err
	}
	if err := f.awaitMoves(ctx, proto.Size(request)); err != nil {
		return err
	}
	response, err := f.ledger.Submit(ctx, request, grpc.WaitForReady(true)) // it may have just restarted
	if err != nil {
		return fmt.Errorf("measurements %d to %d: %w", begin, end-1, err)
	}
	for i, o := range response.GetOutcomes() {
		if !o.GetAccepted() {
			return fmt.Errorf("record %d of measurements %d to %d is refused with %s: %s", i, begin, end-1,
				o.GetReason(), o.GetDetail())
		}
	}
	// Verify only one receipt: all share the certificate, and an audit checks the rest.
	// Outcome 0 is that of the endorsement set, so outcome 1 is that of the first measurement.
	if _, err := f.run.verifier.Receipt(response.GetOutcomes()[1].GetReceipt(), ids[0]); err != nil {
		return fmt.Errorf("the receipt of measurement %d: %w", begin, err)
	}
	return f.count(int64(end - begin))
}

// batch builds a submission of several measurements with one endorsement set.
func (f *feed) batch(begin, end int) (*ledgerv1.SubmitRequest, []digest.Digest, error) {
	vectors, senders := f.run.vectors.vectors, f.run.senders
	module := digest.Digest(f.run.of().Current().Digest)
	var ids, hashes []digest.Digest
	var claims [][]byte
	var shots []*shot
	for i := begin; i < end; i++ {
		shot, err := senders[i%len(senders)].sign(vectors[i%len(vectors)], f.known)
		if err != nil {
			return nil, nil, err
		}
		c := f.results[i%len(vectors)]
		c.Sample, c.Registration = shot.id, f.meters[i%len(senders)].Registration
		encoded, err := c.Encode()
		if err != nil {
			return nil, nil, err
		}
		shots = append(shots, shot)
		ids = append(ids, shot.id)
		claims = append(claims, encoded)
		hashes = append(hashes,
			claim.Hash(encoded))
	}
	signed, err := signature.Sign(f.signer, signature.Ed25519ZIP215,
		claim.EndorsementMessage(f.run.networkID, module, hashes))
	if err != nil {
		return nil, nil, err
	}
	set := &recordv1.EndorsementSet{NetworkId: f.run.networkID[:], Algorithm: module[:],
		Endorsements: []*recordv1.Endorsement{{NodeId: f.endorser, Signature: signed}}}
	for _, h := range hashes {
		set.Claims = append(set.Claims, h.Bytes())
	}
	setRecord, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_EndorsementSet{EndorsementSet: set}})
	if err != nil {
		return nil, nil, err
	}
	setDigest := record.Digest(setRecord)
	request := &ledgerv1.SubmitRequest{Records: [][]byte{setRecord}}
	for i, shot := range shots {
		b, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_Measurement{Measurement: &recordv1.Measurement{
			Header: shot.request.GetHeader(), Signature: shot.request.GetSignature(), Claim: claims[i],
			ClaimIndex:     uint32(i),
			EndorsementSet: setDigest[:], Approval: f.approval[:], Config: f.config[:],
			Disposition: recordv1.Disposition_DISPOSITION_ON_TIME,
		}}})
		if err != nil {
			return nil, nil, err
		}
		request.Records, request.RawVectors = append(request.Records, b), append(request.RawVectors,
			shot.request.GetRawVector())
	}
	return request, ids, nil
}

// count adds what was fed, and reads the replica's usage after each interval.
func (f *feed) count(fed int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fed += fed
	intervalsDone := f.fed * feedIntervals / int64(f.options.Measurements)
	if intervalsDone < int64(len(f.reading)) { // reading n is due after n intervals
		return nil
	}
	now, err := f.takeReading()
	if err != nil {
		return err
	}
	f.reading = append(f.reading, now)
	if n := len(f.reading); n > 1 {
		i := newInterval(f.reading[n-2], now)
		f.run.say("%9d fed  %6.0f/s  %5.1f us of the replica each  %4d MiB of heap", i.Until, i.RatePerSecond,
			i.CPUMicros, i.AnonymousBytes>>20)
	}
	return nil
}

// takeReading returns a reading as it would be without any restart.
func (f *feed) takeReading() (reading, error) {
	p, err := f.run.fleet.process(f.replica.ID)
	if err != nil {
		return reading{}, err
	}
	used, err := readUsage(p.PID())
	used.user += f.carried.user
	used.system += f.carried.system
	used.writtenBytes += f.carried.writtenBytes
	return reading{time.Now().Add(-f.paused), f.fed, used}, err
}
