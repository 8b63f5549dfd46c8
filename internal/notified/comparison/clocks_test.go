package comparison

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// A road describes generated traffic and the two instruments that watch it.
type road struct {
	vehicles                     int
	regular                      bool
	meterMisses, referenceMisses float64       // probabilities
	offset, resolution           time.Duration // the meter's clock minus the reference's; the reference's last digit
	bias                         int           // the meter's error, in km/h
}

// A survey holds the instruments' records. A row's line and a measurement's label are the vehicle's number.
type survey struct {
	rows []reference
	list []measurement
	keys []int64
}

func (d road) survey(t *testing.T, random *rand.Rand) (s survey) {
	t.Helper()
	l, err := limitsOf(threeOrThree, speed.Unit)
	if err != nil {
		t.Fatal(err)
	}
	seconds := func(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }
	at, headway := time.Unix(1e9, random.Int64N(1e9)), 2.5+6*random.Float64()
	for i := range d.vehicles {
		if d.regular {
			at = at.Add(seconds(headway))
		} else {
			at = at.Add(seconds(2.2 + headway*random.ExpFloat64()))
		}
		kmh := 40 + random.IntN(90)
		if random.Float64() >= d.referenceMisses {
			s.rows = append(s.rows, reference{row: row{line: i}, value: scaled(int64(kmh), 0), uncertainty: decimal("0.5"),
				at: at.Add(seconds(0.02*random.NormFloat64()) - d.offset).Round(d.resolution)})
		}
		if random.Float64() >= d.meterMisses {
			s.keys = append(s.keys, at.UnixNano())
			s.list = append(s.list, measurement{label: strconv.Itoa(i), value: scaled(int64(kmh+d.bias), 0), limits: l})
		}
	}
	return s
}

func (s survey) compare(o Options) *Report {
	o.Tolerance = time.Second
	r := ledgerReader{options: &o, report: new(Report), list: slices.Clone(s.list), keys: s.keys}
	for _, ref := range s.rows {
		ref.at = ref.at.Add(o.ClockOffset)
		r.rows = append(r.rows, &ref)
	}
	spans := r.pair(s.keys, false)
	r.report.judge(r.rows, spans, r.list, ByTime)
	return r.report
}

func mispaired(r *Report) bool {
	return slices.ContainsFunc(r.Points, func(p Point) bool { return p.Measurement != strconv.Itoa(p.Line) })
}

func randomRoad(random *rand.Rand) road {
	return road{vehicles: 6 + random.IntN(40), regular: random.IntN(2) == 0, bias: 6 * random.IntN(2),
		resolution: []time.Duration{time.Millisecond, time.Second / 10, time.Second}[random.IntN(3)]}
}

func (d road) verdict() Verdict {
	if d.bias == 0 {
		return Pass
	}
	return Fail
}

func TestNoVerdictOnAWrongPairing(t *testing.T) {
	roads := testtier.Sample(t, 1000, 4000)
	var judged, undetectable int
	for seed := range uint64(roads) {
		random := rand.New(rand.NewPCG(seed, 1))
		d := randomRoad(random)
		d.meterMisses, d.referenceMisses = 0.1*float64(random.IntN(3)), 0.1*float64(random.IntN(3))
		most := []time.Duration{time.Second, 10 * time.Second, time.Minute, 10 * time.Minute}[random.IntN(4)]
		d.offset = time.Duration(random.Int64N(int64(2*most))) - most
		s := d.survey(t, random)
		if len(s.rows) == 0 {
			continue
		}
		r := s.compare(Options{})
		if len(r.Points) > 0 {
			judged++
		}
		if !mispaired(r) {
			continue
		}
		// If the meter missed the first of evenly spaced vehicles and the reference missed the last, an offset of one
		// headway gives exactly the times of a faultless survey. The report must then state its assumption.
		if d.regular && d.meterMisses > 0 && len(r.Points) == len(s.rows) &&
			strings.Contains(fmt.Sprint(r.Notes), "The verdict assumes") {
			undetectable++
			continue
		}
		t.Errorf("seed %d, %+v: %s on a wrong pairing, %+v, %+v", seed, d, r.Verdict, r.Counts, r.Clocks)
	}
	t.Logf("of %d roads, %d were judged, and %d of those had an undetectable shift", roads, judged, undetectable)
	if judged < roads/10 || undetectable > roads/500 {
		t.Error("too few roads were judged, or too many were shifted")
	}
}

