package service

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/admin/admintest"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

const docs = "../../../../docs/"

// recipes is like exactRecipes, but its ticket job accepts the old times of a test's ledger.
func recipes(tb testing.TB) map[string]string {
	tb.Helper()
	queries := exactRecipes(tb)
	queries["poll"] = strings.ReplaceAll(queries["poll"], "age_seconds >= 600", "FALSE")
	return queries
}

// exactRecipes returns the queries of the manual by the name in the comment above each.
func exactRecipes(tb testing.TB) map[string]string {
	tb.Helper()
	page, err := os.ReadFile(docs + "operate/mirror.md")
	if err != nil {
		tb.Fatal(err)
	}
	queries := map[string]string{}
	for _, m := range regexp.MustCompile("(?s)<!-- query: (\\w+) -->\n```sql\n(.*?)```").FindAllSubmatch(page, -1) {
		queries[string(m[1])] = string(m[2])
	}
	if all := strings.Count(string(page), "```sql"); all != len(queries) {
		tb.Fatalf("the page has %d queries, of which %d have a name", all, len(queries))
	}
	return queries
}

// A developer issues tickets for forty meters with the page's queries, and withdraws the right ones after a seal is
// reported broken. Every query of the page is run.
func TestRecipes(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		queries, used := recipes(t), map[string]bool{}
		page := func(name string) string {
			used[name] = true
			return queries[name]
		}
		w := newWorld(t, db, statetest.Options{})
		w.config.Codes = true
		var all []string
		for i := range 40 {
			all = append(all, fmt.Sprintf("sp-%02d", i))
			w.register(fmt.Sprintf("km %d", 40+i/2), all[i])
		}
		m := w.start().sync()
		used["recovered"] = true // see TestC8_DroppedMeasurementsAreContested
		db.Do(page("setup"))
		db.Do("UPDATE limits SET kmh = 80 WHERE site = 'km 59'")

		// The job would skip the measurements of these meters, so the page must show how to find them.
		db.Want(page("uncovered"))
		w.register("km 99", "new-site")
		w.Do(func(n *statetest.Network) { // its site has no limit until this scheduled change begins
			p := n.Parameters("new-site", (n.NowUnix+100*day)*second)
			p.Site = &recordv1.Site{Name: "km 41"}
			n.Accept(n.Sign(p, statetest.Body()))
		})
		w.Do(func(n *statetest.Network) {
			register(n, "no-table", "km 41", "")
			w.meters["typo"] = register(n, "typo", "km 43", "bra")
			later := n.Table("later")
			later.ValidFromUnixNano += day * second
			n.Accept(n.Sign(later, statetest.Body()))
			w.meters["early"] = register(n, "early", "km 43", "later")
		})
		m.sync()
		db.Want(page("uncovered"), "new-site|km 99|no limit", "no-table|km 41|no national table",
			"typo|km 43|the ledger has no table bra")

		// The table deducts 7 km/h, so 67 km/h is no violation.
		morning := w.pass(11*hour, 80, all...) // 11:01 UTC
		w.pass(600, 67, all...)
		w.Do(func(n *statetest.Network) { submit(n, passage{w.meters["sp-02"].Capture(), 2, []int64{150_000, 0, 1}}) })
		w.pass(0, 120, "early", "typo")
		afternoon := w.pass(2*hour, 90, all...) // 13:11
		m.sync()
		db.Want(page("behind"), "0|123")
		db.Do(page("poll"))
		db.Do(page("poll")) // adds nothing
		db.Want(page("behind"), "0|0")
		tickets := slices.Concat(morning[:38], afternoon)
		db.Want("SELECT record FROM tickets WHERE withdrawn_by IS NULL ORDER BY record", lines(tickets...)...)
		db.Want(page("violations"),
			fmt.Sprint(morning[2], "|sp-02|1|73.000"), fmt.Sprint(morning[3], "|sp-03|1|73.000"),
			fmt.Sprint(afternoon[2], "|sp-02|1|83.000"), fmt.Sprint(afternoon[3], "|sp-03|1|83.000"))
		db.Want(page("skipped"), "early|table later was not in force, or does not fit|1",
			"typo|table bra was not in force, or does not fit|1")
		db.Want(page("hours"), "8|5|1", "10|2|0")

		// The seal of sp-07 was last seen intact at 12:11. Its last vehicle has no ticket yet, and gets none.
		w.pass(0, 100, "sp-07")
		report := w.breakSeal("sp-07", hour)
		m.sync()
		db.Do(page("poll"))
		db.Want("SELECT record, withdrawn_by, reason FROM tickets WHERE withdrawn_by IS NOT NULL",
			fmt.Sprintf("%d|%d|meterSealBroken", afternoon[7], report))
		db.Want("SELECT record FROM tickets ORDER BY record", lines(tickets...)...)
		db.Want(page("contested"), "sp-07|3|meterSealBroken|seal broken, last seen intact at 2026-01-01T12:11:00Z")
		codes := db.Rows(page("codes"))
		code := notice.Code{MeterID: "sp-00", Counter: 1, Check: notice.CheckOf(w.Measurements()[0].GetSignature())}
		if len(codes) != len(tickets)-1 || codes[0] != "sp-00|1|73.000|"+code.String() {
			t.Errorf("%d codes, the first %q; want %d, and %s", len(codes), codes[0], len(tickets)-1, code)
		}

		// The spacing of sp-09 was too small, and stays in force for another hour. No ticket covers its slower vehicles.
		w.Do(func(n *statetest.Network) {
			p := n.Parameters("sp-09", (n.NowUnix+hour)*second)
			p.Parameters = []int64{2_400_000, 250}
			meter, err := state.GetMeter(n.Store, "sp-09")
			w.must(err)
			right := envelopeAt(n, n.Accept(n.Sign(p, statetest.Body()))).Digest()
			c := n.Correction("sp-09", meter.GetRegistrationIndex())
			c.Parameters = right.Bytes()
			n.Accept(n.Sign(c, statetest.Body()))
		})
		m.sync()
		db.Do(page("poll"))
		w.pass(60, 120, "sp-09")
		m.sync()
		db.Do(page("poll"))
		db.Want(page("reissue"), "sp-09|1", "sp-09|2", "sp-09|3", "sp-09|4")

		w.Do(func(n *statetest.Network) {
			e := another(n, energy.Name, approval.SchemaOf(energy.Schema()).Values)
			house := register(e, "house-1", "home", "")
			window := func(atUnix, microwattHours int64) {
				e.NowUnix = statetest.GenesisUnix + atUnix
				values := make([]int64, energy.ValueCount)
				values[energy.ValueImport] = microwattHours
				submit(e, passage{house.Capture(), abi.CodeValid, values})
			}
			window(21*hour-1, 1<<53+1) // no float has this number
			window(21*hour, 20)
			window(24*hour-1, 300)
			window(24*hour, 4000)
			window(31*day+3*hour-1, 50_000)
			window(31*day+3*hour, 600_000) // February
			e.Accept(e.Sign(e.BrokenSeal("house-1", (statetest.GenesisUnix+30*day)*second), statetest.Body()))
			n.NowUnix = e.NowUnix
		})
		m.sync()
		db.Want(page("energy"), fmt.Sprint("off-peak|certified|2|", 1<<53+4001), "off-peak|none|1|50000",
			"peak|certified|2|320")
		w.Do(func(n *statetest.Network) { approveIntervals(n) })
		m.sync()
		db.Want(page("intervals")) // TestTariffQueryEqualsTheBill runs it with interval meters
		if len(used) != len(queries) {
			t.Errorf("the page has %d queries, and only these were run: %v", len(queries), used)
		}
	})
}

