package billing

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
)

func TestALayoutSelectsTheValuesOfAnyModule(t *testing.T) {
	const u = approval.UncertaintySuffix
	fields := []approval.Field{{Name: "volume", Unit: "l"}, {Name: "heat", Unit: "kJ"}, {Name: "work", Unit: "Wh"},
		{Name: "volume" + u, Unit: "l"}, {Name: "heat" + u, Unit: "J"}, {Name: "work" + u, Unit: "Wh", Scale: -1}}
	for _, c := range []struct {
		names  string
		values []int64
		want   string // the amounts and the uncertainties, or the error
	}{
		{"", []int64{1, 2, 3, 4, 5000, 61}, "[[2 3]] [5 7]"}, // 6.1 Wh is rounded up
		{"volume", []int64{1, 2, 3, 4, 5, 6}, "[[1 0]] [4 0]"},
		{"work work", []int64{1, 2, 3, 0, 0, 0}, "[[3 0]] [0 0]"},
		{"work", []int64{1, 2}, "its result is malformed"},
		{"work", []int64{1, 2, math.MaxInt64, 4, 5, 6}, "its result is malformed"},
		{"work", []int64{1, 2, 3, 4, 5, -6}, "its result is malformed"},
		{"work mass", nil, "values volume, heat, work"},
		{"volume heat work", nil, "at most two values"},
	} {
		var s sample
		m := window("a", 1, at(0), time.Second)
		m.Result.Values = c.values
		l, err := LayoutOf(fields, nil, strings.Fields(c.names))
		if err == nil {
			err = l.read(m, "", nil, &s)
		}
		if got := fmt.Sprint(s.amounts, s.uncertainty, s.whyUnbillable, err); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.names, got, c.want)
		}
	}
}

func TestACoarserUncertaintyIsConverted(t *testing.T) {
	l, err := LayoutOf([]approval.Field{{Name: "work", Unit: "Wh"},
		{Name: "work" + approval.UncertaintySuffix, Unit: "kWh", Scale: -1}}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	var s sample
	m := window("a", 1, at(0), time.Second)
	m.Result.Values = []int64{9000, 3}
	if err := l.read(m, "", nil, &s); err != nil || s.uncertainty[0] != 300 {
		t.Errorf("got %d Wh and %v, want 300 Wh", s.uncertainty[0], err)
	}
	m.Result.Values[1] = math.MaxInt64 / 99
	if err := l.read(m, "", nil, &s); !errors.Is(err, errTooLarge) {
		t.Errorf("got %v, want %v", err, errTooLarge)
	}
}

func TestOnlyTheSameValuesInACoarserScaleAreConverted(t *testing.T) {
	finest := &Layout{fields: []approval.Field{{Name: "work", Unit: "Wh"}}}
	for _, c := range []struct {
		field       approval.Field
		value, want int64 // 0 for an error
	}{
		{approval.Field{Name: "work", Unit: "Wh"}, 2, 2},
		{approval.Field{Name: "work", Unit: "Wh", Scale: 9}, 2, 2e9},
		{approval.Field{Name: "work", Unit: "Wh", Scale: 9}, 1e10, 0},
		{approval.Field{Name: "work", Unit: "Wh", Scale: 10}, 2, 0},
		{approval.Field{Name: "work", Unit: "Wh", Scale: -1}, 2, 0},
		{approval.Field{Name: "work", Unit: "kWh"}, 2, 2000},
		{approval.Field{Name: "work", Unit: "mWh"}, 2, 0},
		{approval.Field{Name: "work", Unit: "J"}, 2, 0},
		{approval.Field{Name: "heat", Unit: "Wh"}, 2, 0},
	} {
		var s sample
		m := window("a", 1, at(0), time.Second)
		m.Result.Values[0] = c.value
		l := &Layout{fields: []approval.Field{c.field}}
		err := l.scaleTo(finest)
		if err == nil {
			err = l.read(m, "", nil, &s)
		}
		if (err != nil) != (c.want == 0) || err == nil && s.amounts[0][0] != c.want {
			t.Errorf("%d of %v: got %v, %v; want %d", c.value, c.field, s.amounts, err, c.want)
		}
	}
	if station := (&Layout{fields: finest.fields, sessions: true}); station.scaleTo(finest) == nil {
		t.Error("a station is billed with another kind of meter")
	}
}

func TestSumsDoNotOverflow(t *testing.T) {
	for n, fits := range map[int64]bool{math.MaxInt64 - 1: true, math.MaxInt64: false, math.MinInt64: false} {
		if sum := (pair{0, 1}); (sum.add(pair{0, n}) == nil) != fits {
			t.Errorf("1 + %d gives %d", n, sum[1])
		}
	}
}