func TestCleanPairingGetsAVerdict(t *testing.T) {
	for seed := range uint64(testtier.Sample(t, 200, 1000)) {
		random := rand.New(rand.NewPCG(seed, 2))
		d := randomRoad(random)
		d.offset = time.Duration(random.Int64N(8e8) - 4e8)
		if !d.regular && d.vehicles >= 25 && d.resolution < time.Second {
			d.referenceMisses, d.meterMisses = 0.2, 0.1*float64(d.bias/6) // an unpaired row would prevent a pass
		}
		if r := d.survey(t, random).compare(Options{}); r.Verdict != d.verdict() || mispaired(r) {
			t.Errorf("seed %d, %+v: %s, %+v, %+v", seed, d, r.Verdict, r.Counts, r.Clocks)
		}
	}
}

func TestProposedOffsetGivesTheVerdict(t *testing.T) {
	for seed := range uint64(testtier.Sample(t, 100, 500)) {
		random := rand.New(rand.NewPCG(seed, 3))
		d := randomRoad(random)
		d.vehicles, d.regular, d.referenceMisses = d.vehicles+15, false, 0.2
		d.offset = time.Duration((2e9 + random.Int64N(280e9)) * (1 - 2*random.Int64N(2)))
		s := d.survey(t, random)
		r := s.compare(Options{})
		proposed, err := time.ParseDuration(r.Clocks.Offset)
		if err != nil || !r.Clocks.Doubtful || (proposed-d.offset).Abs() > max(d.resolution/2, time.Second/10) {
			t.Fatalf("seed %d, %+v: %+v, %v", seed, d, r.Clocks, err)
		}
		if r = s.compare(Options{ClockOffset: proposed}); r.Verdict != d.verdict() || mispaired(r) {
			t.Errorf("seed %d, %+v: %s with %s", seed, d, r.Verdict, proposed)
		}
		if r = s.compare(Options{ClockOffset: -proposed}); len(r.Points) > 0 {
			t.Errorf("seed %d, %+v: %s with the wrong sign", seed, d, r.Verdict)
		}
	}
}

// The speeds rise in steps that equal the meter's bias, so a shift by one vehicle would cancel every error.
func TestBiasIsNotTakenForAnOffset(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 4))
		s := road{vehicles: 12, regular: true, resolution: time.Second / 10}.survey(t, random)
		for i := range s.rows {
			s.rows[i].value, s.list[i].value = scaled(int64(40+10*i), 0), scaled(int64(5000+1000*i+random.IntN(40)), -2)
		}
		s.rows = s.rows[1:]
		if r := s.compare(Options{OffsetGiven: true}); r.Verdict != Fail {
			t.Errorf("seed %d: %s, %+v", seed, r.Verdict, r.Clocks)
		}
	}
}

// The reference records the middle of an even stream, so every multiple of the headway fits.
func TestRegularTrafficNeedsTheExaminersOffset(t *testing.T) {
	s := road{vehicles: 30, regular: true, resolution: time.Second}.survey(t, rand.New(rand.NewPCG(1, 4)))
	s.rows = s.rows[10:20]
	if r := s.compare(Options{}); r.Verdict != Inconclusive || len(r.Points) > 0 || r.Clocks.Rival == "" {
		t.Errorf("without an offset: %s, %+v", r.Verdict, r.Clocks)
	}
	r := s.compare(Options{OffsetGiven: true})
	if r.Verdict != Pass || !strings.Contains(fmt.Sprint(r.Notes), "assumes that the true offset is 0s") {
		t.Errorf("with an offset: %s, %q", r.Verdict, r.Notes)
	}
}

// The meter missed a vehicle, and measured another one 0.8 s later.
func TestStrayPairIsNotJudged(t *testing.T) {
	s := road{vehicles: 30, resolution: time.Millisecond}.survey(t, rand.New(rand.NewPCG(1, 5)))
	s.keys[7], s.list[7].label, s.list[7].value = s.keys[7]+8e8, "another", decimal("200")
	s.keys, s.list = s.keys[1:], s.list[1:]
	if r := s.compare(Options{}); mispaired(r) || r.Counts.Pass != 28 {
		t.Errorf("got %+v", r.Counts)
	}
}

func TestLargestTableHasFewLags(t *testing.T) {
	rows, captured := make([]*reference, MaxRows), make([]int64, 2*maxMeasurements)
	for i := range captured {
		captured[i] = 1e18 + int64(i)*1e3
		rows[i%MaxRows] = &reference{at: time.Unix(0, captured[i])}
	}
	if n := len(newTraffic(rows, captured, maxTolerance).lags); n == 0 || n > len(captured) {
		t.Errorf("%d lags for %d measurements", n, len(captured))
	}
}
