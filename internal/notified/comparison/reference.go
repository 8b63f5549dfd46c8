package comparison

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
	"github.com/lacre-metrology/lacre/platform/workbook"
)

// A reference is one row of the table.
type reference struct {
	row
	key     string // as written
	counter uint64
	at      time.Time // on the meter's clock

	value, uncertainty *big.Rat
	refusal            string // if set, the row demands this refusal, and has no value
}

// text returns a required cell.
func (r row) text(c *column) (string, error) {
	switch cell := r.cell(c.index); {
	case cell.Fault != "":
		return "", errors.New(cell.Fault)
	case cell.Text == "":
		return "", fmt.Errorf("%q is empty: fill in the cell, or delete the row", c.heading)
	default:
		return cell.Text, nil
	}
}

// references reads the key of each row.
func (l *layout) references(o *Options) ([]*reference, error) {
	var faults FaultsError
	list := make([]*reference, len(l.body))
	for i, r := range l.body {
		ref := &reference{row: r}
		var err error
		switch ref.key, err = r.text(&l.key); {
		case err != nil:
		case l.by == ByCounter:
			if ref.counter, err = strconv.ParseUint(strings.TrimSuffix(ref.key, ".0"), 10, 63); err != nil || ref.counter == 0 {
				err = fmt.Errorf("%.40q is not a counter: write a whole number from 1, without separators", ref.key)
			}
		}
		if err != nil {
			faults.add(r, l.key.index, err)
		}
		list[i] = ref
	}
	if l.by == ByTime && len(faults) == 0 {
		return list, l.readTimes(o, list)
	}
	return list, faults.orNil()
}

var timeOfDay = regexp.MustCompile(`^\d\d?:\d\d`)

// above returns the rows above the header.
func (l *layout) above() []row {
	return l.rows[:slices.IndexFunc(l.rows, func(r row) bool { return r.line == l.line })]
}

// readTimes reads each row's time, in the order of day and month and in the zone that apply to the whole table.
func (l *layout) readTimes(o *Options, list []*reference) error {
	date, err := l.only("has the date", "--key-column", func(c column) bool {
		return c.index != l.key.index && c.named(dateNames...)
	})
	if err != nil {
		return err
	}
	headings, stamps := l.key.heading+" "+l.key.unit, make([]walltime.Stamp, len(list))
	if date != nil {
		headings += " " + date.heading
	}
	for i, ref := range list {
		if date != nil && timeOfDay.MatchString(ref.key) {
			ref.key = tidy(ref.cell(date.index).Text + " " + ref.key)
		}
		if stamp, ok := walltime.Parse(ref.key); ok {
			stamps[i] = stamp
		}
	}
	var titles []string
	for _, r := range l.above() {
		titles = append(titles, strings.Join(r.texts(), " "))
	}
	order, orderErr := walltime.OrderOf(stamps, headings, o.DateOrder)
	if l.zone, err = walltime.ZoneOf(stamps, headings, titles, o.Zone); l.zone == nil && err == nil {
		l.zone, err = walltime.ZoneOf(stamps, headings, titles, o.DefaultZone)
	}
	if err = cmp.Or(err, orderErr); err != nil {
		return optionError("%s: %v", l.name, err)
	}
	var faults FaultsError
	for i, ref := range list {
		if ref.at, err = instant(ref.key, stamps[i], order, cmp.Or(stamps[i].Zone, l.zone)); err != nil {
			faults.add(ref.row, l.key.index, err)
		}
		ref.at = ref.at.Add(o.ClockOffset)
	}
	return faults.orNil()
}

