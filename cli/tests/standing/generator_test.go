package standing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A generator writes a history. It prefers to act on what just happened, and leaves it to the ledger to refuse what
// makes no sense.
type generator struct {
	*world
	*rand.Rand
	times   []int64 // that statements and measurements have named
	planned int64   // the last result of plan
	open    []*test
	menu    []string // the actions of this history, each as often as its weight
}

// An action tries to record a statement of one kind.
type action struct {
	weight int
	try    func(g *generator, m *meter)
}

// actions has an entry for each kind of statement, and one for measurements.
var actions = map[string]action{
	"measurement": {60, (*generator).measure},

	approved:      {2, (*generator).renew},
	moduleSuspend: {4, onModule(moduleSuspend)},
	moduleResume:  {6, onModule(moduleResume)},
	withdraw:      {1, onModule(withdraw)},
	supersede:     {3, onModule(supersede)},
	planned:       {2, func(g *generator, _ *meter) { g.approveModule(planned, upcoming, span{g.plan(), never}) }},

	configured:     {4, (*generator).reconfigure},
	responsibility: {12, (*generator).reassign},
	surveillance:   {4, (*generator).survey},

	registration:   {2, func(g *generator, _ *meter) { g.install() }},
	parameters:     {8, (*generator).change},
	suspend:        {6, onMeter(suspend)},
	resume:         {12, onMeter(resume)},
	decommission:   {2, onMeter(decommission)},
	sealBroken:     {5, func(g *generator, m *meter) { g.status(m, sealBroken, g.Int64N(2)*g.moment(), span{}) }},
	keyCompromised: {2, func(g *generator, m *meter) { g.status(m, keyCompromised, 0, span{}) }},
	verified:       {8, func(g *generator, m *meter) { g.status(m, verified, 0, g.period(g.moment())) }},
	resealed:       {14, (*generator).reseal},
	correction:     {26, (*generator).correct},
	doubt:          {12, (*generator).doubt},
	table:          {8, (*generator).revise},

	commitment: {6, func(g *generator, m *meter) {
		if g.IntN(4) == 0 {
			g.coincide(m)
			return
		}
		g.open = append(g.open, g.prepare(m))
		if g.IntN(3) > 0 {
			g.measure(m)
		}
	}},
	reveal: {10, func(g *generator, _ *meter) {
		if len(g.open) > 0 {
			g.reveal(g.open[0])
			g.open = g.open[1:]
		}
	}},

	// The model ignores the remaining kinds, so they must not change any answer.
	"MeterKeyRollover": {1, func(g *generator, m *meter) {
		key, by := statetest.Key(fmt.Sprint(g.Uint64())), g.signers(record.SubjectMeter(m.ID))
		leaf := g.Sign(&recordv1.MeterKeyRollover{Header: g.Header(record.SubjectMeter(m.ID)), MeterId: m.ID,
			Key: statetest.Tagged(signature.Ed25519ZIP215, key), FirstCounter: m.Counter},
			append(g.keysOf(by...), m.Key)...)
		if g.enact(&statement{kind: "MeterKeyRollover", meter: m.ID, by: by}, leaf, "meter rollover "+m.ID) != nil {
			m.Key = key
		}
	}},
	"NodeRegistration": {1, func(g *generator, _ *meter) {
		node := g.Gateway
		node.ID, node.Key = "spare", statetest.Key("spare")
		g.enact(&statement{kind: "NodeRegistration"}, g.Sign(g.Registration(node, 1, digest.Zero), root(), node.Key),
			"node draft spare")
	}},
	"NodeRevocation": {3, func(g *generator, _ *meter) {
		m := &recordv1.NodeRevocation{Header: g.Header(record.SubjectNode("spare")), NodeId: "spare"}
		g.enact(&statement{kind: "NodeRevocation"}, g.Sign(m, root()), "node revoke spare")
	}},
	"EvidenceErasure": {1, func(g *generator, _ *meter) {
		g.enact(&statement{kind: "EvidenceErasure"}, g.erasure(), "evidence erase")
	}},
	"RawVectorExpiry": {1, func(g *generator, _ *meter) {
		g.enact(&statement{kind: "RawVectorExpiry"}, g.Expiry(1, statetest.OrganisationID(0)), "raw expire")
	}},
}

