package service

import (
	"errors"
	"fmt"
	"testing"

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
