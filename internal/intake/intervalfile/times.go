package intervalfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

// The values of Options.Times.
const (
	start    = "start"
	end      = "end"
	numbered = "numbered"
)

var (
	period   = regexp.MustCompile(`^(?:(.*:.*) (?:to|-|–) (.*:.*)|(\d\d?:\d\d)[-–](\d\d?:\d\d))$`)
	lateHour = regexp.MustCompile(`^(.*[ T])?2([45])(:\d\d(?::00)?)$`)
)

// parseStamp is like walltime.Parse, but also reads the last hour of a 25-hour day.
func parseStamp(text string) (walltime.Stamp, bool) {
	if s, ok := walltime.Parse(text); ok {
		return s, true
	}
	s, ok := walltime.Parse(lateHour.ReplaceAllString(text, "${1}0${2}${3}"))
	s.Text = text
	s.Clock += 20 * time.Hour
	return s, ok && s.Clock <= hoursOfLongestDay*time.Hour
}

// stampsIn returns the time in a cell, or both times of a period such as "00:00-00:15", or nil.
func stampsIn(cell string) (stamps []walltime.Stamp) {
	if cell == "" { // a wide table has millions of these, and the patterns are slow
		return nil
	}
	parts := []string{cell}
	if m := period.FindStringSubmatch(cell); m != nil {
		parts = []string{m[1] + m[3], m[2] + m[4]}
	}
	for _, part := range parts {
		s, ok := parseStamp(part)
		if !ok {
			return nil
		}
		stamps = append(stamps, s)
	}
	return stamps
}

// chooseTimeColumns applies --time-column.
func (r *reader) chooseTimeColumns() error {
	r.timeColumns = slices.DeleteFunc(r.timeColumns, func(c int) bool {
		return c >= len(r.headings) || words(r.headings[c]) == "remarks"
	})
	if r.TimeColumns != nil {
		r.timeColumns = nil
		for _, n := range r.TimeColumns {
			r.timeColumns = append(r.timeColumns, n-1)
		}
	}
	if len(r.timeColumns) == 0 || slices.Max(r.timeColumns) >= len(r.headings) {
		return ask("give --time-column with the numbers of the columns of times, from 1 to %d", len(r.headings))
	}
	first := stampsIn(r.body[0].cell(r.timeColumns[0]))
	if len(r.timeColumns) == 2 && first != nil && !first[0].HasDate() {
		slices.Reverse(r.timeColumns) // the time of day precedes its date
	}
	if r.Times == numbered {
		if err := r.chooseNumberColumn(); err != nil {
			return err
		}
	}
	for _, c := range r.timeColumns {
		r.columns[c].use("the time")
		r.columns[c].silent = true
	}
	return nil
}

// timeHeadings returns the headings of the columns of times as one text.
func (r *reader) timeHeadings() (text string) {
	for _, c := range r.timeColumns {
		text += r.headings[c] + " "
	}
	return text
}

// statedTimes returns which end of an interval the times mark according to the table, or "".
func (r *reader) statedTimes() string {
	if r.hasEnd {
		return start
	}
	if stated := endNamedIn(r.timeHeadings()); stated != "" || r.timesNote == nil {
		return stated
	}
	r.timesNote.use = "the meaning of the times"
	return endNamedIn(aboutTimes.FindString(fold(r.timesNote.text)))
}

// endNamedIn returns the end of an interval that a text names, or "" if it names neither or both.
func endNamedIn(text string) string {
	switch text = fold(text); {
	case saysStart.MatchString(text) && !saysEnd.MatchString(text):
		return start
	case saysEnd.MatchString(text) && !saysStart.MatchString(text):
		return end
	}
	return ""
}

// stampsOf returns a row's start and, if it states one, its end. A time of day belongs to the date before it.
func (r *reader) stampsOf(t row) (stamps []walltime.Stamp, err error) {
	for _, c := range r.timeColumns {
		found := stampsIn(t.cell(c))
		if c == r.numberColumn {
			elapsed, err := r.numberStamp(t)
			if err != nil {
				return nil, err
			}
			found = []walltime.Stamp{elapsed}
		}
		if len(found) == 0 || len(stamps) == 0 && !found[0].HasDate() {
			return nil, faultAt(t.Line, c, "%.40q is not a date and time such as 2026-01-31 00:15: correct or delete "+
				"the row", t.cell(c))
		}
		for _, s := range found {
			if last := len(stamps) - 1; !s.HasDate() {
				s.Date = stamps[last].Date
				if !stamps[last].HasClock {
					stamps = stamps[:last]
				} else if s.Clock < stamps[last].Clock-12*time.Hour { // past midnight
					s.Clock += 24 * time.Hour
				}
			}
			stamps = append(stamps, s)
		}
	}
	if len(stamps) > 2 {
		return nil, ask("line %d has more than two times: choose the start and the end with --time-column, from %s",
			t.Line, r.names(r.timeColumns))
	}
	if len(stamps) == 2 && isMidnight(stamps[1]) && stamps[1].Date == stamps[0].Date && stamps[0].Clock > day/2 {
		stamps[1].Clock = day // the end closes the date of the start
	}
	return stamps, nil
}

