package intentions

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// scheduled returns the time at which the meter's last recorded version begins.
func (e *examiner) scheduled() int64 {
	return state.VersionAt(e.meter().GetParameters(), math.MaxInt64).GetFromUnixNano()
}

// afterScheduled returns a time at which new parameters can begin.
func (e *examiner) afterScheduled() int64 {
	return time.Unix(0, max(now(), e.scheduled())).Truncate(time.Second).Add(time.Minute).UnixNano()
}

// refused reports whether drafting failed. It ends the test unless the ledger's rules make the intention impossible.
func (e *examiner) refused(err error, at int64) bool {
	if err == nil {
		return false
	}
	e.log("  refused: %v", err)
	blocked := e.scheduled() >= cmp.Or(at, now()+int64(2*time.Hour+time.Minute))
	full := len(e.meter().GetParameters()) > 55 && strings.Contains(err.Error(), "limit")
	unapproved := e.withdrawn && strings.Contains(err.Error(), "withdrawn")
	if !blocked && !full && !unapproved && !e.meter().GetBarred() {
		e.TB.Fatalf("a possible intention was refused: %v", err)
	}
	return true
}

// checkBeginning checks that a change concerns one meter, and begins when the examiner said, or else soon.
func (e *examiner) checkBeginning(draft *drafting.Draft, at int64) {
	from := versionsIn(draft)[0].GetEffectiveAtUnixNano()
	if at != 0 && from != at || at == 0 && from > now()+int64(130*time.Minute) {
		e.TB.Fatalf("the change begins at %s", notation.Second(from))
	}
	most := 1
	if e.truth.last().inDoubt() {
		most++ // for the doubt that it carries
	}
	if len(draft.Messages) > most {
		e.TB.Fatalf("the change has %d statements", len(draft.Messages))
	}
}

// checkMerge checks the result of redrafting a change. A conflict must be refused, with all three values.
func (e *examiner) checkMerge(refusal error, ancestor, recorded, named fields) {
	names := conflicting(ancestor, recorded, named)
	if len(names) == 0 {
		return
	}
	if refusal == nil {
		e.TB.Fatalf("the redraft overwrites the %s %q with %q", names[0], recorded[names[0]], named[names[0]])
	}
	shown := func(name string) bool {
		hidden := func(f fields) bool { return !strings.Contains(refusal.Error(), f[name]) }
		return !slices.ContainsFunc([]fields{ancestor, recorded, named}, hidden)
	}
	if !slices.ContainsFunc(names, shown) {
		e.TB.Fatalf("the refusal does not show the three values of %v: %v", names, refusal)
	}
	e.seen["redraft conflicts"]++
}

// checkAdvice checks that the refusal to redraft a correction names its statement, which may no longer be the newest.
func (e *examiner) checkAdvice(refusal error, number uint64) {
	text, remedies := remedy.Split(refusal)
	advice := correctionCommand.FindStringSubmatch(fmt.Sprint(text, remedies))
	if len(advice) == 0 || advice[1] != fmt.Sprint(number) {
		e.TB.Fatalf("the refusal does not advise to correct statement %d: %v", number, refusal)
	}
}

