package comparison

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/sim"
)

// alike describes n points at 100 km/h. An empty stated means that the module states no uncertainty.
type alike struct {
	n              int
	err, stated, u string
}

// judgeAlike compares the points with a permissible error of 30 km/h.
func judgeAlike(o Options, groups ...alike) *Report {
	permissible := &limits{bands: []band{{bound: bound{decimal("30"), decimal("0")}}}}
	var rows []*reference
	var spans []span
	var list []measurement
	for _, g := range groups {
		for range g.n {
			row := &reference{value: decimal("100"), uncertainty: decimal(g.u)}
			rows = append(rows, row)
			spans = append(spans, span{len(list), len(list) + 1})
			list = append(list,
				measurement{value: add(row.value, decimal(g.err)), stated: decimal(g.stated), limits: permissible})
		}
	}
	_, r, _ := read("file,speed (km/h),U (km/h)\na,1,0\n", o)
	r.Subject = "meter north"
	r.judge(rows, spans, list, ByName)
	return r
}

func TestConsistency(t *testing.T) {
	good := func(n int) alike { return alike{n, "0.1", "1", "0.1"} }
	outside := func(n int) alike { return alike{n, "-1.5", "1", "0.1"} }
	for name, c := range map[string]struct {
		points  []alike
		result  string
		verdict Verdict
		reason  string
	}{
		"no points":          {nil, Unknown, Inconclusive, "at least 19"},
		"too few":            {[]alike{good(18)}, Unknown, Inconclusive, "at least 19"},
		"just enough":        {[]alike{good(19)}, Consistent, Pass, "0 of 19"},
		"few but all wrong":  {[]alike{outside(3)}, Inconsistent, Fail, "3 of 3"},
		"3 of 50":            {[]alike{good(47), outside(3)}, Consistent, Pass, "3 of 50"},
		"4 of 50":            {[]alike{good(46), outside(4)}, Unknown, Inconclusive, "may be chance"},
		"7 of 50":            {[]alike{good(43), outside(7)}, Unknown, Inconclusive, "may be chance"},
		"8 of 50":            {[]alike{good(42), outside(8)}, Inconsistent, Fail, "at most 7"},
		"a tenth of many":    {[]alike{good(900), outside(100)}, Inconsistent, Fail, "100 of 1000"},
		"En of exactly 1":    {[]alike{{20, "1.3", "1.2", "0.5"}}, Consistent, Pass, "0 of 20"},
		"En just above 1":    {[]alike{{20, "1.3001", "1.2", "0.5"}}, Inconsistent, Fail, "20 of 20"},
		"U of exactly half":  {[]alike{{20, "0", "1", "0.5"}}, Consistent, Pass, "0 of 20"},
		"coarse":             {[]alike{{500, "0", "1", "0.501"}}, Unknown, Inconclusive, "more accurate reference"},
		"coarse and wrong":   {[]alike{{20, "3", "1", "2"}}, Inconsistent, Fail, "20 of 20"},
		"diluted fault":      {[]alike{good(200), {3, "2.1", "1", "0"}}, Unknown, Inconclusive, "exceeds 2 at 3"},
		"no uncertainty":     {[]alike{good(50), {1, "0", "", "0"}}, Unknown, Inconclusive, "states no uncertainty"},
		"zero uncertainty":   {[]alike{{20, "0", "0", "0"}}, Unknown, Inconclusive, "states no uncertainty"},
		"honest but too big": {[]alike{{20, "40", "50", "1"}}, Consistent, Fail, "0 of 20"},
		"one failure":        {[]alike{{1, "40", "50", "1"}}, Unknown, Fail, "at least 19"},
	} {
		r := judgeAlike(Options{Consistency: true}, c.points...)
		if r.Consistency.Result != c.result || r.Verdict != c.verdict || !strings.Contains(r.Summary, c.reason) {
			t.Errorf("%s: %s: %s\nwant %s, %s and %q", name, r.Verdict, r.Summary, c.verdict, c.result, c.reason)
		}
	}
}

func TestConsistencyAppearsOnlyOnRequest(t *testing.T) {
	for _, requested := range []bool{false, true} {
		r := judgeAlike(Options{Consistency: requested}, alike{20, "2", "1.234", "0"})
		page, err := r.HTML()
		if err != nil {
			t.Fatal(err)
		}
		encoded, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		if (VerdictOf(page) == Fail) != requested {
			t.Errorf("requested %t: verdict %s", requested, VerdictOf(page))
		}
		for _, text := range []string{"consisten", "binomial", "1.234", "1.62"} {
			found := []bool{strings.Contains(string(page), text), strings.Contains(string(encoded), text)}
			if slices.Contains(found, !requested) {
				t.Errorf("requested %t: %q in the page and in JSON: %v", requested, text, found)
			}
		}
	}
}

// The expected quantiles were computed with exact integers.
func TestBinomialQuantile(t *testing.T) {
	for n, want := range map[int][2]int{1: {1, 0}, 18: {4, 0}, 19: {4, 1}, 100: {11, 9}, 20000: {1072, 2917}} {
		got := [2]int{binomialQuantile(n, 0.05, 0.99), binomialQuantile(n, 0.15, 0.05)}
		if got != want {
			t.Errorf("%d trials: %v, want %v", n, got, want)
		}
	}
}

// Normal errors give each wrong result no more often than the rule states.
func TestConsistencyKeepsItsRisks(t *testing.T) {
	const surveys = 500
	rng := sim.NewRand(1, 1)
	// results counts the results for a meter that states 1 km/h, and whose errors have the given standard deviation.
	results := func(deviation float64) map[string]int {
		counts := map[string]int{}
		for range surveys {
			var c Consistency
			for range 100 {
				err := deviation*rng.NormFloat64() + 0.15*rng.NormFloat64()
				c.add(&Point{Error: strconv.FormatFloat(err, 'f', 3, 64), Uncertainty: "0.3"}, decimal("1"))
			}
			result, _ := c.decide()
			counts[result]++
		}
		t.Logf("deviation %v: %v", deviation, counts)
		return counts
	}
	if honest := results(0.5); honest[Inconsistent] > surveys/100 || honest[Consistent] < surveys*9/10 {
		t.Errorf("an exact uncertainty gives %v", honest)
	}
	if marginal := results(0.71); marginal[Consistent] > surveys/20 {
		t.Errorf("15 %% outside gives %v", marginal)
	}
	if understated := results(1); understated[Inconsistent] < surveys*99/100 {
		t.Errorf("half the true uncertainty gives %v", understated)
	}
}
