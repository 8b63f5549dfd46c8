package ledger

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/joining"
	"github.com/lacre-metrology/lacre/services/ledger/internal/owner"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// coldCluster runs three of four replicas until each has moved at least three tiles of records to a directory. It
// returns the receipt that replica 0 gave for an early measurement before that measurement moved.
func coldCluster(t *testing.T) (c *cluster, m *statetest.Meter, request *ledgerv1.GetReceiptRequest, receipt []byte) {
	t.Helper()
	c = newCluster(t, statetest.Options{RecordVersion: state.RegisterSince})
	dir, three := t.TempDir(), four[:3]
	for _, id := range four {
		n := c.nodes[id]
		n.config.SegmentBytes, n.config.BlockInterval = segmentBytes, -1
		n.config.Cold = replica.ColdConfig{Store: filepath.Join(dir, id), After: time.Nanosecond, Records: true}
	}
	c.start(three...)
	via := c.leader(three...)
	c.approve(via)
	m = c.register(via, "meter-1")
	for range 6 {
		c.measure(via, m, 50)
	}
	c.same(three...)
	request = &ledgerv1.GetReceiptRequest{Measurement: &ledgerv1.MeasurementKey{MeterId: m.ID, Counter: 290}}
	response, err := c.public(four[0]).GetReceipt(c.context(), request)
	c.must(err)
	c.until("each has moved records", func() bool {
		c.measure(via, m, 25)
		return min(c.store(four[0]).ColdRecords(), c.store(four[1]).ColdRecords(), c.store(four[2]).ColdRecords()) >= 3*256
	})
	c.same(three...)
	return c, m, request, response.GetReceipt()
}

func (c *cluster) store(id string) *storage.Store { return c.nodes[id].service.ledger.store }

// Moved records serve receipts and a late replica. Lost objects are repaired from the other replicas, and a backup
// with its own copy of the objects restores a replica that lost both its disk and its cold storage.
func TestRecordsInColdStorageAreServedRepairedAndRestored(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testRecordsInColdStorageAreServedRepairedAndRestored)
}

func testRecordsInColdStorageAreServedRepairedAndRestored(t *testing.T) {
	c, m, request, want := coldCluster(t)
	id := four[0]
	n := c.nodes[id]
	receipt := func() ([]byte, error) {
		response, err := c.public(id).GetReceipt(c.context(), request)
		return response.GetReceipt(), err
	}
	if got, err := receipt(); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the receipt is now %s (%v), it was %s", got, err, want)
	}
	c.start(four[3])
	c.same(four...)

	haltForBackup := func() { // a replica that has fetched blocks refuses backups until it has applied a later entry
		c.until(id+" takes part in ordering", func() bool {
			c.measure(c.leader(four...), m, 1)
			fetching, err := fsm.Unfinished(n.config.DataDir, c.store(id).AppliedIndex())
			return err == nil && !fetching
		})
		c.same(four...)
		c.halt(id)
	}
	haltForBackup()
	config := n.config
	config.Cold = replica.ColdConfig{}
	if _, err := open(config, n.clock, n.log); err == nil || !strings.Contains(err.Error(), "cold.store") {
		t.Errorf("started without its cold storage: %v", err)
	}
	copied := filepath.Join(t.TempDir(), "backup")
	backUp := func() error {
		var stream bytes.Buffer
		c.must(backup.OfDirectory(c.context(), n.config.DataDir, nil, &stream))
		_, err := backup.ReceiveWithCold(c.context(), copied, nil, &stream, n.config.Cold.Store, nil)
		return err
	}
	objects, err := filepath.Glob(filepath.Join(n.config.Cold.Store, "*.records"))
	c.must(err)
	for _, path := range objects {
		content, err := os.ReadFile(path)
		c.must(err)
		c.must(os.WriteFile(path, make([]byte, len(content)), 0o600))
	}
	if err := backUp(); reason.Of(err) != reason.DataLoss {
		t.Errorf("altered objects were backed up: %v", err)
	} else if own := (interface{ Remedy() string })(nil); !errors.As(err, &own) ||
		!strings.Contains(own.Remedy(), "can keep running") {
		t.Errorf("%v lacks the remedy for a damaged object", err)
	}
	c.must(os.Remove(objects[0]))
	c.start(id)
	if _, err := receipt(); reason.Of(err) != reason.NotReady {
		t.Fatalf("a receipt from a damaged object: %v", err)
	}
	c.measure(c.leader(four...), m, 1)
	c.until("every object is repaired", func() bool {
		for tile := range c.store(id).ColdRecords() / 256 {
			if _, err := c.store(id).CheckCold(c.context(), &storage.ColdPlace{Tile: tile}); err != nil {
				return false
			}
		}
		return len(c.store(id).DamagedRecords()) == 0
	})
	_, err = receipt()
	if c.must(err); c.store(id).ColdDamageFound() == 0 {
		t.Error("the repaired objects are not counted")
	}

	haltForBackup()
	c.must(backUp())
	c.must(os.RemoveAll(n.config.DataDir))
	c.must(os.RemoveAll(n.config.Cold.Store))
	verified(t, copied)
	_, err = datadir.Restore(n.config, copied, c.mirror.ID)
	c.must(err)
	c.start(id)
	if !n.service.ledger.coldCheck.passed() {
		t.Error("the restored cold storage is not used")
	}
	report, err := c.store(id).Verify(c.context(), nil)
	c.must(err)
	if c.must(report.Err()); report.ColdRecords == 0 {
		t.Errorf("verified %+v", report)
	}
}

