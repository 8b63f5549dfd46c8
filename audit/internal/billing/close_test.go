package billing

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata" // the tests do not depend on the machine's zones

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/interval/sim"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	header "github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const quarter = 15 * time.Minute

var (
	day        = time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	parameters = []int64{3200, 1234, 5000, 15, 100_000}
)

func at(d time.Duration) int64 { return day.Add(d).UnixNano() }

func zoneNamed(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// run returns the result of a module's twin.
func run(twin func([]byte) []byte, in abi.Input) abi.Output {
	input, err := abi.EncodeInput(in)
	if err != nil {
		panic(err)
	}
	result, err := abi.DecodeOutput(twin(input))
	if err != nil {
		panic(err)
	}
	return result
}

// measured returns the measurement of a sample that is signed when it ends.
func measured(meter string, counter uint64, s interval.Sample) *receipt.Measurement {
	result := run(interval.Measure, abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: parameters,
		Samples: s.Channels()})
	next := s.Next(15)
	return &receipt.Measurement{Result: result, Message: new(recordv1.Measurement),
		Claim: &claim.Claim{Algorithm: instrument.ModuleNamed("interval").Digest},
		Sample: &header.Sample{Header: header.Header{MeterID: meter, Counter: counter,
			CapturedAtUnixNano: next.Start().UnixNano()}}}
}

// hours returns a meter's samples of one hour each, from the given time of the day.
func hours(meter string, from time.Duration, n int) []*receipt.Measurement {
	rng := instrument.NewRand(1, 1)
	m, list := sim.New(parameters, day.Add(from), rng), make([]*receipt.Measurement, n)
	for i := range list {
		list[i] = measured(meter, uint64(i)+1, m.Sample(4, 400, rng))
	}
	return list
}

// window returns a waveform meter's measurement of 1 Wh.
func window(meter string, counter uint64, from int64, length time.Duration) *receipt.Measurement {
	return &receipt.Measurement{Result: abi.Output{Values: []int64{1_000_000, 7, 0, 0, 0, 0, 0, 0}},
		Message: new(recordv1.Measurement), Claim: &claim.Claim{Algorithm: instrument.ModuleNamed("energy").Digest},
		Sample: &header.Sample{Header: header.Header{MeterID: meter, Counter: counter, CapturedAtUnixNano: from,
			SampleRateMillihertz: 1_000_000, SamplesPerChannel: uint32(length / time.Millisecond)}}}
}

var schemas = sync.OnceValue(func() map[digest.Digest]*approval.Schema {
	all := map[digest.Digest]*approval.Schema{}
	for _, name := range []string{"energy", "interval", "ocmf", "ocmf 1.0.0"} {
		module := instrument.ModuleNamed(name)
		all[module.Digest] = new(approval.SchemaOf(module.Definition))
	}
	return all
})

// billOf bills measurements as a ledger would list them.
func billOf(o Options, list []*receipt.Measurement, meters ...string) (*Bill, error) {
	return assessedBillOf(o, list, nil, meters...)
}

// assessedBillOf is like billOf, and gives some measurements an assessment.
func assessedBillOf(o Options, list []*receipt.Measurement, assessments map[*receipt.Measurement]receipt.Assessment,
	meters ...string) (*Bill, error) {
	return Read(o, sourcesOf(list, assessments, meters...)...)
}

// sourcesOf returns a source for each of meters, and for each other meter in list.
func sourcesOf(list []*receipt.Measurement, assessments map[*receipt.Measurement]receipt.Assessment,
	meters ...string) []Source {
	rows := map[string][]Row{}
	for _, id := range meters {
		rows[id] = nil
	}
	for _, m := range list {
		schema, id := schemas()[m.Claim.Algorithm], m.Sample.MeterID
		rows[id] = append(rows[id], Row{Measurement: m,
			Reading: &receipt.Reading{CodeName: schema.CodeName(m.Result.Code), Fields: schema.Values,
				Assessment: assessments[m], Lives: livesOf(m)}})
	}
	var sources []Source
	for _, id := range slices.Sorted(maps.Keys(rows)) {
		own := rows[id]
		if own == nil {
			sources = append(sources, Source{ID: id})
			continue
		}
		slices.SortFunc(own, func(a, b Row) int {
			return cmp.Compare(a.Measurement.Sample.Counter, b.Measurement.Sample.Counter)
		})
		sources = append(sources, Source{ID: id, First: &own[0], Rows: func(from int64) iter.Seq2[Row, error] {
			return func(yield func(Row, error) bool) {
				for _, row := range own {
					if row.Measurement.Sample.CapturedAtUnixNano >= from && !yield(row, nil) {
						return
					}
				}
			}
		}})
	}
	return sources
}

