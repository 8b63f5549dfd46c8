package base

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // the programs are static, and may run where the system has no zone database

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

// ZoneFlag is the --zone flag: an IANA time zone.
type ZoneFlag struct{ Given *time.Location }

// Register adds the flag. purpose completes the sentence "time zone ...".
func (z *ZoneFlag) Register(flags *pflag.FlagSet, purpose string) {
	flags.Var(z, "zone", "IANA time zone, such as America/Sao_Paulo, "+purpose)
}

// Set implements pflag.Value.
func (z *ZoneFlag) Set(name string) (err error) {
	if z.Given, err = time.LoadLocation(name); err != nil || name == "" {
		return fmt.Errorf("%q is not an IANA time zone; use a name such as America/Sao_Paulo, Europe/Berlin or UTC", name)
	}
	return nil
}

// String implements pflag.Value.
func (z *ZoneFlag) String() string {
	if z.Given == nil {
		return ""
	}
	return z.Given.String()
}

// Type implements pflag.Value.
func (*ZoneFlag) Type() string { return "ZONE" }

// Display returns the zone in which times are shown to people: the given one, or else this computer's.
func (z *ZoneFlag) Display() *time.Location {
	if z.Given == nil {
		return time.Local //nolint:gosmopolitan // people read their own time first.
	}
	return z.Given
}

// Dated is the value of a time flag. Flags may come in any order, so a bare date is first parsed as midnight UTC and
// adjusted once the zone is known.
type Dated interface {
	pflag.Value
	date() string // the bare date that was given, if any
}

// datedValue adapts the value of a time flag to Dated.
type datedValue struct {
	pflag.Value
	BareDate
}

// Set implements pflag.Value.
func (v *datedValue) Set(text string) error {
	v.BareDate = BareDate(text)
	return v.Value.Set(text)
}

// BareDate is the text of a time flag, which may be a date without a time of day.
type BareDate string

func (d BareDate) date() string {
	if strings.Contains(string(d), ":") { // a time of day has its own offset
		return ""
	}
	return string(d)
}

// AddZones adds --zone to every command below c that takes a time.
func (a *App) AddZones(c *cobra.Command) {
	takesTime := false
	c.Flags().VisitAll(func(f *pflag.Flag) {
		_, ok := f.Value.(Dated)
		takesTime = takesTime || ok
	})
	if takesTime && c.Flags().Lookup("zone") == nil {
		a.Zone.Register(c.Flags(), "in which a date begins (default: UTC)")
	}
	for _, child := range c.Commands() {
		a.AddZones(child)
	}
}

// ResolveDates moves each bare date on the command line to the start of that day in the zone given by --zone.
func ResolveDates(c *cobra.Command) (err error) {
	flag := c.Flags().Lookup("zone")
	if flag == nil {
		return nil
	}
	zone, ok := Unwatched(flag).(*ZoneFlag)
	if !ok || zone.Given == nil {
		return nil
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		value, ok := Unwatched(f).(Dated)
		if !ok {
			return
		}
		if day, notDate := notation.ParseTime(value.date()); notDate == nil {
			if failed := value.Set(notation.Time(walltime.StartOfDay(day, zone.Given))); failed != nil {
				err = Usage("--%s: %w", f.Name, failed)
			}
		}
	})
	return err
}
