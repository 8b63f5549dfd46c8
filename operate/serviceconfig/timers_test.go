package serviceconfig

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"
	_ "time/tzdata" // the machine may have no zone files
)

// systemd skips a day on which summer time removes a timer's time of day.
func TestTimersFireEveryDay(t *testing.T) {
	timers, err := filepath.Glob("../../deploy/systemd/*.timer")
	if err != nil || len(timers) == 0 {
		t.Fatalf("found the timers %q, %v", timers, err)
	}
	onCalendar := regexp.MustCompile(`(?m)^OnCalendar=(.*)$`)
	interval := regexp.MustCompile(`(?m)^OnActiveSec=.+\nOnUnitInactiveSec=\d+min$`) // independent of the time of day
	for _, timer := range timers {
		text, err := os.ReadFile(timer)
		if err != nil {
			t.Fatal(err)
		}
		settings := onCalendar.FindAllStringSubmatch(string(text), -1)
		if len(settings) == 0 && !interval.Match(text) {
			t.Errorf("%s has neither OnCalendar nor an interval", timer)
		}
		for _, setting := range settings {
			checkEveryDayHas(t, timer, setting[1])
		}
	}
}

// checkEveryDayHas checks a time of day in zones that together skip every hour from 23:00 to 04:00.
func checkEveryDayHas(t *testing.T, timer, timeOfDay string) {
	t.Helper()
	const layout = "15:04"
	clock, err := time.Parse(layout, timeOfDay)
	if err != nil {
		t.Fatalf("%s: %v", timer, err)
	}
	for _, name := range []string{"America/Nuuk", "America/Santiago", "Europe/Lisbon", "Europe/Berlin",
		"America/New_York", "Europe/Helsinki", "Pacific/Chatham"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for day := 1; day <= 365; day++ {
			start := time.Date(2025, time.January, day, clock.Hour(), clock.Minute(), 0, 0, zone)
			if start.Format(layout) != timeOfDay {
				t.Errorf("%s: %s has no %s on day %d of 2025", timer, name, timeOfDay, day)
			}
		}
	}
}
