package agebench

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/parallel"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/vector"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/services/ledger"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	day = 24 * time.Hour
	// youngDays is the age of the young ledger. Every day of either ledger has the same number of measurements and
	// registrations, so a question about one day has an answer of the same size.
	youngDays = 4
	// lateness is the networks' lateness bound: short enough for the young ledger to have closed days.
	lateness = 12 * time.Hour
	// statementsPerBlock is the largest number of statements that a replica accepts in one call.
	statementsPerBlock = 1000
	// testReport is the type test report that the approvals refer to.
	testReport = "no type test: a benchmark"
)

// history generates the past blocks of a network that has one replica. It acts as the meters, the endorser and the
// notified body, and submits directly to the replica, which runs in this process on a simulated clock.
type history struct {
	network  *devnet.Network
	founded  time.Time
	period   time.Time    // start of the middle day of the history
	height   uint64       // height of the newest block, once the history is written
	clock    atomic.Int64 // the replica's clock, in Unix nanoseconds
	client   ledgerv1.LedgerServiceClient
	status   *ledgerv1.GetStatusResponse // a recent status; samples refer to its block
	id       digest.Digest               // network id
	approval *envelope.Envelope          // approval of the default module
	program  *sandbox.Program
	body     crypto.Signer
	endorser crypto.Signer
	road     *sensor
}

// sensor is a meter that produces measurements.
type sensor struct {
	id         string
	key        ed25519.PrivateKey
	parameters *claim.Parameters
	counter    uint64
	previous   digest.Digest
}

// build founds a network in dir and writes a history of the given number of days, ending last midnight.
func build(ctx context.Context, o Options, dir string, days int) (_ *history, err error) {
	h := &history{founded: time.Now().UTC().Truncate(day).AddDate(0, 0, -days)}
	h.period = h.founded.AddDate(0, 0, days/2-1)
	h.clock.Store(h.founded.UnixNano())
	h.network, err = devnet.CreateAmended(dir, devnet.Shape{Replicas: 1, Endorsers: 1}, time.Now(),
		func(t *founding.Terms) {
			t.IssuedAtUnixNano, t.RecordVersion = h.founded.UnixNano(), o.RecordVersion
			t.Limits.LatenessBoundNano = int64(lateness)
		})
	if err != nil {
		return nil, err
	}
	engine, err := sandbox.NewEngine(ctx, sandbox.Config{CrossCheck: sandbox.CrossCheckNever})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, engine.Close(ctx)) }()
	if h.program, err = engine.Load(ctx, instrument.Default().Current().Bytes()); err != nil {
		return nil, err
	}
	if h.body, err = statement.ReadKey(h.network.KeyPath(devnet.NotifiedBody)); err != nil {
		return nil, err
	}
	signing := filepath.Join(h.network.NodeDir(h.endorserNode().ID), "signing.pem")
	if h.endorser, err = identity.ReadKey(signing); err != nil {
		return nil, err
	}
	err = h.withReplica(ctx, func() error { return h.write(ctx, o.Blocks, o.Meters, days) })
	return h, err
}

func (h *history) now() time.Time { return time.Unix(0, h.clock.Load()) }

func (h *history) endorserNode() devnet.Node { return h.network.ByRole(recordv1.Role_ROLE_ENDORSER)[0] }

// withReplica runs the replica, on the simulated clock and without pacing, until the callback returns.
func (h *history) withReplica(ctx context.Context, use func() error) (err error) {
	id, quiet := h.network.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID, slog.New(slog.DiscardHandler)
	var c replica.Config
	if err := config.Load(founding.ConfigPath(h.network.Dir, id), &c); err != nil {
		return err
	}
	c.BlockInterval = -1
	// The genesis block was cosigned with today's time when the network was founded. Block time never decreases, so
	// that data must go before past blocks can be written.
	if err := os.RemoveAll(c.DataDir); err != nil {
		return err
	}
	if err := datadir.InitAt(c, h.now, quiet); err != nil {
		return err
	}
	service, err := ledger.NewAt(c, h.now, quiet)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- service.Run(running); stop() }()
	defer func() { stop(); err = errors.Join(err, <-ended) }()
	if err := h.network.WaitReady(running, id); err != nil {
		return err
	}
	gateway, err := h.network.NodeIdentity(devnet.Gateway)
	if err != nil {
		return err
	}
	connection, err := h.network.Dial(id, gateway)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	h.client = ledgerv1.NewLedgerServiceClient(connection)
	return use()
}

