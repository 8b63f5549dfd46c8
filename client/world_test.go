package client

import (
	"context"
	"encoding/hex"
	"iter"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// world is a ledger with the meters "a" and "b", and four replicas that can lag, lie and stop.
type world struct {
	*testing.T
	ledger   *ledgertest.Ledger
	meters   map[string]*statetest.Meter
	replicas []*replica
	config   Config
}

func newWorld(t *testing.T, o statetest.Options) *world {
	t.Helper()
	w := &world{T: t, ledger: ledgertest.New(t, o), meters: map[string]*statetest.Meter{}}
	w.ledger.Do((*statetest.Network).Approve)
	var network *statetest.Network
	for _, id := range []string{"a", "b"} {
		w.ledger.Do(func(n *statetest.Network) {
			network = n
			w.meters[id] = n.Register(id)
		})
	}
	w.config = Config{TrustFile: filepath.Join(t.TempDir(), "trust"), Logger: slog.New(slog.DiscardHandler),
		MaxAge: math.MaxInt64} // the ledger's clock begins at statetest.GenesisUnix
	for _, member := range network.Replicas {
		r := w.serve(member.ID)
		w.replicas = append(w.replicas, r)
		w.config.Replicas = append(w.config.Replicas, r.node)
	}

	listed, err := w.replicas[0].ListConfigurations(t.Context(), nil)
	w.must(err)
	parsed, err := governance.Parse(listed.GetHistory())
	w.must(err)
	history, err := governance.VerifyFrom(parsed, network.ID)
	w.must(err)
	w.must(os.WriteFile(w.config.TrustFile, history.Trust.Bytes(), 0o600))
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) open() *Client {
	w.Helper()
	c, err := Open(w.Context(), w.config)
	w.must(err)
	w.Cleanup(func() { c.Close() })
	return c
}

// do changes the ledger. The replicas see the change after publish.
func (w *world) do(change func(*statetest.Network)) {
	w.ledger.Do(func(n *statetest.Network) {
		n.NowUnix++
		for _, m := range w.meters {
			m.Network = n
		}
		change(n)
	})
}

// publish brings the given replicas, or else all, up to date.
func (w *world) publish(replicas ...*replica) {
	if len(replicas) == 0 {
		replicas = w.replicas
	}
	for _, r := range replicas {
		r.ledger.Become(w, w.ledger)
	}
}

// capture takes a meter's next samples.
func (w *world) capture(meter string, count int) (captures []*statetest.Capture) {
	w.do(func(*statetest.Network) {
		for range count {
			captures = append(captures, w.meters[meter].Capture())
		}
	})
	return captures
}

// certify records captures in one block.
func (w *world) certify(captures ...*statetest.Capture) {
	w.do(func(n *statetest.Network) { n.AcceptCaptures(captures...) })
}

// recordCanary commits to a canary test of one capture, records the capture, and reveals the test.
func recordCanary(n *statetest.Network, id string, c *statetest.Capture) {
	expectation := wire.MustEncode(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{{MeterId: c.Sample.MeterID, Counter: c.Sample.Counter,
			RawDigest: c.Sample.RawDigest[:], Result: statetest.Result(0, 1, 2, 3)}}})
	subject := record.SubjectCanary(id)
	n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: id, NotifiedBody: "nb",
		Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
	n.AcceptCaptures(c)
	n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: id, NotifiedBody: "nb",
		Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH}},
		statetest.Body()))
}

// backUp returns a function that recovers the ledger from its present state.
func (w *world) backUp() (recoverLedger func()) {
	backup := w.ledger.Backup(w)
	meters := map[string]statetest.Meter{}
	for id, m := range w.meters {
		meters[id] = *m
	}
	return func() {
		var now int64
		w.do(func(n *statetest.Network) { now = n.NowUnix })
		w.ledger = backup
		for id, m := range meters {
			w.meters[id] = &m
		}
		w.do(func(n *statetest.Network) {
			n.NowUnix = now + 1
			n.Recover()
		})
	}
}

// replica adds receipts, bundles and faults to a replica of package ledgertest.
type replica struct {
	*ledgertest.Replica
	ledger *ledgertest.Ledger
	node   Node
	stop   func()

	hidden    atomic.Uint64                     // a counter that the lists omit
	denies    atomic.Bool                       // refuses to show measurements
	dropsLeaf atomic.Bool                       // omits a measurement from each block
	bundles   atomic.Pointer[ledgertest.Ledger] // if set, the source of its bundles
	polls     atomic.Int64

	noRegister       atomic.Bool // fails to prove the register
	withholdsReveals atomic.Bool // omits the reveals from lists of statements
	rawVectors       atomic.Bool // adds the raw vector to bundles
	bundleCalls      atomic.Int64
	extraCounters    atomic.Uint64 // added to the newest counter of every meter
	recorded         atomic.Uint64 // see approver
}

// approver is an approval service that claims to have recorded every statement at one index.
type approver struct {
	approvalv1.UnimplementedApprovalServiceServer
	index *atomic.Uint64
}

