package ledger

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/joining"
	"github.com/lacre-metrology/lacre/services/ledger/internal/snapshot"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// testPeers lets a test interfere with the calls of a joining replica.
type testPeers struct {
	snapshot.Peers
	// open replaces the call for a snapshot, if set.
	open func(ctx context.Context, id string, honest func() (snapshot.ClientStream, error)) (snapshot.ClientStream, error)
	// stallAt is the first block of the history that does not arrive; 0 lets all arrive.
	stallAt uint64
	// more lists further peers, for which open must answer.
	more []string
}

func (p testPeers) IDs() []string { return append(p.Peers.IDs(), p.more...) }

func (p testPeers) Snapshot(ctx context.Context, id string) (snapshot.ClientStream, error) {
	honest := func() (snapshot.ClientStream, error) { return p.Peers.Snapshot(ctx, id) }
	if p.open == nil {
		return honest()
	}
	return p.open(ctx, id, honest)
}

func (p testPeers) Fetch(ctx context.Context, from func() uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) error {
	return p.Peers.Fetch(ctx, from, to, func(b *replicav1.FetchBlocksResponse) error {
		if b.GetHeight() == p.stallAt {
			<-ctx.Done()
			return ctx.Err()
		}
		return take(b)
	})
}

// through makes a replica use the given peers from its next start.
func (n *node) through(p testPeers) {
	n.prepare = func(s *Service) {
		p.Peers = s.joiner.peers
		s.joiner.peers = p
	}
}

// ends waits until a replica stops by itself, and returns why.
func (c *cluster) ends(id string) error {
	c.t.Helper()
	n := c.nodes[id]
	select {
	case err := <-n.ended:
		n.stop()
		n.stop = nil
		return err
	case <-c.context().Done():
		c.t.Fatalf("%s does not end", id)
		return nil
	}
}

// awaitsReopening waits until a replica stops in order to exchange its store.
func (c *cluster) awaitsReopening(id string) {
	c.t.Helper()
	if err := c.ends(id); !errors.Is(err, errReopen) {
		c.t.Fatalf("%s ends with %v, want %v", id, err, errReopen)
	}
}

// enlist registers a new replica, which is to join from a snapshot, and waits until all the others know it.
func (c *cluster) enlist(r statetest.Replica, running ...string) *node {
	c.t.Helper()
	c.accept(c.leader(running...), [][]byte{c.registration(r.Node)}, nil)
	c.same(running...)
	n := c.nodes[r.ID]
	c.must(joining.Dir{Config: &n.config}.Request())
	return n
}

// crashAtEachStep interrupts the pending exchange of a stopped replica's store after each of its steps, in copies of
// the directory. Opening the copy again must give the expected store, with what the old store recorded for rules C1,
// C2, C7, R2 and R4.
func (c *cluster) crashAtEachStep(id string, partial bool, leastSteps int) {
	c.t.Helper()
	n := c.nodes[id]
	old, err := storage.Open(n.config.StoreDir(), storage.Options{})
	c.must(err)
	const promise = 1 << 40
	lock, cosignature, applied := old.Lock(), old.Cosignature(), old.AppliedIndex()
	entry, hasEntry, err := old.EntryDigest(applied)
	c.must(errors.Join(err, old.Close()))
	crash := errors.New("crash")
	for steps := 0; ; steps++ {
		config := n.config
		config.DataDir = filepath.Join(c.t.TempDir(), "data")
		c.must(os.CopyFS(config.DataDir, os.DirFS(n.config.DataDir)))
		old, err := storage.Open(config.StoreDir(), storage.Options{})
		c.must(err)
		c.must(errors.Join(old.KeepQuiet(promise), old.Close()))
		left := steps
		j := &joiner{log: logger(), dir: joining.Dir{Config: &config, Step: func() error {
			if left--; left < 0 {
				return crash
			}
			return nil
		}}}
		first := j.openStores(n.clock, nil)
		c.must(j.close())
		j = &joiner{log: logger(), dir: joining.Dir{Config: &config}}
		c.must(j.openStores(n.clock, nil))
		s := j.ledger.store
		kept, ok, err := s.EntryDigest(applied)
		if j.ledger.partial() != partial || s.Lock() != lock || !bytes.Equal(s.Cosignature(), cosignature) ||
			s.Quiet() != promise || s.AppliedIndex() != applied || kept != entry || ok != hasEntry || err != nil {
			c.t.Errorf("after a crash at step %d: partial %v, lock %v, promise %d, applied %d, entry %s (%v); "+
				"want %v, %v, %d, %d, %s", steps, j.ledger.partial(), s.Lock(), s.Quiet(), s.AppliedIndex(), kept, err,
				partial, lock, promise, applied, entry)
		}
		c.must(j.close())
		if first == nil && steps >= leastSteps {
			return
		}
		if !errors.Is(first, crash) {
			c.t.Fatalf("step %d of at least %d ends with %v", steps, leastSteps, first)
		}
	}
}