// A replica whose cold directory is missing or empty certifies, leaves the directory alone, and uses the store again
// when it returns. An empty store that an operator has claimed gets its records back from the other replicas, and the
// raw vectors that it lacks do not stop the replica.
func TestUnmountedColdDirectoryIsUnreachable(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testUnmountedColdDirectoryIsUnreachable)
}

func testUnmountedColdDirectoryIsUnreachable(t *testing.T) {
	c, m, request, _ := coldCluster(t)
	id, three := four[0], four[:3]
	n := c.nodes[id]
	dir := n.config.Cold.Store
	bundle := func() error {
		early := &ledgerv1.GetBundleRequest{Measurement: request.GetMeasurement()}
		_, err := c.public(id).GetBundle(c.context(), early)
		return err
	}
	unreachable := func() {
		t.Helper()
		c.start(id)
		packed := c.store(id).Packed()
		c.until("another segment is packed", func() bool {
			c.measure(c.leader(three...), m, 25) // the quorum needs this replica
			return c.store(id).Packed() > packed
		})
		if err := bundle(); reason.Of(err) != reason.NotReady || !strings.Contains(err.Error(), dir) {
			t.Errorf("a bundle: %v, want NOT_READY", err)
		}
		if !n.service.ledger.coldCheck.unreachable() || c.store(id).ColdDamageFound() > 0 {
			t.Errorf("the store counts as reachable, or as damaged (%d objects)", c.store(id).ColdDamageFound())
		}
	}
	c.halt(id)
	c.must(os.Rename(dir, dir+".away"))
	unreachable()
	c.halt(id)
	c.must(os.Mkdir(dir, 0o700)) // fails if the replica has created it
	unreachable()
	c.must(os.Remove(dir)) // fails if the replica has written to it

	c.must(os.Remove(filepath.Join(dir+".away", durable.ClaimName))) // early releases wrote none
	c.must(os.Rename(dir+".away", dir))
	moved := c.store(id).ColdSegments()
	c.until("moves resume", func() bool {
		c.measure(c.leader(three...), m, 25)
		return c.store(id).ColdSegments() > moved
	})
	c.must(bundle())

	c.halt(id)
	c.must(os.RemoveAll(dir))
	c.must(os.Mkdir(dir, 0o700))
	c.must(durable.Claim(dir, owner.Name(&n.config, c.mirror.ID)))
	c.start(id)
	c.until("the records are repaired, and the raw vectors are found missing", func() bool {
		if err := bundle(); reason.Of(err) != reason.NotReady {
			t.Fatalf("a bundle without its raw vector: %v, want NOT_READY", err)
		}
		return len(c.store(id).DamagedRawVectors()) > 0
	})
	c.measure(c.leader(three...), m, 1)
	_, err := c.public(id).GetReceipt(c.context(), request)
	c.must(err)
}

