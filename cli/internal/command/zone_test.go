package command

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
)

func TestDaysBeginInTheirZone(t *testing.T) {
	for _, c := range []struct {
		args, from string
		hours      int
	}{
		{"--from 2026-03-29 --until 2026-03-30", "2026-03-29T00:00:00Z", 24},
		{"--from 2026-03-29 --until 2026-03-30 --zone Europe/Berlin", "2026-03-28T23:00:00Z", 23},
		{"--zone Europe/Berlin --from 2026-10-25 --until 2026-10-26", "2026-10-24T22:00:00Z", 25},
		{"--zone America/Sao_Paulo --from 2018-11-04 --until 2018-11-05", "2018-11-04T03:00:00Z", 23}, // no midnight
		{"--zone America/Sao_Paulo --from 2018-02-17 --until 2018-02-18", "2018-02-17T02:00:00Z", 25},
		{"--zone America/Havana --from 2023-11-05 --until 2023-11-06", "2023-11-05T04:00:00Z", 25}, // two midnights
		{"--zone Pacific/Apia --from 2011-12-30 --until 2011-12-31", "2011-12-30T10:00:00Z", 0},    // no such day
		{"--zone Europe/Berlin --from 2040-12-31 --until 2041-01-01", "2040-12-30T23:00:00Z", 24},
		{"--zone Asia/Tokyo --from 2026-01-01T00:00:00Z --until 2026-01-02", "2026-01-01T00:00:00Z", 15},
	} {
		root := newRoot(&base.App{})
		command, _, err := root.Find([]string{"affected"})
		if err != nil {
			t.Fatal(err)
		}
		command.RunE = func(*cobra.Command, []string) error { return nil }
		root.SetArgs(strings.Fields("affected " + c.args))
		if err := root.Execute(); err != nil {
			t.Fatalf("%s: %v", c.args, err)
		}
		start, err := notation.ParseTime(c.from)
		from, until := command.Flag("from").Value.String(), command.Flag("until").Value.String()
		if err != nil || from != c.from || until != notation.Time(start.Add(time.Duration(c.hours)*time.Hour)) {
			t.Errorf("%s: %s to %s, want %d hours from %s (%v)", c.args, from, until, c.hours, c.from, err)
		}
	}
}

func TestEveryTimeFlagFollowsTheZone(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			_, ok := base.Unwatched(f).(base.Dated)
			if kindOf(f) == notation.KindTime && (!ok || c.Flags().Lookup("zone") == nil) {
				t.Errorf("%s --%s ignores --zone", c.CommandPath(), f.Name)
			}
		})
		for _, child := range c.Commands() {
			walk(child)
		}
	}
	walk(newRoot(&base.App{}))
	if code, says := run(t, "events", "--zone", "Brasil"); code != base.ExitUsage || !strings.Contains(says, "IANA") {
		t.Errorf("exit code %d, %s", code, says)
	}
}
