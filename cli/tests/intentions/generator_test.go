package intentions

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/testseed"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var histories = flag.Int("histories", 0, "number of histories with a fresh seed; 0 runs fixed ones")

// A generator chooses an examiner's intentions.
type generator struct {
	*examiner
	random *rand.Rand
}

func pick[T any](g *generator, items ...T) T { return items[g.random.IntN(len(items))] }

// named returns one or two fields with values that differ from the given ones. Only a command can empty a field.
func (g *generator) named(way string, old fields) fields {
	named := fields{}
	for count := pick(g, 1, 1, 2); len(named) < count; {
		name := pick(g, slices.Sorted(maps.Keys(choices))...)
		value := pick(g, choices[name]...)
		withdrawn := g.withdrawn && value == choices["module"][0]
		if value != old[name] && !withdrawn && (value != "" || way == byCommand) {
			named[name] = value
		}
	}
	return named
}

// time returns when a change should begin: by default, now, or after everything that is scheduled.
func (g *generator) time() int64 {
	later := time.Unix(0, max(now(), g.scheduled())).Truncate(time.Second)
	return pick(g, 0, 0, 0, now(), later.Add(10*time.Minute).UnixNano(), later.Add(3*time.Hour).UnixNano())
}

func (g *generator) traffic() {
	g.wait(pick(g, time.Second, 20*time.Minute, 2*time.Hour, 4*time.Hour, 30*time.Hour))
	if pick(g, true, true, false) {
		g.measure()
	}
}

func (g *generator) anyChange() {
	way := pick(g, byCommand, byForm, byTable)
	g.change(way, g.named(way, g.truth.last().values()), g.time())
}

func (g *generator) anyCorrection() {
	way := pick(g, byCommand, byForm)
	wrong := pick(g, g.truth...)
	g.meanwhile = pick(g, nil, nil, g.traffic)
	g.correct(way, wrong.statement, g.named(way, wrong.fields), g.time())
	g.meanwhile = nil
}

// anyExport exports the fleet, perhaps lets something else happen, and submits the export with one cell changed.
func (g *generator) anyExport() {
	fleet := g.export()
	pick(g, func() {}, g.traffic, g.anyChange, g.anyCorrection)()
	g.submitExport(fleet, pick(g, "seal", "site", "lane", "threshold"), g.time())
}

// overtakenChange drafts a change, lets something else come first, and redrafts the change.
func (g *generator) overtakenChange() {
	ancestor := g.truth.last().values()
	named := g.named(byCommand, ancestor)
	if draft, err := g.draftChange(byCommand, named, 0); !g.refused(err, 0) {
		rival := func() { g.change(byCommand, g.rival(ancestor, named), 0) }
		pick(g, g.anyChange, rival, g.anyCorrection, g.repair, g.anyDoubt, g.anyStatus)()
		g.recordAgain(draft, ancestor, named)
	}
}

// rival returns another change of one of the named fields, perhaps to the same value.
func (g *generator) rival(old, named fields) fields {
	name := pick(g, slices.Sorted(maps.Keys(named))...)
	if value := pick(g, choices[name][1:]...); value != old[name] {
		return fields{name: value}
	}
	return named
}

// overtakenCorrection is like overtakenChange for a correction.
func (g *generator) overtakenCorrection() {
	wrong := g.truth.last()
	named := g.named(byCommand, wrong.fields)
	if draft, err := g.draftCorrection(byCommand, wrong.statement, named, 0); !g.refused(err, 0) {
		pick(g, g.traffic, g.traffic, g.anyChange, g.anyCorrection, g.anyDoubt, g.repair)()
		again, err := g.redraft(draft)
		g.seen[fmt.Sprint("redraft of a correction, refused ", err != nil)]++
		if err == nil {
			g.must(g.submit(again, g.truth.corrected(wrong.statement, named)))
		} else if len(advisedDoubts(err)) == 0 {
			g.checkAdvice(err, wrong.statement)
		}
	}
}

// abandonedCorrection leaves a correction unfinished. A change then returns the meter to its own values.
func (g *generator) abandonedCorrection() {
	way := pick(g, byCommand, byForm)
	ancestor := g.truth.last().values()
	named := g.named(way, ancestor)
	draft, err := g.draftChange(way, named, 0)
	if g.refused(err, 0) || !g.abandon(1, g.named(byCommand, g.truth[0].fields)) {
		return
	}
	g.traffic()
	if !g.recordAgain(draft, ancestor, named) {
		g.change(way, named, 0)
	}
}

