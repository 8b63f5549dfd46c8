package intentions

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// More ways in which an examiner moves a meter to another version.
const (
	byExport     = "export"
	byCorrection = "correction"
)

var (
	upgradeWays = []string{byCommand, byForm, byTable, byExport, byCorrection}
	// plainNames are names of parameters that can head a column. The built-in speed module has a default for the last.
	plainNames = []string{"pulse_volume", "ratio a:b; dry", "K", "k", "offset (raw)", "Dichte 15 °C",
		"effective_loop_length"}
	// takenNames also mean something else in a table or a review.
	takenNames = []string{"rate", "seal", "distance", "spacing", "lane", "version"}
)

// An upgrader moves a meter between generated versions of a module.
type upgrader struct {
	*generator
	versions [][]slot
	current  int
	holds    map[string]quantity
}

func versionName(i int) string { return fmt.Sprintf("pump %d.0.0", i+1) }

func newUpgrader(g *generator) *upgrader {
	u := &upgrader{generator: g}
	u.versions = [][]slot{u.extended(u.extended(u.extended(nil)))}
	for i := range 3 {
		u.versions = append(u.versions, u.revised(u.versions[i]))
	}
	for i, version := range slices.Backward(u.versions) {
		schema := []approval.Field{}
		for _, s := range version {
			schema = append(schema, approval.Field{Name: s.name, Unit: s.symbol, Scale: s.scale})
		}
		u.approve(versionName(i), schema)
	}
	numbers := []int64{u.number(), u.number(), u.number()}
	for _, id := range []string{meterID, bystanderID} {
		registration := u.MeterRegistration(id, statetest.Key(id))
		registration.Parameters = numbers
		u.Accept(u.Sign(registration, statetest.Body()))
	}
	u.adopt(0, numbers)
	return u
}

func (u *upgrader) number() int64 {
	return pick[int64](u.generator, 0, 7, 950, 10_000, -2500, 3_000_000, 5e15)
}

// extended returns a version with one more parameter.
func (u *upgrader) extended(version []slot) []slot {
	free := slices.DeleteFunc(slices.Concat(plainNames, takenNames), func(name string) bool {
		return slices.ContainsFunc(version, func(s slot) bool { return s.name == name })
	})
	return append(version, slot{pick(u.generator, free...), pick(u.generator, units...), pick(u.generator, 0, 0, -3, -6)})
}

// revised returns the next version, in which parameters are added, dropped, reordered, rescaled or given other units.
func (u *upgrader) revised(old []slot) (version []slot) {
	for _, s := range old {
		switch u.random.IntN(10) {
		case 0:
			continue
		case 1:
			s.unit = pick(u.generator, units...)
		case 2, 3, 4:
			alike := slices.DeleteFunc(slices.Clone(units), func(other unit) bool { return other.dimension != s.dimension })
			s.unit = pick(u.generator, alike...)
		case 5, 6, 7:
			s.scale += pick(u.generator, -4, -1, 1, 2)
		}
		version = append(version, s)
	}
	if u.random.IntN(3) == 0 {
		version = u.extended(version)
	}
	u.random.Shuffle(len(version), func(i, j int) { version[i], version[j] = version[j], version[i] })
	return version
}

// adopt makes the model's meter use a version with the given numbers.
func (u *upgrader) adopt(version int, numbers []int64) {
	u.current = version
	u.holds = make(map[string]quantity)
	for i, s := range u.versions[version] {
		u.holds[s.name] = s.holding(numbers[i])
	}
	u.log("the meter has %s: %v = %v", versionName(version), u.versions[version], numbers)
	u.wait(time.Minute)
}

func (u *upgrader) recorded() *claim.Parameters {
	p, err := state.ParametersAt(u.meter(), math.MaxInt64)
	u.must(err)
	return p
}

// draftUpgrade drafts the move to a module, with the given parameters.
func (u *upgrader) draftUpgrade(way, module string, given fields) (*drafting.Draft, error) {
	change := drafting.Parameters{Meter: meterID, Reason: "upgrade", Module: &module, Named: given}
	table := drafting.Batch{Change: batch.Parameters}
	switch way {
	case byCommand:
		return u.desk.DraftParameters(u.TB.Context(), change)
	case byCorrection:
		return u.desk.DraftCorrectedParameters(u.TB.Context(), change, 0)
	case byExport:
		fleet := u.export()
		row := &fleet.Meters[0]
		row.LastMeasurement = time.Now().UTC().Format(time.RFC3339) // shows that the export is not outdated
		row.Module = module
		row.Algorithm = ""
		for name, text := range given {
			setParameter(row, name, text)
		}
		var err error
		table.Rows, err = batch.ParseTable(fleet.CSV())
		u.must(err)
	default:
		cells := fields{"module": module}
		for name, text := range given {
			if way == byForm || slices.Contains(takenNames, name) {
				name = "parameter " + name
			}
			cells[name] = text
		}
		table.Rows = u.table(way, cells, 0)
	}
	return u.desk.DraftBatch(u.TB.Context(), table)
}

