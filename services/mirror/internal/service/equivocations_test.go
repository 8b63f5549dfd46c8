package service

import (
	"fmt"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testevent"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

const (
	outcomesOfMeters = "SELECT meter, counter, outcome FROM measurements ORDER BY 1, 2"
	withdrawnTickets = "SELECT meter, counter, reason FROM tickets WHERE withdrawn_by IS NOT NULL ORDER BY 1, 2"
)

// signTwice proves that a meter's key signed a counter twice, and returns the event's record.
func (w *world) signTwice(id string, counter uint64) (index uint64) {
	w.Do(func(n *statetest.Network) { index = n.Accept(testevent.Equivocation(n, id, w.meters[id].Key, counter)) })
	return index
}

// cloned records three equivocations, after calling before. The key of "rolling" is in use until a rollover begins.
func (w *world) cloned(before func()) {
	w.register("km 7", "cloned", "rolling")
	w.pass(60, 90, "cloned", "rolling")
	next := statetest.Key("next")
	w.Do(func(n *statetest.Network) {
		n.Accept(n.Sign(&recordv1.MeterKeyRollover{Header: n.Header(record.SubjectMeter("rolling")), MeterId: "rolling",
			Key: statetest.Tagged(signature.Ed25519ZIP215, next), FirstCounter: 4}, statetest.Body(),
			w.meters["rolling"].Key))
		n.Accept(testevent.Accusation(n, "cloned", 1))
	})
	w.pass(60, 90, "cloned", "rolling")
	w.pass(60, 90, "cloned")
	before()
	w.signTwice("cloned", 3)
	w.signTwice("cloned", 2)
	w.signTwice("rolling", 2)
	w.pass(60, 90, "cloned", "rolling")
	w.meters["rolling"].Key = next
	w.pass(60, 90, "rolling")
}

var clonedOutcomes = []string{
	"cloned|1|unchallenged", "cloned|2|contested", "cloned|3|contested", "cloned|4|contested",
	"rolling|1|unchallenged", "rolling|2|contested", "rolling|3|contested", "rolling|4|unchallenged",
}

func TestAnEquivocationWithdrawsTickets(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.cloned(func() {
			w.start().sync().stop()
			db.Do(recipes(t)["setup"])
			db.Do(recipes(t)["poll"])
		})
		w.start().sync().stop()
		db.Want(outcomesOfMeters, clonedOutcomes...)
		db.Do(recipes(t)["poll"])
		db.Want(withdrawnTickets, "cloned|2|meterEquivocated", "cloned|3|meterEquivocated", "rolling|2|meterEquivocated")
		db.Want("SELECT meter, counter FROM tickets WHERE withdrawn_by IS NULL ORDER BY 1, 2", "cloned|1", "rolling|1",
			"rolling|4")
		if rows := db.Rows(recipes(t)["contested"]); len(rows) != 3 {
			t.Errorf("the recipe lists the withdrawn tickets %q, want three", rows)
		}

		// After a restart, a new key ends the state, and frees no value.
		w.breakSeal("cloned", 0)
		w.Do(func(n *statetest.Network) {
			n.NowUnix++
			w.meters["cloned"].Key = statetest.Key("new")
			n.Accept(n.Sign(n.Reverification("cloned", w.meters["cloned"].Key), statetest.Body()))
		})
		w.pass(60, 90, "cloned")
		w.start().sync()
		db.Want("SELECT outcome FROM measurements WHERE meter = 'cloned' ORDER BY counter", "unchallenged", "contested",
			"contested", "contested", "unchallenged")
	})
}

func TestAnUpgradeAppliesStoredEquivocations(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.cloned(func() {})
		w.start().sync().stop()
		// Version 3 raised no objection, and lacked the events of blocks that it skipped.
		db.Do("DELETE FROM objections WHERE reason = 'meterEquivocated'")
		db.Do("DELETE FROM changes WHERE kind = 'statement'")
		db.Do("DELETE FROM security_events WHERE subject = 'meter/rolling'")
		db.Do(recipes(t)["setup"])
		db.Do(recipes(t)["poll"])
		db.Want("SELECT count(*) FROM tickets WHERE withdrawn_by IS NULL", "8")
		w.labelAs(3)

		w.register("km 9", "other") // the mirror reads it only after it has assessed the measurements again
		w.start().sync()
		db.Want(outcomesOfMeters, clonedOutcomes...)
		db.Want("SELECT count(*) FROM reassessed", "5")
		db.Do(recipes(t)["poll"])
		db.Want("SELECT meter, counter FROM tickets WHERE withdrawn_by IS NULL ORDER BY 1, 2", "cloned|1", "rolling|1",
			"rolling|4")
	})
}

func TestAnEquivocationInSkippedBlocksCounts(t *testing.T) {
	for _, version := range []uint32{4, 5} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			db := dbtest.New(t, "sqlite")
			w := newWorld(t, db, statetest.Options{RecordVersion: version})
			w.register("km 7", "cloned", "sound")
			w.pass(60, 90, "cloned", "sound")
			w.signTwice("cloned", 1)
			w.pass(60, 90, "sound")
			w.pass(2*day, 90, "cloned", "sound")
			w.config.From = "2026-01-02"
			w.start().sync()
			db.Want(outcomesOfMeters, "cloned|2|contested", "sound|3|unchallenged")
		})
	}
}

func TestAnEquivocationWithdrawsTheTicketOfADeletedMeasurement(t *testing.T) {
	db := dbtest.New(t, "sqlite")
	w := newWorld(t, db, statetest.Options{})
	w.register("km 7", "cloned")
	w.pass(60, 90, "cloned")
	w.pass(60, 90, "cloned")
	w.start().sync().stop()
	w.pass(3*day, 50, "cloned")
	w.start().sync().stop()
	db.Do(recipes(t)["setup"])
	db.Do(recipes(t)["poll"])
	w.config.Keep = 24 * time.Hour
	mirror := w.start()
	testwait.Until(t, "the old rows are deleted", func() error {
		rows := db.Rows("SELECT counter FROM measurements")
		return testwait.Want(len(rows) == 1, "the counters are %q", rows)
	})

	event := w.signTwice("cloned", 2)
	mirror.sync()
	db.Want("SELECT cursor FROM changes WHERE kind = 'statement'", lines(event)...)
	db.Do(recipes(t)["poll"])
	db.Want(withdrawnTickets, "cloned|2|meterEquivocated")
}
