package service

import (
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

var (
	litres      = approval.Field{Name: "volume", Unit: "L", Scale: -3}
	cubicMetres = approval.Field{Name: "volume", Unit: "m3", Scale: -3}
	kilograms   = approval.Field{Name: "mass", Unit: "kg", Scale: -3}
	grams       = approval.Field{Name: "mass", Unit: "g"}
)

// deliver records the values 50,000 and 40,000 of a new meter, whose national table deducts 7,000 from one of them.
func deliver(n *statetest.Network, meter string, considered approval.Field) {
	table := n.Table(meter)
	table.Value = considered.Name
	table.Unit = considered.Unit
	n.Accept(n.Sign(table, statetest.Body()))
	n.NowUnix += 60
	submit(n, passage{register(n, meter, "depot", meter).Capture(), abi.CodeValid, []int64{50_000, 40_000}})
}

// upgradeFuel records a delivery in litres, and one in cubic metres under a second version.
func upgradeFuel(n *statetest.Network) {
	first := another(n, "fuel", []approval.Field{litres, grams})
	deliver(first, "a", litres)
	deliver(another(first, "fuel", []approval.Field{cubicMetres, grams}), "b", cubicMetres)
}

const consideredFuel = "SELECT meter, considered_milli, considered_milli_2 FROM fuel_measurements ORDER BY meter"

func TestEachUnitHasItsOwnConsideredColumn(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.Do(upgradeFuel)
		w.start().sync()
		db.Want(consideredFuel, "a|43000|NULL", "b|NULL|43000")
	})
}

func TestAConsideredMassIsNoVolume(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.Do(func(n *statetest.Network) {
			fuel := another(n, "fuel", []approval.Field{litres, kilograms})
			deliver(fuel, "a", litres)
			deliver(fuel, "b", kilograms)
		})
		w.start().sync()
		db.Want("SELECT considered_milli, considered_text, unit FROM fuel_measurements ORDER BY meter",
			"43000|43.000|L", "NULL|33.000|kg")
	})
}

// The view of release 0.4.0 has one column for the considered values of both units.
func TestAViewThatMixesUnitsIsRepaired(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.Do(upgradeFuel)
		w.start().sync().stop()
		w.labelAs(5)
		db.Do("DROP VIEW fuel_measurements")
		db.Do(`CREATE VIEW fuel_measurements AS SELECT record, meter, counter, site, lane, captured_at, captured_ns,
			recorded_at, outcome, as_of, refusal, caveats, measured_text, considered_text, unit, module,
			considered AS considered_milli, considered AS volume_milli, considered AS mass, considered AS volume_milli_2
			FROM measurements WHERE approval IN (SELECT f.approval FROM fields f JOIN fields g USING (place))`)
		db.Do("CREATE VIEW mine AS SELECT meter, considered_milli, volume_milli_2 FROM fuel_measurements")
		w.register("depot", "c") // a new block, so that sync waits for the restart
		w.start().sync()
		db.Want(consideredFuel, "a|43000|NULL", "b|NULL|43000")
		db.Want("SELECT * FROM mine ORDER BY meter", "a|43000|NULL", "b|NULL|50000")
	})
}
