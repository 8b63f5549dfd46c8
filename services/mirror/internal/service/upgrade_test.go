package service

import (
	"fmt"
	"math"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// misjudged records measurements that schema version 1 assessed wrongly, between some that it assessed correctly. It
// returns the former. The files in testdata hold mirrors of this ledger, so it must not change.
func (w *world) misjudged() (canary, moved, doubted, undated uint64) {
	w.register("km 7", "tested", "moved", "plain")
	w.Do(func(n *statetest.Network) {
		signal := w.meters["tested"].Peek()
		expectation, err := proto.Marshal(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
			Vectors: []*recordv1.CanaryVector{{MeterId: "tested", Counter: 1, RawDigest: signal.Sample.RawDigest[:],
				Result: statetest.Result(abi.CodeValid, 90_000, 4200, 1)}}})
		w.must(err)
		subject := record.SubjectCanary("test")
		n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
			Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
		canary = submit(n, passage{w.meters["tested"].Capture(), abi.CodeValid, []int64{90_000, 4200, 1}})[0]
		n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
			Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MATCH}},
			statetest.Body()))
	})
	moved = w.pass(60, 90, "moved", "plain", "tested")[0]
	w.Do(func(n *statetest.Network) {
		meter, err := state.GetMeter(n.Store, "moved")
		w.must(err)
		wrong := meter.GetStatements()[0]
		for i, site := range []string{"km 8", "km 70"} {
			p := n.Parameters("moved", (n.NowUnix+60*int64(i+1))*second)
			p.Version, p.Site, p.NationalTable = uint32(i+2), &recordv1.Site{Name: site}, "br"
			p.Parameters = n.MeterRegistration("moved", w.meters["moved"].Key).GetParameters()
			right := n.Accept(n.Sign(p, statetest.Body()))
			c := n.Correction("moved", wrong)
			c.Parameters, wrong = envelopeAt(n, right).Digest().Bytes(), right
			n.Accept(n.Sign(c, statetest.Body()))
		}

		e := another(n, "intervals", []approval.Field{{Name: "energy", Unit: "Wh"},
			{Name: "starts_at", Unit: schema.UnixTime}, {Name: "ends_at", Unit: schema.UnixTime}})
		house, start := register(e, "house", "home", ""), e.NowUnix
		e.NowUnix += 2 * hour
		list := submit(e, passage{house.Capture(), abi.CodeValid, []int64{1, start, start + hour}},
			passage{house.Capture(), abi.CodeValid, []int64{1, start + hour, start + 2*hour}},
			passage{house.Capture(), abi.CodeValid, []int64{1, 0, hour}})
		e.Accept(e.Sign(e.Doubt(record.SubjectMeter("house"),
			&recordv1.CaptureSpan{FromUnixNano: (start + 60) * second, UntilUnixNano: (start + 120) * second}),
			statetest.Body()))
		doubted, undated, n.NowUnix = list[0], list[2], e.NowUnix
	})
	return canary, moved, doubted, undated
}

// The files in testdata are dumps of the databases that commit 3a35d0a2 wrote, after its ticket job had run.
func TestUpgradeFromVersion1(t *testing.T) {
	t.Parallel()
	for _, kind := range dbtest.Kinds() {
		t.Run(kind, func(t *testing.T) {
			db := dbtest.New(t, kind)
			w := newWorld(t, db, statetest.Options{RecordVersion: dumpedVersion})
			canary, moved, doubted, undated := w.misjudged()
			w.restore("version1")
			db.Want("SELECT count(*) FROM tickets WHERE withdrawn_by IS NULL", "4")
			db.Want("SELECT DISTINCT outcome FROM measurements", "unchallenged")

			last := w.pass(60, 50, "plain")[0] // the mirror reads it only after it has assessed the others again
			w.start().sync().stop()
			w.start().sync()
			db.Want("SELECT record FROM reassessed ORDER BY record", lines(canary, moved, doubted, undated)...)
			db.Want("SELECT kind FROM changes WHERE cursor > (SELECT cursor FROM consumers) ORDER BY cursor",
				"statement", "measurement")
			db.Want("SELECT record, outcome FROM measurements WHERE outcome <> 'unchallenged' ORDER BY record",
				fmt.Sprint(canary, "|canary"), fmt.Sprint(doubted, "|contested"))
			db.Do(recipes(t)["poll"])
			db.Want("SELECT record, reason FROM tickets WHERE withdrawn_by IS NOT NULL ORDER BY record",
				fmt.Sprint(canary, "|canaryRevealed"), fmt.Sprint(moved, "|siteCorrected"))
			db.Want("SELECT cursor FROM consumers", lines(last)...)
			w.wantAsFresh("intervals_measurements")
		})
	}
}

