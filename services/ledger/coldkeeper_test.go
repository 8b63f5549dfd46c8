package ledger

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/mounted"
)

// gauge returns the value of a replica's metric.
func (c *cluster) gauge(id, name string) float64 {
	c.t.Helper()
	registry := admin.NewRegistry()
	registry.MustRegister(c.nodes[id].service.gauges())
	families, err := registry.Gather()
	c.must(err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	c.t.Fatalf("%s has no metric %s", id, name)
	return 0
}

// A replica that never runs for a whole interval still reaches the last object, which no caller reads.
func TestColdPassSurvivesRestarts(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testColdPassSurvivesRestarts)
}

func testColdPassSurvivesRestarts(t *testing.T) {
	c, _, _, _ := coldCluster(t)
	id := four[0]
	n := c.nodes[id]
	c.halt(four[:3]...)
	raws, err := filepath.Glob(filepath.Join(n.config.Cold.Store, "*.raw"))
	c.must(err)
	for _, path := range raws { // each problem ends a step, so the pass needs several starts
		c.must(os.Remove(path))
	}
	note := filepath.Join(n.config.DataDir, mounted.ColdNote)
	c.must(os.WriteFile(note, []byte(`{"started":"1990-01-01T00:00:00Z"}`), 0o600))
	found := map[uint32]bool{}
	for start := 0; readColdPass(n.config.DataDir).Completed == 0; start++ {
		if start > len(raws)+2 {
			t.Fatalf("no complete pass over %d objects after %d starts", len(raws), start)
		}
		before := readColdPass(n.config.DataDir).Next
		c.start(id)
		c.until("the pass advances", func() bool { return readColdPass(n.config.DataDir).Next != before })
		for segment := range c.store(id).DamagedRawVectors() {
			found[segment] = true
		}
		completed := c.gauge(id, "lacre_ledger_cold_check_completed_timestamp_seconds") > 0
		if overdue := c.gauge(id, "lacre_ledger_cold_check_overdue") == 1; overdue == completed {
			t.Errorf("start %d: overdue %t, completed %t", start, overdue, completed)
		}
		c.halt(id)
	}
	if len(raws) < 2 || len(found) < len(raws)-1 { // the newest may have been uploaded without being recorded
		t.Errorf("%d of %d missing objects were found", len(found), len(raws))
	}
	for _, text := range []string{"", "null", "{", `{"started":"2999-01-01T00:00:00Z","bytes":5}`} {
		c.must(os.WriteFile(note, []byte(text), 0o600))
		if p := readColdPass(n.config.DataDir); p.Bytes != 0 || p.Started.IsZero() || p.Started.After(time.Now()) {
			t.Errorf("%q is read as %+v", text, p)
		}
	}
}

// Objects that are present but cannot be read are NOT_READY and are counted, without being taken for damage.
func TestUnreadableColdObjectsAreCounted(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testUnreadableColdObjectsAreCounted)
}

func testUnreadableColdObjectsAreCounted(t *testing.T) {
	c, _, request, _ := coldCluster(t)
	id := four[0]
	n := c.nodes[id]
	bundle := func() error {
		_, err := c.public(id).GetBundle(c.context(), &ledgerv1.GetBundleRequest{Measurement: request.GetMeasurement()})
		return err
	}
	unreadable := func() float64 {
		err := (&coldKeeper{ledger: n.service.ledger}).advance(c.context())
		count := c.gauge(id, "lacre_ledger_cold_unreadable_objects")
		if count > 0 && (err == nil || !strings.Contains(err.Error(), n.config.Cold.Store)) {
			t.Errorf("the error names no object: %v", err)
		}
		return count
	}
	for _, kind := range []string{"*.records", "*.raw"} {
		c.halt(id)
		objects, err := filepath.Glob(filepath.Join(n.config.Cold.Store, kind))
		c.must(err)
		for _, path := range objects { // a link to itself cannot be opened, even by root
			c.must(os.Rename(path, path+".away"))
			c.must(os.Symlink(path, path))
		}
		c.start(id)
		if err := bundle(); reason.Of(err) != reason.NotReady {
			t.Errorf("%s: %v, want NOT_READY", kind, err)
		}
		if unreadable() == 0 || c.store(id).ColdDamageFound() > 0 || c.gauge(id, "lacre_ledger_cold_unreachable") > 0 {
			t.Errorf("%s: not counted as unreadable, or counted as something else", kind)
		}
		for _, path := range objects {
			c.must(os.Rename(path+".away", path))
		}
		c.until("the objects are read again", func() bool { return unreadable() == 0 })
		c.must(bundle())
	}
}

// A pass is spread over the period, and ends before the period does.
func TestColdPassKeepsToItsPeriod(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testColdPassKeepsToItsPeriod)
}

func testColdPassKeepsToItsPeriod(t *testing.T) {
	c, _, _, _ := coldCluster(t)
	id := four[0]
	n := c.nodes[id]
	n.config.Cold.CheckPeriod = 100 * time.Hour
	for age, complete := range map[time.Duration]bool{45 * time.Hour: false, 95 * time.Hour: true} {
		c.halt(id)
		text, err := json.Marshal(coldPass{Started: time.Now().Add(-age)})
		c.must(err)
		c.must(os.WriteFile(filepath.Join(n.config.DataDir, mounted.ColdNote), text, 0o600))
		c.start(id)
		total := c.store(id).ColdBytes() + c.store(id).ColdRecordBytes()
		var p *coldPass
		c.until("the pass catches up", func() bool {
			p = readColdPass(n.config.DataDir)
			return p.Completed > 0 || !complete && p.Bytes > total/3
		})
		if (p.Completed > 0) != complete || c.gauge(id, "lacre_ledger_cold_check_overdue") > 0 {
			t.Errorf("after %s: %+v, of %d bytes", age, p, total)
		}
	}
}