// boundaries returns the seconds in which the model or the ledger has a change, and one before all of them.
func (e *examiner) boundaries() []int64 {
	times := []int64{(statetest.GenesisUnix - 1) * statetest.Second}
	for _, p := range e.truth[1:] {
		times = append(times, p.from)
	}
	times = append(times, e.doubtTimes...)
	for _, v := range e.meter().GetParameters() {
		times = append(times, v.GetFromUnixNano())
	}
	for i := range times {
		times[i] -= times[i] % statetest.Second
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// visit calls f with what a verifier would conclude about a capture just before, on and just after each boundary.
func (e *examiner) visit(f func(at int64, got fields, doubted doubtKinds)) {
	life, err := e.desk.MeterLife(context.Background(), meterID)
	e.must(err)
	index, err := objections.Of(life.Stated())
	e.must(err)
	set, err := index.Set(meterID, digest.Zero)
	e.must(err)
	lives := index.Lives(meterID, digest.Zero)
	byVersion := make(map[digest.Digest]fields)
	for _, boundary := range e.boundaries() {
		for _, at := range []int64{boundary - 1, boundary, boundary + int64(time.Microsecond)} {
			certified, err := state.ParametersAt(life.Meter, at)
			e.must(err)
			if byVersion[certified.Statement] == nil {
				right, err := receipt.RightParameters(certified.Statement, lives.Meter, lives.Corrections)
				e.must(err)
				byVersion[certified.Statement] = e.fieldsOf(right)
			}
			got := byVersion[certified.Statement]
			if resealedSince(life.Meter, at) {
				got = got.with(fields{"seal": certified.Seal})
			}
			var doubted doubtKinds
			for _, o := range set.To(receipt.Case{Index: e.Store.Head().Size, Captured: at}) {
				doubted.values = doubted.values || o.ID == receipt.ParametersDoubted
				doubted.meter = doubted.meter || o.ID == receipt.MeterDoubted
			}
			f(at, got, doubted)
		}
	}
}

// resealedSince reports whether a re-verification has replaced the seal of the version in force at a time.
func resealedSince(meter *statev1.Meter, at int64) bool {
	version := state.VersionAt(meter.GetParameters(), at)
	return slices.ContainsFunc(meter.GetReverifications(), func(r *statev1.Reverification) bool {
		return r.GetFromUnixNano() <= at && r.GetStatement().GetIndex() > version.GetIndex()
	})
}

func (e *examiner) fieldsOf(p *claim.Parameters) fields {
	if p == nil {
		return fields{}
	}
	metres := float64(p.Values[0]) / 1e6
	permille := float64(p.Values[1])
	if p.Algorithm == e.modules["test 2.0.0"] {
		metres = float64(p.Values[1]) / 100
		permille = float64(p.Values[0]) / 10
	}
	return fields{"module": e.moduleName(p.Algorithm), "rate": fmt.Sprint(p.SampleRateMillihertz / 1000),
		"channel_spacing": fmt.Sprint(metres, " m"), "threshold": fmt.Sprint(permille, " permille"),
		"site": p.Site.GetName(), "lane": fmt.Sprint(p.Site.GetLane()), "seal": p.Seal, "table": p.NationalTable,
		"latitude":  fmt.Sprint(float64(p.Site.GetLatitudeE7()) / 1e7),
		"longitude": fmt.Sprint(float64(p.Site.GetLongitudeE7()) / 1e7)}
}

// differing returns the names of the fields that differ, in order.
func differing(a, b fields) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(choices)), func(name string) bool { return a[name] == b[name] })
}

// checkLedger checks that the ledger states the truth.
func (e *examiner) checkLedger() {
	e.must(e.compare(e.truth))
	e.checkStatuses()
}

// compare returns how the ledger differs from a timeline. Only while a correction was unfinished may it doubt instead.
func (e *examiner) compare(t timeline) (first error) {
	e.visit(func(at int64, got fields, doubted doubtKinds) {
		want := t.at(at)
		if first != nil || doubted.values && e.isUnfinished(at) {
			return
		}
		if names := differing(got, want.values()); len(names) > 0 {
			name := names[0]
			first = fmt.Errorf("at %s the ledger has %s %q, want %q", notation.Moment(at), name, got[name],
				want.values()[name])
		} else if doubted != want.doubtKinds(at) {
			first = fmt.Errorf("at %s the ledger doubts %+v, but the model has the doubts %v", notation.Moment(at), doubted,
				want.doubts)
		}
	})
	return first
}

// checkEither checks that each capture is in doubt as in one of two timelines. Each version has its own doubts, so the
// ledger may order two examiners' files differently for each of them.
func (e *examiner) checkEither(a, b timeline) {
	e.visit(func(at int64, _ fields, doubted doubtKinds) {
		if doubted != a.at(at).doubtKinds(at) && doubted != b.at(at).doubtKinds(at) && !e.isUnfinished(at) {
			e.TB.Fatalf("at %s the ledger doubts %+v, but the model has the doubts %v or %v", notation.Moment(at), doubted,
				a.at(at).doubts, b.at(at).doubts)
		}
	})
}

