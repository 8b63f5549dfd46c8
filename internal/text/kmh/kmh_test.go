package kmh

import (
	"errors"
	"fmt"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
)

var limit = approval.Field{Name: "max_speed", Unit: "mm/s"}

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{"180 km/h": 50_000, "90Km/h": 25_000, " 200.0016 km/h ": 55_556,
		"0 km/h": 0, "-3.6 km/h": -1000, "1.389 m/s": 1389, "200 mm/s": 200} {
		if got, err := Parse(limit, text); err != nil || got != want {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"200", "km/h", "1,8 km/h", "1e30 km/h", "9223372036.854775807 km/h", "2 m", "9 mph"} {
		if got, err := Parse(limit, text); err == nil {
			t.Errorf("%q is accepted as %d", text, got)
		}
	}
	if got, err := Parse(approval.Field{Unit: "km/h", Scale: -3}, "200 km/h"); err != nil || got != 200_000 {
		t.Errorf("a parameter in km/h is %d, %v", got, err)
	}
	for _, other := range []string{"mm", "L/s", "1"} {
		if got, err := Parse(approval.Field{Unit: other}, "18 km/h"); err == nil {
			t.Errorf("a speed is accepted as %d %s", got, other)
		}
	}
}

func TestParseNamesBothNeighbours(t *testing.T) {
	for text, want := range map[string][2]string{"200 km/h": {"200.0016 km/h", "199.9980 km/h"},
		"120 km/h": {"119.9988 km/h", "120.0024 km/h"}, "-5 km/h": {"-5.0004 km/h", "-4.9968 km/h"}} {
		_, err := Parse(limit, text)
		if got, ok := errors.AsType[*InexactError](err); !ok || [2]string{got.Nearest, got.Other} != want {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestConvertedSpeedsReadBack(t *testing.T) {
	for want := int64(0); want <= 200_000; want += 97 {
		text, ok := Convert(fmt.Sprint(want, " mm/s"))
		if got, err := Parse(limit, text); !ok || err != nil || got != want {
			t.Fatalf("%d mm/s is written as %q, and read as %d, %v", want, text, got, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("200 km/h")
	f.Add("-9223372036.854775808 km/h")
	f.Fuzz(func(t *testing.T, text string) {
		_, err := Parse(limit, text)
		if inexact, ok := errors.AsType[*InexactError](err); ok {
			if _, err := Parse(limit, inexact.Nearest); errors.As(err, &inexact) {
				t.Errorf("the remedy for %q is inexact too: %v", text, err)
			}
		}
	})
}
