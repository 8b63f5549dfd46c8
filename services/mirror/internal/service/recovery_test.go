package service

import (
	"errors"
	"fmt"
	"testing"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

func TestC8_DroppedMeasurementsAreContested(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		queries := recipes(t)
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		kept := w.pass(1, 90, "a")[0]
		backup := w.Backup(t)
		dropped := []uint64{w.pass(1, 90, "a")[0], w.pass(1, 90, "a")[0]}
		w.start().sync().stop()
		db.Do(queries["setup"])
		db.Do(queries["poll"])

		backup.Do(func(s *statetest.Network) { s.Recover() })
		w.Become(t, backup)
		for range 2 { // a restart changes nothing
			w.start().refuses("a recovery dropped the records from")
			db.Want("SELECT record, outcome FROM speed_measurements ORDER BY record", fmt.Sprint(kept, "|unchallenged"),
				fmt.Sprint(dropped[0], "|contested"), fmt.Sprint(dropped[1], "|contested"))
		}
		db.Do(queries["poll"])
		db.Want(`SELECT t.record FROM tickets t JOIN statements s ON s.record = t.withdrawn_by
			WHERE t.reason = 'droppedByRecovery' ORDER BY 1`, lines(dropped...)...)

		db.Do(queries["recovered"])
		db.Want("SELECT record FROM tickets WHERE withdrawn_by IS NULL", lines(kept)...)
		db.Want("SELECT record FROM dropped_tickets ORDER BY 1", lines(dropped...)...)
		db.Want("SELECT cursor FROM consumers", lines(kept+1)...) // the header of its block
	})
}

// The recovery keeps the vehicle, but drops the statement by which the job has judged it.
func TestC8_NoTicketStaysOpenOnADroppedStatement(t *testing.T) {
	for name, c := range map[string]struct {
		kmh           int64
		kept, dropped func(*world)
		reason        string
	}{
		"a site correction": {60, func(*world) {}, func(w *world) { w.correctSite("a", "school") }, "correctionDropped"},
		"a lifted doubt":    {90, func(w *world) { w.doubt("a", "noise") }, (*world).liftDoubt, "meterDoubted"},
	} {
		t.Run(name, func(t *testing.T) {
			withTicketJob(t, func(t *testing.T, w *world, poll string) {
				w.register("km 41", "a")
				w.register("km 41", "b")
				judged := w.pass(1, c.kmh, "a")[0]
				other := w.pass(1, 90, "b")[0]
				c.kept(w)
				backup := w.Backup(t)
				c.dropped(w)
				w.start().sync().stop()
				w.db.Do(recipes(t)["setup"])
				w.db.Do("UPDATE limits SET kmh = 30 WHERE site = 'school'")
				w.db.Do(poll)
				w.db.Want(openTickets, lines(judged, other)...)

				w.recoverFrom(t, backup)
				w.start().refuses("a recovery dropped the records from")
				w.db.Do(poll)
				w.db.Want(outcomes, "contested|none", "unchallenged|certified")
				w.db.Want("SELECT record, reason FROM tickets ORDER BY 1", fmt.Sprint(judged, "|", c.reason),
					fmt.Sprint(other, "|NULL"))

				w.db.Do(recipes(t)["recovered"])
				w.db.Want("SELECT record FROM tickets ORDER BY 1", lines(judged, other)...)
				w.db.Want("SELECT site FROM judged_sites") // the correction may be recorded again
			})
		})
	}
}

// liftDoubt lifts the doubt about the meter "a".
func (w *world) liftDoubt() {
	w.Do(func(n *statetest.Network) { n.Accept(n.Sign(n.Doubt(record.SubjectMeter("a")), statetest.Body())) })
}

func TestC8_ARunningMirrorRestartsForARecovery(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	backup := w.Backup(t)
	w.pass(1, 90, "a")
	m := w.start().sync()
	backup.Do(func(s *statetest.Network) { s.Recover() })
	w.Become(t, backup)
	m.refuses("a recovery dropped block")
	if !errors.Is(m.err, lifecycle.ErrRestart) {
		t.Fatalf("the mirror ended with %v, want a restart", m.err)
	}
	w.start().refuses("a recovery dropped the records from")
	w.db.Want("SELECT outcome FROM measurements", "contested")
}

func TestC8_ReplacedRootKeysDoNotRollAMirrorBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	forked := w.Backup(t)
	w.Do((*statetest.Network).ReplaceRootKeys)
	w.pass(1, 90, "a")
	w.start().sync().stop()

	forked.Do(func(s *statetest.Network) { s.Recover() })
	w.Become(t, forked)
	m := w.start()
	m.says("lacre trust replace")
	m.says(isHeld)
	w.db.Want("SELECT outcome FROM measurements", "held")
	w.db.Want("SELECT reason FROM objections")

	// The operator confirms that the recovery is genuine.
	m.stop()
	w.trustLedger()
	w.start().refuses("a recovery dropped the records from")
	w.db.Want("SELECT outcome FROM measurements", "contested")
}
