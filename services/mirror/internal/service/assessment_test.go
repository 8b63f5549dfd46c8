package service

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/testseed"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// story writes a random history of three meters and their module. The ledger rejects invalid steps.
type story struct {
	*rand.Rand
	n      *statetest.Network
	meters []*statetest.Meter
	newest map[string]int64 // capture times
	held   []passage        // captured, and still in an outbox
	times  []int64          // times already used, which later steps reuse to hit boundaries exactly
}

// moment returns a time that is mostly in the recent past.
func (s *story) moment() int64 {
	at := (s.n.NowUnix + 20 - s.Int64N(400)) * second
	if len(s.times) > 0 && s.IntN(2) == 0 {
		at = s.times[len(s.times)-1-s.IntN(min(len(s.times), 12))] + s.Int64N(3) - 1
	}
	s.times = append(s.times, at)
	return at
}

func (s *story) measure() {
	for _, m := range s.meters {
		at := min(max(s.moment(), s.newest[m.ID]), s.n.NowUnix*second)
		known := s.n.Store.Head()
		if s.IntN(2) == 0 { // an older capture names an older block
			for known.Height > 0 && known.BlockTimeUnixNano > at {
				known = s.n.Store.Blocks[known.Height-1]
			}
		}
		at = max(at, known.BlockTimeUnixNano)
		if s.IntN(8) == 0 {
			s.held = append(s.held, passage{m.Capture(capturedAt(at), knowing(known)), 0, []int64{80_000, 4200, 1}})
			s.newest[m.ID] = at
			continue
		}
		c := m.Peek(capturedAt(at), knowing(known))
		if len(submit(s.n, passage{c, uint32(s.IntN(12) / 11), []int64{80_000, 4200, 1}})) > 0 {
			m.Counter, m.Previous, s.newest[m.ID], s.times = m.Counter+1, c.Sample.Digest, at, append(s.times, at)
		}
	}
	if len(s.held) > 0 && s.IntN(3) == 0 { // it fills a gap, after newer captures and statements
		submit(s.n, s.held[0])
		s.held = s.held[1:]
	}
}

func (s *story) verification() *recordv1.Verification {
	v := &recordv1.Verification{Certificate: "again", ValidFromUnixNano: s.moment(),
		ValidUntilUnixNano: (s.n.NowUnix + day) * second}
	if s.IntN(3) == 0 {
		v.ValidFromUnixNano -= 200 * second
		v.ValidUntilUnixNano = s.moment()
	}
	return v
}

func (s *story) state(last bool) {
	n, m := s.n, s.meters[s.IntN(len(s.meters))]
	meter, err := state.GetMeter(n.Store, m.ID)
	if err != nil {
		n.TB.Fatal(err)
	}
	earlier := meter.GetStatements()[s.IntN(len(meter.GetStatements()))]
	status := func(action recordv1.MeterAction) *recordv1.MeterStatus {
		return &recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(m.ID)), MeterId: m.ID, Action: action,
			EffectiveAtUnixNano: s.moment(), Reason: "it's \"so\"; --"}
	}
	onModule := func(action recordv1.AlgorithmAction) *recordv1.AlgorithmStatus {
		return &recordv1.AlgorithmStatus{Header: n.Header(record.SubjectAlgorithm(n.Algorithm)),
			Algorithm: n.Algorithm.Bytes(), Action: action, EffectiveAtUnixNano: s.moment()}
	}
	try := func(m proto.Message) bool {
		return n.Submit([][]byte{n.Sign(m, statetest.Body())}, nil)[0].Accepted
	}
	switch choice := s.IntN(14); {
	case last:
		withdrawal := onModule(recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW)
		withdrawal.EffectiveAtUnixNano = 0
		n.Accept(n.Sign(withdrawal, statetest.Body()))
	case meter.GetBarred() && choice < 10:
		if key := statetest.Key(fmt.Sprint(s.Uint64())); choice < 5 {
			try(n.Reverification(m.ID, nil))
		} else if try(n.Reverification(m.ID, key)) {
			m.Key = key
		}
	case choice == 0:
		try(n.BrokenSeal(m.ID, s.Int64N(2)*s.moment()))
	case choice == 1:
		if s.IntN(3) == 0 {
			try(status(recordv1.MeterAction_METER_ACTION_DECOMMISSION))
			break
		}
		report := status(recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED)
		report.EffectiveAtUnixNano = 0
		try(report)
	case choice <= 3:
		try(status(recordv1.MeterAction_METER_ACTION_SUSPEND))
		s.measure()
		try(status(recordv1.MeterAction_METER_ACTION_RESUME))
	case choice == 4:
		renewal := status(recordv1.MeterAction_METER_ACTION_VERIFIED)
		renewal.Verification, renewal.EffectiveAtUnixNano = s.verification(), 0
		try(renewal)
	case choice == 5:
		try(onModule(recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND))
		for !try(onModule(recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME)) && s.IntN(8) > 0 {
			n.NowUnix += 30
		}
	case choice <= 7:
		p := n.Parameters(m.ID, (n.NowUnix+11)*second)
		if s.IntN(2) == 0 {
			p.Parameters = []int64{1_800_000 + s.Int64N(1000), 250}
		} else {
			p.Site = &recordv1.Site{Name: fmt.Sprint("km ", s.IntN(100)), Lane: 2}
		}
		if try(p) && choice == 7 {
			c := n.Correction(m.ID, earlier)
			c.Parameters = envelopeAt(n, n.Store.Head().FirstIndex).Digest().Bytes()
			try(c)
		}
	case choice <= 10:
		if choice == 10 {
			earlier = meter.GetLast().GetIndex()
		}
		c := n.Correction(m.ID, earlier)
		if s.IntN(3) == 0 {
			c.Verification = s.verification()
		}
		try(c)
	default:
		about := []string{record.SubjectMeter(m.ID), record.SubjectAlgorithm(n.Algorithm),
			record.SubjectStatement(envelopeAt(n, earlier).Digest())}[choice-11]
		from, until := s.moment(), s.moment()
		spans := [][]*recordv1.CaptureSpan{nil, {{FromUnixNano: from}},
			{{FromUnixNano: min(from, until), UntilUnixNano: max(from, until)}}}
		try(n.Doubt(about, spans[min(2, s.IntN(5))]...))
	}
}

