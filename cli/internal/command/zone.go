package command

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // the programs are static, and may run where the system has no zone database

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/core/notation"
)

// zoneFlag is the --zone flag: an IANA time zone.
type zoneFlag struct{ given *time.Location }

// register adds the flag. purpose completes the sentence "time zone ...".
func (z *zoneFlag) register(flags *pflag.FlagSet, purpose string) {
	flags.Var(z, "zone", "IANA time zone, such as America/Sao_Paulo, "+purpose)
}

// Set implements pflag.Value.
func (z *zoneFlag) Set(name string) (err error) {
	if z.given, err = time.LoadLocation(name); err != nil || name == "" {
		return fmt.Errorf("%q is not an IANA time zone; use a name such as America/Sao_Paulo, Europe/Berlin or UTC", name)
	}
	return nil
}

// String implements pflag.Value.
func (z *zoneFlag) String() string {
	if z.given == nil {
		return ""
	}
	return z.given.String()
}

// Type implements pflag.Value.
func (*zoneFlag) Type() string { return "ZONE" }

// display returns the zone in which times are shown to people: the given one, or else this computer's.
func (z *zoneFlag) display() *time.Location {
	if z.given == nil {
		return time.Local //nolint:gosmopolitan // people read their own time first.
	}
	return z.given
}

// dated is the value of a flag that takes a time. Flags come in any order, so a bare date is first read as midnight
// UTC, and moved once the zone is known.
type dated interface {
	pflag.Value
	date() string // the bare date that was given, if any
}

// datedValue makes the value of a time flag dated.
type datedValue struct {
	pflag.Value
	bareDate
}

// Set implements pflag.Value.
func (v *datedValue) Set(text string) error {
	v.bareDate = bareDate(text)
	return v.Value.Set(text)
}

// bareDate is the text of a flag, which may be a date.
type bareDate string

func (d bareDate) date() string {
	if strings.Contains(string(d), ":") { // a time of day has its own offset
		return ""
	}
	return string(d)
}

// addZones gives --zone to every command below c that takes a time.
func (a *app) addZones(c *cobra.Command) {
	takesTime := false
	c.Flags().VisitAll(func(f *pflag.Flag) {
		_, ok := f.Value.(dated)
		takesTime = takesTime || ok
	})
	if takesTime && c.Flags().Lookup("zone") == nil {
		a.zone.register(c.Flags(), "in which a date begins (default: UTC)")
	}
	for _, child := range c.Commands() {
		a.addZones(child)
	}
}

// resolveDates moves each bare date of a command line to the start of that day in the zone of --zone.
func resolveDates(c *cobra.Command) (err error) {
	flag := c.Flags().Lookup("zone")
	if flag == nil {
		return nil
	}
	zone, ok := flag.Value.(*zoneFlag)
	if !ok || zone.given == nil {
		return nil
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		value, ok := f.Value.(dated)
		if !ok {
			return
		}
		if day, notDate := notation.ParseTime(value.date()); notDate == nil {
			if failed := value.Set(notation.Time(startOfDay(day, zone.given))); failed != nil {
				err = usage("--%s: %w", f.Name, failed)
			}
		}
	})
	return err
}

// startOfDay returns the first instant of a date in a zone; day is that date's midnight in UTC. Unlike time.Date, it
// is defined where the clocks skip midnight or pass it twice.
func startOfDay(day time.Time, zone *time.Location) time.Time {
	for t := day.Add(-24 * time.Hour).In(zone); ; { // no offset reaches 24 hours
		_, offset := t.Zone()
		midnight := day.Add(-time.Duration(offset) * time.Second)
		if midnight.Before(t) { // it was skipped
			return t
		}
		_, end := t.ZoneBounds()
		if !end.After(t) || midnight.Before(end) {
			return midnight
		}
		t = end
	}
}
