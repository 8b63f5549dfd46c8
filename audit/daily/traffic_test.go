package daily

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// traffic simulates the daily files of speed meters. Weekends are faster and emptier, rain slows everybody down and
// spoils recordings, each place has moods of its own, and on fast roads lorries drive at their limiter.
type traffic struct {
	*rand.Rand
	meters   int
	vehicles float64 // of a usual place and day
	// fraud changes what a meter says of a vehicle; nil changes nothing.
	fraud func(meter int, limit, kmh float64, refused bool) (float64, bool)
}

func (t *traffic) day(number int) (*Summary, []*Meter) {
	date := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC).AddDate(0, 0, number)
	s := &Summary{Head: Head{Day: date.Format(time.DateOnly)}}
	weather, spoilt, amount := 1+0.01*t.NormFloat64(), 1.0, 1.0
	if t.IntN(4) == 0 {
		weather, spoilt = weather-0.03, 1.6
	}
	if date.Weekday() == time.Saturday || date.Weekday() == time.Sunday {
		weather, amount = weather+0.02, 0.6
	}
	var files []*Meter
	for m := range t.meters {
		place := rand.New(rand.NewPCG(7, uint64(m)))
		mean, bad := 50+70*place.Float64(), 0.01+0.04*place.Float64()
		passing := int(t.vehicles * amount * math.Exp(place.NormFloat64()/2+0.1*t.NormFloat64()))
		mood, refusing := weather*(1+0.004*t.NormFloat64()), bad*spoilt*math.Exp(0.1*t.NormFloat64())
		h := &Histogram{Width: 1000}
		f := &Meter{Row: Row{Meter: fmt.Sprintf("m-%04d", m), Instrument: "speed", Standing: "in service",
			SilentMinutes: 1 + t.IntN(3)}}
		for range passing {
			kmh := mean * mood * (1 + 0.12*t.NormFloat64())
			if mean > 95 && t.IntN(10) == 0 {
				kmh = 88 + 1.5*t.NormFloat64()
			}
			refused := t.Float64() < refusing
			if t.fraud != nil {
				kmh, refused = t.fraud(m, 10*math.Round(mean/10), kmh, refused)
			}
			if refused {
				f.Refused++
				continue
			}
			f.Measured++
			h.Add(int64(kmh * 1000))
		}
		f.Values, f.Quantiles, f.QuantileRanges = h.Publish(speed)
		f.Unit = f.Values.Unit
		s.Meters, files = append(s.Meters, f.Row), append(files, f)
	}
	return s, files
}

// frauds are ways in which somebody may want a meter to be wrong.
var frauds = map[string]struct {
	kind  Kind
	fraud func(t *traffic, limit, kmh float64, refused bool) (float64, bool)
}{
	"6 % too fast": {Distribution, func(_ *traffic, _, kmh float64, r bool) (float64, bool) { return kmh * 1.06, r }},
	"6 % too slow": {Distribution, func(_ *traffic, _, kmh float64, r bool) (float64, bool) { return kmh * 0.94, r }},
	"half as capable": {Refusals, func(t *traffic, _, kmh float64, r bool) (float64, bool) {
		return kmh,
			r || t.IntN(8) == 0
	}},
	"lets friends go": {Pile, func(t *traffic, limit, kmh float64, r bool) (float64, bool) {
		if kmh >= limit && kmh < limit+3 && t.IntN(4) == 0 {
			kmh = limit - t.Float64()
		}
		return kmh, r
	}},
}

// month gives the summaries of four weeks.
func (t *traffic) month() (before []*Summary) {
	for day := range BeforeAtMost {
		s, _ := t.day(day)
		before = append(before, s)
	}
	return before
}

func TestFindsAManipulatedMeterAmongHonestOnes(t *testing.T) {
	honest := &traffic{Rand: rand.New(rand.NewPCG(1, 2)), meters: 40, vehicles: 2000}
	before := honest.month()
	for day := BeforeAtMost; day < BeforeAtMost+7; day++ {
		if found := judged(honest.day(day))(before); len(found) > 0 {
			t.Errorf("an honest day %d: %+v", day, found)
		}
	}
	for name, c := range frauds {
		odd := *honest
		odd.Rand = rand.New(rand.NewPCG(5, 6)) // the same day for each, whichever comes first
		odd.fraud = func(meter int, limit, kmh float64, refused bool) (float64, bool) {
			if meter == 11 {
				return c.fraud(&odd, limit, kmh, refused)
			}
			return kmh, refused
		}
		found := judged(odd.day(BeforeAtMost))(before)
		if len(found) != 1 || found[0].Kind != c.kind || found[0].Meter != "m-0011" {
			t.Errorf("%s: %+v", name, found)
			continue
		}
		for name, figure := range found[0].Figures { // a page in another language says all by them
			if !strings.Contains(found[0].What, strings.TrimPrefix(figure, "-")) {
				t.Errorf("%s: %q has no %s, %s", name, found[0].What, name, figure)
			}
		}
	}
}

// A network has meters of several kinds, which are compared only with their own.
func TestFindsNothingBetweenInstruments(t *testing.T) {
	honest := &traffic{Rand: rand.New(rand.NewPCG(3, 4)), meters: 8, vehicles: 500}
	day, files := honest.day(0)
	for i := range day.Meters[:4] {
		day.Meters[i].Instrument = "energy"
	}
	if found := Find(day, files, nil); len(found) > 0 {
		t.Errorf("found %+v", found)
	}
}

// judged lets a day be given as traffic.day returns it.
func judged(s *Summary, files []*Meter) func([]*Summary) []Outlier {
	return func(before []*Summary) []Outlier { return Find(s, files, before) }
}

// BenchmarkOutliers measures how many of 1,000 honest meters are listed on a day, and how many of the manipulated
// ones.
func BenchmarkOutliers(b *testing.B) {
	t := &traffic{Rand: rand.New(rand.NewPCG(3, 4)), meters: 1000, vehicles: 2000}
	before := t.month()
	days, alarms := 0, map[Kind]int{}
	hits := map[string]int{}
	for b.Loop() {
		s, files := t.day(BeforeAtMost + days)
		for _, o := range Find(s, files, before) {
			alarms[o.Kind]++
		}
		days++
		before = append(before[1:], s)
		for name, c := range frauds {
			odd := *t
			odd.fraud = func(meter int, limit, kmh float64, refused bool) (float64, bool) {
				if meter%100 == 0 {
					return c.fraud(&odd, limit, kmh, refused)
				}
				return kmh, refused
			}
			s, files := odd.day(BeforeAtMost + days)
			for _, o := range Find(s, files, before) {
				if strings.HasSuffix(o.Meter, "00") && o.Kind == c.kind {
					hits[name]++
				}
			}
		}
	}
	for _, kind := range kinds {
		b.ReportMetric(float64(alarms[kind])/float64(days), "honest-"+string(kind)+"/day")
	}
	names := []string{}
	for name := range frauds {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		b.ReportMetric(float64(hits[name])/float64(days)/10, strings.ReplaceAll(name, " ", "-")+"/found")
	}
}