// A replica takes a snapshot of a ledger that keeps growing. It is needed for the quorum before it has the history,
// says what it lacks, resumes the fetch after a restart, and ends as a full copy.
func TestC2_ReplicaSignsFromASnapshotAndThenFetchesTheHistory(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testC2_ReplicaSignsFromASnapshotAndThenFetchesTheHistory)
}

func testC2_ReplicaSignsFromASnapshotAndThenFetchesTheHistory(t *testing.T) {
	added := statetest.NewReplica("replica-04", "org-03")
	c := newCluster(t, statetest.Options{RecordVersion: state.RegisterSince}, added)
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-1")
	c.measure(via, m, 40)
	c.change(via, func(next *recordv1.NetworkConfig) { next.Limits.MaxUncertifiedBlocks = 7 })
	late := m.Capture() // counter 41 leaves a gap in the second page
	c.measure(via, m, 60)
	n := c.enlist(added, four...)

	// One peer offers a height, the ledger grows, and a second peer offers a later one. The third is too old.
	offered, grown := make(chan struct{}), make(chan struct{})
	var once sync.Once
	n.through(testPeers{open: func(_ context.Context, id string,
		honest func() (snapshot.ClientStream, error)) (snapshot.ClientStream, error) {
		switch id {
		case four[0]:
			stream, err := honest()
			return &lying{ClientStream: stream, offer: func(*replicav1.SnapshotResponse) {
				once.Do(func() { close(offered) })
			}}, err
		case four[1]:
			<-grown
			return honest()
		}
		return nil, reason.New(reason.UnsupportedVersion, "no snapshots")
	}})
	c.start(added.ID)
	c.until("a peer offers a snapshot", func() bool {
		select {
		case <-offered:
			return true
		default:
			return false
		}
	})
	c.register(via, "meter-2")
	c.measure(via, m, 2)
	c.same(four...)
	base := c.mirror.Store.Head().Height
	close(grown)
	c.awaitsReopening(added.ID)
	c.crashAtEachStep(added.ID, true, 5)

	n.through(testPeers{stallAt: 2})
	c.start(added.ID)
	c.replace(four[0], four[3], added)
	c.gone(four[3])
	now := []string{four[0], four[1], four[2], added.ID}
	c.members("the members follow the configuration", now, voters(now...)...)
	c.same(now...)
	c.halt(four[2])
	now = slices.Delete(now, 2, 3) // each of them must sign
	via = c.leader(now...)
	filling := c.mirror.Batch(late)
	c.accept(via, filling.Records(), filling.Raw)
	c.register(via, "meter-3")
	c.measure(added.ID, m, 1)
	c.same(now...)
	c.recentReceipts(added.ID, m.ID, 41, 104)
	c.lacksHistory(added.ID, m.ID, base)

	c.halt(added.ID)
	if _, err := datadir.OpenArchive(n.config.DataDir); !errors.Is(err, storage.ErrNoHistory) {
		t.Errorf("opening its directory for an audit: %v, want %v", err, storage.ErrNoHistory)
	}
	lock := n.service.ledger.store.Lock()
	if head := c.mirror.Store.Head().Height; lock.Height < head {
		t.Fatalf("it has signed block %d, want %d", lock.Height, head)
	}
	n.through(testPeers{})
	c.start(added.ID)
	c.awaitsReopening(added.ID)
	c.crashAtEachStep(added.ID, false, 3)
	c.start(added.ID)
	if got := n.service.ledger.store.Lock(); got.Height < lock.Height || n.service.ledger.partial() {
		t.Errorf("its lock was %v and is %v; partial: %v", lock, got, n.service.ledger.partial())
	}
	if lines, err := n.service.ledger.store.CosignatureAt(lock.Height - 1); lines == nil {
		t.Errorf("its cosignature of block %d is lost (%v)", lock.Height-1, err)
	}
	c.measure(c.leader(now...), m, 1)
	c.same(now...)
	c.everyReceipt(added.ID, m.ID, []uint64{1, 40, 41, 104, 105}, 3)
	c.halt(added.ID)
	archive, err := datadir.OpenArchive(n.config.DataDir)
	c.must(err)
	if report, err := archive.Verify(c.context(), nil); err != nil || len(report.Problems) > 0 {
		t.Errorf("its directory: %v, %v", report, err)
	}
	c.must(archive.Close())
	for _, path := range (joining.Dir{Config: &n.config}).Paths() {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s is left behind", path)
		}
	}
}

