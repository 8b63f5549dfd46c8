package walltime

import (
	"cmp"
	"fmt"
	"time"
)

// Resolve rewrites a date, with or without a time of day, in RFC 3339. A date means the start of that day in zone. A
// time without an offset is local to zone. If zone is nil, a date is in UTC and a time gets no offset. With the
// order Unknown, the text itself must show the order.
//
// Resolve returns any other text unchanged, so that the caller's parser can explain it.
func Resolve(text string, order Order, zone *time.Location) (string, error) {
	s, ok := Parse(text)
	if order == Unknown {
		order, _ = OrderOf([]Stamp{s}, "", Unknown) // Wall rejects a date whose order remains open.
	}
	wall, exists := s.Wall(order)
	if _, swapped := s.Wall(map[Order]Order{DayFirst: MonthFirst, MonthFirst: DayFirst}[order]); swapped && !exists {
		return "", fmt.Errorf("%.40q is not %s like the other dates: write all dates in one order", text, order)
	}
	switch zone = cmp.Or(s.Zone, zone); {
	case !ok || !exists:
		return text, nil
	case !s.HasClock:
		return StartOfDay(wall, cmp.Or(zone, time.UTC)).UTC().Format(time.RFC3339), nil
	case zone == nil:
		return wall.Format("2006-01-02T15:04:05.999999999"), nil
	}
	found := Instants(wall, zone)
	if len(found) == 0 {
		return "", fmt.Errorf("%.40q does not exist, because the clocks skip that time: correct it, or add its offset", text)
	}
	if len(found) > 1 {
		return "", fmt.Errorf("%.40q occurs twice, because the clocks go back: write %s for the first, or %s for the second",
			text, found[0].In(zone).Format(time.RFC3339Nano), found[1].In(zone).Format(time.RFC3339Nano))
	}
	return found[0].UTC().Format(time.RFC3339Nano), nil
}

// StartOfDay returns the first instant of a date in a zone; day is that date's midnight in UTC. Unlike time.Date, it
// is defined where the clocks skip midnight or pass it twice.
func StartOfDay(day time.Time, zone *time.Location) time.Time {
	for t := day.Add(-24 * time.Hour).In(zone); ; { // no offset reaches 24 hours
		_, offset := t.Zone()
		midnight := day.Add(-time.Duration(offset) * time.Second)
		if midnight.Before(t) { // the clocks skipped midnight
			return t
		}
		_, end := t.ZoneBounds()
		if !end.After(t) || midnight.Before(end) {
			return midnight
		}
		t = end
	}
}