// anyCancellation cancels a scheduled change, or tries to cancel a carrier or the version that ends it.
func (g *generator) anyCancellation() {
	meter := g.meter()
	if p := pick(g, g.truth.last(), pick(g, g.truth...)); p.from > now() {
		g.cancel(p.statement)
	} else if g.scheduled() > now() && g.scheduled()%int64(time.Second) > 1 {
		index := state.VersionAt(meter.GetParameters(), g.scheduled()-pick[int64](g, 0, 1)).GetIndex()
		g.cancel(uint64(slices.Index(meter.GetStatements(), index) + 1))
	}
}

func (g *generator) anyDoubt() {
	p := pick(g, g.truth.last(), pick(g, g.truth...))
	g.doubt(p.statement, !p.inDoubt() || pick(g, true, false, false))
}

// doubtedChange puts the newest values in doubt, and then changes the meter.
func (g *generator) doubtedChange() {
	if last := g.truth.last(); !last.inDoubt() {
		g.doubt(last.statement, true)
	}
	g.anyChange()
}

// undoneRepair doubts the newest values and changes them. A correction then states that they never changed.
func (g *generator) undoneRepair() {
	doubted := g.truth.last()
	g.doubt(doubted.statement, true)
	old := doubted.fields["rate"]
	others := slices.DeleteFunc(slices.Clone(choices["rate"]), func(rate string) bool { return rate == old })
	g.change(byCommand, fields{"rate": pick(g, others...)}, 0)
	if repair := g.truth.last(); !repair.copies(doubted) {
		g.correct(byCommand, repair.statement, fields{"rate": old}, 0)
	}
}

// releasedChange changes the meter with another program, perhaps after a doubt has overtaken the change.
func (g *generator) releasedChange() {
	last := g.truth.last()
	meanwhile := pick(g, func() {}, func() { g.doubt(last.statement, true) })
	g.changeWithoutChecks(g.named(byCommand, last.values()), meanwhile)
}

func (g *generator) anyStatus() {
	if g.suspended() {
		g.decideStatus(pick(g, toResume, toResume, toVerify))
	} else {
		g.decideStatus(pick(g, toSuspend, toVerify))
	}
}

// repair bars the meter, tries a correction, and reseals the meter.
func (g *generator) repair() {
	g.breakSeal()
	g.anyCorrection()
	g.reseal()
	g.wait(time.Second)
}

// anyDoubtAbout returns a doubt whose span may begin or end in the past, or after what is scheduled.
func (g *generator) anyDoubtAbout(statement uint64) doubt {
	const hour = int64(time.Hour)
	from := pick(g, longAgo, longAgo, now()-2*hour, now(), now()+4*hour)
	until := pick(g, 0, 0, max(from, now()-2*hour)+hour, max(from, now())+6*hour)
	return doubt{statement, from, until}
}

// intend returns an intention of a kind about a period, after preparing the ledger for it. It returns nil if it cannot.
func (g *generator) intend(kind string, p period) *intention {
	way := pick(g, byCommand, byForm)
	switch kind {
	case toChange:
		return g.changing(way, g.named(way, g.truth.last().values()))
	case toCorrect:
		return g.correcting(way, p.statement, g.named(way, p.fields))
	case toCancel:
		if p.from < now()+int64(10*time.Minute) {
			return nil
		}
		return g.cancelling(p.statement)
	case toDoubtStatement:
		return g.doubting(g.anyDoubtAbout(p.statement))
	case toDoubtMeter:
		return g.doubting(g.anyDoubtAbout(0))
	case toLift:
		statement := pick(g, p.statement, p.statement, 0)
		if !g.truth.of(statement).liftable(statement) {
			g.doubt(statement, true)
		}
		return g.doubting(doubt{statement: statement})
	case toReseal:
		return g.resealing()
	case toResume:
		if !g.suspended() {
			g.decideStatus(toSuspend)
		}
	}
	return g.deciding(kind)
}

// anyPair lets two examiners work at once, mostly on the newest parameters.
func (g *generator) anyPair() {
	pair := pick(g, slices.Concat(allPairs(), slices.Repeat(delicatePairs, 3))...)
	g.random.Shuffle(2, func(i, j int) { pair[i], pair[j] = pair[j], pair[i] })
	if slices.Contains(pair[:], toCancel) && g.scheduled() < now() {
		g.change(byCommand, g.named(byCommand, g.truth.last().values()), now()+int64(time.Hour))
	}
	var both []*intention
	for _, kind := range pair {
		p := g.truth.last()
		if kind != toCancel {
			p = pick(g, p, p, pick(g, g.truth...))
		}
		g.body = pick(g, responsibleBody, otherBody)
		both = append(both, g.intend(kind, p))
	}
	if slices.Contains(both, nil) {
		return
	}

	g.seen[pairName(pair)]++
	longest := pick(g, 2, 6, 20) // short turns keep the two abreast, so that both check before either submits
	g.together(both[0], both[1], func() (calls, budget int) {
		return pick(g, 1, 1, 2, longest), pick(g, 1, 100, 100, 100)
	})
}