// A founder that lost its disk gets no right to sign from a snapshot. Once its promise has ended, it signs a tree that
// extends the genesis block, which it has cosigned again, although it does not have the blocks in between.
func TestC7_ReplicaThatLostItsDiskKeepsQuietAfterASnapshot(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testC7_ReplicaThatLostItsDiskKeepsQuietAfterASnapshot)
}

func testC7_ReplicaThatLostItsDiskKeepsQuietAfterASnapshot(t *testing.T) {
	c := newCluster(t, statetest.Options{RecordVersion: state.RegisterSince})
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	c.change(via, func(next *recordv1.NetworkConfig) { next.Limits.MaxUncertifiedBlocks = 4 })
	m := c.register(via, "meter-1")
	lost, others := four[3], four[:3]
	n, signed := c.nodes[lost], c.mirror.Store.Head().Height
	c.until("the others have its cosignature", func() bool {
		return !slices.ContainsFunc(others, func(id string) bool {
			return c.nodes[id].service.ledger.collector.Seen(n.service.ledger.signer.Name()) < signed
		})
	})
	c.halt(lost)
	c.must(os.RemoveAll(n.config.DataDir))
	c.must(datadir.JoinFromSnapshot(n.config, c.mirror.ID, n.log))
	c.start(lost)
	c.awaitsReopening(lost)
	n.through(testPeers{stallAt: 1})
	c.start(lost)
	store := n.service.ledger.store
	promised := c.promised(lost)
	if promised <= signed+4 {
		t.Errorf("it signs from block %d, and may have signed up to block %d", promised, signed+4)
	}
	c.until("it signs again", func() bool { return store.Lock().Height > 0 })
	if lock := store.Lock().Height; lock < promised {
		t.Fatalf("it has signed block %d, and promised not to sign below block %d", lock, promised)
	}
	c.measure(c.leader(others...), m, 1)
	c.same(four...)
	if !n.service.ledger.partial() {
		t.Error("it has the history")
	}
}

func receiptOf(meter string, counter uint64) *ledgerv1.GetReceiptRequest {
	return &ledgerv1.GetReceiptRequest{Measurement: &ledgerv1.MeasurementKey{MeterId: meter, Counter: counter}}
}

// recentReceipts verifies receipts from a replica with the trust bundle that it serves.
func (c *cluster) recentReceipts(id, meter string, counters ...uint64) {
	c.t.Helper()
	client := c.public(id)
	answer, err := client.GetTrust(c.context(), &ledgerv1.GetTrustRequest{})
	c.must(err)
	bundle, err := trust.Parse(answer.GetTrust())
	c.must(err)
	for _, counter := range counters {
		got, err := client.GetReceipt(c.context(), receiptOf(meter, counter))
		c.must(err)
		if _, report := receipt.Verify(got.GetReceipt(), bundle); report.Verdict != receipt.Verified {
			c.t.Errorf("receipt of counter %d: %+v", counter, report)
		}
	}
}

// lacksHistory checks what a replica answers while it has only the blocks from its snapshot on.
func (c *cluster) lacksHistory(id, meter string, base uint64) {
	c.t.Helper()
	client, service := c.public(id), c.nodes[id].service
	status, err := client.GetStatus(c.context(), &ledgerv1.GetStatusRequest{})
	if err != nil || status.GetHistoryFrom() != base {
		c.t.Errorf("its status is %v (%v), want the history from block %d", status, err, base)
	}
	if serving, listed := service.servers.grpc.Ready()[rpcserver.History]; serving || !listed {
		c.t.Error("its health checks do not report that it lacks the history")
	}
	c.until("it says why it is not ready", func() bool {
		return strings.Contains(strings.Join(service.readiness.why.get(), ";"), "joined from a snapshot")
	})
	// Counter 1 is in a page that the snapshot omits, and counter 40 in a page that it contains.
	for counter, want := range map[uint64]reason.Reason{1: reason.NotReady, 40: reason.NotReady, 999: reason.NotFound} {
		if _, err := client.GetReceipt(c.context(), receiptOf(meter, counter)); reason.Of(err) != want {
			c.t.Errorf("the receipt of counter %d: %v, want %s", counter, err, want)
		}
	}
	for height, want := range map[uint64]reason.Reason{base - 1: reason.NotReady, base: ""} {
		_, err := client.GetRegisterProof(c.context(), &ledgerv1.GetRegisterProofRequest{Height: &height,
			Ranges: []*ledgerv1.KeyRange{{From: []byte(state.PrefixMeter), Until: []byte(state.PrefixNode)}}})
		if reason.Of(err) != want || want == "" && err != nil {
			c.t.Errorf("the register of block %d: %v, want %q", height, err, want)
		}
	}
	err = backup.Write(c.context(), service.ledger.store, id, service.ledger.dataDir, storage.Held{}, io.Discard)
	if !errors.Is(err, storage.ErrNoHistory) {
		c.t.Errorf("a backup: %v, want %v", err, storage.ErrNoHistory)
	}
	stream, err := c.nodes[four[0]].service.addresses.peers.Snapshot(c.context(), id)
	if err == nil {
		_, err = stream.Recv()
	}
	if reason.Of(err) != reason.NotReady {
		c.t.Errorf("asking it for a snapshot: %v, want %s", err, reason.NotReady)
	}
}

