package walltime

import (
	"testing"
	"time"
	_ "time/tzdata"
)

// stamps maps texts to their instants, read day first and in Berlin.
var stamps = map[string]string{
	"2026-01-31T12:00:00.25z":  "2026-01-31T12:00:00.25Z ",
	"2026-01-31 12:00:00+00":   "2026-01-31T12:00:00Z ",
	"2026/1/31 12:00 GMT-0330": "2026-01-31T15:30:00Z ",
	"31.01.26, 12:05 a.m.":     "2026-01-30T23:05:00Z ",
	"1/2/2026 12:05 PM":        "2026-02-01T11:05:00Z ",
	"2026-01-31 24:00":         "2026-01-31T23:00:00Z ",
	"2025-10-26 02:30":         "2025-10-26T00:30:00Z 2025-10-26T01:30:00Z ",
	"2026-03-29 02:30":         "",
	"2026-01-31 24:01":         "invalid",
	"2026-01-31 13:00 PM":      "invalid",
	"2026-01-31 12:00 CET":     "invalid",
	"1/31/2026 12:00":          "invalid",
	"2026-01-3112:00":          "invalid",
	"12:00":                    "invalid",
}

func TestStampsAreRead(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range stamps {
		got, zone := "invalid", berlin
		s, ok := Parse(text)
		if s.Zone != nil {
			zone = s.Zone
		}
		if wall, exists := s.Wall(DayFirst); ok && exists {
			got = ""
			for _, at := range Instants(wall, zone) {
				got += at.Format(time.RFC3339Nano) + " "
			}
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range stamps {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, ok := Parse(text)
		wall, exists := s.Wall(MonthFirst)
		if ok && exists && s.Zone != nil && len(Instants(wall, s.Zone)) != 1 {
			t.Errorf("%q has an offset, but not exactly one instant", text)
		}
	})
}