// statementKinds returns the kinds of statement in the protobuf descriptors: each message with a statement header,
// once for each of its actions. An approval is JSON, so it has no descriptor.
func statementKinds() []string {
	kinds, messages := []string{approved}, recordv1.File_lacre_record_v1_statement_proto.Messages()
	for i := range messages.Len() {
		name, fields := string(messages.Get(i).Name()), messages.Get(i).Fields()
		header, action := fields.ByName("header"), fields.ByName("action")
		switch {
		case header == nil || header.Message() == nil:
		case action == nil:
			kinds = append(kinds, name)
		default:
			for values, j := action.Enum().Values(), 1; j < values.Len(); j++ {
				_, word, _ := strings.Cut(string(values.Get(j).Name()), "_ACTION_")
				kinds = append(kinds, name+" "+word)
			}
		}
	}
	return kinds
}

func TestEveryKindOfStatementIsGenerated(t *testing.T) {
	for _, kind := range statementKinds() {
		if actions[kind].try == nil {
			t.Errorf("no action generates %s: add one, and teach the model what the statement does", kind)
		}
	}
}

// newGenerator installs the first meters, and lets the first one measure.
func newGenerator(w *world, seed uint64) *generator {
	g := &generator{world: w, Rand: rand.New(rand.NewPCG(seed, 0))}
	// Most histories use only some of the actions, so that one grave statement does not hide the effect of all others.
	share := 1 + g.IntN(4)
	for _, kind := range slices.Sorted(maps.Keys(actions)) {
		if g.IntN(4) < share || slices.Contains([]string{"measurement", resume, moduleResume, resealed, reveal}, kind) {
			g.menu = append(g.menu, slices.Repeat([]string{kind}, actions[kind].weight)...)
		}
	}
	version := w.config().version
	if version < state.RecordVersion {
		g.menu = append(g.menu, slices.Repeat([]string{configured, responsibility}, 8)...)
	}
	if g.IntN(3) > 0 {
		w.configure(version, bodies[:2+g.IntN(2)]...)
	}
	for n := 1 + g.IntN(4)/3; len(w.meters) < n; {
		by := []string{g.pick(w.config().bodies)}
		if g.IntN(4) == 0 { // no body can claim a meter that several have registered
			by = g.some(w.config().bodies)
		}
		w.as(by, g.install)
	}
	if w.instrument.Name == generated && g.IntN(4) > 0 {
		g.varyTables()
	} else if w.tabled() && g.IntN(2) == 0 {
		w.publishScaled("uy", statement{at: w.now() + minute, deduct: 5000, scale: g.Int32N(3) - 1})
	}
	if g.IntN(3) == 0 {
		g.survey(nil)
	}
	vehicle := w.record(w.meters[0], g.IntN(4), w.now())
	first := w.measure(w.meters[0], vehicle, w.now())
	if first != nil && w.instrument.Name == "speed" && g.IntN(5) == 0 {
		g.tighten(first, vehicle)
	}
	if first != nil && w.instrument.Name == generated && g.IntN(2) == 0 {
		g.recalibrate(first.parameters)
	}
	return g
}

// recalibrate measures with the first meter's parameters, and corrects them. Each result is then recalculated.
func (g *generator) recalibrate(wrong *statement) {
	m := g.meters[0]
	for range 3 {
		g.wait(1)
		g.world.measure(m, g.record(m, g.IntN(4), g.now()), g.now())
	}
	s := statement{at: g.now() + 2*minute, values: g.settings(1), site: wrong.site, table: wrong.table}
	if right := g.world.change(m, s); right != nil {
		g.world.correct(wrong, right, span{})
	}
}