// uncertain records vehicles at 90 km/h under a module that states an uncertainty. It returns those whose uncertainty
// exceeds the 7 km/h that the table deducts. The files in testdata hold mirrors of this ledger, so it must not change.
func (w *world) uncertain() (above []uint64) {
	w.Do(func(n *statetest.Network) {
		stated := n.Table("stated")
		stated.ErrorOnlyStated = true
		n.Accept(n.Sign(stated, statetest.Body()))
		n.NowUnix += 60

		e := another(n, "speed", []approval.Field{{Name: "speed", Unit: "km/h", Scale: -3},
			{Name: "speed" + approval.UncertaintySuffix, Unit: "km/h", Scale: -3}})
		pass := func(m *statetest.Meter, uncertainty int64, change ...func(*sample.Header)) uint64 {
			return submit(e, passage{m.Capture(change...), abi.CodeValid, []int64{90_000, uncertainty}})[0]
		}
		rough := register(e, "rough", "km 7", "br")
		pass(rough, 7000)
		above = append(above, pass(rough, 7001), pass(rough, 22_800, func(h *sample.Header) { h.StatusFlags = 1 }))
		pass(register(e, "only-stated", "km 7", "stated"), 22_800)
		pass(register(e, "no-table", "km 7", ""), 22_800)
	})
	return above
}

// The files in testdata are dumps of the databases that commit 6b674d7b wrote, after its ticket job had run.
func TestUpgradeFromVersion2(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{RecordVersion: dumpedVersion})
		w.misjudged() // the steps of the earlier upgrade must not be repeated
		above := w.uncertain()
		w.restore("version2")
		const (
			fined  = "SELECT meter, counter FROM tickets WHERE withdrawn_by IS NULL AND meter = 'rough' ORDER BY 2"
			values = "SELECT considered_text, caveats FROM speed_measurements WHERE meter = 'rough' ORDER BY record"
		)
		db.Want(fined, "rough|1", "rough|2", "rough|3")

		// An upgrade that fails at its last step changes no measurement, and the next start repeats it.
		db.Do("ALTER TABLE changes RENAME TO hidden")
		failing := w.start()
		failing.says("assess the measurements again")
		failing.stop()
		db.Do("ALTER TABLE hidden RENAME TO changes")
		db.Want("SELECT schema_version, reassessing FROM mirror", "6|1")
		db.Want(values, "83.000|NULL", "83.000|NULL", "NULL|statusFlags")

		w.pass(60, 50, "plain")
		w.start().sync().stop()
		w.start().sync()
		db.Want(values, "83.000|NULL", "NULL|tooUncertain", "NULL|statusFlags,tooUncertain")
		db.Want("SELECT record FROM reassessed ORDER BY record", lines(above...)...)
		db.Want("SELECT kind FROM changes WHERE cursor > (SELECT cursor FROM consumers) ORDER BY cursor",
			"statement", "measurement")
		db.Want(recipes(t)["skipped"], "no-table|no national table|1", "rough|too uncertain|2")
		w.wantAsFresh("intervals_measurements")

		// The mirror may delete the measurements, and an older job may read the change feed, before this job runs.
		db.Do("DELETE FROM measurement_rows")
		db.Do("UPDATE consumers SET cursor = (SELECT max(cursor) FROM changes)")
		db.Do(recipes(t)["poll"])
		db.Want(fined, "rough|1")
		db.Want(`SELECT record FROM tickets JOIN changes ON cursor = withdrawn_by
			WHERE reason = 'tooUncertain' ORDER BY record`, lines(above...)...)
		db.Want(recipes(t)["contested"], "rough|2|tooUncertain|NULL", "rough|3|tooUncertain|NULL")
	})
}