// Every meter either gets a ticket for a speeding vehicle, or is listed as one that the job cannot serve.
func TestTheJobServesOrListsEveryMeter(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		queries := recipes(t)
		w := newWorld(t, db, statetest.Options{})
		w.config.Meters = []string{"served", "own", "coarse", "no-table", "early"}
		w.register("km 41", "served", "excluded")
		w.pass(1, 120, "served", "excluded")
		w.Do(func(n *statetest.Network) {
			speeding := func(n *statetest.Network, m *statetest.Meter, values ...int64) {
				submit(n, passage{m.Capture(), abi.CodeValid, values})
			}
			later := n.Table("later")
			later.ValidFromUnixNano += day * second
			n.Accept(n.Sign(later, statetest.Body()))
			speeding(n, register(n, "early", "km 41", "later"), 120_000, 4200, 1)
			speeding(n, register(n, "no-table", "km 41", ""), 120_000, 4200, 1)
			own := another(n, "doppler", []approval.Field{{Name: "speed", Unit: "km/h", Scale: -3}})
			speeding(own, register(own, "own", "km 41", "br"), 120_000)
			coarse := another(n, "speed", []approval.Field{{Name: "speed", Unit: "km/h", Scale: -1}})
			speeding(coarse, register(coarse, "coarse", "km 41", "br"), 1200)
		})
		w.start().sync()
		db.Do(queries["setup"])
		db.Do(queries["poll"])
		db.Want("SELECT meter FROM tickets", "served")
		db.Want(queries["uncovered"],
			"coarse|km 41|the module does not measure in steps of 0.001 km/h",
			"early|km 41|its newest value has no use",
			"excluded|km 41|the setting meters excludes it",
			"no-table|km 41|no national table",
			"own|km 41|the job does not read the module doppler")
		db.Want("SELECT meter, outcome, use FROM measurements WHERE meter <> 'coarse' ORDER BY meter",
			"early|unchallenged|none", "no-table|unchallenged|certified", "own|unchallenged|certified",
			"served|unchallenged|certified")
	})
}

