package billfile

// This file compares the supplier's time zone data with this computer's. The supplier's offsets never enter a
// computation, because a supplier could otherwise shift the tariff periods under an honest name.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
)

// assumedZoneData applies to tariff amounts if the file does not have the supplier's offsets.
const assumedZoneData billing.AssumptionID = "zoneData"

const secondsPerDay = 24 * 60 * 60

// An offset is the difference between a zone's clocks and UTC, from a time until the next offset begins.
type offset struct {
	from    time.Time // in whole seconds
	seconds int       // east of UTC
}

// offsets lists the offsets of a zone in the order of time. Neighbours differ, and the last has no end.
type offsets []offset

// offsetsOf returns the offsets of zone during a period.
func offsetsOf(zone *time.Location, from, until time.Time) offsets {
	var list offsets
	for at := from.Truncate(time.Second).In(zone); at.Before(until); {
		if _, seconds := at.Zone(); len(list) == 0 || list[len(list)-1].seconds != seconds {
			list = append(list, offset{from: at.UTC(), seconds: seconds})
		}
		_, end := at.ZoneBounds()
		switch {
		case end.IsZero():
			return list
		case end.After(at):
			at = end
		default: // on the last day of a leap year, package time can report an end in the past
			at = at.Truncate(time.Hour).Add(time.Hour)
		}
	}
	return list
}

// at returns the offset in seconds at a time, which must not precede the first offset.
func (list offsets) at(t time.Time) (seconds int) {
	for _, o := range list {
		if !o.from.After(t) {
			seconds = o.seconds
		}
	}
	return seconds
}

func (o offset) line() string { return fmt.Sprintf("%s %+d\n", o.from.Format(time.RFC3339), o.seconds) }

// encode returns the content of offsetsEntry.
func (list offsets) encode() (text []byte) {
	for _, o := range list {
		text = append(text, o.line()...)
	}
	return text
}

// parseOffsets is the inverse of encode, and accepts no other spelling. The offsets must cover the time from.
func parseOffsets(text []byte, from time.Time) (offsets, error) {
	var list offsets
	for line := range strings.Lines(string(text)) {
		o, ok := parseOffset(line)
		if !ok {
			return nil, fmt.Errorf("line %d is not a time in UTC with an offset in seconds", len(list)+1)
		}
		if last := len(list) - 1; last >= 0 && (!o.from.After(list[last].from) || o.seconds == list[last].seconds) {
			return nil, fmt.Errorf("line %d is not a later change of the offset", len(list)+1)
		}
		list = append(list, o)
	}
	if len(list) == 0 || list[0].from.After(from) {
		return nil, errors.New("it has no offset for the beginning of the period")
	}
	return list, nil
}

func parseOffset(line string) (o offset, ok bool) {
	from, seconds, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
	at, err := time.Parse(time.RFC3339, from)
	if err != nil {
		return o, false
	}
	o.from = at.UTC()
	if o.seconds, err = strconv.Atoi(seconds); err != nil {
		return o, false
	}
	return o, o.line() == line && o.seconds > -secondsPerDay && o.seconds < secondsPerDay
}

// ZoneDifference is the first time in a bill's period at which the supplier's zone data and this computer's differ.
type ZoneDifference struct {
	At       time.Time `json:"at"`       // in UTC
	Supplier string    `json:"supplier"` // an offset such as "UTC-07:00"
	Verifier string    `json:"verifier"`
}

// compareOffsets compares the supplier's offsets with zone during the claimed period. It returns nil if they agree.
func (c *Claims) compareOffsets(supplier offsets, zone *time.Location) *ZoneDifference {
	own := offsetsOf(zone, c.From, c.Until)
	changes := []time.Time{c.From}
	for _, o := range slices.Concat(supplier, own) {
		if o.from.After(c.From) && o.from.Before(c.Until) {
			changes = append(changes, o.from)
		}
	}
	slices.SortFunc(changes, time.Time.Compare)
	for _, at := range changes {
		if theirs, ours := supplier.at(at), own.at(at); theirs != ours {
			return &ZoneDifference{At: at.UTC(), Supplier: formatOffset(theirs), Verifier: formatOffset(ours)}
		}
	}
	return nil
}

func formatOffset(seconds int) string {
	sign := '+'
	if seconds < 0 {
		sign = '-'
		seconds = -seconds
	}
	text := fmt.Sprintf("UTC%c%02d:%02d:%02d", sign, seconds/3600, seconds/60%60, seconds%60)
	return strings.TrimSuffix(text, ":00")
}

// ZoneProblem describes v.ZoneDifference, with its consequence and the remedy. It is empty if there is no difference.
func (v *Verified) ZoneProblem() string {
	d := v.ZoneDifference
	if d == nil {
		return ""
	}
	withheld := "days and hours"
	if v.Claims.Tariffs != nil {
		withheld = "tariff periods, days and hours"
	}
	return fmt.Sprintf("at %s, the zone %s is %s for the supplier but %s on this computer, so the %s are not "+
		"computed; update this computer's time zone data, and if they still differ, ask the supplier for a new bill",
		d.At.Format(time.RFC3339), v.Claims.Zone, d.Supplier, d.Verifier, withheld)
}

// assumeZoneData names the assumption behind the tariff amounts of a file without the supplier's offsets.
func (v *Verified) assumeZoneData(bill *billing.Bill) {
	hasFixedOffset := v.Claims.Zone == "UTC" || strings.HasPrefix(v.Claims.Zone, "Etc/")
	if v.hasOffsets || v.Claims.Tariffs == nil || hasFixedOffset {
		return
	}
	bill.Assumptions = slices.Insert(bill.Assumptions, 0, billing.Assumption{
		ID:    assumedZoneData,
		Meter: v.Claims.Meter,
		From:  bill.From,
		Until: bill.Until,
		Text: fmt.Sprintf("this computer's data for the zone %s are right, as the tariff amounts require; the file "+
			"does not have the supplier's offsets to compare with", v.Claims.Zone),
	})
	for i := range bill.Steps {
		bill.Steps[i].Assumptions = append(bill.Steps[i].Assumptions, assumedZoneData)
	}
}