// nonsensical records vehicles at 90 km/h under modules whose results schema version 3 took on trust. It returns the
// records that lose their considered value, and those that had none. The files in testdata hold mirrors of this ledger,
// so it must not change.
func (w *world) nonsensical() (voided, others []uint64) {
	speed := approval.Field{Name: "speed", Unit: "km/h", Scale: -3}
	w.Do(func(n *statetest.Network) {
		// record registers a meter with a new module, and submits one measurement for each list of values.
		record := func(meter, table string, fields []approval.Field, results ...[]int64) (records []uint64) {
			e := another(n, "speed", append([]approval.Field{speed}, fields...))
			m := register(e, meter, "km 7", table)
			for _, values := range results {
				flagged := m.Capture(func(h *sample.Header) { h.StatusFlags = 1 })
				records = append(records, submit(e, passage{flagged, abi.CodeValid, values})...)
			}
			return records
		}
		uncertainty := func(unit string) []approval.Field {
			return []approval.Field{{Name: "speed" + approval.UncertaintySuffix, Unit: unit, Scale: -1}}
		}

		coarse := record("coarse", "br", uncertainty("km/h"), []int64{90_000, 70}, []int64{90_000, 71},
			[]int64{90_000, -1}, []int64{math.MaxInt64, 1})
		relative := record("relative", "br", uncertainty("%"), []int64{90_000, 1})
		timed := record("timed", "", []approval.Field{{Name: "begun_at", Unit: schema.UnixTime},
			{Name: "ended_at", Unit: schema.UnixTime}}, []int64{90_000, n.NowUnix - 5, n.NowUnix},
			[]int64{math.MinInt64, n.NowUnix - 5, n.NowUnix}, []int64{math.MinInt64, 0, 0})
		voided = []uint64{coarse[0], coarse[1], coarse[2], relative[0]} // the first only because of its error flags
		others = []uint64{coarse[3], timed[0], timed[1], timed[2]}
	})
	return voided, others
}

// The files in testdata are dumps of the databases that commit 54654b92 wrote, after its ticket job had run.
func TestUpgradeFromVersion3(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{RecordVersion: dumpedVersion})
		w.misjudged()               // the steps of the earlier upgrades must not be repeated
		flagged := w.uncertain()[1] // version 3 has removed its considered value
		voided, others := w.nonsensical()
		w.restore("version3")
		const (
			own    = " meter IN ('coarse', 'relative', 'timed') ORDER BY record"
			fined  = "SELECT meter, counter FROM tickets WHERE withdrawn_by IS NULL AND" + own
			values = "SELECT outcome, refusal, not_to_be_used, caveats FROM measurements WHERE" + own
		)
		db.Want(fined, "coarse|1", "coarse|2", "coarse|3", "relative|1")
		const stored = "SELECT refusal, considered_text, caveats FROM measurement_rows ORDER BY record"
		before := db.Rows(stored)

		// An upgrade that fails at its last step changes no measurement, and the next start repeats it.
		db.Do("ALTER TABLE changes RENAME TO hidden")
		failing := w.start()
		failing.says("assess the measurements again")
		failing.stop()
		db.Do("ALTER TABLE hidden RENAME TO changes")
		db.Want(stored, before...)

		w.pass(60, 50, "plain") // the mirror reads it only after it has assessed the others again
		w.start().sync().stop()
		w.start().sync()
		const invalid = "refused|INVALID_RESULT|NULL|statusFlags"
		db.Want(values, "unchallenged|NULL|83.000|statusFlags", "unchallenged|NULL|NULL|statusFlags,tooUncertain",
			invalid, invalid, "unchallenged|NULL|NULL|statusFlags", "unchallenged|NULL|NULL|statusFlags", invalid, invalid)
		db.Want("SELECT record FROM reassessed WHERE voided_by IS NOT NULL ORDER BY record", lines(voided...)...)
		db.Want("SELECT record FROM reassessed WHERE voided_by IS NULL ORDER BY record",
			lines(append([]uint64{flagged}, others...)...)...)
		w.wantAsFresh("intervals_measurements")
		db.Do(recipes(t)["poll"])
		db.Want(fined)
	})
}

// faulty records two samples with error flags, of which the first is under a table, and a contested one. The files in
// testdata hold mirrors of this ledger, so it must not change.
func (w *world) faulty() (fined, untabled, contested uint64) {
	w.register("km 7", "faulty", "opened", "plain")
	contested = w.pass(60, 90, "opened", "plain")[0]
	w.Do(func(n *statetest.Network) {
		flagged := func(n *statetest.Network, m *statetest.Meter, values ...int64) uint64 {
			capture := m.Capture(func(h *sample.Header) { h.StatusFlags = 4 })
			return submit(n, passage{capture, abi.CodeValid, values})[0]
		}
		fined = flagged(n, w.meters["faulty"], 90_000, 4200, 1)
		e := another(n, "water", []approval.Field{{Name: "use", Unit: "L"}})
		untabled = flagged(e, register(e, "tap", "home", ""), 12)
	})
	w.breakSeal("opened", 120)
	return fined, untabled, contested
}