// tighten lowers a table's permissible error to the uncertainty of the first meter's measurement, or just below it.
// It then measures the same vehicle again.
func (g *generator) tighten(first *measurement, vehicle *recording) {
	uncertainty := first.certified().numbers[1]
	g.publishScaled(first.parameters.table,
		statement{at: g.now() + minute, deduct: uncertainty - g.Int64N(2), stated: g.IntN(3) == 0})
	g.wait(1)
	g.world.measure(g.meters[0], vehicle, g.now())
}

// step performs the action that a number selects. What it does depends only on that number and on the world, so that
// the remaining steps keep their meaning when a failing history is shortened.
func (g *generator) step(seed, number uint64) {
	g.Rand = rand.New(rand.NewPCG(seed, number))
	g.wait(g.Int64N(4))
	kind, m := g.pick(g.menu), g.meters[g.IntN(3)/2*g.IntN(len(g.meters))]
	// These kinds act on the previous statement of their subject, so they come in runs.
	runs := [][]string{{moduleSuspend, moduleResume}, {supersede}, {table}, {planned}, {doubt}}
	run := slices.IndexFunc(runs, func(kinds []string) bool { return slices.Contains(kinds, kind) })
	for {
		by := g.by
		if by == nil {
			by = g.parties(kind)
		}
		if g.as(by, func() { actions[kind].try(g, m) }); run < 0 || g.IntN(2) == 0 {
			return
		}
		kind = g.pick(runs[run])
	}
}

// moment returns a time near the present, or at or beside a time that was named recently.
func (g *generator) moment() int64 {
	at := g.now() + (2-g.Int64N(14))*minute
	if n := len(g.times); n > 0 && g.IntN(2) == 0 {
		at = (g.times[n-1-g.IntN(min(n, 6))]+1)/minute*minute + g.Int64N(3) - 1
	}
	g.times = append(g.times, at)
	return at
}

// period returns a span that begins at the given time or at a recent one, and that usually has no end in sight.
func (g *generator) period(from int64) span {
	if g.IntN(4) == 0 {
		from = g.date()
	}
	if from > forever {
		return span{from, never}
	}
	if until := g.moment(); g.IntN(3) == 0 && until != from {
		return span{min(from, until), max(from, until)}
	}
	return span{from, forever}
}

func (g *generator) site() string { return []string{"km 7", "km 7", "km 70"}[g.IntN(3)] }

func (g *generator) tableID() string { return g.pick([]string{"br", "br", "br", "br", "uy"}) }

// revise publishes a version of a table. Sometimes it is for a value of another scale, or only states its error.
func (g *generator) revise(*meter) {
	s := statement{at: g.plan(), deduct: 3000 + 1000*g.Int64N(5)}
	if g.IntN(4) == 0 {
		s.scale = g.Int32N(3) - 1
	}
	s.stated = g.IntN(6) == 0
	if g.instrument.Name == generated {
		s.ppm = g.anyShare()
	}
	g.publishScaled(g.tableID(), s)
}

// anyShare returns a relative error in ppm that is no whole number of steps, or 0 for an absolute error.
func (g *generator) anyShare() int64 { return g.Int64N(4) * 23_457 }

// varyTables gives a generated instrument other tables than the usual one. Table uy may apply to a value that the
// schema lacks.
func (g *generator) varyTables() {
	s := statement{at: g.now() + minute, deduct: 7000, ppm: g.anyShare(), stated: g.IntN(4) == 0}
	g.publishScaled("br", s)
	switch g.IntN(5) {
	case 0:
		s.value.Name = "length"
	case 1:
		s.value.Unit = dice{g.Rand}.unitLike(g.instrument.Current().Values[0].Unit).name
	case 2:
		s.scale = 2*g.Int32N(2) - 1
	}
	g.publishScaled("uy", s)
	g.wait(1)
}