// passOf bills the measurements of one meter in the given order, as a pass over the blocks does.
func passOf(o Options, list []*receipt.Measurement) (*Bill, error) {
	of, _ := instrument.ByModule(list[0].Claim.Algorithm)
	schema := schemas()[list[0].Claim.Algorithm]
	l, err := LayoutOf(schema.Values, of, nil)
	var m Meter
	for _, found := range list {
		if err == nil {
			_, err = m.Add(&o, l, found, schema.CodeName(found.Result.Code))
		}
	}
	if err != nil {
		return nil, err
	}
	return m.Close(&o, l, list[0].Sample.MeterID)
}

// bill returns the product's bill of a period. It also checks that a pass over the blocks agrees with it.
func (h *history) bill(ledger []*receipt.Measurement, p period) verdict {
	o := Options{FromUnixNano: p.from, UntilUnixNano: p.until, Zone: h.zone, Every: h.every}
	b, err := assessedBillOf(o, ledger, h.canaries, h.meters...)
	if len(ledger) == 0 && errors.Is(err, ErrNothing) {
		return verdict{}
	}
	if err != nil {
		h.Fatal(err)
	}
	v := verdictOf(b)
	if o.Every = 0; b.Station == nil && len(b.Meters) == 0 {
		if len(h.canaries) > 0 { // a pass leaves them to its caller
			if b, err = billOf(o, ledger); err != nil {
				h.Fatal(err)
			}
		}
		summary := func(b *Bill) string {
			text := fmt.Sprint(b.Windows, b.Complete, b.Registers[0].Amount, b.Registers[0].U, b.Registers[1].Amount)
			if b.Complete { // otherwise a step may have an assumption, and a pass has no steps
				text += fmt.Sprint(b.Assumptions)
			}
			return text
		}
		if passed, err := passOf(o, ledger); !errors.Is(err, ErrNeedsFullRead) {
			h.require(err == nil && summary(passed) == summary(b), fmt.Sprint("a pass gives ", err, "\n", passed), p,
				len(ledger), v)
		}
	}
	return v
}