// instant returns the only instant at which the clocks of a zone show a row's date and time.
func instant(key string, stamp walltime.Stamp, order walltime.Order, zone *time.Location) (t time.Time, err error) {
	wall, exists := stamp.Wall(order)
	switch {
	case stamp.HasClock && !stamp.HasDate():
		return t, fmt.Errorf("%.40q has no date: write it as in 2026-01-31 12:00:00, or add a column \"date\"", key)
	case !exists:
		return t, fmt.Errorf("%.40q is not a date and time: write it as in 2026-01-31 12:00:00, with day and month in "+
			"the same order in all rows", key)
	case !stamp.HasClock:
		return t, fmt.Errorf("%.40q has no time of day: write it as in 2026-01-31 12:00:00", key)
	case wall.Year() < 1971 || wall.Year() > 2200:
		return t, fmt.Errorf("%.40q is not between 1971 and 2200", key)
	}
	text := wall.Format(time.DateTime)
	if zone == nil {
		return t, fmt.Errorf("%s has no time zone: give --zone, or write the offset, as in %s-03:00", text, text)
	}
	switch found := walltime.Instants(wall, zone); len(found) {
	case 0:
		return t, fmt.Errorf("%s does not exist in %s, because the clocks go forward: check the zone", text, zone)
	case 1:
		return found[0], nil
	}
	return t, fmt.Errorf("%s occurs twice in %s, because the clocks go back: write its offset", text, zone)
}

// quantities parses columns of numbers, which must all use the same decimal mark. The result is indexed by column and
// row. An empty cell, or any cell of a nil column, has no number.
func (l *layout) quantities(o *Options, columns ...*column) ([][]quantity, error) {
	var faults, doubtful FaultsError
	mark, err := o.mark()
	if err != nil {
		return nil, err
	}
	certain := mark != ""
	all := make([][]quantity, len(columns))
	for n, c := range columns {
		all[n] = make([]quantity, len(l.body))
		for i, r := range l.body {
			if c == nil || r.cell(c.index).Text+r.cell(c.index).Fault == "" {
				continue
			}
			text, err := r.text(c)
			var q quantity
			if err == nil {
				q, err = parseQuantity(withoutPlusMinus(text))
			}
			switch {
			case err != nil:
				faults.add(r, c.index, err)
			case !l.hasTypedMark(r.cell(c.index), q): // no evidence of the table's decimal mark
			case mark != "" && q.mark != mark:
				faults.add(r, c.index, fmt.Errorf("%.40q does not have the table's decimal mark %q: write all numbers "+
					"alike, without thousands separators", text, mark))
			case q.mayBeGrouped && (q.mark == "," || !l.pointIsDecimal):
				mark = q.mark
				doubtful.add(r, c.index, fmt.Errorf("%.40q may have a decimal mark or a thousands separator: give "+
					"--decimal-mark, or remove the thousands separators", text))
			default:
				mark, certain = q.mark, true
			}
			q.unit = cmp.Or(q.unit, c.unit)
			all[n][i] = q
		}
	}
	if len(faults) == 0 && !certain {
		faults = doubtful
	}
	return all, faults.orNil()
}

// hasTypedMark reports whether q, the quantity in cell, has a decimal mark that the table's author chose. Package
// workbook formats stored numbers with a point in every locale. It does not set Number for all of them, as for the
// percentage "0.5%", so in a sheet any quantity with a point and a unit may be a stored number.
func (l *layout) hasTypedMark(cell workbook.Cell, q quantity) bool {
	if q.mark == "" || cell.Number {
		return false
	}
	mayBeStoredNumber := l.sheet && q.mark == "." && q.unit != ""
	return !mayBeStoredNumber
}

// unitSetting matches a title that states a unit, such as "Units: mph" or "Speeds in mph".
var unitSetting = regexp.MustCompile(`(?i)\b(?:units?|unidades?|in|em)[ :=]+[(\[]?([\pL/]+)`)

// settleUnit gives the column of values the unit that is stated above it, in a title or in a column "unit". All of
// these must agree with its heading and with --unit.
func (l *layout) settleUnit(value *column, o *Options, targetUnit string) error {
	var stated []string
	for _, r := range l.above() {
		stated = append(stated, strings.Trim(r.cell(value.index).Text, "()[]"))
		for _, m := range unitSetting.FindAllStringSubmatch(strings.Join(r.texts(), " "), -1) {
			stated = append(stated, m[1])
		}
	}
	stated = slices.DeleteFunc(stated, func(text string) bool { return text == "" || factor(text, targetUnit) == nil })
	for _, c := range l.columns {
		if c.named("unit", "units", "unidade") && factor(l.body[0].cell(c.index).Text, targetUnit) != nil {
			for _, r := range l.body {
				stated = append(stated, r.cell(c.index).Text)
			}
		}
	}
	stated = append([]string{value.unit, o.Unit}, stated...)
	value.unit = cmp.Or(stated...)
	for _, other := range slices.Compact(stated) {
		if unitsConflict(value.unit, other, targetUnit) {
			return optionError("%s: the unit of column %q is both %.40q and %.40q: check --unit, the titles and any "+
				"column of units", l.name, value.heading, value.unit, other)
		}
	}
	return nil
}

