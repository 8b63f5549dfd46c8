package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/engine"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

const (
	fillMeters = 64
	fillBlock  = 512 // measurements at the most
	fillBlocks = 256 // at the least
	fillCommit = 16  // blocks; the last of them is cosigned and has its certificate
)

// fill gives the only replica of a network a ledger of so many measurements, as it
// would have it if it had made them: each block by the one transition, its bytes on
// disk, cosigned, certified. The ordering log begins behind them.
func (c *cluster) fill(id string, measurements int) {
	c.t.Helper()
	n, node := c.mirror, c.nodes[id]
	store, err := storage.Open(node.config.StoreDir(), storage.Options{Holder: id})
	c.must(err)
	config, err := state.GetConfig(store)
	c.must(err)
	signer, err := certify.OpenSigner(&node.config, config.Origin(), node.clock, store.Lock())
	c.must(err)
	signer.SignFrom(0)
	tree, err := store.Range()
	c.must(err)
	var batch storage.Batch
	commit := func() {
		last := &batch.Blocks[len(batch.Blocks)-1]
		signed, err := signer.Sign(last.Ref, func(size uint64) (digest.Digest, error) {
			at := slices.IndexFunc(n.Store.Blocks, func(r state.BlockRef) bool { return r.Size == size })
			return n.Store.Blocks[at].Root, nil
		})
		c.must(err)
		last.Lock, last.Cosignature = signer.Lock(), fsm.Lines(signed)
		batch.AppliedIndex = last.Ref.Height + 1
		c.must(store.Commit(batch))
		c.must(store.PutCertificates([]storage.Certificate{{Height: last.Ref.Height, Note: n.Certificate(last.Ref.Height)}}))
		batch = storage.Batch{}
	}
	block := func(records, raw [][]byte) {
		b := n.Begin()
		outcomes, err := b.Submit(statetest.Parse(records, raw))
		c.must(err)
		for _, o := range outcomes {
			if !o.Accepted {
				c.t.Fatalf("refused: %s: %s", o.Reason, o.Detail)
			}
		}
		sealed, err := b.Seal()
		c.must(err)
		made := storage.Block{Ref: n.Store.Apply(sealed), Leaves: sealed.Records, LeafHashes: sealed.LeafHashes,
			Writes: sealed.Writes}
		for i, leaf := range sealed.Records {
			if r, err := record.Parse(leaf); err == nil && r.GetMeasurement() != nil {
				made.RawVectors = append(made.RawVectors, storage.RawVector{Leaf: i, Bytes: raw[len(made.RawVectors)]})
			}
		}
		made.Nodes = storage.Extend(tree, made.LeafHashes)
		if batch.Blocks = append(batch.Blocks, made); len(batch.Blocks) == fillCommit {
			commit()
		}
	}
	block([][]byte{n.SignApproval(n.Terms(), statetest.Body(), statetest.Maker())}, nil)
	value, err := state.GetAlgorithm(n.Store, n.Algorithm)
	c.must(err)
	n.Approval = digest.Digest(value.GetApproval())
	var meters []*statetest.Meter
	for i := range fillMeters {
		id := fmt.Sprintf("meter-%02d", i)
		m := n.MeterRegistration(id, statetest.Key("meter/"+id))
		block([][]byte{n.Sign(m, statetest.Body())}, nil)
		value, err := state.GetMeter(n.Store, id)
		c.must(err)
		meters = append(meters, &statetest.Meter{Network: n, ID: id, Key: statetest.Key("meter/" + id), Counter: 1,
			Registration: digest.Digest(value.GetRegistration())})
	}
	each := max(1, min(fillBlock, measurements/fillBlocks))
	for made := 0; made < measurements; made += each {
		var captures []*statetest.Capture
		for len(captures) < each {
			captures = append(captures, meters[len(captures)%len(meters)].Capture())
		}
		batch := n.Batch(captures...)
		block(batch.Records(), batch.Raw)
		clear(n.Store.Leaves) // what is on disk need not be in memory too
	}
	if len(batch.Blocks) > 0 {
		commit()
	}
	head, _ := store.Head()
	applied := store.AppliedIndex()
	c.must(store.Close())
	c.must(os.RemoveAll(node.config.RaftDir()))
	c.must(engine.Continue(node.config.RaftDir(), applied, config, fsm.Pointer(head, applied), node.log))
}

// told is a log that a test reads.
type told struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *told) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *told) lines(message string) (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range strings.Split(l.text.String(), "\n") {
		if strings.Contains(line, message) {
			lines = append(lines, line)
		}
	}
	return lines
}