// Three of four replicas, all of which the quorum needs, start and certify while their buckets accept connections and
// never answer.
func TestReplicasStartAndCertifyWhileTheirBucketsHang(t *testing.T) {
	testtier.Integration(t)
	c, m, request, _ := coldCluster(t)
	three := four[:3]
	c.halt(three...)
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	c.must(err)
	defer silent.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	for _, id := range three {
		cold := &c.nodes[id].config.Cold
		cold.Store = "s3://bucket?region=r&use_path_style=true&endpoint=http://" + silent.Addr().String()
		cold.Timeout = time.Hour
	}
	c.nodes[four[0]].config.Cold.Timeout = 50 * time.Millisecond
	c.start(three...)
	via := c.leader(three...)
	for range 3 {
		c.measure(via, m, 25)
	}
	c.register(via, "meter-2")
	c.same(three...)
	if _, err := c.public(four[0]).GetReceipt(c.context(), request); reason.Of(err) != reason.NotReady {
		t.Errorf("a receipt from a bucket that hangs: %v", err)
	}
	if d := c.store(four[0]).DamagedRecords(); len(d) > 0 {
		t.Errorf("no answer counts as damage: %v", d)
	}
}

// A replica takes a snapshot and the history from replicas whose records have moved, and moves its own.
func TestSnapshotJoinWithRecordsInColdStorage(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testSnapshotJoinWithRecordsInColdStorage)
}

func testSnapshotJoinWithRecordsInColdStorage(t *testing.T) {
	c, m, request, _ := coldCluster(t)
	id := four[3]
	c.must(joining.Dir{Config: &c.nodes[id].config}.Request())
	for range 2 { // once with the snapshot, once with the history
		c.start(id)
		c.until(id+" reopens", func() bool {
			c.measure(c.leader(four[:3]...), m, 1)
			return len(c.nodes[id].ended) > 0
		})
		if l := c.nodes[id].service.ledger; l.partial() && l.coldCheck != nil {
			t.Error("a partial store claims cold storage, although only the history knows what has moved")
		}
		c.awaitsReopening(id)
	}
	c.start(id)
	c.until(id+" has moved records", func() bool {
		c.measure(c.leader(four[:3]...), m, 25)
		return c.store(id).ColdRecords() >= 2*256
	})
	c.same(four...)
	_, err := c.public(id).GetReceipt(c.context(), request)
	c.must(err)
	report, err := c.store(id).Verify(c.context(), nil)
	c.must(err)
	c.must(report.Err())
}

// Below record version 5 the transition reads old records, so they stay.
func TestRecordsStayBelowRecordVersion5(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testRecordsStayBelowRecordVersion5)
}

func testRecordsStayBelowRecordVersion5(t *testing.T) {
	c := newCluster(t, statetest.Options{RecordVersion: 4})
	three := four[:3]
	for _, id := range three {
		n := c.nodes[id]
		n.config.SegmentBytes, n.config.BlockInterval = segmentBytes, -1
		n.config.Cold = replica.ColdConfig{Store: t.TempDir(), After: time.Nanosecond, Records: true}
	}
	c.start(three...)
	via := c.leader(three...)
	c.approve(via)
	m, store := c.register(via, "meter-1"), c.store(via)
	c.until("the raw vectors of more than a tile have moved", func() bool {
		c.measure(via, m, 25)
		return store.ColdSegments() >= 6 && m.Counter > 600
	})
	if n := store.ColdRecords(); n > 0 {
		t.Errorf("%d records moved", n)
	}
}