// write approves the built-in modules and records one measurement of the meter "first". Then, day by day, it registers
// meters and records measurements of the meter "road", one in each block.
func (h *history) write(ctx context.Context, blocks, meters, days int) error {
	if err := h.refresh(ctx); err != nil {
		return err
	}
	if err := h.approve(ctx); err != nil {
		return err
	}
	measuring, err := h.register(ctx, "first", "road")
	if err != nil {
		return err
	}
	h.road = measuring[1]
	if err := h.measure(ctx, measuring[0], h.now()); err != nil {
		return err
	}
	interval := time.Duration(days) * day / time.Duration(blocks)
	for d := range days {
		var ids []string
		for i := meters * d / days; i < meters*(d+1)/days; i++ {
			ids = append(ids, fmt.Sprintf("meter-%06d", i))
		}
		if _, err := h.register(ctx, ids...); err != nil {
			return err
		}
		for range blocks*(d+1)/days - blocks*d/days {
			// A block's time is the time at which the previous block was cosigned.
			captured := h.now()
			h.clock.Add(int64(interval))
			if err := h.measure(ctx, h.road, captured.Truncate(time.Second)); err != nil {
				return err
			}
		}
		if err := h.refresh(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (h *history) refresh(ctx context.Context) (err error) {
	if h.status, err = h.client.GetStatus(ctx, &ledgerv1.GetStatusRequest{}); err != nil {
		return err
	}
	h.id, h.height = digest.Digest(h.status.GetNetworkId()), h.status.GetCertifiedHeight()
	return nil
}

func (h *history) submit(ctx context.Context, request *ledgerv1.SubmitRequest) error {
	response, err := h.client.Submit(ctx, request)
	for _, o := range response.GetOutcomes() {
		if !o.GetAccepted() {
			err = errors.Join(err, fmt.Errorf("a record was refused: %s: %s", o.GetReason(), o.GetDetail()))
		}
	}
	return err
}

func (h *history) approve(ctx context.Context) error {
	maker, err := statement.ReadKey(h.network.KeyPath(devnet.Manufacturer))
	if err != nil {
		return err
	}
	key, err := statement.VerifierKey(maker.Public())
	if err != nil {
		return err
	}
	for _, of := range instrument.All() {
		payload, err := statement.Approval(statement.Place{NetworkID: h.id, Sequence: 1}, h.founded, of.Current(),
			devnet.NotifiedBody, devnet.Manufacturer, key, policy.Organisation(h.endorserNode().Organisation),
			digest.Plain([]byte(testReport))).Encode()
		if err != nil {
			return err
		}
		signed, err := record.SignStatement(record.TypeApproval, payload, h.body, maker)
		if err != nil {
			return err
		}
		if of == instrument.Default() {
			h.approval = signed
		}
		leaf, err := record.FromEnvelope(signed)
		if err != nil {
			return err
		}
		if err := h.submit(ctx, &ledgerv1.SubmitRequest{Records: [][]byte{leaf}}); err != nil {
			return err
		}
	}
	return nil
}

// register registers meters, in as few blocks as possible.
func (h *history) register(ctx context.Context, ids ...string) (sensors []*sensor, err error) {
	for part := range slices.Chunk(ids, statementsPerBlock) {
		made := make([]*sensor, len(part))
		leaves := make([][]byte, len(part))
		errs := make([]error, len(part))
		parallel.Each(len(part), runtime.GOMAXPROCS(0), func(i int) { made[i], leaves[i], errs[i] = h.newSensor(part[i]) })
		if err := cmp.Or(errs...); err != nil {
			return nil, err
		}
		if err := h.submit(ctx, &ledgerv1.SubmitRequest{Statements: leaves}); err != nil {
			return nil, err
		}
		sensors = append(sensors, made...)
	}
	return sensors, nil
}

// newSensor returns a new meter and the leaf of its registration.
func (h *history) newSensor(id string) (*sensor, []byte, error) {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, nil, err
	}
	draft, err := statement.Registration(statement.Place{NetworkID: h.id, Sequence: 1}, h.now(), statement.Meter{
		ID: id, Public: public, Model: instrument.Default().Model, TypeApproval: devnet.SimulatedNone, Seal: "seal " + id,
		Site: &recordv1.Site{Name: "site " + id}, SampleRateMillihertz: devnet.SampleRateMillihertz,
		SpacingMillimetres: devnet.SpacingMillimetres,
		Verification: &recordv1.Verification{Certificate: "certificate-" + id,
			ValidFromUnixNano: h.founded.UnixNano(), ValidUntilUnixNano: time.Now().AddDate(1, 0, 0).UnixNano()},
	})
	if err != nil {
		return nil, nil, err
	}
	signed, err := record.NewStatement(draft, h.body)
	if err != nil {
		return nil, nil, err
	}
	parameters, err := claim.FirstParameters(draft, signed.Digest())
	if err != nil {
		return nil, nil, err
	}
	leaf, err := record.FromEnvelope(signed)
	return &sensor{id: id, key: key, parameters: parameters}, leaf, err
}

// record simulates the signals of a vehicle.
func (s *sensor) record() ([][]int16, error) {
	r, err := instrument.Default().Simulator.Record(instrument.Conditions{Parameters: s.parameters.Values,
		Channels: devnet.Loops, SampleRateMillihertz: devnet.SampleRateMillihertz, Varied: 140},
		instrument.NewRand(1, s.counter))
	return r.Samples, err
}

// measure records a meter's next measurement in a separate block.
func (h *history) measure(ctx context.Context, s *sensor, captured time.Time) error {
	s.counter++
	channels, err := s.record()
	if err != nil {
		return err
	}
	raw, err := vector.Encode(recordv1.Encoding_ENCODING_INT16, channels)
	if err != nil {
		return err
	}
	signed, sig, err := sample.Sign(s.key, &sample.Header{
		NetworkID: h.id, MeterID: s.id, Counter: s.counter, Previous: s.previous,
		CapturedAtUnixNano: captured.UnixNano(), ClockSync: recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED,
		KnownHeight: h.status.GetCertifiedHeight(), KnownBlock: digest.Digest(h.status.GetHeader()),
		Channels: devnet.Loops, SamplesPerChannel: uint32(len(channels[0])), Encoding: recordv1.Encoding_ENCODING_INT16,
		SampleRateMillihertz: devnet.SampleRateMillihertz, RawDigest: sample.DigestRaw(raw),
	})
	if err != nil {
		return err
	}
	s.previous = signed.Digest
	claimed, set, err := h.endorse(s.parameters, signed, raw)
	if err != nil {
		return err
	}
	leaf, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_Measurement{Measurement: &recordv1.Measurement{
		Header: signed.Bytes, Signature: sig, Claim: claimed, EndorsementSet: record.Digest(set).Bytes(),
		Approval: h.approval.Digest().Bytes(), Config: h.status.GetConfig(),
		Disposition: recordv1.Disposition_DISPOSITION_ON_TIME,
	}}})
	if err != nil {
		return err
	}
	return h.submit(ctx, &ledgerv1.SubmitRequest{Records: [][]byte{set, leaf}, RawVectors: [][]byte{raw}})
}

