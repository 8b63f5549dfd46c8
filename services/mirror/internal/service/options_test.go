package service

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

func TestRows(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("O'Hare; --", "a")
		picture := digest.Of(digest.Evidence, []byte("picture"))
		w.Do(func(n *statetest.Network) {
			a := w.meters["a"]
			submit(n, passage{a.Capture(capturedAt(n.NowUnix*second+123_456_789), func(h *sample.Header) {
				h.Evidence, h.StatusFlags = []sample.Evidence{{Digest: picture, Size: 7, MediaType: "image/png"}}, 1
			}), abi.CodeValid, []int64{120_000, 4200, -1}})
			next := n.Table("br")
			next.Bands = []*recordv1.ErrorBand{{Absolute: 3000}}
			n.Accept(n.Sign(next, statetest.Body()))
			n.NowUnix += 20
			submit(n, passage{a.Capture(), abi.CodeValid, []int64{120_000, 1, 1}}, passage{a.Capture(), 2, nil})
			late := a.Capture()
			n.NowUnix += 2 * day
			submit(n, passage{late, abi.CodeValid, []int64{90_000, 1, 1}})

			report := &recordv1.EventReport{NetworkId: n.ID.Bytes(), Reporter: n.Endorsers[0].ID, Counter: a.Counter,
				Kind: recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION, Subject: record.SubjectMeter("a"),
				Detail: "twice"}
			for _, c := range []*statetest.Capture{a.Peek(), a.Peek(func(h *sample.Header) { h.StatusFlags = 1 })} {
				report.Evidence = append(report.Evidence,
					wire.MustEncode(&recordv1.SignedSample{Header: c.Sample.Bytes, Signature: c.Signature}))
			}
			leaf, err := record.SignEvent(n.Endorsers[0].Key, signature.Ed25519ZIP215, report)
			w.must(err)
			n.Accept(leaf)
		})
		w.start().sync()
		db.Want(`SELECT counter, outcome, refusal, caveats, measured_text, considered_text, unit, speed_milli,
			considered_milli, length, direction FROM speed_measurements ORDER BY record`,
			"1|unchallenged|NULL|statusFlags|120.000|NULL|km/h|120000|NULL|4200|-1",
			"2|unchallenged|NULL|NULL|120.000|117.000|km/h|120000|117000|1|1",
			"3|refused|LOW_SNR|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL",
			"4|late|NULL|NULL|90.000|NULL|km/h|90000|NULL|1|1")
		db.Want("SELECT not_to_be_used FROM measurements WHERE counter = 1", "111.600")
		db.Want(`SELECT site, captured_ns, digest, size, media_type FROM measurements m JOIN evidence e ON e.record = m.record
			WHERE captured_at BETWEEN '2026-01-01 00:01:00.123455+00' AND '2026-01-01 00:01:00.123457+00'`,
			fmt.Sprintf("O'Hare; --|1767225660123456789|%s|7|image/png", picture))
		db.Want(`SELECT name, number, scale, unit FROM measurement_values WHERE record IN (SELECT record FROM evidence)
			ORDER BY name`, "direction|-1|0|1", "length|4200|0|mm", "speed|120000|-3|km/h")
		db.Want("SELECT kind, subject, counter, detail FROM security_events", "meter_equivocation|meter/a|5|twice")
		db.Want("SELECT meter, model, site, lane, barred, filtered FROM meters", "a|model|O'Hare; --|1|0|0")
		db.Want("SELECT count(*) FROM notice_codes", "0")
	})
}

func TestATableThatDoesNotFitWithholdsOnlyIfItDeducts(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.Do(func(n *statetest.Network) {
			for _, id := range []string{"deducts", "states"} {
				table := n.Table(id)
				table.Value = "pressure"
				table.ErrorOnlyStated = id == "states"
				n.Accept(n.Sign(table, statetest.Body()))
				w.meters[id] = register(n, id, "km 41", id)
			}
		})
		w.pass(60, 80, "deducts", "states")
		const uses = "SELECT meter, use, considered FROM measurements WHERE counter = 1 ORDER BY meter"
		w.start().sync().stop()
		db.Want(uses, "deducts|none|NULL", "states|certified|NULL")

		w.labelAs(5)
		w.pass(60, 80, "deducts") // the mirror reads it only after it has assessed the others again
		w.start().sync()
		db.Want(uses, "deducts|none|NULL", "states|certified|NULL")
		db.Want("SELECT meter FROM reassessed JOIN measurements USING (record)", "states")
	})
}