// upgrade tries to move the meter to another version, and compares the result with the model.
func (u *upgrader) upgrade() {
	target := (u.current + pick(u.generator, 1, 1, 2, 3)) % len(u.versions)
	way := pick(u.generator, upgradeWays...)
	given := make(map[string]quantity)
	texts := fields{}
	for _, s := range u.versions[pick(u.generator, target, target, target, u.current)] {
		if u.random.IntN(3) == 0 {
			number := u.number()
			given[s.name] = s.holding(number)
			texts[s.name] = fmt.Sprintf("%de%d %s", number, s.scale, s.symbol)
		}
	}
	u.log("move to %s by %s, with %v: %v", versionName(target), way, texts, u.versions[target])
	numbers, obstacles := upgraded(u.holds, given, u.versions[target])
	draft, err := u.draftUpgrade(way, versionName(target), texts)
	if len(obstacles) > 0 {
		named := func(o obstacle) bool { return strings.Contains(err.Error(), o.name) }
		if err == nil || !slices.ContainsFunc(obstacles, named) {
			u.TB.Fatalf("got %v, want a refusal because of %v", err, obstacles)
		}
		u.seen[way+": "+obstacles[0].reason]++
		return
	}
	u.must(err)
	u.checkNamedOffline(draft)
	review := u.review(draft)
	want := parameters.Values(u.recorded())
	want.Algorithm = u.modules[versionName(target)].Bytes()
	want.Parameters = numbers
	for _, m := range draft.Messages {
		u.Accept(u.Sign(m, statetest.Body()))
	}
	if got := parameters.Values(u.recorded()); !proto.Equal(got, want) {
		u.TB.Fatalf("the ledger has %v, want %v", got, want)
	}
	for name, q := range given {
		changed := fmt.Sprint(q.amount) != fmt.Sprint(u.holds[name].amount)
		if changed && !strings.Contains(review, name+" goes from") {
			u.TB.Fatalf("the review does not show the change of %s:\n%s", name, review)
		}
	}
	u.seen[way+": accepted"]++
	u.adopt(target, numbers)
}

// checkNamedOffline checks that a signer without a connection sees the names of both versions' parameters.
func (u *upgrader) checkNamedOffline(draft *drafting.Draft) {
	b, notes, err := batch.ParseNoted(draft.File)
	u.must(err)
	text, err := b.Text(statement.BuiltIn, &batch.Known{Notes: notes, Approvals: notes[0].Approvals})
	u.must(err)
	if strings.Contains(text, "parameter 0") {
		u.TB.Fatalf("an offline signer sees a bare integer:\n%s", text)
	}
}

func TestAnUpgradeKeepsTheQuantities(t *testing.T) {
	covering := seedRapid(t, testtier.Sample(t, 10, coveringHistories))
	seen := make(map[string]int)
	rapid.Check(t, func(rt *rapid.T) {
		world := rapid.Uint64().Draw(rt, "world")
		steps := rapid.SliceOfN(rapid.Uint64(), 1, 20).Draw(rt, "steps")
		rapid.SyncTest(rt, func(rt *rapid.T) {
			u := newUpgrader(&generator{found(attempt{t, rt}, state.RecordVersion), rand.New(rand.NewPCG(world, 0))})
			u.seen = seen
			for _, step := range steps {
				u.random = rand.New(rand.NewPCG(world, step))
				u.upgrade()
			}
		})
	})
	t.Log(seen)
	for _, way := range upgradeWays {
		for _, result := range []string{"accepted", "new", "dropped", "another dimension", "inexact", "too large"} {
			if covering && seen[way+": "+result] == 0 {
				t.Errorf("no upgrade by %s has the result %q", way, result)
			}
		}
	}
}

func TestGivenIntegersAreNotConverted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExaminer(t, state.RecordVersion)
		change := e.flags(fields{"module": "test 2.0.0"}, 0)
		change.Values = []int64{2_000_000, 250} // the same as under the first version
		draft, err := e.desk.DraftParameters(t.Context(), change)
		e.must(err)
		if got := versionsIn(draft)[0].GetParameters(); !slices.Equal(got, change.Values) {
			t.Errorf("got %v, want %v", got, change.Values)
		}
	})
}

// A table applies only to values of its own unit and scale, so a meter may need another one after an upgrade.
func TestAnUpgradeThatLosesItsNationalTableIsQuestioned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExaminer(t, state.RecordVersion)
		e.Algorithm = digest.Plain([]byte("finer"))
		e.modules["test 3.0.0"] = e.Algorithm
		finer := e.Terms()
		finer.ModuleName = "test"
		finer.ModuleVersion = "3.0.0"
		finer.Schema.Parameters[0].Name = "channel_spacing"
		finer.Schema.Values[0].Scale--
		e.Accept(e.SignApproval(finer, statetest.Body(), statetest.Maker()))
		e.Accept(e.Sign(e.Table("br"), statetest.Body()))
		e.change(byCommand, fields{"table": "br"}, 0)
		u := &upgrader{generator: &generator{examiner: e}}
		for _, way := range upgradeWays {
			for module, want := range map[string]int{"test 2.0.0": 0, "test 3.0.0": 1} {
				e.asked = nil
				_, err := u.draftUpgrade(way, module, nil)
				e.must(err)
				if strings.Count(fmt.Sprint(e.asked), "national table br") != want {
					t.Errorf("%s by %s: the questions are %v, want %d about the table", module, way, e.asked, want)
				}
			}
		}
	})
}

func TestAColumnThatMayMeanAParameterIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := found(t, state.RecordVersion)
		e.approve("pump 1.0.0", []approval.Field{{Name: "rate", Unit: "Hz"}, {Name: "gain", Unit: "1"}})
		e.Register(meterID)
		e.Register(bystanderID)
		_, err := e.draftChange(byTable, fields{"rate": "50 Hz"}, 0)
		if !strings.Contains(fmt.Sprint(err), `"parameter rate"`) {
			t.Errorf("got %v, want a refusal that offers the other column", err)
		}
		draft, err := e.draftChange(byTable, fields{"rate": "50 Hz", "parameter rate": "7 Hz"}, 0)
		e.must(err)
		if m := versionsIn(draft)[0]; m.GetSampleRateMillihertz() != 50_000 || m.GetParameters()[0] != 7 {
			t.Errorf("got %v, want a sample rate of 50 Hz and the parameter 7", m)
		}
	})
}