// allStamps returns the first stamp of each row, followed by the ends of those rows that statesEnd marks.
func (r *reader) allStamps() (all []walltime.Stamp, statesEnd []bool, err error) {
	all = make([]walltime.Stamp, len(r.body))
	statesEnd = make([]bool, len(r.body))
	zones := make(map[string]*time.Location) // each parsed offset is a new Location, which is larger than a row
	for i, t := range r.body {
		stamps, err := r.stampsOf(t)
		if err != nil {
			return nil, nil, err
		}
		for j, s := range stamps {
			if s.Zone != nil {
				stamps[j].Zone = cmp.Or(zones[s.Zone.String()], s.Zone)
				zones[s.Zone.String()] = stamps[j].Zone
			}
		}
		all[i] = stamps[0]
		if statesEnd[i] = len(stamps) == 2; statesEnd[i] {
			all = append(slices.Grow(all, len(r.body)-i), stamps[1])
		}
	}
	return all, statesEnd, nil
}

// readTimes sets the instants of every row.
func (r *reader) readTimes() error {
	all, statesEnd, err := r.allStamps()
	if err != nil {
		return err
	}
	stamps := all[:len(r.body)]
	ends := all[len(r.body):]
	order, unclear := walltime.OrderOf(all, r.timeHeadings(), walltime.Order(r.DateOrder))
	zone, err := r.zoneOf(all)
	if err = cmp.Or(err, unclear); err != nil {
		return ask("%v", err)
	}
	r.hasEnd = len(ends) == len(stamps)
	if err := r.settleClocks(stamps, order); err != nil {
		return err
	}
	for i := range r.body {
		var last *walltime.Stamp
		if statesEnd[i] {
			last = &ends[0]
			ends = ends[1:]
		}
		if err := r.place(&r.body[i], stamps[i], last, order, zone); err != nil {
			return err
		}
	}
	first := slices.IndexFunc(r.body, func(t row) bool { return t.instants != nil })
	if first < 0 {
		return r.skippedTime(r.body[0])
	}
	r.body = slices.DeleteFunc(r.body, func(t row) bool { return t.instants == nil })
	r.trend = trendOf(r.body)
	local := r.body[0].instants[0].In(cmp.Or(stamps[first].Zone, zone))
	r.explain("times", "line %d is at %s", r.body[0].Line, local.Format("15:04 on 2 January 2006, UTC-07:00"))
	return r.checkSkippedTimes(zone)
}

// checkSkippedTimes fails if the table has rows both for a time that the clocks skip and for the time that they skip
// to. An empty row may be a placeholder, unless the day's end times stop before midnight, as counted hours do.
func (r *reader) checkSkippedTimes(zone *time.Location) error {
	if !slices.ContainsFunc(r.body, func(t row) bool { return t.skipped }) {
		return nil
	}
	marksStart := cmp.Or(r.Times, r.statedTimes()) == start
	valued := make(map[int64]bool)
	present := make(map[int64]bool)
	for _, t := range r.body {
		if r.hasValue(t) && !t.skipped {
			valued[t.instants[0].Unix()] = true
		}
		if !t.skipped {
			present[t.instants[0].Unix()] = true
		}
	}
	for _, t := range r.body {
		if !t.skipped || !present[t.instants[0].Unix()] {
			continue
		}
		if marksStart && !valued[t.instants[0].Unix()] && valued[t.instants[0].Add(r.length()).Unix()] {
			continue // the row fills a gap of exactly one interval, so its start is written in the earlier offset
		}
		year, month, date := t.instants[0].In(zone).Date()
		dayEnd := time.Date(year, month, date+1, 0, 0, 0, 0, zone)
		mayBeCounted := cmp.Or(r.Times, r.statedTimes()) == end && !present[dayEnd.Unix()]
		if r.hasValue(t) {
			return r.skippedTime(t)
		}
		if mayBeCounted && r.Clock != localClock {
			return ask("%v; if that empty row is only a placeholder, give --clock local", r.skippedTime(t))
		}
	}
	return nil
}

func (r *reader) hasValue(t row) bool {
	return slices.ContainsFunc(r.sources, func(s source) bool { return !isEmpty(t.cell(s.column)) })
}

