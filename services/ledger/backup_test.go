package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
)

// orders waits until a replica takes part in ordering. One that started late fetches its first blocks from the others,
// and refuses backups until then.
func (c *cluster) orders(id string) {
	c.t.Helper()
	c.until(id+" takes part in ordering", func() bool {
		applied := c.nodes[id].service.ledger.store.AppliedIndex()
		fetching, err := fsm.Unfinished(c.nodes[id].config.DataDir, applied)
		return err == nil && applied > 0 && !fetching
	})
}

// backUp takes a running replica's backup from its admin port.
func (c *cluster) backUp(id, dir string) *backup.Manifest {
	c.t.Helper()
	c.orders(id)
	held, err := backup.Held(dir)
	c.must(err)
	url := "http://" + c.nodes[id].service.AdminAddr().String() + backup.Path
	if held != nil {
		url += fmt.Sprintf("?have=%d&packed=%d", held.FullSegments(), held.PackedSegments())
	}
	request, err := http.NewRequestWithContext(c.context(), http.MethodGet, url, nil)
	c.must(err)
	response, err := web.Do(request)
	c.must(err)
	if response.StatusCode != http.StatusOK {
		text, err := io.ReadAll(response.Body)
		c.t.Fatalf("%s answers %s: %s (%v)", id, response.Status, text, errors.Join(err, response.Body.Close()))
	}
	b, err := backup.Receive(dir, held, response.Body, nil)
	c.must(errors.Join(err, response.Body.Close()))
	return b
}

// verified is a directory without a fault.
func verified(t *testing.T, dir string) uint64 {
	t.Helper()
	archive, err := datadir.OpenArchive(dir)
	if err != nil {
		t.Fatal(err)
	}
	report, err := archive.Verify(t.Context(), nil)
	if err := errors.Join(err, archive.Close()); err != nil || len(report.Problems) > 0 {
		t.Fatalf("%s: %v, %v", dir, err, report.Problems)
	}
	return report.Blocks
}

// Without its certificates, a restored ledger cannot prove its configurations to the signers of a recovery.
func TestABackupHasTheNewestCertificate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, statetest.Options{})
		for _, id := range four {
			c.nodes[id].config.Admin.Listen = c.address()
		}
		c.start(four...)
		via := c.leader(four...)
		c.approve(via)
		c.measure(via, c.register(via, "meter-1"), 1)

		want := c.nodes[via].service.ledger.collector.Newest().Block.Height
		if got := c.backUp(via, filepath.Join(t.TempDir(), "backup")).CertifiedHeight; got < want {
			t.Errorf("the backup is certified up to block %d, want %d", got, want)
		}
	})
}

// A replica is backed up while it works, and again upon that; its disk is lost,
// and it comes back from the backup. It signs nothing up to what it may have
// signed.
func TestC7_ReplicaFromABackupKeepsQuiet(t *testing.T) {
	simulate(t, testC7_ReplicaFromABackupKeepsQuiet)
}