// unitsConflict reports whether other is stated and is not equivalent to chosen. If chosen cannot be converted to
// targetUnit, there is no conflict: readValues rejects each value in that unit.
func unitsConflict(chosen, other, targetUnit string) bool {
	chosenFactor := factor(chosen, targetUnit)
	if other == "" || chosenFactor == nil {
		return false
	}
	otherFactor := factor(other, targetUnit)
	return otherFactor == nil || chosenFactor.Cmp(otherFactor) != 0
}

// readValues fills in each reference's value and uncertainty, and describes their origin in the report.
func (l *layout) readValues(o *Options, f approval.Field, list []*reference, report *Report) error {
	value, uncertainty, err := l.valueColumns(o, f)
	if err != nil {
		return err
	}
	if err := l.settleUnit(value, o, f.Unit); err != nil {
		return err
	}
	var defaultUncertainty *bound
	var sources []string
	if uncertainty != nil {
		sources = append(sources, fmt.Sprintf("column %q", uncertainty.heading))
	}
	if o.Uncertainty != "" {
		b, err := parseBound(o.Uncertainty, f.Unit)
		if err != nil {
			return optionError("--uncertainty: %v", err)
		}
		defaultUncertainty = &b
		sources = append(sources, b.text(f.Unit))
	}
	if len(sources) == 0 {
		return optionError("the reference's expanded uncertainty (k = 2) is missing: add a column \"uncertainty\", or " +
			"give --uncertainty, such as \"0.2 %%\"; 0 judges the errors without it")
	}
	report.Reference.Column, report.Reference.Uncertainty = value.heading, strings.Join(sources, ", or else ")
	cells, err := l.quantities(o, value, uncertainty)
	if err != nil {
		return err
	}
	var faults FaultsError
	for i, ref := range list {
		v, u := cells[0][i], cells[1][i]
		v.unit, u.unit = cmp.Or(v.unit, o.Unit), cmp.Or(u.unit, o.Unit)
		if _, err = ref.text(value); err == nil {
			ref.value, err = v.in(f.Unit)
		}
		if err != nil {
			if v.number != nil && v.unit == "" {
				err = fmt.Errorf("%w, in the cell or its heading, or give --unit", err)
			}
			faults.add(ref.row, value.index, err)
			continue
		}
		switch {
		case u.number != nil:
			var b bound
			if b, err = boundOf(u, f.Unit); err == nil {
				ref.uncertainty = b.at(ref.value)
			}
		case defaultUncertainty != nil:
			ref.uncertainty = defaultUncertainty.at(ref.value)
		default:
			err = errors.New("the uncertainty is missing: fill in the cell, or give --uncertainty for empty cells")
		}
		if err != nil {
			faults.add(ref.row, uncertainty.index, err)
		}
	}
	return faults.orNil()
}

// rates returns each row's sample rate in mHz, or 0 if the table gives none.
func (l *layout) rates(o *Options) ([]uint64, error) {
	c, err := l.only("has the sample rate", "a new heading", func(c column) bool {
		return c.split("Hz").named(rateNames...)
	})
	rates := make([]uint64, len(l.body))
	if c == nil {
		return rates, err
	}
	*c = c.split("Hz")
	cells, err := l.quantities(o, c)
	if err != nil {
		return nil, err
	}
	var faults FaultsError
	for i, q := range cells[0] {
		if q.number == nil {
			continue
		}
		q.unit = cmp.Or(q.unit, "Hz")
		rate, err := q.in("Hz")
		if err == nil {
			rate = mul(rate, big.NewRat(1000, 1))
			if rates[i], err = strconv.ParseUint(rate.FloatString(0), 10, 40); err != nil || rates[i] == 0 {
				err = fmt.Errorf("%.40q is not a sample rate", l.body[i].cell(c.index).Text)
			}
		}
		if err != nil {
			faults.add(l.body[i], c.index, err)
		}
	}
	return rates, faults.orNil()
}