// trendOf returns how much more often the rows' times rise than fall. Within a repeated hour, one step runs against
// the order, so those steps count only if no others do.
func trendOf(rows []row) int {
	var outside, within int
	for i := 1; i < len(rows); i++ {
		step := rows[i].instants[0].Compare(rows[i-1].instants[0])
		if len(rows[i].instants) == 2 && len(rows[i-1].instants) == 2 {
			within += step
		} else {
			outside += step
		}
	}
	return cmp.Or(outside, within/2)
}

// zoneOf returns the zone of the times that have no offset. A heading, a title or a constant column may state it.
func (r *reader) zoneOf(stamps []walltime.Stamp) (*time.Location, error) {
	zone, err := walltime.ZoneOf(stamps, r.timeHeadings(), nil, r.Zone)
	if err != nil || statedZone(r.timeHeadings(), "") != nil ||
		!slices.ContainsFunc(stamps, func(s walltime.Stamp) bool { return s.Zone == nil }) {
		return zone, err
	}
	for i, n := range r.notes {
		text := n.text
		for _, f := range r.notes.fieldsOf(i) {
			if zoneHeading.MatchString(f.label) {
				text += " zone " + f.value
			}
		}
		if zone, err = walltime.ZoneOf(stamps, r.timeHeadings(), []string{text}, r.Zone); err != nil {
			return nil, fmt.Errorf("%w, or %s if that line is about other times", err, r.ignoreLine(n.Line))
		}
		if statedZone(r.timeHeadings(), text) != nil {
			n.use = roleZone
			if n.kind != titleNote || statedZone("", n.text) == nil { // "UTC+1" may stand for a zone with summer time
				return cmp.Or(r.Zone, zone), nil
			}
			return zone, nil
		}
	}
	for c, col := range r.columns {
		if col.ignored || len(col.texts) != 1 || !zoneHeading.MatchString(col.words) {
			continue
		}
		if zone, err = walltime.ZoneOf(stamps, "zone "+col.texts[0], nil, r.Zone); err != nil {
			return nil, fmt.Errorf("%w, or %s if that column is about other times", err, r.ignoreColumn(c))
		}
		r.columns[c].use(roleZone)
		return cmp.Or(r.Zone, zone), nil
	}
	return zone, nil
}

// statedZone returns the zone that the headings or a title state, or nil.
func statedZone(headings, title string) *time.Location {
	zone, _ := walltime.ZoneOf([]walltime.Stamp{{}}, headings, []string{title}, nil) // fails only with a given zone
	return zone
}

// settleClocks decides whether the times of day are numbered intervals, and which day 00:00 belongs to.
func (r *reader) settleClocks(stamps []walltime.Stamp, order walltime.Order) error {
	late := slices.IndexFunc(stamps, func(s walltime.Stamp) bool { return s.Clock > day })
	r.numbered = r.Times == numbered || late >= 0 && r.Clock != countedClock
	switch {
	case r.numbered && r.Clock == localClock:
		return ask("--clock is local, but --times numbered or a time after 24:00 says that the hours are counted: " +
			"leave out --clock")
	case r.NumberedMinutes != 0 && r.NumberedMinutes != r.Minutes:
		return r.otherLength(fmt.Sprintf("--numbered-minutes is %d", r.NumberedMinutes), r.NumberedMinutes)
	case r.numbered && r.hasEnd:
		return ask("the rows have two times, but numbered intervals have one: choose the date and the end with " +
			"--time-column, or give --clock counted instead of --times")
	case r.numbered && r.Times != numbered && cmp.Or(r.Times, r.statedTimes()) != end:
		return ask("line %d has a time after 24:00: give --times numbered if the times count the hours from midnight "+
			"to the end of each interval, or --clock counted if they count to its start", r.body[late].Line)
	}
	if r.numbered || r.Clock == countedClock {
		r.explain("times", "intervals are counted from local midnight, also when the clocks change")
	}
	if r.hasEnd {
		return nil
	}
	if r.numberColumn >= 0 {
		return r.checkNumberedLength(stamps)
	}
	closing, err := r.midnightCloses(stamps, order)
	if err != nil || !closing {
		return err
	}
	r.remark("00:00 is read as 24:00, the end of the date in its row")
	for i := range stamps {
		if isMidnight(stamps[i]) {
			stamps[i].Clock = day
		}
	}
	return nil
}

