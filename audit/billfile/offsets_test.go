package billfile

import (
	"bytes"
	"testing"
	"time"
)

func date(year int, month time.Month, day int) time.Time {
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

// The dates are in the past, so that no new zone data can change them.
func TestOffsetsOfAPeriod(t *testing.T) {
	for _, c := range []struct {
		zone        string
		from, until time.Time
		want        string
	}{
		{"UTC", date(2024, 1, 1).Add(time.Nanosecond), date(2025, 1, 1), "2024-01-01T00:00:00Z +0\n"},
		{"Europe/Berlin", date(2024, 10, 1), date(2024, 10, 27).Add(time.Hour), "2024-10-01T00:00:00Z +7200\n"},
		{"Europe/Berlin", date(2024, 10, 1), date(2025, 4, 1),
			"2024-10-01T00:00:00Z +7200\n2024-10-27T01:00:00Z +3600\n2025-03-30T01:00:00Z +7200\n"},
		{"Africa/Monrovia", date(1971, 1, 1), date(1973, 1, 1),
			"1971-01-01T00:00:00Z -2670\n1972-01-07T00:44:30Z +0\n"},
	} {
		zone, err := loadZone(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(offsetsOf(zone, c.from, c.until).encode()); got != c.want {
			t.Errorf("%s: got %q, want %q", c.zone, got, c.want)
		}
	}
}

// Beyond its last listed change, a zone follows a rule, for which package time reports other bounds.
func TestOffsetsOfTheLongestPeriodAreThoseOfEachHour(t *testing.T) {
	for _, name := range []string{"Africa/Casablanca", "Australia/Lord_Howe", "Europe/Berlin", "Asia/Gaza"} {
		zone, err := loadZone(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, from := range []time.Time{date(2011, 1, 1), date(2068, 1, 1)} {
			until := from.AddDate(0, 0, maxPeriodDays)
			text := offsetsOf(zone, from, until).encode()
			list, err := parseOffsets(text, from)
			if err != nil || len(text) > maxOffsetsBytes {
				t.Fatalf("%s: %d bytes, with the error %v", name, len(text), err)
			}
			for at := from; at.Before(until); at = at.Add(time.Hour) {
				if _, want := at.In(zone).Zone(); list.at(at) != want {
					t.Fatalf("%s at %v: got %d, want %d", name, at, list.at(at), want)
				}
			}
		}
	}
}

var malformedOffsets = []string{
	"",
	"\n",
	"2024-01-01T00:00:00Z +3600",
	"2024-01-01T00:00:00Z +3600\r\n",
	"2024-01-01T00:00:00Z 3600\n",
	"2024-01-01T00:00:00Z +03600\n",
	"2024-01-01T00:00:00Z -0\n",
	"2024-01-01T00:00:00Z +86400\n",
	"2024-01-01T00:00:00Z -9223372036854775808\n",
	"2024-01-01T00:00:00Z +3600 CET\n",
	"2024-01-01T00:00:00.5Z +3600\n",
	"2024-01-01T01:00:00+01:00 +3600\n",
	"2024-02-01T00:00:01Z +3600\n",
	"2024-01-01T00:00:00Z +3600\n2024-01-01T00:00:00Z +7200\n",
	"2024-01-01T00:00:00Z +3600\n2023-01-01T00:00:00Z +7200\n",
	"2024-01-01T00:00:00Z +3600\n2024-03-01T00:00:00Z +3600\n",
}

func TestMalformedOffsets(t *testing.T) {
	for _, text := range malformedOffsets {
		if _, err := parseOffsets([]byte(text), date(2024, 2, 1)); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// FuzzOffsets checks that offsets have one spelling, and that a comparison finds their first difference from UTC.
func FuzzOffsets(f *testing.F) {
	f.Add([]byte("2024-01-01T00:00:00Z +0\n2024-02-01T12:00:00Z -2670\n2025-01-01T00:00:00Z +3600\n"))
	f.Add([]byte("2024-01-01T00:00:00Z +60\n2024-02-01T00:00:00Z +0\n2024-02-02T00:00:00Z +60\n"))
	for _, text := range malformedOffsets {
		f.Add([]byte(text))
	}
	claims := Claims{From: date(2024, 2, 1), Until: date(2024, 2, 2)}
	f.Fuzz(func(t *testing.T, text []byte) {
		list, err := parseOffsets(text, claims.From)
		if err != nil || len(text) > maxOffsetsBytes {
			return
		}
		if !bytes.Equal(list.encode(), text) {
			t.Fatalf("the offsets are written as %q", list.encode())
		}
		var want, got time.Time
		for at := claims.From; at.Before(claims.Until) && want.IsZero(); at = at.Add(time.Second) {
			if list.at(at) != 0 {
				want = at
			}
		}
		if d := claims.compareOffsets(list, time.UTC); d != nil {
			got = d.At
		}
		if !got.Equal(want) {
			t.Errorf("the first difference is at %v, want %v", got, want)
		}
	})
}
