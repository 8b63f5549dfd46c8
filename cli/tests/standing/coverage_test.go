package standing

import (
	"cmp"
	"maps"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/testseed"
)

// The situations that a few histories, a hundred, and several hundred must reach.
var (
	usual    = []string{"unchallenged", "use certified", "use none"}
	frequent = []string{
		"contested", "corrected", "refused", "late", "use recalculated", "periodUnknown", "registrationCorrected",
		"statusFlags", "parametersCorrected", "meterKeyCompromised", "meterSealBroken", "wrong signers", "a wrong time",
		"ALGORITHM_NOT_IN_FORCE", "METER_NOT_IN_SERVICE", "OUT_OF_VERIFICATION",
	}
	rare = slices.Concat(slices.Sorted(maps.Keys(flaws)), slices.Compact(slices.Sorted(maps.Values(reasons))), []string{
		"canary", "meterDoubted", "moduleDoubted", "parametersDoubted", "verificationDoubted", "WRONG_ALGORITHM",
		"only the rate is corrected", "only the table is corrected", "a table of another scale", "another meter's signal",
		"too uncertain", "too uncertain after a correction", "no longer too uncertain", "an error that is only stated",
		"an uncertainty at the permissible error", "an uncertainty just above the permissible error",
		"a table that is not in force", "a corrected table that is not in force",
		"a claim", "a claim by one of several signers", "a lifted doubt",
		"an authority's " + suspend, "an authority's " + moduleSuspend,
		"a replacement by " + moduleSuspend, "a replacement by " + moduleResume, "a replacement by " + supersede,
		"a replacement by " + table, "a replacement by " + planned,
	})
)

// coverage counts what some histories have reached.
type coverage struct {
	histories, measurements int
	pairs                   map[[2]string]bool // a statement of the first kind preceded one of the second
	seen                    map[string]int
}

func (c *coverage) add(w *world) {
	c.histories++
	c.measurements += len(w.measurements)
	for i, first := range w.kinds {
		for _, second := range w.kinds[i+1:] {
			c.pairs[[2]string{first, second}] = true
		}
	}
	for _, event := range w.events {
		c.seen[event]++
	}
	for _, m := range w.measurements {
		a := w.judge(m, w.tabled())
		for _, word := range slices.Concat(a.objections, a.caveats, []string{a.outcome, "use " + a.use}) {
			c.seen[strings.Split(word, "@")[0]]++
		}
		for _, class := range w.classesOf(m) {
			c.seen[class]++
		}
		for situation, applies := range w.situations(m, a) {
			if applies {
				c.seen[situation]++
			}
		}
	}
}

// situations reports the cases in which a single field decides the answer about a measurement.
func (h history) situations(m *measurement, a answer) map[string]bool {
	used := m.parameters
	right, _ := h.rightParameters(m)
	sameValues := right != nil && !right.other && slices.Equal(right.values, used.values)
	recalculable := right != nil && !right.other && right.rate == used.rate
	inForce := h.chain("table/" + used.table).newest(func(s *statement) bool { return s.at <= m.captured })
	excess := int64(-1) // of a speed's certified uncertainty over the permissible error, in steps
	if certified := m.certified(); certified.measured() && inForce != nil && certified.excess(inForce) != nil {
		excess = floor(new(big.Rat).Mul(certified.excess(inForce), exactly(1, -inForce.value.Scale))).Int64()
	}
	unchallenged, deducted := a.outcome == "unchallenged", inForce != nil && !inForce.stated
	return map[string]bool{
		"too uncertain":                                   unchallenged && a.uncertain,
		"too uncertain after a correction":                a.outcome == "corrected" && a.uncertain,
		"no longer too uncertain":                         a.use == "recalculated" && deducted && excess > 0,
		"an error that is only stated":                    unchallenged && !deducted && excess > 0,
		"an uncertainty at the permissible error":         unchallenged && deducted && excess == 0,
		"an uncertainty just above the permissible error": unchallenged && deducted && excess == 1,

		"a table that is not in force": unchallenged && used.table != "" && inForce == nil,
		"a corrected table that is not in force": a.outcome == "corrected" && recalculable && right.table != "" &&
			h.tableAt(right.table, m.captured) == nil,

		"only the rate is corrected":  sameValues && right.table == used.table && right.rate != used.rate,
		"only the table is corrected": sameValues && right.table != used.table && right.rate == used.rate,
		"a table of another scale":    a.outcome == "unchallenged" && inForce != nil && inForce.scale != 0,
		"another meter's signal": slices.ContainsFunc(h, func(s *statement) bool {
			return s.meter != m.meter && slices.Contains(s.tests, signal{s.meter, m.counter, m.raw})
		}),
	}
}

// require reports the number of ordered pairs of kinds, and how often each situation occurred. With the gate's seed,
// it fails if there are fewer pairs than wanted, or if a situation is missing. Another seed may miss one by chance.
func (c *coverage) require(t *testing.T, pairs int, situations ...[]string) {
	t.Helper()
	missing := t.Logf
	if *histories == 0 && cmp.Or(os.Getenv(testseed.Variable), "1") == "1" && !testing.Short() {
		missing = t.Errorf
	}
	t.Logf("%d histories, %d measurements, %d ordered pairs of kinds", c.histories, c.measurements, len(c.pairs))
	if len(c.pairs) < pairs {
		missing("the histories cover %d ordered pairs of kinds, want at least %d", len(c.pairs), pairs)
	}
	for _, situation := range slices.Concat(situations...) {
		t.Logf("%8d %s", c.seen[situation], situation)
		if c.seen[situation] == 0 {
			missing("no history has %q: make the generator aim at it", situation)
		}
	}
}