// place sets a row's instants, and checks its end if it states one. A placeholder for a skipped time gets none.
func (r *reader) place(t *row, first walltime.Stamp, last *walltime.Stamp, order walltime.Order,
	zone *time.Location) error {
	column := r.timeColumns[0]
	wall, ok := first.Wall(order)
	zone = cmp.Or(first.Zone, zone)
	switch {
	case !ok || wall.Year() < 1971 || wall.Year() > 2200:
		return faultAt(t.Line, column, "%.40q is not a date from 1971 to 2200, in the order of the other dates or of "+
			"--date-order", t.cell(column))
	case first.Clock%time.Minute != 0:
		return faultAt(t.Line, column, "%.40q is not a whole minute: give the nominal time of the interval",
			t.cell(column))
	case zone == nil:
		return ask("%.40q in line %d has no time zone: give --zone, such as --zone Europe/Berlin or --zone UTC",
			t.cell(column), t.Line)
	case r.numbered || r.Clock == countedClock:
		if err := r.placeCounted(t, wall.Add(-first.Clock), first.Clock, zone); err != nil {
			return err
		}
	default:
		r.noteCountedTime(t, first, wall, zone)
		if err := r.placeLocal(t, wall, zone); err != nil {
			return err
		}
	}
	if last == nil || t.instants == nil {
		return nil
	}
	return r.checkEnd(t, wall, *last, order, zone)
}

// placeLocal sets the instants at which the clocks show wall.
func (r *reader) placeLocal(t *row, wall time.Time, zone *time.Location) error {
	if t.instants = walltime.Instants(wall, zone); t.instants == nil {
		if !r.hasValue(*t) && cmp.Or(r.Times, r.statedTimes()) == start {
			r.remark("empty rows for times that the clocks skip are left out")
			r.followsClocks = true
			return nil
		}
		before := walltime.Instants(wall.Add(-time.Minute), zone)
		if before == nil {
			return r.skippedTime(*t)
		}
		t.instants, t.skipped = []time.Time{before[0].Add(time.Minute)}, true
	}
	return nil
}

// checkEnd checks and records the length of a row that starts at wall and ends at last.
func (r *reader) checkEnd(t *row, wall time.Time, last walltime.Stamp, order walltime.Order,
	zone *time.Location) error {
	until, _ := last.Wall(order)
	written := until.Sub(wall)
	var lengths []time.Duration
	if last.Zone == nil { // the end may be written in the offset of the start
		lengths = append(lengths, written)
	}
	for _, to := range walltime.Instants(until, cmp.Or(last.Zone, zone)) {
		lengths = append(lengths, to.Sub(t.instants[0]), to.Sub(t.instants[len(t.instants)-1]))
	}
	i := slices.IndexFunc(lengths, r.isWhole)
	if i < 0 {
		i = slices.IndexFunc(lengths, r.isShort)
	}

	finding := func(minutes int64) string {
		return fmt.Sprintf("the times in line %d are %d min apart (--time-column chooses the start and the end)",
			t.Line, minutes)
	}
	length := written + time.Hour
	if i >= 0 {
		length = lengths[i]
	} else {
		// The clocks may have gone back while the start is written in the earlier offset.
		repeated := walltime.Instants(wall.Add(-time.Hour), zone)
		fits := length == r.length() || r.isShort(length)
		if len(repeated) != 2 || r.Clock == countedClock || !fits {
			minutes := int64(written.Round(time.Minute) / time.Minute)
			return r.otherLength(finding(minutes), minutes)
		}
		t.instants = repeated
	}
	if (written-length).Abs() > time.Minute && last.Zone == nil {
		r.followsClocks = true // counted rows never seem longer or shorter than they are
	}

	minutes := int64((length + time.Second) / time.Minute)
	if r.hasEnd {
		t.length = uint8(minutes)
	}
	if !r.isWhole(length) && r.firstShort == nil {
		r.firstShort = &shortRow{finding(minutes), minutes}
	}
	return nil
}

// isWhole reports whether a row that ends d after its start is one interval. Some tables end a quarter hour at 00:14
// or 00:14:59.
func (r *reader) isWhole(d time.Duration) bool {
	return d <= r.length() && d >= r.length()-time.Minute && d > r.length()/2
}

// isShort reports whether a row that ends d after its start may be a part of an interval. It must end with a minute or
// with a minute's last second.
func (r *reader) isShort(d time.Duration) bool {
	endsMinute := (d+time.Second)%time.Minute <= time.Second
	return r.hasEnd && r.mayHaveShortRows() && endsMinute && d > time.Second && d < r.length()
}

func (r *reader) skippedTime(t row) error {
	counted := "--times numbered"
	if cmp.Or(r.Times, r.statedTimes()) == start {
		counted = "--clock counted"
	}
	return ask("the time in line %d does not exist, because the clocks go forward then: check --zone; if the table "+
		"keeps standard time all year, give a fixed zone such as Etc/GMT-1, which is UTC+1; if it counts the "+
		"hours of each day, give %s", t.Line, counted)
}