// The files in testdata are dumps of the databases that commit bf7d80d0 wrote, after its ticket job had run.
func TestUpgradeFromVersion5(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{RecordVersion: dumpedVersion})
		fined, untabled, _ := w.faulty()
		w.restore("version5")
		db.Do("CREATE VIEW mine AS SELECT meter, considered_milli FROM speed_measurements")
		const mine = "SELECT * FROM mine ORDER BY meter"
		db.Want(mine, "faulty|83000", "opened|83000", "plain|83000")
		db.Want("SELECT use FROM water_measurements", "12")

		// A migration that fails halfway changes nothing, and the next start repeats it.
		db.Do("CREATE TABLE freshness (other INTEGER)")
		failing := w.start()
		failing.says("0006.sql")
		failing.stop()
		db.Want("SELECT schema_version FROM mirror", "5")
		db.Do("DROP TABLE freshness")

		// So does a reassessment. The views are safe before it.
		db.Do("ALTER TABLE changes RENAME TO hidden")
		failing = w.start()
		failing.says("assess the measurements again")
		failing.stop()
		db.Do("ALTER TABLE hidden RENAME TO changes")
		db.Want(mine, "faulty|NULL", "opened|NULL", "plain|83000")

		w.pass(60, 50, "plain") // the mirror reads it only after it has assessed the others again
		w.start().sync()
		db.Want("SELECT meter, outcome, use, not_to_be_used FROM measurements WHERE counter = 1 ORDER BY meter",
			"faulty|unchallenged|none|83.000", "opened|contested|none|83.000", "plain|unchallenged|certified|NULL",
			"tap|unchallenged|none|NULL")
		db.Want("SELECT use_2, use FROM water_measurements", "12|none")
		db.Want("SELECT record FROM reassessed ORDER BY record", lines(fined, untabled)...)
		db.Do(recipes(t)["poll"])
		db.Want("SELECT meter, reason FROM tickets ORDER BY meter", "faulty|statusFlags", "plain|NULL")
		w.wantAsFresh("speed_measurements", "water_measurements")
	})
}

// kind returns the kind of the world's database.
func (w *world) kind() string {
	if w.db.Config.Postgres != "" {
		return "postgres"
	}
	return "sqlite"
}

// restore loads a dump from testdata.
func (w *world) restore(name string) {
	dump, err := os.ReadFile("testdata/" + name + "." + w.kind() + ".sql")
	w.must(err)
	w.db.Do(string(dump))
}

// labelAs gives the database an earlier schema version, and removes what the versions from 5 on add.
func (w *world) labelAs(version int) {
	w.db.Do("DROP VIEW freshness")
	w.db.Do("ALTER TABLE mirror DROP COLUMN confirmed_ns")
	w.db.Do("ALTER TABLE measurement_rows RENAME COLUMN nothing_to_deduct TO unused") // a view depends on it
	w.db.Do("UPDATE mirror SET schema_version = $1", version)
	if version == 5 {
		return
	}
	if w.kind() == "postgres" { // a migration cannot replace a view that has more columns
		w.db.Do("DROP VIEW measurements CASCADE")
	}
	w.db.Do("DROP TABLE held_changes")
	w.db.Do("ALTER TABLE mirror DROP COLUMN held_by")
	w.db.Do("ALTER TABLE mirror RENAME COLUMN held_from TO unused") // a view depends on it
}

// wantAsFresh compares the database, including some instruments' views, with a new mirror of the same ledger.
func (w *world) wantAsFresh(views ...string) {
	fresh := *w
	fresh.db = dbtest.New(w.tb, w.kind())
	fresh.config.Database = fresh.db.Config
	fresh.start().sync()
	for _, table := range append(views, "measurements", "measurement_objections", "parameters", "meters") {
		query := "SELECT * FROM " + table + " ORDER BY 1, 4"
		w.db.Want(query, fresh.db.Rows(query)...)
	}
}