func testC7_ReplicaFromABackupKeepsQuiet(t *testing.T) {
	c := newCluster(t, statetest.Options{})
	for _, id := range four {
		c.nodes[id].config.Admin.Listen = c.address()
	}
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-1")
	old := c.follower(four...)
	others := slices.DeleteFunc(slices.Clone(four), func(id string) bool { return id == old })
	n, dir := c.nodes[old], filepath.Join(t.TempDir(), "backup")
	// The others certify without it, so it could otherwise apply every block before rule C7 lets it sign any.
	c.until("it is ready", func() bool { return strings.Contains(c.readyz(old), `"ready":true`) })

	var copying sync.WaitGroup
	copying.Go(func() {
		for range 3 {
			c.backUp(old, dir)
		}
	})
	for range 5 {
		c.measure(via, m, 2)
	}
	copying.Wait()
	c.same(four...)
	c.until("it has a certificate above the genesis block's", func() bool {
		return n.service.ledger.collector.Newest().Block.Height > 0
	})
	held := c.backUp(old, dir)
	if blocks := verified(t, dir); blocks != held.Height+1 || held.NodeID != old ||
		held.NetworkID != c.mirror.ID.String() {
		t.Errorf("%d blocks are verified, the backup says %+v", blocks, held)
	}
	if held.LockedHeight == 0 || held.AppliedIndex == 0 || held.CertifiedHeight == 0 {
		t.Errorf("the backup says %+v", held)
	}
	c.measure(via, m, 1)
	c.same(four...)
	signed := c.mirror.Store.Head().Height
	name := state.CosignerName(c.trust().Origin(), old)
	c.until("another replica has its cosignature", func() bool {
		return slices.ContainsFunc(others,
			func(id string) bool { return c.nodes[id].service.ledger.collector.Seen(name) == signed })
	})

	c.halt(old)
	var stopped bytes.Buffer // a stopped replica's directory gives one, too
	c.must(backup.OfDirectory(c.context(), n.config.DataDir, nil, &stopped))
	if b, err := backup.Receive(filepath.Join(t.TempDir(), "stopped"), nil, &stopped, nil); err != nil ||
		b.Height != signed {
		t.Errorf("the stopped replica's backup is %+v (%v), want block %d", b, err, signed)
	}
	if _, err := datadir.Restore(n.config, dir, c.mirror.ID); !errors.Is(err, datadir.ErrInitialised) {
		t.Errorf("restored over what stands: %v", err)
	}
	c.must(os.RemoveAll(n.config.DataDir))
	if _, err := datadir.Restore(n.config, dir, digest.Plain([]byte("x"))); err == nil {
		t.Error("another network's backup is restored")
	}
	if _, err := datadir.Restore(c.nodes[others[0]].config, dir, c.mirror.ID); err == nil {
		t.Error("another replica's backup is restored")
	}
	unfinished := filepath.Join(n.config.DataDir, "store.new") // left by an interrupted join
	c.must(os.MkdirAll(unfinished, 0o700))
	_, err := datadir.Restore(n.config, dir, c.mirror.ID)
	c.must(err)
	if _, err := os.Stat(unfinished); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s remains (%v), so a later join would remove the ordering log", unfinished, err)
	}
	if blocks := verified(t, n.config.DataDir); blocks != held.Height+1 {
		t.Errorf("%d blocks are restored, want %d", blocks, held.Height+1)
	}
	c.start(old)
	lock := n.service.ledger.store.Lock().Height
	if lock != held.LockedHeight {
		t.Errorf("the restored lock is on block %d, want %d", lock, held.LockedHeight)
	}
	quiet := signed + uint64(c.mirror.Config.Limits.MaxUncertifiedBlocks)
	c.until("it says from when on it signs", func() bool {
		status, err := c.public(old).GetStatus(c.context(), &ledgerv1.GetStatusRequest{})
		return err == nil && status.GetSignsFrom() == quiet+1
	})
	c.until("it is not ready, and says why", func() bool {
		return strings.Contains(c.readyz(old), fmt.Sprintf("signs nothing below block %d", quiet+1))
	})
	c.until("it signs again", func() bool { return n.service.ledger.store.Lock().Height > lock })
	if again := n.service.ledger.store.Lock().Height; again <= quiet {
		t.Errorf("it signs block %d, quiet was due up to %d", again, quiet)
	}
	c.until("it is ready", func() bool { return strings.Contains(c.readyz(old), `"ready":true`) })
	if index, err := state.GetConfig(n.service.ledger.store); err != nil || index == nil ||
		n.service.ledger.machine.Restoring() {
		t.Errorf("the restoration does not end (%v)", err)
	}
}

// What breaks off, or is something else, leaves the earlier backup as it was.
func TestBrokenBackupIsRefused(t *testing.T) { simulate(t, testBrokenBackupIsRefused) }

func testBrokenBackupIsRefused(t *testing.T) {
	c, m := running(t)
	via := c.leader(four...)
	c.measure(via, m, 3)
	c.same(four...)
	for _, id := range four {
		c.orders(id)
	}
	c.halt(four...)
	take := func(id string) []byte {
		var b bytes.Buffer
		c.must(backup.OfDirectory(t.Context(), c.nodes[id].config.DataDir, nil, &b))
		return b.Bytes()
	}
	whole, dir := take(four[0]), t.TempDir()
	held, err := backup.Receive(dir, nil, bytes.NewReader(whole), nil)
	c.must(err)
	blocks := verified(t, dir)
	for name, text := range map[string][]byte{
		"cut off":         whole[:len(whole)/2],
		"without its end": whole[:len(whole)-3*512-512],
		"nothing":         nil,
		"a strange file":  bytes.Replace(bytes.Clone(whole), []byte("store.db\x00"), []byte("../e.bad\x00"), 1),
	} {
		if _, err := backup.Receive(dir, held, bytes.NewReader(text), nil); err == nil {
			t.Errorf("%s: it is taken", name)
		}
		if got := verified(t, dir); got != blocks {
			t.Errorf("%s: the earlier backup has %d blocks, had %d", name, got, blocks)
		}
	}
	segment := filepath.Join(c.nodes[four[1]].config.StoreDir(), "segments", "0000000001.seg")
	text, err := os.ReadFile(segment)
	c.must(err)
	text[len(text)-9] ^= 1
	c.must(os.WriteFile(segment, text, 0o600))
	if err := backup.OfDirectory(t.Context(), c.nodes[four[1]].config.DataDir, nil, io.Discard); err == nil ||
		!strings.Contains(err.Error(), "DATA_LOSS") {
		t.Errorf("a damaged directory is backed up: %v", err)
	}
}