// coincide lets a meter make a real measurement that equals the canary signal of another meter.
func (g *generator) coincide(m *meter) {
	if len(g.meters) == 1 {
		g.install()
	}
	other := g.meters[(slices.Index(g.meters, m)+1)%len(g.meters)]
	m.next = g.record(m, g.IntN(4), g.now())
	t := g.commit(&meter{Meter: &statetest.Meter{ID: other.ID, Counter: m.Counter}}, m.next, false)
	g.measure(m)
	g.reveal(t)
}

// prepare starts a canary test of a meter, or of the one that will be registered next.
func (g *generator) prepare(m *meter) *test {
	if g.IntN(6) == 0 {
		m = &meter{Meter: &statetest.Meter{ID: fmt.Sprint("m-", len(g.meters)+1), Counter: 1}}
	}
	return g.commit(m, g.record(m, g.IntN(5), g.now()), g.IntN(4) == 0)
}

func (g *generator) install() {
	valid := span{founded - 60*minute, forever}
	if g.IntN(4) == 0 {
		valid = span{g.now() - g.Int64N(8)*minute, g.now() + (1+g.Int64N(20))*minute}
	} else if len(g.meters) > 0 {
		valid = g.period(valid.from)
	}
	s := statement{meter: fmt.Sprint("m-", len(g.meters)+1), site: g.site(), valid: valid, table: g.tableID()}
	if g.instrument.Name == "speed" && g.IntN(3) == 0 {
		s.values = g.settings(imprecise)
	}
	g.enrol(s)
}

// recent returns one of a meter's statements for which the filter is true, or nil. It prefers the newest ones.
func (g *generator) recent(m *meter, filter func(*statement) bool) (found *statement) {
	for _, s := range slices.Backward(g.history) {
		if s.meter == m.ID && filter(s) {
			if found = s; g.IntN(2) == 0 {
				break
			}
		}
	}
	return found
}

func (g *generator) measure(m *meter) {
	if len(m.held) > 0 && g.IntN(2) == 0 { // it fills a gap, after newer captures and statements
		g.wait(g.Int64N(2) * lateness / minute)
		g.deliver(m.held[0])
		m.held = m.held[1:]
		return
	}
	at := g.now()
	if g.IntN(2) == 0 {
		at = min(at, g.moment())
	}
	r := m.next
	if r == nil || g.IntN(5) == 0 { // a real measurement may take the counter of a canary
		r = g.record(m, g.IntN(9)/2, at)
	}
	if g.IntN(4) == 0 {
		r.flaw = g.pick(slices.Sorted(maps.Keys(flaws)))
	}
	r.flagged = (m.Counter+uint64(at/minute))%11 == 0
	if g.wait(max(0, r.period.until-g.now()) / minute); r.period != (span{}) {
		g.times = append(g.times, r.period.from, r.period.from+minute, r.period.until)
	}
	if g.times = append(g.times, at); g.IntN(8) > 0 {
		g.world.measure(m, r, at)
		if slices.Contains(g.menu, approved) && g.IntN(40) == 0 { // an approval can end at a capture only at once
			g.renew(m)
		}
		return
	}
	s := g.capture(m, r, at)
	m.advance(s)
	m.held = append(m.held, s)
}

func onModule(kind string) func(*generator, *meter) {
	return func(g *generator, _ *meter) {
		at := g.plan()
		if kind == withdraw || kind == supersede && g.IntN(3) == 0 {
			at = 0
		}
		g.moduleStatus(kind, at)
	}
}

func onMeter(kind string) func(*generator, *meter) {
	return func(g *generator, m *meter) {
		// The ledger finds the suspension that a correction refers to by its time, so the times must differ.
		at := g.date()
		if g.newest(func(s *statement) bool { return s.meter == m.ID && s.kind == kind && s.at == at }) == nil {
			g.status(m, kind, at, span{})
		}
	}
}

// renew changes the end of the approval. The ledger refuses another beginning, and an end that has passed.
func (g *generator) renew(*meter) {
	g.approve(span{founded - 60*minute, []int64{g.now(), g.now(), g.now() + 5*minute, forever}[g.IntN(4)]})
}

