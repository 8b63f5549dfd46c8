package daily

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/testseed"
)

// whole is a field whose decimal text is the number itself.
var whole = approval.Field{Name: "n", Unit: "1"}

func edgesOf(t *testing.T, v *Values) (edges []int64) {
	for _, text := range v.Edges {
		edge, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		edges = append(edges, edge)
	}
	return edges
}

// A secret is a value with the bin that its meter has published for it.
type secret struct{ value, from, until int64 }

// anyMeters returns the histograms of some meters, and the values in their published bins.
func anyMeters(t *testing.T, random *rand.Rand) (meters []*Histogram, secrets []secret) {
	width := random.Int64N(2) * 10
	for range 1 + random.IntN(8) {
		centre := 200*random.Float64() - 50
		spread := 150 * random.Float64()
		numbers := make([]int64, random.IntN(1<<random.IntN(8)))
		for i := range numbers {
			numbers[i] = int64(centre + spread*random.NormFloat64())
		}
		h := histogram(width, numbers...)
		h.Add(math.MinInt64)
		meters = append(meters, h)

		published, _, _ := h.Publish(whole)
		edges := edgesOf(t, published)
		for _, number := range numbers {
			if above := slices.IndexFunc(edges, func(edge int64) bool { return edge > number }); above > 0 {
				secrets = append(secrets, secret{number, edges[above-1], edges[above]})
			}
		}
	}
	return meters, secrets
}

// The test subtracts, from each run of an instrument's bins, the meters' bins that lie within it.
func TestAllMetersAreExactAndRevealNoSmallGroup(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	divided := 0
	for range 500 {
		meters, secrets := anyMeters(t, random)
		all, _, _ := PublishAll(whole, meters)
		edges := edgesOf(t, all)
		if all.Count != uint64(len(secrets)) {
			t.Fatalf("the count is %d, want %d", all.Count, len(secrets))
		}
		for first := range all.Counts {
			published := uint64(0)
			for last := first; last < len(all.Counts); last++ {
				published += all.Counts[last]
				from := edges[first]
				until := edges[last+1]
				var count, remainder uint64
				for _, s := range secrets {
					if s.value < from || s.value >= until {
						continue
					}
					count++
					if s.from < from || s.until > until {
						remainder++
					}
				}
				if published != count {
					t.Fatalf("%d values from %d to %d, want %d", published, from, until, count)
				}
				for _, group := range []uint64{count, remainder} {
					if group > 0 && group < SmallCell {
						t.Fatalf("a reader finds %d values from %d to %d in %+v", group, from, until, all)
					}
				}
				if remainder > 0 {
					divided++
				}
			}
		}
	}
	if divided == 0 {
		t.Error("no edge divided a meter's bin")
	}
}

func TestOneMeterIsItsInstrument(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 300 {
		meters, _ := anyMeters(t, random)
		own, _, _ := meters[0].Publish(whole)
		all, _, _ := PublishAll(whole, meters[:1])
		if !slices.Equal(own.Edges, all.Edges) || !slices.Equal(own.Counts, all.Counts) {
			t.Fatalf("the meter has %+v, and its instrument %+v", own, all)
		}
	}
}

func TestQuantilesArePublishedOnlyIfKnown(t *testing.T) {
	all := func(text string) Quantiles { return Quantiles{text, text, text, text, text} }
	_, equal, _ := histogram(1000, repeated(-50_400, 7)...).Publish(speed)
	if !reflect.DeepEqual(equal, new(all("-51"))) {
		t.Errorf("equal values have the quantiles %v, want -51", equal)
	}
	_, scattered, ranges := histogram(1000, 30_000, 50_000, 80_000, 110_000, 140_000).Publish(speed)
	if scattered != nil || ranges.From != all("30") || ranges.Until != all("141") {
		t.Errorf("scattered values have the quantiles %v in %v, want none, from 30 to 141", scattered, ranges)
	}
}

func TestAQuietMeterDoesNotWidenTheQuantilesOfAll(t *testing.T) {
	busy := histogram(1000, repeated(60_000, 200)...)
	quiet := histogram(1000, 30_000, 50_000, 80_000, 110_000, 140_000)
	values, quantiles, _ := PublishAll(speed, []*Histogram{busy, quiet})
	want := &Quantiles{"60", "60", "60", "60", "60"}
	if !slices.Equal(values.Counts, []uint64{205}) || !reflect.DeepEqual(quantiles, want) {
		t.Errorf("the counts %v and the quantiles %v, want one bin and %v", values.Counts, quantiles, want)
	}
}

// Many meters conceal each other's values, so their instrument keeps narrow bins although some meters are nearly idle.
func TestACityKeepsNarrowBins(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	meters := make([]*Histogram, 300)
	for i := range meters {
		meters[i] = &Histogram{Width: 1000}
		mean := 50_000 + 70_000*random.Float64()
		for range []int{6, 100, 2000}[i%3] {
			meters[i].Add(int64(mean * (1 + 0.12*random.NormFloat64())))
		}
		if cells := len(meters[i].counts); cells > 200 {
			t.Fatalf("a meter needs %d counters, want at most one for each km/h", cells)
		}
	}
	if values, quantiles, _ := PublishAll(speed, meters); len(values.Counts) < 100 || quantiles == nil {
		t.Errorf("%d bins, and the quantiles %v", len(values.Counts), quantiles)
	}
}