func (a approver) SubmitStatement(context.Context,
	*approvalv1.SubmitStatementRequest) (*approvalv1.SubmitStatementResponse, error) {
	return &approvalv1.SubmitStatementResponse{Index: a.index.Load()}, nil
}

// serve starts a replica whose TLS key is derived from a name.
func (w *world) serve(name string) *replica {
	r := &replica{ledger: w.ledger.Backup(w)}
	r.Replica = r.ledger.Serve(w, name, func(inner *ledgertest.Replica) {
		inner.OnBlock = r.onBlock
		inner.OnRegisterProof = func(*ledgerv1.GetRegisterProofRequest, *ledgerv1.GetRegisterProofResponse) error {
			if r.noRegister.Load() {
				return reason.New(reason.Overloaded, "too many proofs")
			}
			return nil
		}
		inner.OnCheckpoint = func(*ledgerv1.GetCheckpointResponse) error {
			r.polls.Add(1)
			return nil
		}
	})
	key, err := identity.NewNode(ledgertest.TLSKey(name))
	w.must(err)
	allow := rpcserver.Allow{}
	allow.AllowService(&ledgerv1.LedgerService_ServiceDesc, identity.RolePublic)
	allow.AllowService(&approvalv1.ApprovalService_ServiceDesc, identity.RolePublic)
	server, err := rpcserver.New(rpcserver.Config{Listen: "127.0.0.1:0"},
		rpcserver.Options{Node: key, Allow: allow, Logger: w.config.Logger})
	w.must(err)
	ledgerv1.RegisterLedgerServiceServer(server, r)
	approvalv1.RegisterApprovalServiceServer(server, approver{index: &r.recorded})
	spki := key.SPKI()
	r.node = Node{Address: server.Addr().String(), SPKI: hex.EncodeToString(spki[:])}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { server.Run(ctx) })
	r.stop = func() {
		cancel()
		running.Wait()
	}
	w.Cleanup(r.stop)
	return r
}

var errDenied = reason.New(reason.PermissionDenied, "only observers may read")

func (r *replica) onBlock(b *ledgerv1.StreamBlocksResponse) error {
	at := slices.IndexFunc(b.GetLeaves(), func(l *ledgerv1.Leaf) bool {
		_, err := receipt.ParseMeasurement(l.GetRecord())
		return err == nil
	})
	if at >= 0 && r.denies.Load() {
		return errDenied
	}
	if at >= 0 && r.dropsLeaf.Load() {
		b.Leaves = slices.Delete(b.Leaves, at, at+1)
	}
	return nil
}

func (r *replica) ListMeasurements(ctx context.Context,
	request *ledgerv1.ListMeasurementsRequest) (*ledgerv1.ListMeasurementsResponse, error) {
	if r.denies.Load() {
		return nil, errDenied
	}
	page, err := r.Replica.ListMeasurements(ctx, request)
	if err != nil {
		return nil, err
	}
	page.Measurements = slices.DeleteFunc(page.Measurements, func(listed *ledgerv1.ListedMeasurement) bool {
		m, _ := receipt.ParseMeasurement(listed.GetRecord())
		return m.Sample.Counter == r.hidden.Load()
	})
	return page, nil
}

func (r *replica) ListStatements(ctx context.Context,
	request *ledgerv1.ListStatementsRequest) (*ledgerv1.ListStatementsResponse, error) {
	page, err := r.Replica.ListStatements(ctx, request)
	if err != nil || !r.withholdsReveals.Load() {
		return page, err
	}
	page.Statements = slices.DeleteFunc(page.Statements, func(listed *ledgerv1.ListedStatement) bool {
		parsed, _ := record.Parse(listed.GetRecord().GetRecord())
		return parsed.GetStatement().GetPayloadType() == record.TypeCanaryReveal
	})
	return page, nil
}

func (r *replica) GetMeter(ctx context.Context,
	request *ledgerv1.GetMeterRequest) (*ledgerv1.GetMeterResponse, error) {
	response, err := r.Replica.GetMeter(ctx, request)
	if err != nil {
		return nil, err
	}
	response.NewestCounter += r.extraCounters.Load()
	return response, nil
}

// at calls f with a measurement's index, or returns NOT_FOUND.
func at(l *ledgertest.Ledger, key *ledgerv1.MeasurementKey, f func(*receipttest.Network, uint64)) (err error) {
	l.Do(func(n *statetest.Network) {
		index, ok, _ := state.IndexOf(n.Store, key.GetMeterId(), key.GetCounter())
		if !ok {
			err = reason.New(reason.NotFound, "no such measurement")
			return
		}
		f(&receipttest.Network{Network: n}, index)
	})
	return err
}