func TestTheJobFailsWhileTheMirrorIsOutOfDate(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		queries := exactRecipes(t)
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		records := w.pass(1, 80, "a") // a test's ledger begins in the past
		m := w.start().sync()
		db.Do(queries["setup"])
		if _, err := db.Exec(queries["poll"]); err == nil || !strings.Contains(err.Error(), "the_mirror_is_out_of_date") {
			t.Errorf("the job returned %v, want that the mirror is out of date", err)
		}
		db.Want("SELECT cursor, (SELECT count(*) FROM tickets) FROM consumers", "0|0")

		// The ledger is idle, but the replicas renew their certificate.
		w.Do(func(n *statetest.Network) { n.NowUnix = time.Now().Unix() })
		testwait.Until(t, "the database is confirmed", func() error {
			age := db.Rows("SELECT age_seconds < 600 FROM freshness")
			return m.want(age[0] == "1", "it reports %q", m.why())
		})
		db.Do(queries["poll"])
		db.Want("SELECT max(record) FROM tickets", lines(records...)...)
	})
}

// If a statement of the ticket job fails, the page's sqlite3 command must not commit the cursor. The command must
// also leave checkpoints to the mirror.
func TestShellStopsAtAnError(t *testing.T) {
	testshort.StartsProcesses(t)
	t.Parallel()
	testneed.Packages(t, "sqlite3")
	db, queries := dbtest.New(t, "sqlite"), recipes(t)
	w := newWorld(t, db, statetest.Options{})
	w.register("km 41", "a")
	records := w.pass(1, 80, "a")
	w.start().sync().stop()
	db.Do(queries["setup"])

	page, err := os.ReadFile(docs + "operate/mirror.md")
	w.must(err)
	found := regexp.MustCompile(`(?m)^(sqlite3 .*) \S+ <poll\.sql$`).FindSubmatch(page)
	if found == nil {
		t.Fatal("the page has no sqlite3 command that runs poll.sql")
	}
	poll := func() ([]byte, error) {
		c := exec.CommandContext(t.Context(), "sh", "-c", string(found[1])+` "$0"`, db.Config.SQLite)
		c.Stdin = strings.NewReader(queries["poll"])
		return c.CombinedOutput()
	}

	db.Do("CREATE TRIGGER reject BEFORE INSERT ON tickets BEGIN SELECT RAISE(ABORT, 'rejected'); END")
	if out, err := poll(); err == nil || !strings.Contains(string(out), "rejected") {
		t.Errorf("the job returned %v and printed %q, want the trigger's error", err, out)
	}
	db.Want("SELECT cursor FROM consumers", "0")
	db.Do("DROP TRIGGER reject")

	// The mirror's connection stays open, and its log is longer than the shell's threshold for a checkpoint.
	mirror, err := db.Conn(t.Context())
	w.must(err)
	defer mirror.Close()
	_, err = mirror.ExecContext(t.Context(),
		"PRAGMA wal_autocheckpoint = 0; CREATE TABLE filler AS SELECT zeroblob(5000000)")
	w.must(err)
	if out, err := poll(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	db.Want("SELECT record FROM tickets", lines(records...)...)
	file, err := os.Stat(db.Config.SQLite)
	if w.must(err); file.Size() > 5_000_000 {
		t.Error("the shell ran a checkpoint, which exposes SQLite before 3.51.3 to the WAL-reset bug")
	}
}

// The reference has a section for each table and view, which names exactly its columns.
func TestReference(t *testing.T) {
	t.Parallel()
	db := dbtest.New(t, "sqlite")
	m := newWorld(t, db, statetest.Options{}).start().sync()
	page, err := os.ReadFile(docs + "reference/mirror.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range db.Rows(`SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')
		AND name NOT IN ('measurement_rows', 'held_changes', 'speed_measurements') AND name NOT LIKE 'sqlite%'`) {
		_, section, _ := strings.Cut(string(page), "\n## `"+table+"`\n")
		section, _, _ = strings.Cut(section, "\n## ")
		var listed []string
		for _, row := range regexp.MustCompile("(?m)^\\| (`[^|]*`) \\|").FindAllStringSubmatch(section, -1) {
			listed = append(listed, strings.Split(strings.ReplaceAll(row[1], "`", ""), ", ")...)
		}
		slices.Sort(listed)
		db.Want("SELECT name FROM pragma_table_info('"+table+"') ORDER BY name", listed...)
	}
	registry := admin.NewRegistry()
	registry.MustRegister(m.gauges())
	admintest.Documented(t, registry, "lacre_mirror_", docs+"reference/metrics.md")
}