// endorse runs the module on a sample, and returns the claim and the leaf of its endorsement set.
func (h *history) endorse(p *claim.Parameters, s *sample.Sample, raw []byte) (claimed, set []byte, err error) {
	input, err := claim.Input(p, s, raw)
	if err != nil {
		return nil, nil, err
	}
	fuel := instrument.Default().Current().FuelLimit
	result, err := h.program.Run(input, fuel)
	if err != nil {
		return nil, nil, err
	}
	claimed, err = (&claim.Claim{
		NetworkID: h.id, Sample: s.Digest, Algorithm: p.Algorithm, Registration: p.Statement,
		ProfileVersion: claim.ProfileVersion, FuelLimit: fuel, FuelUsed: result.FuelUsed,
		Input: claim.InputDigest(input), Result: result.Output,
	}).Encode()
	if err != nil {
		return nil, nil, err
	}
	hash := claim.Hash(claimed)
	sig, err := signature.Sign(h.endorser, signature.Ed25519ZIP215,
		claim.EndorsementMessage(h.id, p.Algorithm, []digest.Digest{hash}))
	if err != nil {
		return nil, nil, err
	}
	set, err = record.Encode(&recordv1.Record{Body: &recordv1.Record_EndorsementSet{
		EndorsementSet: &recordv1.EndorsementSet{NetworkId: h.id[:], Algorithm: p.Algorithm[:], Claims: [][]byte{hash[:]},
			Endorsements: []*recordv1.Endorsement{{NodeId: h.endorserNode().ID, Signature: sig}}},
	}})
	return claimed, set, err
}