func (e *examiner) isUnfinished(at int64) bool {
	return slices.ContainsFunc(e.unfinished, func(s receipt.Span) bool { return s.Contains(at) })
}

// checkInterrupted checks that each capture has the old values or the wanted ones, or else is in doubt.
func (e *examiner) checkInterrupted(want timeline) {
	e.visit(func(at int64, got fields, doubted doubtKinds) {
		before, after := e.truth.at(at), want.at(at)
		right := maps.Equal(got, before.values()) || maps.Equal(got, after.values())
		switch {
		case doubted == doubtKinds{} && (!right || before.doubted(at) && after.doubted(at)):
			e.TB.Fatalf("after an interruption, at %s the ledger has %v without a doubt, want %v", notation.Moment(at), got,
				after)
		case !right:
			e.seen["wrong values in doubt"]++
		}
	})
}

// labels has the name that a review gives to each field, if it is not the model's.
var labels = map[string]string{"module": "algorithm", "rate": "sample rate", "site": "site name", "lane": "site lane",
	"latitude": "site latitude", "longitude": "site longitude", "table": "national table"}

var (
	periodLine   = regexp.MustCompile(`(?m)^For meter a, from (?:its registration|(\S+)) (?:until (\S+)|on, .*?): (.*)$`)
	changedField = regexp.MustCompile(`(?:^|; )(.*?) goes from `)
)

// review returns the summary that the signer of a draft sees.
func (e *examiner) review(draft *drafting.Draft) string {
	b, err := batch.Parse(draft.File)
	e.must(err)
	return e.desk.Summarise(e.TB.Context(), b, signers.InForce(e.chain.Certified())).String()
}

// checkReview checks that the signer sees exactly the fields that change, for each period. It returns the review.
func (e *examiner) checkReview(draft *drafting.Draft, want timeline) string {
	review := e.review(draft)
	if strings.Contains(review, "would not accept") {
		e.TB.Fatalf("the review expects a refusal:\n%s", review)
	}
	lines := periodLine.FindAllStringSubmatch(review, -1)
	for _, boundary := range e.boundaries() {
		at := boundary + int64(time.Microsecond)
		if slices.ContainsFunc(e.unfinished, func(s receipt.Span) bool { return s.Contains(at) }) {
			continue
		}
		var shown, changed []string
		for _, line := range lines {
			if second := notation.Second(at); line[1] <= second && (line[2] == "" || second < line[2]) {
				for _, field := range changedField.FindAllStringSubmatch(line[3], -1) {
					shown = append(shown, field[1])
				}
			}
		}
		for _, name := range differing(e.truth.at(at).values(), want.at(at).values()) {
			changed = append(changed, cmp.Or(labels[name], name))
		}
		slices.Sort(shown)
		slices.Sort(changed)
		if !slices.Equal(shown, changed) {
			e.TB.Fatalf("at %s the review shows %q, want %q:\n%s", notation.Second(at), shown, changed, review)
		}
	}
	return review
}

// checkNeighbours checks that the drafter of a correction was asked about the statements that keep the same wrong
// value, and that its review names them.
func (e *examiner) checkNeighbours(review string, number uint64, named fields) {
	left := e.truth.sameMistake(number, named)
	for _, other := range left {
		keep := statement.Answer(fmt.Sprint("keep-statement=", other))
		if !slices.ContainsFunc(e.asked, func(q statement.Question) bool { return q.Answer == keep }) {
			e.TB.Fatalf("the drafter was not asked about statement %d, which has the same mistake: %v", other, e.asked)
		}
		if !strings.Contains(strings.ToLower(review), fmt.Sprintf("statement %d has the same", other)) {
			e.TB.Fatalf("the review does not name statement %d, which has the same mistake:\n%s", other, review)
		}
	}
	e.seen[fmt.Sprint("correction, neighbours left ", len(left) > 0)]++
}