func (g *generator) step(random *rand.Rand) {
	g.random = random
	g.script = pick(g, true, false)
	g.body = pick(g, responsibleBody, otherBody)
	g.reviews = g.random.IntN(8) == 0
	g.desk.CarryDoubts = pick(g, true, false, false)
	if g.suspended() && pick(g, true, false) {
		g.decideStatus(toResume)
	}
	if !g.withdrawn && g.random.IntN(100) == 0 {
		g.withdrawModule()
	}
	pick(g, g.traffic, g.traffic, g.traffic, g.anyChange, g.anyChange, g.anyChange, g.anyCorrection, g.anyCorrection,
		g.anyCorrection, g.anyCorrection, g.anyExport, g.overtakenChange, g.overtakenCorrection, g.anyCancellation,
		g.anyCancellation, g.anyDoubt, g.anyDoubt, g.doubtedChange, g.releasedChange, g.anyStatus, g.overtakenBar, g.repair,
		g.overtakenSuspension, g.abandonedCorrection, g.anyPair, g.anyPair, g.anyPair, g.anyPair, g.anyPair,
		g.anyPair, g.anyPair, g.undoneRepair)()
}

// overtakenBar drafts the report of a broken seal, lets something else come first, and redrafts the report.
func (g *generator) overtakenBar() {
	draft, err := g.desk.DraftMeterStatus(g.TB.Context(),
		drafting.MeterStatus{Meter: meterID, Change: "seal-broken", Reason: "found on site"})
	g.must(err)
	pick(g, g.anyChange, g.anyStatus, g.repair)()
	again, err := g.redraft(draft)
	g.must(err)
	g.must(g.submit(again, g.truth))
	g.seen["redraft of a bar"]++
	g.reseal()
	g.wait(time.Second)
}

// overtakenSuspension is like overtakenBar for a suspension.
func (g *generator) overtakenSuspension() {
	if g.suspended() {
		g.decideStatus(toResume)
	}
	draft, err := g.draftStatus(toSuspend)
	g.must(err)
	interrupt := func() {
		g.decideStatus(toSuspend)
		g.decideStatus(toResume)
	}
	g.wait(time.Second)
	pick(g, g.anyChange, g.repair, interrupt)()
	again, err := g.redraft(draft)
	g.must(err)
	g.must(g.submit(again, g.truth))
	if !g.suspended() {
		g.TB.Fatal("the redrafted suspension is not in force")
	}
	g.seen["redraft of a suspension"]++
}

// live carries out one history. world chooses the record version and the approval service.
func live(tb testing.TB, world uint64, steps []uint64, seen map[string]int) {
	g := &generator{examiner: newExaminer(tb, state.RecordVersion-uint32(world%2))}
	g.seen = seen
	for _, step := range steps {
		g.step(rand.New(rand.NewPCG(world, step)))
		if g.ended {
			seen["ended early"]++
			return
		}
	}
}

// attempt is the test of one history. Its failures go to package rapid, which then looks for a shorter history.
type attempt struct {
	testing.TB
	t *rapid.T
}

func (a attempt) Fatal(args ...any)                 { a.t.Fatal(args...) }
func (a attempt) Fatalf(format string, args ...any) { a.t.Fatalf(format, args...) }
func (a attempt) Logf(format string, args ...any)   { a.t.Logf(format, args...) }

