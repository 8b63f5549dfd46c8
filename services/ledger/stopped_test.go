package ledger

import (
	"context"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// stopFile returns the path that the manual gives for the stored stop.
func (n *node) stopFile() string { return filepath.Join(n.config.DataDir, "store", "STOPPED") }

// refusesToStart checks that a start fails with DATA_LOSS and an error that contains all the given texts.
func (c *cluster) refusesToStart(id string, texts ...string) {
	c.t.Helper()
	n := c.nodes[id]
	s, err := open(n.config, n.clock, n.log)
	if err == nil {
		c.t.Fatalf("%s starts; closing it gives %v", id, s.Close())
	}
	for _, text := range texts {
		if reason.Of(err) != reason.DataLoss || !strings.Contains(err.Error(), text) {
			c.t.Errorf("%s fails to start with %v, want %s and %q", id, err, reason.DataLoss, text)
		}
	}
}

// digests returns the digest of every file below dir.
func (c *cluster) digests(dir string) map[string]digest.Digest {
	files := map[string]digest.Digest{}
	c.must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = digest.Plain(content)
		return err
	}))
	return files
}

// onLog calls a function with the message of every log record.
type onLog struct {
	slog.Handler
	call func(message string)
}

func (onLog) Enabled(context.Context, slog.Level) bool        { return true }
func (h onLog) WithAttrs([]slog.Attr) slog.Handler            { return h }
func (h onLog) Handle(_ context.Context, r slog.Record) error { h.call(r.Message); return nil }

// The cause is one that no start finds again: the directory is intact.
func TestDataLossOutlastsRestarts(t *testing.T) { simulate(t, testDataLossOutlastsRestarts) }

func testDataLossOutlastsRestarts(t *testing.T) {
	c, m := running(t)
	c.measure(four[0], m, 2)
	c.same(four...)
	id := c.follower(four...)
	n := c.nodes[id]
	c.halt(id)
	var storedEarly atomic.Bool
	n.log = slog.New(onLog{slog.DiscardHandler, func(message string) {
		if _, err := os.Stat(n.stopFile()); err == nil && message == "part stopped" {
			storedEarly.Store(true)
		}
	}})
	lose := func() {
		c.start(id)
		c.same(four...)
		n.service.damage.report(reason.New(reason.DataLoss, "its history has diverged"))
		if err := c.ends(id); reason.Of(err) != reason.DataLoss {
			t.Fatalf("it ends with %v, want %s", err, reason.DataLoss)
		}
	}
	lose()
	if !storedEarly.Load() {
		t.Error("a crash during the shutdown would lose the stop")
	}
	before := c.digests(n.config.DataDir)
	for range 2 {
		c.refusesToStart(id, "its history has diverged", n.clock().UTC().Format("2006-01-"), n.stopFile())
	}
	verified(t, n.config.DataDir) // an auditor can still read the directory
	if after := c.digests(n.config.DataDir); !maps.Equal(before, after) {
		t.Errorf("the directory changed from %v to %v", before, after)
	}

	c.must(os.Truncate(n.stopFile(), 0)) // as on a full disk, or after a crash during the write
	c.refusesToStart(id, "unknown")

	c.must(os.Remove(n.stopFile())) // the operator continues with this directory
	lose()

	c.must(os.Rename(n.config.DataDir, n.config.DataDir+".damaged")) // the operator replaces the directory
	c.must(datadir.Join(n.config, c.mirror.ID, n.log))
	c.start(id)
	c.measure(c.leader(four...), m, 1)
	c.same(four...)
}

// A process that exited would be restarted on a directory that does not record the loss.
func TestAReplicaThatCannotStoreItsStopDoesNotExit(t *testing.T) {
	simulate(t, testAReplicaThatCannotStoreItsStopDoesNotExit)
}

func testAReplicaThatCannotStoreItsStopDoesNotExit(t *testing.T) {
	c, id := newCluster(t, statetest.Options{}), four[0]
	n := c.nodes[id]
	n.config.Admin.Listen = c.address()
	var attempts atomic.Int32
	log := slog.New(onLog{slog.DiscardHandler, func(message string) {
		if strings.Contains(message, "cannot be recorded") {
			attempts.Add(1)
		}
	}})
	s, err := open(n.config, n.clock, log)
	c.must(err)
	n.service = s
	away := n.config.StoreDir() + ".unmounted"
	c.must(os.Rename(n.config.StoreDir(), away))
	s.damage.report(reason.New(reason.DataLoss, "a frame"))
	ended := make(chan error, 1)
	go func() { ended <- Continue(c.context(), s, n.config, func(func(Config) error) {}, log) }()
	c.until("it has tried twice, or has ended", func() bool { return attempts.Load() > 1 || len(ended) > 0 })
	if len(ended) > 0 {
		t.Fatalf("it ends with %v", <-ended)
	}
	if answer := c.readyz(id); !strings.Contains(answer, `"disk":false`) {
		t.Errorf("/readyz answers %s", answer)
	}
	c.must(os.Rename(away, n.config.StoreDir()))
	if err := <-ended; reason.Of(err) != reason.DataLoss {
		t.Errorf("it ends with %v, want %s", err, reason.DataLoss)
	}
	c.refusesToStart(id, "a frame")
}

func TestAPeersDataLossStopsNoOtherReplica(t *testing.T) {
	simulate(t, testAPeersDataLossStopsNoOtherReplica)
}

func testAPeersDataLossStopsNoOtherReplica(t *testing.T) {
	c, m := running(t)
	id := c.follower(four...)
	n := c.nodes[id]
	c.halt(id)
	rest := slices.DeleteFunc(slices.Clone(four), func(other string) bool { return other == id })
	c.measure(c.leader(rest...), m, 2)
	c.same(rest...)
	index, _, err := state.IndexOf(c.mirror.Store, m.ID, 1)
	c.must(err)
	for _, peer := range rest {
		damageVector(t, filepath.Join(c.nodes[peer].config.StoreDir(), "segments"), c.mirror.Store.Leaves[index])
	}
	var retries atomic.Bool
	n.log = slog.New(onLog{slog.DiscardHandler, func(message string) {
		if strings.Contains(message, "trying again") {
			retries.Store(true)
		}
	}})
	n.wasLeftBehind = true // so that it fetches the blocks
	c.start(id)
	for _, peer := range rest {
		if err := c.ends(peer); reason.Of(err) != reason.DataLoss {
			t.Errorf("%s ends with %v, want %s", peer, err, reason.DataLoss)
		}
	}
	c.until("it tries again", retries.Load)
	c.halt(id)
	c.start(id)
}