// judged is package receipt's assessment of each measurement of a ledger, as the rows that the views must return.
type judged struct{ outcomes, objections []string }

func judge(w *world, n *statetest.Network, size uint64, seen map[string]bool) (j judged) {
	var onModule, doubts []receipt.Stated
	onMeter, corrections := map[string][]receipt.Stated{}, map[string][]receipt.Stated{}
	for i := range size {
		e := envelopeAt(n, i)
		st := receipt.Stated{Index: i, Envelope: e}
		if e == nil {
			continue
		}
		switch m, _ := receipt.DecodeOnMeter(e); m := m.(type) {
		case *recordv1.Doubt:
			doubts = append(doubts, st)
		case *recordv1.Correction:
			corrections[m.GetMeterId()] = append(corrections[m.GetMeterId()], st)
		case interface{ GetMeterId() string }:
			onMeter[m.GetMeterId()] = append(onMeter[m.GetMeterId()], st)
		default:
			if e.PayloadType == record.TypeApproval || e.PayloadType == record.TypeAlgorithmStatus {
				onModule = append(onModule, st)
			}
		}
	}
	for i, leaf := range n.Store.Leaves[:size] {
		m, err := receipt.ParseMeasurement(leaf)
		if err != nil {
			continue
		}
		id := m.Sample.MeterID
		marks := slices.Concat(corrections[id], doubts)
		slices.SortFunc(marks, func(a, b receipt.Stated) int { return int(a.Index) - int(b.Index) })
		standing, err := receipt.StandingOf(m, uint64(i), &receipt.Lives{Meter: onMeter[id], Algorithm: onModule,
			Corrections: marks})
		w.must(err)
		facts := receipt.Facts{Verdict: receipt.Verified, Objections: standing.Objections, AsOf: "now",
			Late: m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE}
		if m.Result.Code != 0 {
			facts.Refusal = "refused"
		}
		outcome := receipt.Assess(facts).Outcome
		j.outcomes, seen[string(outcome)] = append(j.outcomes, fmt.Sprintf("%d|%s", i, outcome)), true
		for _, o := range standing.Objections {
			j.objections = append(j.objections, fmt.Sprintf("%d|%d|%s|%s", i, o.Record, o.ID, o.Why))
			seen[string(o.ID)] = true
		}
	}
	slices.Sort(j.objections)
	return j
}

// After every statement of a random history, the views agree with the assessment in core, and the feed lists the
// statement if and only if it changed the objections to a measurement.
func TestViewsAgreeWithCore(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	for i := range uint64(testtier.Sample(t, 1, 3)) {
		t.Run(fmt.Sprint(i), func(t *testing.T) { viewsAgree(t, seed, i) })
	}
}