// situations are what the histories of a run must include.
var situations = []string{
	"change by command", "change by form", "change by table",
	"correction by command, old false, scheduled false", "correction by form, old false, scheduled false",
	"correction by command, old false, scheduled true", "correction by form, old false, scheduled true",
	"correction by command, old true, scheduled false", "correction by form, old true, scheduled false",
	"correction by command, old true, scheduled true", "correction by form, old true, scheduled true",
	"correction refused", "correction overtaken", "correction abandoned", "wrong values in doubt",
	"export, scheduled false", "export, scheduled true", "outdated export",
	"redraft of a change, refused false", "redraft conflicts", "redraft of a bar", "redraft of a suspension",
	"redraft of a correction, refused false", "redraft of a correction, refused true",
	"a correction restores doubted values", "correction, neighbours left true",
	"cancellation, refused false", "cancellation, refused true",
	"doubt, continued false", "doubt, continued true", "reseal",
	"change in doubt, copy true, carried true", "change in doubt, copy false, carried true",
	"change in doubt, copy false, carried false", "the other body signs a carried doubt",
	"the other body lifts a carried doubt", "a copy keeps its doubts",
	"other program, copy true, refused true", "other program, copy false, refused true",
	"other program, copy false, refused false",
	"pair: redraft, resumption, refused true", "pair: redraft, verification, refused true",
	"pair: redraft, suspension, refused false", "pair: failed afterwards, change",
	"pair: refused, correction", "pair: refused, doubt about a statement",
	"pair: refused, change", "pair: refused, cancellation", "pair: copy repaired", "pair: conflict",
	"pair: failed afterwards, correction",
	"pair: redraft, doubt about a statement, refused false",
	"pair: redraft, end of a doubt, refused true", "pair: redraft, change, refused false",
}

// delicatePairs are the kinds of intention that affect each other, although the ledger does not order them.
var delicatePairs = [][2]string{{toCorrect, toDoubtStatement}, {toCorrect, toLift}, {toCorrect, toDoubtStatement},
	{toCancel, toChange}, {toCancel, toCorrect}, {toChange, toDoubtStatement}, {toChange, toDoubtStatement},
	{toChange, toLift}}

// allPairs returns every two kinds of intention. A status is paired only with the kinds that can overtake it.
func allPairs() (pairs [][2]string) {
	kinds := []string{toCancel, toDoubtStatement, toDoubtMeter, toLift, toChange, toCorrect, toReseal}
	for i, a := range kinds {
		for _, b := range kinds[i:] {
			pairs = append(pairs, [2]string{a, b})
		}
	}
	rivals := []string{toChange, toCorrect, toReseal}
	for _, a := range []string{toSuspend, toResume, toVerify} {
		rivals = append(rivals, a)
		for _, b := range rivals {
			pairs = append(pairs, [2]string{a, b})
		}
	}
	return pairs
}

func pairName(p [2]string) string { return "pair: " + min(p[0], p[1]) + " and " + max(p[0], p[1]) }

// coveringHistories is the number of histories with which seed 1 reaches every situation.
const coveringHistories = 150

// seedRapid sets rapid's seed, and makes it generate at least count histories. It reports whether they must reach every
// situation.
func seedRapid(t *testing.T, count int) bool {
	t.Helper()
	seed := uint64(1)
	if *histories > 0 || os.Getenv(testseed.Variable) != "" {
		seed = testseed.New(t)
	}
	for name, value := range map[string]any{"seed": seed, "checks": max(*histories, count), "nofailfile": true} {
		if err := flag.Set("rapid."+name, fmt.Sprint(value)); err != nil {
			t.Fatal(err)
		}
	}
	return seed == 1 && count >= coveringHistories && !testing.Short() // with -short, rapid runs only a fifth
}

func TestLedgerStatesWhatTheExaminerMeant(t *testing.T) {
	covering := seedRapid(t, testtier.Sample(t, 10, coveringHistories))
	seen := make(map[string]int)
	rapid.Check(t, func(rt *rapid.T) {
		world := rapid.Uint64().Draw(rt, "world")
		rounds := rapid.SliceOfN(rapid.SliceOfN(rapid.Uint64(), 0, 8), 1, 5).Draw(rt, "steps")
		rapid.SyncTest(rt, func(rt *rapid.T) { live(attempt{t, rt}, world, slices.Concat(rounds...), seen) })
	})
	t.Log(seen)
	required := slices.Clone(situations)
	for _, pair := range allPairs() {
		required = append(required, pairName(pair))
	}
	for _, situation := range required {
		if covering && seen[situation] == 0 {
			t.Errorf("no history has %q", situation)
		}
	}
	if covering && seen["ended early"] > coveringHistories/10 {
		t.Errorf("%d histories ended early, want at most a tenth", seen["ended early"])
	}
}

// A new field of the parameters needs an entry in choices.
func TestEveryFieldIsVaried(t *testing.T) {
	// The header, meter, version, time and reason are no parameters. The site has several, and the module two.
	count := new(recordv1.MeterParameters).ProtoReflect().Descriptor().Fields().Len() - 5
	count += new(recordv1.Site).ProtoReflect().Descriptor().Fields().Len()
	if count != len(choices) {
		t.Errorf("the parameters have %d fields, but the generator varies %d", count, len(choices))
	}
}