// directoryBackup returns a backup of a stopped replica, for a directory that has the given one.
func (c *cluster) directoryBackup(dataDir string, held *backup.Manifest) io.Reader {
	c.t.Helper()
	var stream bytes.Buffer
	c.must(backup.OfDirectory(c.context(), dataDir, held, &stream))
	return &stream
}

func TestABackupIsNotOverwrittenByALedgerThatDoesNotExtendIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		stop := func(c *cluster) (dataDir string) {
			c.same(four...)
			c.orders(four[0])
			c.halt(four...)
			return c.nodes[four[0]].config.DataDir
		}
		c, m := running(t)
		dataDir := stop(c)
		shorter := t.TempDir()
		c.must(os.CopyFS(shorter, os.DirFS(dataDir)))
		dir := t.TempDir()
		held, err := backup.Receive(dir, nil, c.directoryBackup(dataDir, nil), nil)
		c.must(err)

		c.start(four...)
		c.measure(c.leader(four...), m, 2)
		stop(c)
		held, err = backup.Receive(dir, held, c.directoryBackup(dataDir, held), nil)
		c.must(err)

		other, _ := running(t)
		for i := range 8 {
			other.register(other.leader(four...), fmt.Sprint("other-", i))
		}
		shifted := *held
		shifted.TailBytes++
		for _, test := range []struct {
			name, from, to string
			held           *backup.Manifest
			want           string
		}{
			{"another layout", dataDir, dir, &shifted, "other positions"},
			{"a shorter ledger", shorter, dir, held, "ends with block"},
			{"another history", stop(other), dir, held, "has header"},
			{"into a replica", shorter, dataDir, nil, "data directory of a replica"},
		} {
			blocks := verified(t, test.to)
			_, err := backup.Receive(test.to, test.held, c.directoryBackup(test.from, nil), nil)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s: got %v, want an error with %q", test.name, err, test.want)
			}
			if got := verified(t, test.to); got != blocks {
				t.Errorf("%s: %d blocks are left of %d", test.name, got, blocks)
			}
		}
	})
}

// Who asks for a backup that cannot be made is told why, and what helps.
func TestABackupThatCannotBeMadeSaysWhy(t *testing.T) {
	simulate(t, testABackupThatCannotBeMadeSaysWhy)
}

func testABackupThatCannotBeMadeSaysWhy(t *testing.T) {
	c := newCluster(t, statetest.Options{})
	id := four[0]
	n := c.nodes[id]
	n.config.Admin.Listen = c.address()
	c.start(four...)
	c.leader(four...)
	head, _ := n.service.ledger.store.Head()
	c.must(fsm.NoteRestored(n.config.DataDir, head, n.service.ledger.store.AppliedIndex()+1000)) // as while it fetches
	request, err := http.NewRequestWithContext(c.context(), http.MethodGet,
		"http://"+n.service.AdminAddr().String()+backup.Path, nil)
	c.must(err)
	response, err := web.Do(request)
	c.must(err)
	text, err := io.ReadAll(response.Body)
	c.must(errors.Join(err, response.Body.Close()))
	if response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(text),
		"another one, or try again later") {
		t.Errorf("answered %s: %s", response.Status, text)
	}
}

// readyz is what a replica's admin port answers its operator.
func (c *cluster) readyz(id string) string {
	request, err := http.NewRequestWithContext(c.context(), http.MethodGet,
		"http://"+c.nodes[id].service.AdminAddr().String()+"/readyz", nil)
	c.must(err)
	response, err := web.Do(request)
	c.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.must(err)
	return string(text)
}