// A second version of a module moves and adds values, and a manufacturer's names never become SQL.
func TestViewsOfInstruments(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		w.pass(1, 80, "a")
		m := w.start().sync()
		db.Do("CREATE VIEW mine AS SELECT meter, speed_milli, length FROM speed_measurements")
		w.Do(func(n *statetest.Network) {
			newer := another(n, "speed", []approval.Field{{Name: "speed", Unit: "km/h", Scale: -3},
				{Name: "axles", Unit: "1"}, {Name: "length", Unit: "mm"}})
			submit(newer, passage{register(newer, "b", "km 41", "").Capture(), abi.CodeValid, []int64{70_000, 2,
				3900}})
			odd := another(n, `1"; DROP TABLE mirror; --`, []approval.Field{{Name: "meter", Unit: "m"},
				{Name: `'); --`, Unit: "'", Scale: -4}, {Name: "select", Unit: "1"}, {Name: "Select", Unit: "1"}})
			submit(odd, passage{register(odd, "c", "km 41", "").Capture(), abi.CodeValid, []int64{1, 2, 3, 4}})
		})
		m.sync()
		db.Want("SELECT * FROM mine ORDER BY meter", "a|80000|4200", "b|70000|3900")
		db.Want("SELECT axles, direction FROM speed_measurements ORDER BY meter", "NULL|1", "2|NULL")
		db.Want(`SELECT meter, meter_2, x__e_minus4, "select", select_2 FROM x1_drop_table_mirror__measurements`,
			"c|1|2|3|4")
	})
}

func TestFrom(t *testing.T) {
	for _, version := range []uint32{4, 5} {
		t.Run(fmt.Sprint("record version ", version), func(t *testing.T) {
			dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
				w := newWorld(t, db, statetest.Options{RecordVersion: version})
				w.register("km 41", "a", "b")
				w.pass(1, 80, "a", "b")
				old := w.Height()
				w.Do(func(n *statetest.Network) { // it applies to later measurements too
					doubt := n.Doubt(record.SubjectMeter("b"), &recordv1.CaptureSpan{FromUnixNano: n.NowUnix * second})
					n.Accept(n.Sign(doubt, statetest.Body()))
				})
				w.pass(day-61-5, 80, "a") // five seconds before midnight
				w.Do(func(n *statetest.Network) {
					ahead := w.meters["a"].Capture(capturedAt((statetest.GenesisUnix + day) * second))
					submit(n, passage{ahead, abi.CodeValid, []int64{81_000, 1, 1}})
				})
				w.pass(hour, 82, "a", "b")
				w.config.From, w.config.Ledger.Replicas = "2026-01-02", nil
				var sent atomic.Bool
				w.serve("watched", func(r *ledgertest.Replica) {
					r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
						sent.CompareAndSwap(false, b.GetHeight() == old && hasMeasurement(b))
						return nil
					}
				})
				w.start().sync().stop()
				db.Want("SELECT meter, considered_text, outcome FROM measurements ORDER BY record",
					"a|74.000|unchallenged", "a|75.000|unchallenged", "b|NULL|contested")
				if sent.Load() {
					t.Error("the measurements of an earlier day were downloaded")
				}
				w.config.From = ""
				w.start().refuses("was created with from: 2026-01-02T00:00:00Z")
			})
		})
	}
}

func TestMeters(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "sp-1", "sp-2", "other", "idle")
		w.pass(1, 80, "sp-1", "sp-2", "other")
		w.breakSeal("other", hour)
		w.config.Meters = []string{"sp-*"}
		w.start().sync().stop()
		db.Want("SELECT count(*) FROM changes", "2")

		w.config.Meters = nil
		w.start().refuses("whose earlier measurements were left out, such as other")
		w.config.Meters, w.config.Codes = []string{"sp-1", "idle"}, true
		added := w.pass(1, 80, "sp-1", "sp-2", "idle")
		w.start().sync().stop()
		db.Want("SELECT meter FROM measurements ORDER BY record", "sp-1", "sp-2", "sp-1", "idle")
		db.Want("SELECT meter FROM meters WHERE filtered ORDER BY meter", "other", "sp-2")
		db.Want("SELECT record FROM notice_codes ORDER BY record", lines(added[0], added[2])...)
		db.Want("SELECT record FROM measurements, mirror WHERE record >= codes_from ORDER BY 1", lines(added[0],
			added[2])...)
		w.config.Meters = []string{"sp-*"}
		w.start().refuses("such as sp-2")
	})
}