// lying is the stream of a peer that changes its answers. Each callback may be nil.
type lying struct {
	snapshot.ClientStream
	offer    func(*replicav1.SnapshotResponse)
	manifest func(*replicav1.SnapshotManifest)
	data     func([]byte)
	vouches  bool // the manifest has the digest of the changed data

	sent int
	held []byte
}

func (l *lying) Send(r *replicav1.SnapshotRequest) error {
	if l.sent++; l.sent == 3 {
		return nil // Recv has asked already
	}
	return l.ClientStream.Send(r)
}

func (l *lying) Recv() (*replicav1.SnapshotResponse, error) {
	if l.sent == 3 {
		return &replicav1.SnapshotResponse{Data: l.held}, nil
	}
	r, err := l.ClientStream.Recv()
	switch m := r.GetManifest(); {
	case err != nil:
	case m != nil:
		err = l.hold(m)
	case l.offer != nil:
		l.offer(r)
	}
	return r, err
}

func (l *lying) hold(m *replicav1.SnapshotManifest) error {
	if err := l.ClientStream.Send(&replicav1.SnapshotRequest{}); err != nil {
		return err
	}
	for uint64(len(l.held)) < m.GetSize() {
		r, err := l.ClientStream.Recv()
		if err != nil {
			return err
		}
		l.held = append(l.held, r.GetData()...)
	}
	if l.data != nil {
		l.data(l.held)
	}
	if sum := sha256.Sum256(l.held); l.vouches {
		m.Digest = sum[:]
	}
	if l.manifest != nil {
		l.manifest(m)
	}
	return nil
}

// flip returns a lie that changes a bit in the value of a key, 20 bytes after the key.
func flip(key string) func([]byte) {
	return func(data []byte) {
		field := append([]byte{byte(len(key))}, key...)
		data[bytes.Index(data, field)+len(field)+20] ^= 1
	}
}

// liars returns peers of which the named ones tell a lie. If there are more than F of them, the others are down.
func liars(lie lying, ids ...string) testPeers {
	return testPeers{open: func(_ context.Context, id string,
		honest func() (snapshot.ClientStream, error)) (snapshot.ClientStream, error) {
		if len(ids) > 1 && !slices.Contains(ids, id) {
			return nil, errors.New("it is down")
		}
		stream, err := honest()
		if err != nil || !slices.Contains(ids, id) {
			return stream, err
		}
		told := lie
		told.ClientStream = stream
		return &told, nil
	}}
}

func TestSnapshotsOfLyingPeers(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testSnapshotsOfLyingPeers)
}