// A replica joins a ledger that is large: it is stopped on the way, goes on from
// what it has, and says how far it is. LACRE_JOIN says how many measurements
// ("make join" takes a million). A second replica then joins from a snapshot.
func TestJoiningALargeLedger(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	measurements := 8192
	if text := os.Getenv("LACRE_JOIN"); text != "" {
		var err error
		if measurements, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
	}
	joining := statetest.NewReplica("replica-01", "org-00")
	quick := statetest.NewReplica("replica-02", "org-00")
	c := newCluster(t, statetest.Options{Organisations: 1, RecordVersion: state.RegisterSince}, joining, quick)
	first := c.mirror.Replicas[0].ID
	began := time.Now()
	c.fill(first, measurements)
	goal := c.mirror.Store.Head()
	t.Logf("%d measurements in %d blocks, %d records, made in %s", measurements, goal.Height+1, goal.Size,
		time.Since(began).Round(time.Second))

	c.start(first)
	via := c.leader(first)
	c.accept(via, [][]byte{c.registration(joining.Node)}, nil)
	n := c.nodes[joining.ID]
	log := new(told)
	n.log = slog.New(slog.NewTextHandler(log, nil))
	began = time.Now()
	c.start(joining.ID)
	var stops []uint64
	told := false // how far it wants to come
	for ticker := time.NewTicker(5 * time.Millisecond); ; {
		at := n.service.ledger.machine.Head().Block.Height
		if at >= goal.Height {
			ticker.Stop()
			break
		}
		told = told || n.service.ledger.machine.Goal() >= goal.Height
		if at > goal.Height*uint64(len(stops)+1)/5 { // on the way, as often as it is seen there
			c.halt(joining.ID)
			stops = append(stops, n.service.ledger.machine.Head().Block.Height)
			c.start(joining.ID)
			if again := n.service.ledger.machine.Head().Block.Height; again < stops[len(stops)-1] {
				t.Errorf("it held block %d, and begins again at %d", stops[len(stops)-1], again)
			}
		}
		select {
		case <-ticker.C:
		case err := <-n.ended:
			t.Fatalf("it ended at block %d: %v", at, err)
		}
	}
	took := time.Since(began)
	t.Logf("joined in %s, %.0f records a second, stopped at blocks %d", took.Round(time.Millisecond),
		float64(goal.Size)/took.Seconds(), stops)
	if len(stops) == 0 || !told {
		t.Errorf("stopped at blocks %d on the way; it said how far it wants to come: %v", stops, told)
	}
	for _, line := range log.lines("fetched blocks") {
		if !strings.Contains(line, "records_per_second=") || !strings.Contains(line, "remaining=") {
			t.Errorf("no progress in %q", line)
		}
	}
	for i, line := range log.lines("fetching blocks from other replicas") {
		if strings.Contains(line, " from=1 ") != (i == 0) {
			t.Errorf("it began to fetch again with %q", line)
		}
	}
	c.same(first, joining.ID)
	c.until("the joined replica has a certificate of the filled ledger", func() bool { // it follows its block
		newest, err := tlog.ParseCertificate(mustCertificate(t, n.service.ledger.store))
		c.must(err)
		return newest.Checkpoint.Size >= goal.Size
	})
	c.halt(joining.ID)
	c.must(os.RemoveAll(n.config.DataDir))
	c.joinFromSnapshot(first, quick, goal.Height, took)
}

// joinFromSnapshot joins a replica to the only other one from a snapshot, and reports how long it takes until the
// replica signs and until it has the history. The replica is restarted in the middle of the history.
func (c *cluster) joinFromSnapshot(first string, added statetest.Replica, blocks uint64, replay time.Duration) {
	c.t.Helper()
	n, log := c.enlist(added, first), new(told)
	n.log = slog.New(slog.NewTextHandler(log, nil))
	began := time.Now()
	c.start(added.ID)
	c.awaitsReopening(added.ID)
	n.through(testPeers{stallAt: blocks * 3 / 4})
	c.start(added.ID)
	next := c.nextConfig() // its certificate needs the new replica's cosignature
	next.Replicas, next.Quorum = append(next.Replicas, added.Message()), 2
	c.accept(first, [][]byte{c.mirror.Sign(next, statetest.Root("org-00"), added.Cosigner, added.Log)}, nil)
	signs := time.Since(began)
	if store := n.service.ledger.store; store.Lock().Height <= store.Base().Height || store.Base().Height < blocks {
		c.t.Fatalf("it began with block %d of %d, and has signed block %d", store.Base().Height, blocks, store.Lock().Height)
	}

	for reached := uint64(0); reached < blocks/4; reached = n.service.joiner.fetched() {
		c.until("the history grows", func() bool { return n.service.joiner.fetched() > reached })
	}
	c.halt(added.ID)
	n.through(testPeers{})
	c.start(added.ID)
	if err := <-n.ended; !errors.Is(err, errReopen) { // it may take longer than the tests' patience
		c.t.Fatalf("it ends with %v", err)
	}
	c.start(added.ID)
	c.t.Logf("from a snapshot: signs after %s (%.1f %% of the full replay), has the whole history after %s",
		signs.Round(time.Millisecond), 100*signs.Seconds()/replay.Seconds(), time.Since(began).Round(time.Millisecond))
	c.t.Log(log.lines("fetching a snapshot"))
	if lines := log.lines(" from=1 "); len(lines) != 1 || n.service.ledger.partial() {
		c.t.Errorf("it began the history %d times; partial: %v", len(lines), n.service.ledger.partial())
	}
	c.same(first, added.ID)
}

func mustCertificate(t *testing.T, s *storage.Store) []byte {
	t.Helper()
	c, _, err := s.NewestCertificate()
	if err != nil {
		t.Fatal(err)
	}
	return c.Note
}
