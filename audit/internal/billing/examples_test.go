package billing

// The model checks a bill's amounts. These examples check what a bill tells its reader: which times, counters and
// causes it names. LACRE_GOLDEN=write rewrites the expected texts.

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// examples collects the texts of bills.
type examples struct {
	strings.Builder
	t           *testing.T
	assessments map[*receipt.Measurement]receipt.Assessment
	meters      []string // also those without a measurement
}

func newExamples(t *testing.T, name string) *examples {
	e := &examples{t: t, assessments: map[*receipt.Measurement]receipt.Assessment{}}
	t.Cleanup(func() {
		path := "testdata/" + name + ".txt"
		got := strings.NewReplacer("2026-01-31T", "", "Genuine, and unchallenged as of \n", "").Replace(e.String())
		if os.Getenv("LACRE_GOLDEN") == "write" {
			e.check(os.WriteFile(path, []byte(got), 0o600))
		}
		want, err := os.ReadFile(path)
		e.check(err)
		if got != string(want) {
			t.Errorf("the bills differ from %s; run the test with LACRE_GOLDEN=write, and review the difference", path)
		}
	})
	return e
}

func (e *examples) check(err error) {
	if err != nil {
		e.t.Fatal(err)
	}
}

// full writes a bill as text and as a table.
func (e *examples) full(title string, o Options, list ...*receipt.Measurement) {
	b, err := assessedBillOf(o, list, e.assessments, e.meters...)
	e.check(err)
	fmt.Fprintf(e, "# %s\n%s", title, b)
	table := NewCSV(e, o.Every != 0)
	if o.Tariffs != nil {
		table = NewTariffCSV(e, o.Every != 0)
	}
	e.check(table.Write(b))
	e.check(table.Flush())
}

// brief writes a bill's period, imported energy, problems and notes.
func (e *examples) brief(title string, o Options, list ...*receipt.Measurement) {
	b, err := assessedBillOf(o, list, e.assessments, e.meters...)
	if err != nil {
		fmt.Fprintf(e, "# %s: %v\n", title, err)
		return
	}
	r := b.Registers[0]
	fmt.Fprintf(e, "# %s: %s until %s, %d billed, %s (%s to %s)\n", title, b.local(b.From), b.local(b.Until), b.Windows,
		r.Difference, r.Opening, r.Closing)
	for _, line := range slices.Concat(b.Problems(), b.Notes, b.Assumptions.Lines()) {
		fmt.Fprintln(e, line)
	}
	for _, s := range b.Steps {
		if !s.Complete {
			fmt.Fprintln(e, "the step from", s.Local, "is incomplete")
		}
	}
	if b.Station != nil {
		fmt.Fprintf(e, "%d sessions; register %q, per session %t, compensated %t; export absent %t\n",
			len(b.Station.Sessions), r.OBIS, r.PerSession, r.Compensated, b.Registers[1].Absent)
	}
}

func between(from, until time.Duration) Options {
	return Options{FromUnixNano: at(from), UntilUnixNano: at(until)}
}

// windows returns a window of ten seconds for each letter: v is valid, r refused, l late, and x lost.
// A dash is a pause.
func windows(meter, letters string) (list []*receipt.Measurement) {
	counter := uint64(0)
	for i, letter := range letters {
		if letter == '-' {
			continue
		}
		counter++
		m := window(meter, counter, at(time.Duration(i)*10*time.Second), 10*time.Second)
		switch letter {
		case 'x':
			continue
		case 'r':
			m.Result.Code = 2
		case 'l':
			m.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE
		}
		list = append(list, m)
	}
	return list
}