func TestKeep(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w, queries := newWorld(t, db, statetest.Options{}), recipes(t)
		w.config.Keep, w.config.Codes = 24*time.Hour, true
		w.register("km 41", "a", "b")
		w.pass(1, 80, "a") // too old when the database is created
		read := w.pass(2*day, 80, "a", "b")
		w.start().sync().stop()
		db.Want("SELECT record FROM measurements ORDER BY record", lines(read...)...)
		db.Want("SELECT count(*) FROM mirror WHERE complete_from > '2026-01-02 00:00:00+00'", "1")
		db.Do(queries["setup"])
		db.Do(queries["poll"])

		// These grow old while the mirror is stopped. The consumer must still get them.
		unread := slices.Concat(w.pass(1, 80, "b"), w.pass(2*day, 80, "b"))
		dropping := func(n uint64) {
			w.start().sync().stop()
			m := w.start() // it deletes when it starts
			testwait.Until(t, "old rows are deleted", func() error {
				got := db.Rows("SELECT count(*) FROM measurements")
				return m.want(slices.Equal(got, lines(n)), "%v rows are left, want %d", got, n)
			})
			m.stop()
		}
		dropping(2)
		db.Want("SELECT cursor FROM changes ORDER BY cursor", lines(unread...)...)
		db.Want("SELECT record FROM notice_codes ORDER BY record", lines(unread...)...)
		db.Want("SELECT dropped_through FROM mirror", lines(read[1])...)

		// The statement concerns only a deleted measurement, whose ticket is withdrawn all the same.
		report := w.breakSeal("a", 3*day)
		w.start().sync().stop()
		db.Do(queries["poll"])
		db.Want("SELECT record, withdrawn_by FROM tickets ORDER BY record", fmt.Sprint(read[0], "|", report),
			fmt.Sprint(read[1], "|NULL"), fmt.Sprint(unread[0], "|NULL"), fmt.Sprint(unread[1], "|NULL"))
		dropping(1)
		db.Want("SELECT cursor FROM changes ORDER BY cursor", lines(unread[1], report)...)
	})
}

// Below record version 5, a new database reads the statements of the old blocks. It is stopped among them.
func TestRestartWhileOldBlocksAreSkipped(t *testing.T) {
	testtier.Integration(t)
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{RecordVersion: 4})
		w.config.Keep = 24 * time.Hour
		w.register("km 41", "a")
		for range blocks.MaxUncertified {
			w.Do(func(n *statetest.Network) { submit(n, passage{w.meters["a"].Capture(), 2, nil}) })
		}
		w.pass(1, 80, "a")
		old := w.Height()
		kept := w.pass(2*day, 80, "a")
		honest := w.config.Ledger.Replicas
		w.config.Ledger.Replicas = nil
		var service atomic.Pointer[Service]
		w.serve("failing", func(r *ledgertest.Replica) {
			r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
				if b.GetHeight() == blocks.MaxUncertified && service.Load().following.Load() { // after the first proof
					return errors.New("out of order")
				}
				return nil
			}
		})
		m := w.start(service.Store)
		testwait.Until(t, "some old blocks are skipped", func() error { return m.want(w.blocks() > 0, "none is") })
		if m.stop(); w.blocks() > old {
			t.Fatalf("the mirror has passed block %d", old)
		}
		db.Do("INSERT INTO consumers (name) VALUES ('tickets')") // nothing is deleted

		// These grow old while the mirror is stopped. The database has promised to be complete for them.
		kept = slices.Concat(kept, w.pass(2*day, 80, "a"))
		w.config.Ledger.Replicas = honest
		w.start().sync()
		db.Want("SELECT cursor FROM changes ORDER BY cursor", lines(kept...)...)
	})
}
