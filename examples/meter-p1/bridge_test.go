package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/meter"
)

// A rig runs a bridge on simulated clocks. Its meter imports 1 Wh in each second and exports 1 Wh in every ten.
type rig struct {
	*bridge
	t       *testing.T
	second  int           // the host's time since origin
	skew    time.Duration // how far the meter's clock is ahead
	signed  []string
	log     strings.Builder
	failure error // returned by record, after it has stored the sample
}

var origin = time.Date(2025, 3, 30, 0, 0, 0, 0, time.UTC)

const openingWh = 5 << 32 // needs the upper half of a register

func newRig(t *testing.T, replay bool) *rig {
	r := &rig{t: t, second: -60, bridge: &bridge{path: filepath.Join(t.TempDir(), "p1.json"), replay: replay}}
	r.restart()
	return r
}

func (r *rig) restart() {
	r.bridge = &bridge{path: r.path, replay: r.replay, record: r.decode}
	r.logf = func(format string, args ...any) { fmt.Fprintf(&r.log, format+"\n", args...) }
	if err := r.load(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) now() time.Time { return origin.Add(time.Duration(r.second) * time.Second) }

// decode notes a raw vector as "start opening+import", and checks the rest of it.
func (r *rig) decode(channels [][]int16) error {
	word := func(channel, row int) int64 { return int64(uint16(channels[channel][row])) }
	pair := func(channel, row int) int64 { return word(channel, row) | word(channel+1, row)<<16 }
	start := time.Unix(60*(word(4, 0)|word(4, 1)<<16), 0).UTC()
	opening := pair(0, 0) | pair(0, 1)<<32 - openingWh
	if pair(2, 0) != 100+opening/10 || pair(2, 1) != 0 || pair(2, 2) != pair(0, 2)/10 || word(4, 2) != 0 {
		r.t.Errorf("the export or the status does not match the import: %v", channels)
	}
	if end := start.Add(interval); r.now().Before(end) {
		r.t.Errorf("signed at %s, before the interval's end at %s", r.now(), end)
	}
	r.signed = append(r.signed, fmt.Sprintf("%s %d+%d", start.Format("15:04"), opening, pair(0, 2)))
	return r.failure
}

func (r *rig) reading() reading {
	wh := [2]uint64{uint64(openingWh + int64(r.second)), uint64(100 + r.second/10)}
	return reading{At: r.now().Add(r.skew), Received: r.now(), Equipment: "41", Wh: wh}
}

// until sends a telegram every ten seconds, and stops before the given second.
func (r *rig) until(second int) {
	r.t.Helper()
	for ; r.second < second; r.second += 10 {
		if err := errors.Join(r.accept(r.reading()), r.sign(r.now())); err != nil && !errors.Is(err, r.failure) {
			r.t.Fatal(err)
		}
	}
}

// stops sends a changed telegram, which must stop the bridge, and then restarts the bridge.
func (r *rig) stops(change func(*reading)) {
	r.t.Helper()
	changed := r.reading()
	change(&changed)
	err := r.accept(changed)
	if err == nil {
		r.t.Fatalf("the bridge accepted %v", changed)
	}
	fmt.Fprintln(&r.log, err)
	r.restart()
}

func TestQuarterHours(t *testing.T) {
	const first, second, third, fourth = "00:00 0+900", "00:15 900+900", "00:30 1800+900", "00:45 2700+900"
	all, withoutSecond := []string{first, second, third, fourth}, []string{first, third, fourth}
	for _, c := range []struct {
		name   string
		replay bool
		events func(*rig)
		want   []string
		said   string
	}{
		{"undisturbed", false, func(*rig) {}, all, "the first quarter hour begins at 2025-03-30T00:00:00Z"},
		{"a late start", false, func(r *rig) { r.second = 40 }, all[1:], "begins at 2025-03-30T00:15:00Z"},
		{"a reading within the tolerance", false, func(r *rig) { r.until(900); r.second = 930 },
			[]string{"00:00 0+930", "00:15 930+870", third, fourth}, ""},
		{"a missed boundary", false, func(r *rig) { r.until(900); r.second = 940 }, all[2:],
			"gap from 2025-03-30T00:00:00Z until 2025-03-30T00:30:00Z: no usable telegram"},
		{"a restart", false, func(r *rig) { r.until(1000); r.restart(); r.second = 1700 }, all, ""},
		{"a restart at a boundary", false, func(r *rig) { r.until(910); r.restart() }, all, ""},
		{"a crash after signing", false, func(r *rig) {
			r.failure = errors.New("killed")
			r.until(910)
			r.failure = nil
			r.restart()
		}, []string{first, first, second, third, fourth}, ""},
		{"a clock that is ahead", false, func(r *rig) { r.skew = 50 * time.Second; r.until(870); r.restart() },
			[]string{"00:00 -50+900", "00:15 850+900", "00:30 1750+900", "00:45 2650+900"}, ""},
		{"a clock that is far ahead", false, func(r *rig) { r.skew = time.Hour }, nil, "the clocks differ"},
		{"a clock that is far behind", false, func(r *rig) { r.skew = -time.Hour }, nil, "-replay"},
		{"a recording from the future", true, func(r *rig) { r.skew = time.Hour }, nil, "the clocks differ"},
		{"a jump forward", false, func(r *rig) { r.until(1000); r.skew = time.Minute },
			[]string{first, "00:30 1740+900", "00:45 2640+900"}, "advanced by 15m0s and the host's by 14m0s"},
		{"a jump during a restart", false, func(r *rig) { r.until(1000); r.restart(); r.skew = time.Minute },
			[]string{first, "00:30 1740+900", "00:45 2640+900"}, "a clock jumped"},
		{"a jump back over a boundary", false, func(r *rig) { r.until(920); r.skew = -time.Minute },
			[]string{first, "00:30 1860+900"}, "already closed"},
		{"a small correction", false, func(r *rig) { r.until(910); r.skew = -20 * time.Second },
			[]string{first, "00:15 900+920", "00:30 1820+900"}, ""},
		{"a jump in a recording", true, func(r *rig) { r.until(1000); r.second = 1100; r.until(1200); r.restart() },
			withoutSecond, "time jumped from 2025-03-30T00:16:30Z to 2025-03-30T00:18:20Z"},
		{"a recording read twice", true, func(r *rig) { r.until(2000); r.restart(); r.second = -60 }, all, "closed"},
		{"another meter", false, func(r *rig) {
			r.until(1000)
			for range 2 {
				r.stops(func(x *reading) { x.Equipment = "42" })
			}
		}, withoutSecond, `the equipment id changed from "41" to "42"`},
		{"import runs backwards", false, func(r *rig) { r.until(1000); r.stops(func(x *reading) { x.Wh[0] -= 11 }) },
			withoutSecond, "ran backwards from [21474837470 199] to [21474837469 200] Wh"},
		{"export is reset during a restart", false, func(r *rig) {
			r.until(1000)
			r.restart()
			r.stops(func(x *reading) { x.Wh[1] = 0 })
		}, withoutSecond, "ran backwards"},
		{"more than an interval can hold", false, func(r *rig) { r.until(10); r.Opening.Wh[0] -= 1 << 32 }, all[1:],
			"the registers jumped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, c.replay)
			c.events(r)
			r.until(3610)
			if log := r.log.String(); !slices.Equal(r.signed, c.want) || !strings.Contains(log, c.said) {
				t.Errorf("signed %q, want %q and the message %q in:\n%s", r.signed, c.want, c.said, log)
			}
			if n := strings.Count(r.log.String(), "ignoring"); n > 1 {
				t.Errorf("one fault was reported %d times", n)
			}
		})
	}
}

func TestDamagedStateIsAnError(t *testing.T) {
	b := &bridge{path: filepath.Join(t.TempDir(), "p1.json")}
	if err := os.WriteFile(b.path, []byte(`{"Opening":`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := b.load(); err == nil || !strings.Contains(err.Error(), b.path) {
		t.Errorf("got %v, want an error that names the file", err)
	}
}

func TestRegistrationIsChecked(t *testing.T) {
	counts := &approval.Schema{Parameters: []approval.Field{{Name: "meter_constant"}, {Name: "interval_length"}}}
	speed := &approval.Schema{Parameters: []approval.Field{{Name: "channel_spacing"}}}
	for want, r := range map[string]meter.Registration{
		"<nil>":                                {Schema: counts, Parameters: []int64{1000, 15}},
		"meter_constant is 1000000, want 1000": {Schema: counts, Parameters: []int64{1000000, 15}},
		"interval_length is 30, want 15":       {Schema: counts, Parameters: []int64{1000, 30}},
		"has no parameter meter_constant":      {Schema: speed, Parameters: []int64{2000}},
		"does not name its parameters":         {},
	} {
		directory := t.TempDir()
		if err := r.Write(directory); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(checkRegistration(directory)); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