func (g *generator) change(m *meter) {
	at := max(g.date(), (m.captured+1)/minute*minute+minute)
	s := statement{at: at, values: g.settings(g.Int64N(3)), site: g.site(), other: g.IntN(16) == 0, table: g.tableID()}
	if g.instrument.Name == "speed" && g.IntN(4) == 0 { // the other modules accept only one rate
		s.rate = g.instrument.SampleRateMillihertz / 10 * (9 + 2*g.Uint64N(2))
	}
	if g.instrument.Name == "speed" && g.IntN(4) == 0 {
		s.values = g.settings(imprecise)
	}
	g.world.change(m, s)
}

func (g *generator) reseal(m *meter) {
	key := statetest.Key(fmt.Sprint(g.Uint64()))
	s := &statement{kind: resealed, meter: m.ID, valid: g.period(g.now()), newKey: g.IntN(2) == 0}
	message := g.Reverification(m.ID, nil)
	if s.newKey {
		message = g.Reverification(m.ID, key)
	}
	message.Verification = certificate(s.valid)
	if g.state(s, message, "meter status resealed %s %v --new=%t", m.ID, s.valid, s.newKey) == nil || !s.newKey {
		return
	}
	if m.Key, m.held, m.Counter, m.Previous = key, nil, message.GetFirstCounter(), digest.Zero; m.Counter > 1 {
		chain, err := state.GetMeterChain(g.Store, m.ID)
		g.must(err)
		m.Previous = digest.Digest(chain.GetNewestSample())
	}
}

func (g *generator) correct(m *meter) {
	hasParameters := func(s *statement) bool { return s.values != nil }
	switch choice := g.IntN(8); {
	case choice < 4:
		wrong := g.recent(m, hasParameters)
		if last := g.recent(m, func(s *statement) bool { return s.right != nil }); last != nil && g.IntN(2) == 0 {
			wrong = last.right
		}
		if choice < 3 { // as the manual says, first record the right parameters
			g.change(m)
		}
		if right := g.recent(m, func(s *statement) bool { return s.kind == parameters && s != wrong }); right != nil {
			g.world.correct(wrong, right, span{})
		}
	case choice < 6:
		wrong := g.recent(m, func(s *statement) bool { return s.kind != correction && s.valid != span{} })
		g.world.correct(wrong, nil, g.period(wrong.valid.from))
	default:
		g.world.correct(g.recent(m, func(s *statement) bool { return strings.HasPrefix(s.kind, "Meter") }), nil, span{})
	}
}

func (g *generator) doubt(m *meter) {
	id, about := m.ID, (*statement)(nil)
	switch g.IntN(5) {
	case 0:
		id = ""
	case 1, 2, 3:
		about = g.recent(m, func(s *statement) bool {
			return s.kind != correction && (s.values != nil || s.valid != span{})
		})
	}
	if last := g.newest(func(s *statement) bool { return s.kind == doubt }); last != nil && g.IntN(3) > 0 {
		if id, about = last.meter, last.about; len(last.spans) > 0 && g.IntN(2) == 0 { // move its beginning
			g.world.doubt(id, about, append([]span{{g.moment(), last.spans[0].until}}, last.spans[1:]...)...)
			return
		}
	}
	times := []int64{g.moment(), g.moment(), g.moment(), forever}
	slices.Sort(times)
	g.world.doubt(id, about, [][]span{nil, {{times[0], times[1]}}, {{times[1], times[2]}}, {{times[0], forever}},
		{{times[0], times[1]}, {times[2], forever}}}[g.IntN(5)]...)
}

// erasure returns a statement that concerns no meter, and that the ledger always accepts.
func (w *world) erasure() []byte {
	return w.Erasure(digest.Plain(fmt.Append(nil, len(w.Store.Leaves))), statetest.OrganisationID(0))
}