func testSnapshotsOfLyingPeers(t *testing.T) {
	added := statetest.NewReplica("replica-04", "org-03")
	c := newCluster(t, statetest.Options{RecordVersion: state.RegisterSince}, added)
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-1")
	c.measure(via, m, 3)
	n := c.enlist(added, four...)
	s, err := open(n.config, n.clock, n.log)
	c.must(err)
	take := func(p testPeers, attempt int) (storage.Base, error) {
		p.Peers = s.joiner.peers
		taker, dir := snapshot.Taker{Peers: p, Genesis: s.ledger.store, Log: n.log}, filepath.Join(t.TempDir(), "store")
		if err := taker.Take(c.context(), dir, attempt); err != nil {
			return storage.Base{}, err
		}
		store, err := storage.OpenReadOnly(dir, storage.Options{})
		c.must(err)
		return store.Base(), store.Close()
	}
	want, err := take(testPeers{}, 0)
	c.must(err)

	falseChain := lying{data: flip(state.ChainKey(m.ID)), vouches: true}
	falseFrontier := lying{manifest: func(m *replicav1.SnapshotManifest) { m.Frontier[8] ^= 1 }}
	falseHistory := lying{offer: func(r *replicav1.SnapshotResponse) { r.Configurations[100] ^= 1 }}
	for name, lie := range map[string]lying{
		"state":          falseChain,
		"bytes":          {data: flip(state.ChainKey(m.ID))},
		"index":          {manifest: func(m *replicav1.SnapshotManifest) { m.Index++ }},
		"frontier":       falseFrontier,
		"configurations": falseHistory,
		"height":         {offer: func(r *replicav1.SnapshotResponse) { r.OfferedHeight += 1000 }},
	} {
		// An odd attempt disregards the highest offer, and a late one waits for slow peers.
		got, err := take(liars(lie, four[0]), 101)
		if err != nil || !bytes.Equal(got.Digest, want.Digest) || got.Index != want.Index {
			t.Errorf("one peer lies about the %s: got %x at entry %d (%v), want %x at %d", name, got.Digest, got.Index, err,
				want.Digest, want.Index)
		}
	}
	if _, err := take(liars(falseChain, four[0], "absent"), 0); err == nil {
		t.Error("a snapshot that one organisation vouches for was taken")
	}

	// More than F liars cannot falsify what a certificate covers.
	for refusal, lie := range map[string]lying{
		"contradicts the certified header":        {data: flip(state.MeterKey(m.ID)), vouches: true},
		"the certificate has size":                falseFrontier,
		"no other replica answers":                falseHistory,
		"does not extend this replica's genesis ": {manifest: func(m *replicav1.SnapshotManifest) { m.Consistency[0][0]++ }},
	} {
		if _, err := take(liars(lie, four[:2]...), 0); err == nil || !strings.Contains(err.Error(), refusal) {
			t.Errorf("got %v, want an error with %q", err, refusal)
		}
	}
	c.must(s.Close())

	// They can falsify the rest of the state, until the history exposes them. A restart changes nothing.
	n.through(liars(falseChain, four[:2]...))
	c.start(added.ID)
	c.awaitsReopening(added.ID)
	c.start(added.ID)
	if err := c.ends(added.ID); reason.Of(err) != reason.DataLoss || !strings.Contains(err.Error(), "a false state") {
		t.Errorf("it ends with %v, want %s", err, reason.DataLoss)
	}
	c.refusesToStart(added.ID, "a false state", n.stopFile())
	// If a crash kept the stop from the disk, the next start refutes the snapshot before it can sign.
	c.must(os.Remove(n.stopFile()))
	c.refusesToStart(added.ID, "a false state")
	c.refusesToStart(added.ID, "a false state", n.stopFile())
}

func TestJoiningFallsBackToAFullReplay(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	refusing := func(err error) testPeers {
		return testPeers{open: func(context.Context, string,
			func() (snapshot.ClientStream, error)) (snapshot.ClientStream, error) {
			return nil, err
		}}
	}
	// To the new replica, this is a founder that hides the network's growth to four replicas while the others are down.
	outdated := liars(lying{}, four[0], "absent")
	outdated.more = four[1:]
	for name, test := range map[string]struct {
		version uint32
		peers   testPeers
	}{
		"record version 4": {version: 4},
		"one peer of four": {version: state.RegisterSince, peers: outdated},
		"busy peers":       {version: state.RegisterSince, peers: refusing(reason.New(reason.NotReady, "busy"))},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) { testFullReplay(t, test.version, test.peers) })
		})
	}
}

func testFullReplay(t *testing.T, version uint32, peers testPeers) {
	added := statetest.NewReplica("replica-01", "org-00")
	c := newCluster(t, statetest.Options{Organisations: 1, RecordVersion: version}, added)
	c.start(four[0])
	n, log := c.enlist(added, four[0]), new(told)
	n.log = slog.New(slog.NewTextHandler(log, nil))
	n.prepare = func(s *Service) {
		peers.Peers = s.joiner.peers
		s.joiner.peers, s.joiner.pause = peers, time.Microsecond
	}
	c.start(added.ID)
	c.same(added.ID)
	if n.service.ledger.partial() || n.service.joiner.dir.Requested() || len(log.lines("replaying the whole")) != 1 {
		t.Errorf("it did not give up the snapshot: %q", log.lines(""))
	}
}
