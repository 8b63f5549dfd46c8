package command

import (
	"fmt"
	"time"
	_ "time/tzdata" // the programs are static, and may run where the system has no zone database

	"github.com/spf13/pflag"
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
