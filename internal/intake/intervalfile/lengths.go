package intervalfile

import (
	"cmp"
	"fmt"
	"slices"
)

// This file reads the lengths that a table states for its rows, and adds up rows that are shorter than the meter's
// intervals.

// A lengthClaim is the length that a cell or a title states for a row.
type lengthClaim struct {
	minutes int64 // 0 if there is no such cell or title
	column  int   // -1 for a title
}

// A shortRow is a row that states a length below the meter's.
type shortRow struct {
	finding string // for a message
	minutes int64
}

// claimedLength returns the length in the first cell after a column that states one, or else in a title.
func (r *reader) claimedLength(t row, column int) lengthClaim {
	for i := range t.Cells {
		c := (column + i) % len(t.Cells)
		if minutes := r.meaningAt(t, c).minutes; minutes != 0 && !r.columns[c].dismissed {
			r.columns[c].use(roleLength)
			return lengthClaim{minutes, c}
		}
	}
	return lengthClaim{r.statedMinutes, -1}
}

// describeClaim returns the part of a message that states a claim, and how to dismiss it.
func (r *reader) describeClaim(t row, claim lengthClaim) string {
	dismissal := r.ignoreColumn(claim.column)
	if claim.column < 0 {
		dismissal = r.ignoreLine(r.lengthNote.Line)
	}
	return fmt.Sprintf("the table says that line %d covers %d min (if not, give %s)", t.Line, claim.minutes, dismissal)
}

// lengthOf returns the minutes that a row covers according to a cell, a title or its end, or 0 if none of them says.
func (r *reader) lengthOf(t row, column int) (uint8, error) {
	claim := r.claimedLength(t, column)
	if claim.minutes == 0 {
		return t.length, nil
	}
	if err := r.checkClaim(t, claim); err != nil {
		return 0, err
	}
	isShort := claim.minutes < r.Minutes
	untilEnd := int64(t.length)
	matchesEnd := untilEnd == 0 || untilEnd == claim.minutes || untilEnd == claim.minutes-1 // as in 00:00-00:14
	switch {
	case claim.minutes > r.Minutes, isShort && !r.mayHaveShortRows():
		return 0, r.otherLength(r.describeClaim(t, claim), claim.minutes)
	case !matchesEnd:
		return 0, ask("%s, but its times are %d min apart", r.describeClaim(t, claim), untilEnd)
	case r.Energy == readings: // a reading applies at its time, whatever the length
		return 0, nil
	case isShort && r.firstShort == nil:
		r.firstShort = &shortRow{r.describeClaim(t, claim), claim.minutes}
	}
	return uint8(claim.minutes), nil
}

// checkClaim fails if a cell's claim is not a number of minutes, or if a column of lengths with another heading
// contradicts it. Columns with the same heading belong to different quantities.
func (r *reader) checkClaim(t row, claim lengthClaim) error {
	if claim.column < 0 {
		return nil
	}
	if claim.minutes == oddLength || claim.minutes == calendarLength {
		return ask("the table gives %.40q as the length of line %d, but a row must cover whole minutes, and at most "+
			"the meter's %d: correct or delete the row, or give %s if the column is about something else",
			t.cell(claim.column), t.Line, r.Minutes, r.ignoreColumn(claim.column))
	}
	for c := range t.Cells[:min(len(t.Cells), len(r.columns))] {
		if !r.columns[c].hasLengths || r.columns[c].words == r.columns[claim.column].words {
			continue
		}
		if minutes := r.meaningAt(t, c).minutes; minutes != 0 && minutes != claim.minutes {
			return ask("%s and %s state different lengths for line %d: give --ignore-column for the one that is not "+
				"the length of the row", r.name(claim.column), r.name(c), t.Line)
		}
	}
	return nil
}

// mayHaveShortRows reports whether rows can be added up. A row's number and its register refer to a whole interval.
func (r *reader) mayHaveShortRows() bool { return r.numberColumn < 0 && !r.HasRegisters }

// statesLengths reports whether any value has a stated length.
func statesLengths(all []*series) bool {
	return slices.ContainsFunc(all, func(s *series) bool {
		return slices.ContainsFunc(s.values, func(v value) bool { return v.length != 0 })
	})
}

func hasValues(all []*series) bool {
	return slices.ContainsFunc(all, func(s *series) bool { return len(s.values) > 0 })
}

// addShortRows replaces the values by their sums over the meter's intervals. An interval that the stated lengths do
// not cover exactly becomes a gap.
func (r *reader) addShortRows(all []*series, needed [2]int) error {
	if !hasValues(all) { // all rows are estimates, or empty
		return nil
	}
	for direction := range directions {
		own := slices.DeleteFunc(slices.Clone(all), func(s *series) bool { return s.direction != direction })
		if needed[direction] == 1 {
			mergeTariffs(own)
		}
		for _, s := range own {
			sums, err := r.sumsOf(s.values)
			if err != nil {
				return err
			}
			s.values = sums
		}
	}
	if r.firstShort == nil {
		return nil
	}
	if !hasValues(all) {
		return r.otherLength(r.firstShort.finding+" and no rows add up to a whole interval", r.firstShort.minutes)
	}
	r.remark("rows that state a shorter length are combined into intervals of %d min", r.Minutes)
	return nil
}

// mergeTariffs moves the values of series that take turns to the first one, because the tariff may change within an
// interval.
func mergeTariffs(tariffs []*series) {
	first := tariffs[0]
	for _, s := range tariffs[1:] {
		first.values = append(first.values, s.values...)
		s.values = nil
	}
	slices.SortFunc(first.values, func(a, b value) int { return cmp.Compare(a.minute, b.minute) })
}

// sumsOf returns a value for each interval that parts cover. It fails if a part overlaps another, or two intervals.
func (r *reader) sumsOf(parts valueList) (sums valueList, err error) {
	var sum, previous value
	var previousEnd int64
	for _, v := range parts {
		length := int64(v.length)
		from := v.time()
		if r.Times == end {
			from -= length
		}
		intervalStart := from - from%r.Minutes
		switch {
		case length == 0:
			return nil, faultAt(int(v.line), -1, "other rows state their length, but this one does not: add it, as in "+
				"PT15M, or give --ignore-column for the column of lengths")
		case from < previousEnd:
			return nil, ask("lines %d and %d overlap at %s, according to their stated lengths: delete the wrong row, "+
				"or give --ignore-column or --ignore-line if the length is not that of the rows", previous.line, v.line,
				timeOf(from))
		case from+length > intervalStart+r.Minutes:
			return nil, r.otherLength(fmt.Sprintf("line %d covers %d min from %s, and so is part of two intervals "+
				"(check the times and their zone)", v.line, length, timeOf(from)), length)
		}

		if previousEnd <= intervalStart {
			sum = value{minute: int32(intervalStart), line: v.line}
			if r.Times == end {
				sum.minute += int32(r.Minutes)
			}
		}
		sum.add(r.weighted(v))
		if int64(sum.length) == r.Minutes {
			sums = append(sums, sum)
		}
		previous = v
		previousEnd = from + length
	}
	return sums, nil
}

// weighted counts a mean power once for each of its minutes. It returns other values unchanged.
func (r *reader) weighted(v value) value {
	if r.Energy == power { // amountAt leaves room for the product
		v.counts *= uint64(v.length)
		v.opposite *= uint64(v.length)
		v.weight = v.length
	}
	return v
}