func mustBill(t *testing.T, o Options, list []*receipt.Measurement) *Bill {
	t.Helper()
	b, err := billOf(o, list)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// piece is an interval or a window, as the test knows it.
type piece struct{ from, until, amount int64 }

// succession returns random measurements of one to three meters in succession, and the pieces that may be billed.
// faulty reports that samples were dropped or refused, or that the meters leave a gap or overlap.
func succession(seed uint64, start time.Time) (list []*receipt.Measurement, pieces []piece, end time.Time,
	faulty bool) {
	rng := instrument.NewRand(seed, 0)
	fault := func() bool { return seed%2 == 1 && rng.IntN(8) == 0 }
	end = start
	for n := range 1 + rng.IntN(3) {
		id := fmt.Sprint("m", n)
		if fault() {
			end, faulty = end.Add(time.Duration(rng.IntN(9)-4)*quarter), true
		}
		if rng.IntN(4) == 0 { // 36 windows fill 15 quarter hours
			const length = 15 * quarter / 36
			for i := range uint64(36) {
				list = append(list, window(id, i+1, end.UnixNano(), length))
				pieces = append(pieces, piece{end.UnixNano(), end.Add(length).UnixNano(), 1_000_000})
				end = end.Add(length)
			}
			continue
		}
		m := sim.New(parameters, end, rng)
		for i := range 1 + rng.Uint64N(12) {
			s := m.Sample(1+rng.IntN(24), 400, rng)
			end = end.Add(time.Duration(len(s.Intervals)) * quarter)
			if fault() {
				if s.Intervals[0].Status, faulty = interval.ChipHadFault, true; rng.IntN(2) == 0 {
					list = append(list, measured(id, i+1, s))
				}
				continue
			}
			list = append(list, measured(id, i+1, s))
			for k := range s.Intervals {
				from := s.Start().Add(time.Duration(k) * quarter)
				pieces = append(pieces, piece{from.UnixNano(), from.Add(quarter).UnixNano(),
					1000 * list[len(list)-1].Result.Values[interval.ValueImports+k]})
			}
		}
	}
	return list, pieces, end, faulty
}

// judge returns the energy of the pieces that begin in a period, and whether pieces cover that period exactly once.
func judge(pieces []piece, from, until time.Time) (sum int64, once bool) {
	moments := []int64{from.UnixNano()}
	for _, p := range pieces {
		if p.from >= from.UnixNano() && p.from < until.UnixNano() {
			sum, moments = sum+p.amount, append(moments, p.from)
		}
		if p.until >= from.UnixNano() && p.until < until.UnixNano() {
			moments = append(moments, p.until)
		}
	}
	return sum, !slices.ContainsFunc(moments, func(moment int64) bool {
		covering := 0
		for _, p := range pieces {
			if p.from <= moment && moment < p.until {
				covering++
			}
		}
		return covering != 1
	})
}

func overlapping(pieces []piece) bool {
	for i := 1; i < len(pieces); i++ {
		if pieces[i].from < pieces[i-1].until {
			return true
		}
	}
	return false
}

func TestStepsAddUpAndCompleteMeansCoveredOnce(t *testing.T) {
	changes := []struct{ zone, date string }{{"UTC", "2026-01-31"}, {"Europe/Berlin", "2026-03-28"},
		{"Europe/Berlin", "2026-10-24"}, {"America/Santiago", "2026-09-05"}, {"America/Havana", "2026-10-31"},
		{"Australia/Lord_Howe", "2026-04-04"}, {"Asia/Kathmandu", "2026-02-28"}, {"America/St_Johns", "2010-11-06"}}
	complete := 0
	for seed := range uint64(400) {
		rng := instrument.NewRand(seed, 1)
		change := changes[rng.IntN(len(changes))]
		start, _ := time.Parse(time.DateOnly, change.date)
		list, pieces, end, faulty := succession(seed, start)
		if len(list) == 0 || !end.After(start) {
			continue
		}
		unit := []time.Duration{time.Second, quarter}[rng.IntN(2)]
		n := int64(end.Sub(start) / unit)
		from := start.Add(time.Duration(rng.Int64N(n/3+1)) * unit)
		until := end.Add(-time.Duration(rng.Int64N(n/3+1)) * unit)
		o := Options{FromUnixNano: from.UnixNano(), UntilUnixNano: until.UnixNano(), Zone: zoneNamed(t, change.zone),
			Every: []Every{Every(quarter), Every(20 * time.Minute), Every(time.Hour), Day, Month}[rng.IntN(5)]}
		b := mustBill(t, o, list)

		// matches reports whether an amount is that of the pieces. Where two meters overlap, only one is billed.
		matches := func(r Register, microwattHours int64) bool {
			amount := r.Amount * int64(math.Pow10(r.Scale+6))
			return amount == microwattHours || amount < microwattHours && overlapping(pieces)
		}
		want, once := judge(pieces, from, until)
		if !matches(b.Registers[0], want) || b.Complete && !once || !faulty && b.Windows > 0 && !b.Complete {
			t.Fatalf("seed %d: want %d, covered once: %v\n%s", seed, want, once, b)
		}
		var sum pair
		windows, reached := uint64(0), from
		for _, s := range b.Steps {
			want, once := judge(pieces, s.From, s.Until)
			if !s.From.Equal(reached) || !matches(s.Registers[0], want) || s.Complete && !once || b.Complete && !s.Complete {
				t.Fatalf("seed %d: step %+v after %v: want %d, covered once: %v\n%s", seed, s, reached, want, once, b)
			}
			sum[0], sum[1] = sum[0]+s.Registers[0].Amount, sum[1]+s.Registers[1].Amount
			windows, reached = windows+s.Windows, s.Until
		}
		if !reached.Equal(until) || windows != b.Windows || sum != (pair{b.Registers[0].Amount, b.Registers[1].Amount}) {
			t.Fatalf("seed %d: the steps end at %v with %d intervals and %v\n%s", seed, reached, windows, sum, b)
		}
		rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		if other := mustBill(t, o, list); !reflect.DeepEqual(other, b) {
			t.Fatalf("seed %d: in another order, the bill is\n%s\nwant\n%s", seed, other, b)
		}
		if b.Complete {
			complete++
		}
	}
	if complete < 150 || complete > 350 {
		t.Errorf("%d of 400 bills are complete: the cases cover too little", complete)
	}
}

func TestDaysFollowTheLocalClock(t *testing.T) {
	for _, c := range []struct {
		zone, noon, from string
		length           time.Duration
	}{
		{"Europe/Berlin", "2026-03-29T12:00:00+02:00", "2026-03-29T00:00:00+01:00", 23 * time.Hour},
		{"Europe/Berlin", "2026-10-25T12:00:00+01:00", "2026-10-25T00:00:00+02:00", 25 * time.Hour},
		{"America/Sao_Paulo", "2018-11-04T12:00:00-02:00", "2018-11-04T01:00:00-02:00", 23 * time.Hour}, // no midnight
		{"America/Sao_Paulo", "2019-02-16T12:00:00-02:00", "2019-02-16T00:00:00-02:00", 25 * time.Hour},
		{"America/Havana", "2025-11-02T12:00:00-05:00", "2025-11-02T00:00:00-04:00", 25 * time.Hour}, // two midnights
	} {
		zone := zoneNamed(t, c.zone)
		noon, _ := time.Parse(time.RFC3339, c.noon)
		from, until := Day.around(noon.UnixNano(), zone)
		if got := time.Unix(0, from).In(zone).Format(time.RFC3339); got != c.from || time.Duration(until-from) != c.length {
			t.Errorf("%s: the day begins at %s and lasts %v, want %s and %v", c.zone, got, time.Duration(until-from), c.from,
				c.length)
		}
	}
}

func TestBillsNameWhatIsWrong(t *testing.T) {
	changed := func(change func(second *receipt.Measurement)) []*receipt.Measurement {
		list := hours("a", 0, 3)
		change(list[1])
		return list
	}
	refuse := func(code uint32) func(*receipt.Measurement) {
		return func(m *receipt.Measurement) { m.Result.Code = code }
	}
	again := func(counter uint64) *receipt.Measurement {
		m := hours("a", 0, 3)[1]
		m.Sample.Counter = counter
		return m
	}
	differing := again(4)
	differing.Result.Values[interval.ValueImports+1]++
	recalibrated := hours("a", 0, 3)
	recalibrated[1].Claim.Registration = statementOf(coarseAndCorrected)
	recalibrated[2].Claim.Registration = statementOf(coarseConstant)
	for _, register := range []int{interval.ValueImportRegister, interval.ValueExportRegister} {
		reading := &recalibrated[2].Result.Values[register]
		counts := (*reading*3200 + 1_001_233) / 1_001_234
		*reading = counts * 1_000_000 / 3200
	}
	skipped := hours("a", 0, 3)
	skipped[2].Sample.Counter++
	for name, c := range map[string]struct {
		list    []*receipt.Measurement
		windows uint64
		want    string // the problems, or else the notes
	}{
		"nothing": {hours("a", 0, 3), 12, ""},
		"the ends": {hours("a", time.Hour, 1), 4, "00:00 until 01:00: no measurement on the ledger|" +
			"02:00 until 03:00: no measurement on the ledger"},
		"a lost sample":     {slices.Delete(hours("a", 0, 3), 1, 2), 8, "01:00 until 02:00, counter 2: not on the ledger"},
		"a skipped counter": {skipped, 12, "02:00, counter 3: not on the ledger"},
		"a refusal":         {changed(refuse(interval.ChipFault)), 8, "01:00 until 02:00, counter 2: refused: CHIP_FAULT"},
		"no clock": {changed(refuse(interval.ClockInvalid)), 8,
			"01:00 until 02:00, counter 2: refused: CLOCK_INVALID (its time is unknown)"},
		"late": {changed(func(m *receipt.Measurement) { m.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE }), 8,
			"01:00 until 02:00, counter 2: recorded too late to count"},
		"a refusal that was made good": {append(changed(refuse(interval.PowerRange)), again(4)), 12,
			"note: meter a, counter 2: not billed (refused: POWER_RANGE), but that leaves no gap in this period"},
		"sent twice": {append(hours("a", 0, 3), again(4)), 12,
			"note: meter a delivered 4 intervals again; the copies agree, and are billed once"},
		"a copy that differs": {append(hours("a", 0, 3), differing), 12,
			"01:15 until 01:30, counter 4: measured twice, with different results; billed once|" +
				"note: meter a delivered 3 intervals again; the copies agree, and are billed once"},
		"a register that jumps": {changed(func(m *receipt.Measurement) { m.Result.Values[interval.ValueExportRegister]++ }),
			12, "01:00, counter 2: the registers do not continue from the previous interval|" +
				"02:00, counter 3: the registers do not continue from the previous interval"},
		"a new calibration": {recalibrated, 12,
			"note: meter a has another calibration in the interval from 02:00, so its readings before and after " +
				"cannot be compared"},
		"signed unfinished": {changed(func(m *receipt.Measurement) { m.Sample.CapturedAtUnixNano = at(112 * time.Minute) }),
			12, "01:52 until 02:00: not measured"},
		"signed in advance": {changed(func(m *receipt.Measurement) { m.Sample.CapturedAtUnixNano = at(7 * quarter) }), 8,
			"01:00 until 01:45, counter 2: it has intervals that start after it was signed (its time is unknown)|" +
				"01:45 until 02:00: not measured"},
		"a power cut": {changed(func(m *receipt.Measurement) { m.Result.Values[interval.ValuePowerCuts] = 6 }), 12,
			"note: meter a reports a power cut in 2 of its intervals"},
		"a clean replacement": {append(hours("b", 0, 1), hours("a", time.Hour, 2)...), 12, ""},
		"two meters that agree": {append(hours("a", 0, 3), hours("b", 0, 1)...), 12, "note: meter b has 4 intervals " +
			"that another meter measured with the same results; they are billed for that meter"},
		"a gap between meters": {append(hours("a", 0, 1), hours("b", 5*quarter, 2)...), 11,
			"01:00 until 01:15: not measured, between meters a and b"},
		"an overlap of meters": {append(hours("a", 0, 1), hours("b", 3*quarter, 3)...), 12,
			"00:45 until 01:00: measured by both a and b, with different results; billed for a"},
	} {
		b := mustBill(t, Options{FromUnixNano: at(0), UntilUnixNano: at(3 * time.Hour)}, c.list)
		lines := b.Problems()
		for _, note := range b.Notes {
			lines = append(lines, "note: "+note)
		}
		got := strings.NewReplacer("incomplete: ", "", "2026-01-31T", "", ":00Z", "").Replace(strings.Join(lines, "|"))
		if got != c.want || b.Windows != c.windows || b.Complete != (c.want == "" || strings.HasPrefix(c.want, "note")) {
			t.Errorf("%s: want %d intervals and %q, got %q\n%s", name, c.windows, c.want, got, b)
		}
	}
}

func TestStraddlingIntervalsAreBilledOnceAndNamed(t *testing.T) {
	list, cut := hours("a", 0, 2), at(50*time.Minute)
	first := mustBill(t, Options{UntilUnixNano: cut, Every: Every(20 * time.Minute)}, list)
	second, whole := mustBill(t, Options{FromUnixNano: cut}, list), mustBill(t, Options{}, list)
	a, b, all := first.Registers[0], second.Registers[0], whole.Registers[0]
	if !first.Complete || !second.Complete || a.Amount+b.Amount != all.Amount || a.Opening != all.Opening ||
		a.Closing != b.Opening || b.Closing != all.Closing || len(first.Notes) != 1 || len(second.Notes) != 1 {
		t.Errorf("the parts do not make the whole:\n%s\n%s\n%s", first, second, whole)
	}
	var table bytes.Buffer
	out := NewCSV(&table, true)
	if err := out.Write(first); err != nil || out.Flush() != nil {
		t.Fatal(err)
	}
	const last = "a,2026-01-31T00:40:00Z,2026-01-31T00:50:00Z,energy_export,Wh,,,0.000,,1,0,true,,," +
		"2026-01-31T00:40:00Z,1,\n"
	if strings.Count(table.String(), "\n") != 7 || !strings.HasSuffix(table.String(), last) {
		t.Errorf("want 7 lines that end with %s%s", last, &table)
	}
	if b := mustBill(t, Options{FromUnixNano: cut, UntilUnixNano: cut + 1}, list); b.Complete {
		t.Errorf("a period within one interval is complete:\n%s", b)
	}
}

func TestImpossibleBillsAreErrors(t *testing.T) {
	huge := hours("a", 0, 1)
	huge[0].Result.Values[interval.ValueImports] = math.MaxInt64 - 1 // the highest int64 is no value at all
	for want, c := range map[string]struct {
		o    Options
		list []*receipt.Measurement
	}{
		"cannot be billed in shorter steps": {Options{Every: Every(5 * time.Minute)}, hours("a", 0, 1)},
		"no certified measurement":          {Options{FromUnixNano: at(time.Hour)}, hours("a", 0, 1)},
		"too large":                         {Options{}, huge},
		"more than 110000 steps":            {Options{FromUnixNano: 1, Every: Every(quarter)}, hours("a", 0, 1)},
	} {
		if _, err := billOf(c.o, c.list); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for _, text := range []string{"", "0", "-15m", "7m", "90s", "2h", "week"} {
		if every, err := ParseEvery(text); err == nil {
			t.Errorf("%q is accepted as %d", text, every)
		}
	}
}