func TestExamplesOfWindows(t *testing.T) {
	e := newExamples(t, "windows")
	const length, slack = 10 * time.Second, 10 * time.Millisecond
	for _, letters := range []string{"vrrlvv", "vr-rvv", "v-r-vv", "vxxvxv", "rvvvvr", "rrvvrr", "vrxrvv",
		"vxvvvxv", "v----v"} {
		e.brief(letters, between(length, 5*length), windows("a", letters)...)
		e.brief(letters+" with open ends", Options{}, windows("a", letters)...)
	}
	for _, shift := range []time.Duration{slack, slack + 1, -slack, -slack - 1, -length / 40, -length/40 - 1} {
		for _, letters := range []string{"vv", "vr", "rr", "rv"} {
			list := windows("a", letters)
			list[1].Sample.CapturedAtUnixNano += int64(shift)
			e.brief(fmt.Sprint(letters, ", the second moved by ", shift), Options{}, list...)
		}
		e.brief(fmt.Sprint("a successor moved by ", shift), Options{}, window("a", 1, at(0), length),
			window("b", 1, at(length+shift), length))
	}
	for _, early := range []time.Duration{slack, slack + 1} {
		e.brief(fmt.Sprint("a period that begins ", early, " early"), between(length-early, 2*length),
			windows("a", "-v")...)
	}
	for _, letters := range []string{"vv", "vvv", "vvr", "vv-v", "vvxv", "vr"} {
		e.brief(letters+", until just after the second", between(0, 2*length+slack), windows("a", letters)...)
		e.brief(letters+", until just before its end", between(0, 2*length-slack), windows("a", letters)...)
	}
	e.brief("two meters refuse in turn", Options{}, append(windows("a", "vr"), windows("b", "--rv")...)...)

	list := append(windows("a", "vvvvvv"), windows("b", "xxxxxxvvvvvvvvvvv-vvvvvvv")...)
	for _, i := range []int{0, 1, 3, 5, 6} {
		e.assessments[list[i]] = assessed(receipt.Objection{ID: receipt.MeterDoubted, Text: fmt.Sprint("doubt ", i%2)})
	}
	e.assessments[list[4]] = assessed(receipt.Objection{ID: receipt.ParametersCorrected, Text: "a correction"})
	e.meters = []string{"c"}
	e.full("objections, steps and three meters",
		Options{UntilUnixNano: at(245 * time.Second), Every: Every(time.Minute)}, list...)
	e.meters = nil
	e.brief("objections at both ends", between(length/2, 35*time.Second), list[:6]...)
	e.full("one window", Options{Zone: zoneNamed(t, "Europe/Berlin")}, windows("a", "v")...)
	e.full("a gap", Options{}, windows("a", "vxv")...)
}

func TestExamplesOfIntervals(t *testing.T) {
	e := newExamples(t, "intervals")
	set := func(value int, to int64) func(*receipt.Measurement) {
		return func(m *receipt.Measurement) { m.Result.Values[value] = to }
	}
	early := func(by time.Duration, code uint32) func(*receipt.Measurement) {
		return func(m *receipt.Measurement) {
			m.Sample.CapturedAtUnixNano -= int64(by)
			m.Result.Code = code
		}
	}
	for _, c := range []struct {
		title  string
		change func(*receipt.Measurement)
	}{
		{"no values", func(m *receipt.Measurement) { m.Result.Values = nil }},
		{"no intervals", set(interval.ValueIntervals, 0)},
		{"too many intervals", set(interval.ValueIntervals, interval.MaxIntervals+1)},
		{"another reading", set(interval.ValueImportRegister, 5)},
		{"a refusal in advance", early(quarter, interval.ChipFault)},
	} {
		for i := range 3 {
			list := hours("a", 0, 3)
			c.change(list[i])
			title := fmt.Sprint("sample ", i+1, " has ", c.title)
			e.brief(title, Options{}, list...)
			if _, err := passOf(Options{}, list); err != nil {
				fmt.Fprintln(e, "in a pass:", err)
			}
			e.brief(title+", the second hour", between(time.Hour, 2*time.Hour), list...)
		}
	}
	for _, value := range []int{interval.ValueImports + 3, interval.ValueImports + interval.MaxIntervals + 3} {
		for more := range int64(2) {
			unfinished := hours("a", 0, 1)[0]
			unfinished.Sample.CapturedAtUnixNano -= int64(time.Minute)
			unfinished.Result.Values[value] += more
			whole := hours("a", 0, 1)[0]
			whole.Sample.Counter = 2
			e.brief(fmt.Sprint("an unfinished copy with ", more, " more in value ", value), Options{}, unfinished, whole)
		}
	}
	for powerCuts := range int64(3) {
		old := hours("a", 0, 1)[0]
		installed := hours("b", time.Hour, 1)[0]
		installed.Result.Values[interval.ValuePowerCuts] = powerCuts
		title := fmt.Sprint("a new meter with the power cuts ", powerCuts)
		e.brief(title, between(time.Hour, 2*time.Hour), installed)
		e.brief(title+", after another", between(time.Hour, 2*time.Hour), old, installed)
		e.meters = []string{"a"}
		e.brief(title+", after a silent one", between(time.Hour, 2*time.Hour), installed)
		e.brief(title+", before the period", between(time.Hour+time.Minute, 2*time.Hour), installed)
		e.meters = nil
	}
	begun := hours("a", 0, 1)[0]
	early(quarter-1, interval.Valid)(begun)
	e.brief("an interval that has just begun", between(0, time.Hour), begun)
	e.brief("an interval that has just begun, with open ends", Options{}, begun)
	e.brief("an empty period", Options{FromUnixNano: at(time.Hour)}, hours("a", 0, 1)...)
}