func (r *replica) GetReceipt(_ context.Context,
	request *ledgerv1.GetReceiptRequest) (*ledgerv1.GetReceiptResponse, error) {
	response := new(ledgerv1.GetReceiptResponse)
	key := request.GetMeasurement()
	if key.GetCounter() == r.hidden.Load() {
		key.Counter++
	}
	err := at(r.ledger, key, func(n *receipttest.Network, index uint64) { response.Receipt = n.Receipt(index) })
	return response, err
}

func (r *replica) ListMeasuredValues(_ context.Context,
	request *ledgerv1.ListMeasuredValuesRequest) (*ledgerv1.ListMeasuredValuesResponse, error) {
	page := new(ledgerv1.ListMeasuredValuesResponse)
	for counter := request.GetFromCounter(); counter <= request.GetUntilCounter(); counter++ {
		key := &ledgerv1.MeasurementKey{MeterId: request.GetMeterId(), Counter: counter}
		at(r.ledger, key, func(n *receipttest.Network, index uint64) {
			page.Measurements = append(page.Measurements, &ledgerv1.MeasuredValues{Counter: counter, Index: index,
				Receipt: n.Receipt(index), Considered: &ledgerv1.ConsideredValue{TableVersion: tableVersion(n, index)}})
		})
	}
	return page, nil
}

// tableVersion returns the version of the national table that covers a measurement, or 0.
func tableVersion(n *receipttest.Network, index uint64) uint32 {
	m, _ := receipt.ParseMeasurement(n.Store.Leaves[index])
	meter, _ := state.GetMeter(n.Store, m.Sample.MeterID)
	parameters, _ := state.ParametersAt(meter, m.Sample.CapturedAtUnixNano)
	table, _ := state.GetTable(n.Store, parameters.NationalTable)
	versions := table.GetVersions()
	return uint32(slices.Index(versions, state.VersionAt(versions, m.Sample.CapturedAtUnixNano)) + 1)
}

func (r *replica) GetBundle(_ context.Context,
	request *ledgerv1.GetBundleRequest) (*ledgerv1.GetBundleResponse, error) {
	r.bundleCalls.Add(1)
	source := r.bundles.Load()
	if source == nil {
		source = r.ledger
	}
	response := new(ledgerv1.GetBundleResponse)
	return response, at(source, request.GetMeasurement(), func(n *receipttest.Network, index uint64) {
		bundle := n.BundleWithStanding(index)
		m, _ := receipt.ParseMeasurement(n.Store.Leaves[index])
		first := slices.IndexFunc(n.Store.Blocks, func(b state.BlockRef) bool { return b.Config == m.Config })
		bundle.Config = n.Prove(n.Store.Blocks[first].FirstIndex)
		if r.rawVectors.Load() && !request.GetWithoutRawVector() {
			bundle.RawVector = make([]byte, 2*statetest.Channels*statetest.SamplesPerChannel)
			bundle.RawVector[0] = byte(request.GetMeasurement().GetCounter())
		}
		response.RegisterProof = n.RegisterProof(bundle)
		if len(response.RegisterProof) > 0 {
			bundle.Standing.Others = nil // the proof does not need them, so these replicas withhold every reveal
		}
		response.Bundle, _ = receipt.BuildBundle(bundle)
	})
}

// following is a call of Follow or FollowAll that runs only while the test waits for it.
type following struct {
	*testing.T
	pull func() (*Measurement, error, bool)
}

// followFunc starts to follow meter "a" or all meters.
type followFunc func(*world, *Client, Cursor) following

// bothWays runs a test with Follow and with FollowAll.
func bothWays(t *testing.T, test func(*world, followFunc)) {
	t.Parallel()
	for name, follow := range map[string]followFunc{"one": followOne, "all": followAll} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newWorld(t, statetest.Options{}), follow)
		})
	}
}

func followOne(w *world, c *Client, after Cursor) following {
	return w.pull(c.Follow(w.patience(), "a", after))
}

func followAll(w *world, c *Client, after Cursor) following {
	return w.pull(c.FollowAll(w.patience(), after))
}

func (w *world) patience() context.Context {
	ctx, cancel := context.WithTimeout(w.Context(), testwait.Patience)
	w.Cleanup(cancel)
	return ctx
}

func (w *world) pull(all iter.Seq2[*Measurement, error]) following {
	next, stop := iter.Pull2(all)
	w.Cleanup(stop)
	return following{w.T, next}
}

// want checks the counters of the next measurements, and returns the last one.
func (f following) want(counters ...uint64) (m *Measurement) {
	f.Helper()
	for _, counter := range counters {
		var err error
		if m, err, _ = f.pull(); err != nil || m.Counter != counter {
			f.Fatalf("got %+v, %v; want counter %d", m, err, counter)
		}
	}
	return m
}

// fails checks that the sequence ends with an error of the given reason.
func (f following) fails(want reason.Reason) error {
	f.Helper()
	m, err, _ := f.pull()
	if m != nil {
		f.Fatalf("got counter %d, want an error", m.Counter)
	}
	checkError(f.T, err, want)
	if _, _, more := f.pull(); more {
		f.Error("the sequence continues after its error")
	}
	return err
}