func viewsAgree(t *testing.T, seed, history uint64) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{Limits: &recordv1.Limits{LatenessBoundNano: 120 * second,
			FutureBoundNano: 10 * second, MaxMissingRanges: 8, MaxUncertifiedBlocks: 8}})
		w.register("km 41", "a", "b", "c")
		s := &story{Rand: rand.New(rand.NewPCG(seed, history)), newest: map[string]int64{},
			meters: []*statetest.Meter{w.meters["a"], w.meters["b"], w.meters["c"]}}
		m, seen := w.start(), map[string]bool{}
		const rounds = 30
		for round := range rounds {
			var want judged
			var feed []string
			var first int
			w.Do(func(n *statetest.Network) {
				s.n, first = n, len(n.Store.Leaves)
				n.NowUnix += 1 + s.Int64N(100)
				s.measure()
				s.state(round == rounds-1)
				for i := uint64(first); i < uint64(len(n.Store.Leaves)); i++ {
					if envelopeAt(n, i) != nil && !slices.Equal(judge(w, n, i, seen).objections, judge(w, n, i+1,
						seen).objections) {
						feed = append(feed, fmt.Sprint(i))
					}
				}
				want = judge(w, n, uint64(len(n.Store.Leaves)), seen)
			})
			m.sync()
			db.Want("SELECT record, outcome FROM measurements ORDER BY record", want.outcomes...)
			db.Want(fmt.Sprintf("SELECT cursor FROM changes WHERE kind = 'statement' AND cursor >= %d ORDER BY 1",
				first), feed...)
			got := db.Rows("SELECT record, statement, reason, why FROM measurement_objections")
			if slices.Sort(got); !slices.Equal(got, want.objections) {
				t.Errorf("the objections are\n%q\nwant\n%q", got, want.objections)
			}
			if t.Failed() {
				t.Fatalf("in round %d, after\n%q", round, db.Rows("SELECT record, meter, summary FROM statements"))
			}
		}
		t.Logf("covered: %v", slices.Sorted(maps.Keys(seen)))
		if !seen[string(receipt.ModuleWithdrawn)] {
			t.Error("the history never had a measurement and a withdrawal")
		}
	})
}

// Correcting the parameters makes a value unusable. Correcting the site moves the measurement but keeps its value.
func TestCorrections(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "moved", "spacing")
		w.pass(1, 80, "moved", "spacing")
		w.Do(func(n *statetest.Network) {
			for id, change := range map[string]func(*recordv1.MeterParameters){
				"moved":   func(p *recordv1.MeterParameters) { p.Site = &recordv1.Site{Name: "km 14", Lane: 2} },
				"spacing": func(p *recordv1.MeterParameters) { p.Parameters = []int64{1_800_000, 250} },
			} {
				p := n.Parameters(id, (n.NowUnix+11)*second)
				change(p)
				right := envelopeAt(n, n.Accept(n.Sign(p, statetest.Body()))).Digest()
				meter, err := state.GetMeter(n.Store, id)
				w.must(err)
				c := n.Correction(id, meter.GetRegistrationIndex())
				c.Parameters = right.Bytes()
				n.Accept(n.Sign(c, statetest.Body()))
			}
		})
		w.pass(20, 80, "spacing")
		w.start().sync()
		db.Want(`SELECT m.meter, site, lane, outcome, effect FROM measurements m
			LEFT JOIN measurement_objections o ON o.record = m.record ORDER BY m.record`,
			"moved|km 14|2|unchallenged|caveat", "spacing|km 41|1|corrected|corrected",
			"spacing|km 41|1|unchallenged|NULL")
	})
}

func TestAMeterHasItsCorrectedSite(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		w.Do(func(n *statetest.Network) {
			move := func(site string, lane uint32) uint64 {
				p := n.Parameters("a", (n.NowUnix+10+int64(lane))*second)
				p.Site = &recordv1.Site{Name: site, Lane: lane}
				return n.Accept(n.Sign(p, statetest.Body()))
			}
			right := move("km 41", 1)
			c := n.Correction("a", move("km 14", 2))
			c.Parameters = envelopeAt(n, right).Digest().Bytes()
			n.Accept(n.Sign(c, statetest.Body()))
		})
		w.start().sync().stop()
		const site = "SELECT site, lane FROM meters"
		db.Want(site, "km 41|1")

		// Version 2 stored the site that the correction rejects.
		db.Do("UPDATE meters SET site = 'km 14', lane = 2")
		db.Do("ALTER TABLE mirror DROP COLUMN upgraded_from")
		db.Do("ALTER TABLE reassessed DROP COLUMN voided_by")
		w.labelAs(2)
		w.pass(20, 80, "a")
		w.start().sync()
		db.Want(site, "km 41|1")
	})
}