func TestExamplesOfCopies(t *testing.T) {
	e := newExamples(t, "copies")
	// signed returns some of four hours, in the order of signing. A number after the hour replaces its opening readings.
	signed := func(words string) (list []*receipt.Measurement) {
		for i, word := range strings.Fields(words) {
			m := hours("a", 0, 4)[word[0]-'0']
			m.Sample.Counter = uint64(i) + 1
			m.Sample.CapturedAtUnixNano = at(4 * time.Hour)
			if _, reading, ok := strings.Cut(word, "="); ok {
				m.Result.Values[interval.ValueImportRegister] = steps(reading)
				m.Result.Values[interval.ValueExportRegister] = 0
			}
			list = append(list, m)
		}
		return list
	}
	for _, words := range []string{"1=0 0", "1=5 0", "0 1=0", "0 1=5 1", "0 1=5 1=6", "0 1=5 1 2", "2=0 1=0 0"} {
		e.brief(words, Options{}, signed(words)...)
		e.brief(words+", from the second hour", Options{FromUnixNano: at(time.Hour)}, signed(words)...)
	}
	for _, differing := range [][]int{{0, 1, 2, 3, 4, 5}, {0, 2}, {3, 8}} {
		list := signed("0 1 0 1 1")
		for _, i := range differing {
			list[2+i/4].Result.Values[interval.ValueImports+i%4]++
		}
		e.brief(fmt.Sprint("copies that differ in the intervals ", differing), Options{}, list...)
	}
	repeated := signed("1=5 1=5 0")
	repeated[0].Result.Values[interval.ValueIntervals] = 1
	repeated[0].Result.Values[interval.ValueEnd] = at(5*quarter) / nanosPerSecond
	repeated[0].Result.Values[interval.ValueImports] = 0
	repeated[0].Sample.CapturedAtUnixNano = at(61 * time.Minute)
	e.brief("a jump before an interval that was first signed without energy", Options{}, repeated...)
	const length = 10 * time.Second
	for _, meter := range []string{"a", "b"} {
		e.brief("a shorter window of "+meter, Options{}, window("a", 1, at(0), length), window(meter, 2, at(0), length/2))
		e.brief("its second half", Options{}, window("a", 1, at(0), length), window(meter, 2, at(length/2), length/2))
	}
	installed := hours("a", 0, 1)[0]
	installed.Result.Values[interval.ValuePowerCuts] = 1
	e.brief("a new meter beside one that continued", Options{}, installed, hours("b", 0, 1)[0])
	skipped := hours("a", 0, 3)
	skipped[2].Sample.Counter++
	e.brief("a skipped counter at the end", between(0, 2*time.Hour), skipped...)
	e.brief("a skipped counter at the beginning", between(2*time.Hour, 3*time.Hour), skipped...)
}
