package standing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// rivalry plays a history of body A. After each step, body B signs a statement of one of the hostile kinds, if there
// are any. A's modules and tables are its own, although it has only named one of the tables.
func rivalry(w *world, version uint32, seed uint64, steps []uint64, hostile ...string) {
	w.configure(version, bodies[:2]...)
	a := &generator{world: w, menu: slices.Repeat([]string{"measurement"}, 8)}
	a.menu = append(a.menu, registration, parameters, suspend, resume, verified, correction, table, commitment, reveal)
	if seed%2 == 0 {
		a.menu = append(a.menu, moduleSuspend, moduleResume, supersede, sealBroken, resealed)
	}
	m := w.register("m-1", "km 7", always)
	w.measure(m, w.record(m, 0, w.now()), w.now())
	w.enrol(statement{meter: "m-2", site: "km 7", valid: always, table: "uy"})
	b := &generator{world: w}
	for _, number := range steps {
		if w.as(bodies[:1], func() { a.step(seed, number) }); len(hostile) == 0 {
			continue
		}
		// B knows A's secrets and the signals that A's meters will send, but it cannot make them measure.
		b.Rand, b.open = rand.New(rand.NewPCG(number, seed)), slices.Clone(a.open)
		own, target := w.meters, *w.meters[b.IntN(len(w.meters))]
		w.as(bodies[1:2], func() {
			switch kind := b.pick(hostile); kind {
			case registration:
				w.enrol(statement{meter: b.pick([]string{target.ID, "b-1"}), site: "km 70", valid: always, table: "uy"})
			case commitment:
				w.reveal(b.prepare(&target))
			default:
				actions[kind].try(b, &target)
			}
		})
		w.meters = own
	}
}

// undoubted returns what core says about each measurement if it sees no doubts, without the indexes of records.
func (w *world) undoubted() (list []string) {
	w.history = slices.DeleteFunc(w.history, func(s *statement) bool { return s.kind == doubt })
	for _, m := range w.measurements {
		a := w.assess(m)
		for i, o := range a.objections {
			a.objections[i], _, _ = strings.Cut(o, "@")
		}
		list = append(list, fmt.Sprintf("%s %d: %+v\n", m.meter, m.counter, a))
	}
	return list
}

// twins returns two worlds for the same history. The model does not check them.
func twins(tb testing.TB, instrument string, version uint32) (alone, attacked *world) {
	alone, attacked = inMemory(tb, instrument, version), inMemory(tb, instrument, version)
	alone.unchecked, attacked.unchecked = true, true
	return alone, attacked
}

func TestCoreLetsAnotherBodyOnlyDoubt(t *testing.T) {
	// The remaining actions always use a meter's key or the root keys, which B does not have.
	hostile := slices.DeleteFunc(slices.Sorted(maps.Keys(actions)), func(kind string) bool {
		return slices.Contains([]string{"measurement", configured, "NodeRegistration", "NodeRevocation",
			"EvidenceErasure", "RawVectorExpiry"}, kind)
	})
	hostile = append(hostile, commitment, commitment, table, table) // their effect depends on what A does next
	seedRapid(t, 50)
	rapid.Check(t, func(rt *rapid.T) {
		seed := rapid.Uint64().Draw(rt, "world")
		steps := slices.Concat(rapid.SliceOfN(rapid.SliceOfN(rapid.Uint64(), 0, 30), 1, 12).Draw(rt, "steps")...)
		alone, w := twins(&attempt{TB: t, t: rt}, instruments[seed/2%4%3], state.RecordVersion-uint32(seed/8%2))
		defer func() { rt.Log("the history:\n" + strings.Join(w.script, "\n")) }()
		rivalry(alone, state.RecordVersion, seed, steps)
		rivalry(w, state.RecordVersion, seed, steps, hostile...)
		w.agree("A's measurements, with and without B", nil, w.undoubted(), alone.undoubted())
		for _, subject := range alone.subjects() {
			if subject != record.SubjectAlgorithm(upcoming) && (w.tabled() || subject != "table/uy") {
				w.agree("statements on "+subject, nil, len(w.chain(subject)), len(alone.chain(subject)))
			}
		}
	})
}

func TestS13_BeforeVersion6AnotherBodyChangesResults(t *testing.T) {
	testtier.Integration(t)
	steps := []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
	for _, kind := range []string{approved, moduleSuspend, moduleResume, withdraw, supersede, parameters, suspend, resume,
		sealBroken, keyCompromised, verified, decommission, table, commitment} {
		harms := func(version uint32, seed uint64) bool {
			alone, w := twins(t, "speed", 5)
			rivalry(alone, version, seed, steps)
			rivalry(w, version, seed, steps, kind)
			return !slices.Equal(w.undoubted(), alone.undoubted())
		}
		if i := slices.IndexFunc(steps, func(seed uint64) bool { return harms(5, seed) }); i < 0 {
			t.Errorf("%s: no history shows an effect under record version 5", kind)
		} else if harms(6, steps[i]) {
			t.Errorf("%s: history %d shows an effect under record version 6 too", kind, steps[i])
		}
	}
}

// Generated histories rarely reach these two refusals.
func TestS13_OthersCannotWeakenAnObjection(t *testing.T) {
	w := inMemory(t, "speed", state.RecordVersion)
	w.configure(state.RecordVersion, bodies...)
	w.permit(inspectors, 2)
	w.moduleStatus(moduleSuspend, w.now()+2*minute)
	w.as(inspectors, func() {
		w.agree("a postponed suspension", nil, w.moduleStatus(moduleSuspend, w.now()+3*minute) != nil, false)
		w.agree("an earlier suspension", nil, w.moduleStatus(moduleSuspend, w.now()+minute) != nil, true)
	})
	w.as(bodies[2:], func() { w.doubt("", nil, always) })
	w.configure(state.RecordVersion, bodies[:2]...)
	w.as(bodies[1:2], func() {
		w.doubt("", nil, always)
		w.agree("another body ends the doubt of one that left", nil, w.doubt("", nil) != nil, false)
	})
	w.as(bodies[:2], func() { w.agree("the responsible body agrees", nil, w.doubt("", nil) != nil, true) })
}
