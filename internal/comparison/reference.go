package comparison

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/walltime"
)

// A reference is one row of the table.
type reference struct {
	row
	key     string // as written
	counter uint64
	at      time.Time // on the meter's clock

	value, uncertainty *big.Rat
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
	var date *column
	if l.by == ByTime {
		var err error
		if date, err = l.only("has the date", "--key-column", func(c column) bool {
			return c.index != l.key.index && c.named(dateNames...)
		}); err != nil {
			return nil, err
		}
	}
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
		case l.by == ByTime:
			if date != nil && timeOfDay.MatchString(ref.key) {
				ref.key = tidy(r.cell(date.index).Text + " " + ref.key)
			}
			ref.at, err = parseTime(ref.key, l.key.unit, o.Zone)
			ref.at = ref.at.Add(o.ClockOffset)
		}
		if err != nil {
			faults.add(r, l.key.index, err)
		}
		list[i] = ref
	}
	return list, faults.orNil()
}

var timeOfDay = regexp.MustCompile(`^\d\d?:\d\d`)

// parseTime parses a date with a time of day. A time without an offset is in UTC if the column heading specifies UTC,
// and otherwise in the given zone.
func parseTime(text, heading string, zone *time.Location) (t time.Time, err error) {
	stamp, ok := walltime.Parse(text)
	switch {
	case timeOfDay.MatchString(text):
		return t, fmt.Errorf("%.40q has no date: write it as in 2026-01-31 12:00:00, or add a column \"date\"", text)
	case !ok || !stamp.HasClock || len(stamp.Date[0]) != 4:
		if t, err = notation.ParseTime(text); err == nil && !strings.Contains(text, ":") {
			err = fmt.Errorf("%.40q has no time of day: write it as in 2026-01-31 12:00:00", text)
		}
	default:
		if strings.EqualFold(heading, "UTC") {
			zone = time.UTC
		}
		if t, ok = stamp.Wall(walltime.Unknown); !ok {
			return t, fmt.Errorf("%.40q is not a valid date and time", text)
		}
		t, err = inZone(t, cmp.Or(stamp.Zone, zone))
	}
	if err == nil && (t.Year() < 1971 || t.Year() > 2200) {
		err = fmt.Errorf("%.40q is not between 1971 and 2200", text)
	}
	return t, err
}

// inZone returns the only instant at which the clocks of a zone show the given wall-clock time.
func inZone(wall time.Time, zone *time.Location) (t time.Time, err error) {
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
			case q.mark == "" || r.cell(c.index).Number || l.sheet && q.mark == "." && q.unit != "": // not typed as text
			case mark != "" && q.mark != mark:
				faults.add(r, c.index, fmt.Errorf("%.40q does not have the table's decimal mark %q: write all numbers "+
					"alike, without thousands separators", text, mark))
			case q.grouped && (q.mark == "," || !l.points):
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

// readValues fills in each reference's value and uncertainty, and describes their origin in the report.
func (l *layout) readValues(o *Options, f approval.Field, list []*reference, report *Report) error {
	value, uncertainty, err := l.valueColumns(o, f)
	if err != nil {
		return err
	}
	var usual *bound
	var sources []string
	if uncertainty != nil {
		sources = append(sources, fmt.Sprintf("column %q", uncertainty.heading))
	}
	if o.Uncertainty != "" {
		b, err := parseBound(o.Uncertainty, f.Unit)
		if err != nil {
			return optionError("--uncertainty: %v", err)
		}
		usual, sources = &b, append(sources, b.text(f.Unit))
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
		v.unit = cmp.Or(v.unit, o.Unit)
		u.unit = cmp.Or(u.unit, o.Unit)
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
		case usual != nil:
			ref.uncertainty = usual.at(ref.value)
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
