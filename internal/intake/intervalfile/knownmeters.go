package intervalfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/platform/tabular"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// MeterNumbers lists the numbers by which tables identify one meter. Its JSON is stored in the meter's directory.
type MeterNumbers []meterNumber

// A meterNumber is one identifier of a meter.
type meterNumber struct {
	Number string   `json:"number"`
	Kind   string   `json:"kind"`
	Labels []string `json:"labels"` // the folded headings and labels under which it was found
	File   string   `json:"file"`   // the first that had it
	// The directions and the period of the tables that had it.
	Import bool      `json:"import"`
	Export bool      `json:"export"`
	From   time.Time `json:"from"`
	Until  time.Time `json:"until"`
	// A former number identifies the meter only in tables that end by Until. It may since have passed to another meter.
	Former bool `json:"former,omitempty"`
}

// ParseMeterNumbers parses the JSON of a list that is not empty.
func ParseMeterNumbers(text []byte) (MeterNumbers, error) {
	var list MeterNumbers
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, err
	}
	isPartial := func(n meterNumber) bool { return n.Kind == "" || !n.Import && !n.Export || n.Until.IsZero() }
	if len(list) == 0 || slices.ContainsFunc(list, isPartial) {
		return nil, errors.New("a meter number or one of its fields is missing")
	}
	return list, nil
}

// Admit returns the known numbers together with those of one command's tables. It fails if a table may be of another
// meter. If renumbered is set, it accepts one such objection, and returns a remark on what it has accepted.
func (known MeterNumbers) Admit(tables []*Table, renumbered bool) (admitted MeterNumbers, remark string, err error) {
	var confirmed MeterNumbers
	settle := func(objection error, file string, numbers MeterNumbers) error {
		switch {
		case objection == nil || confirmed.hasAll(numbers):
			return nil
		case !renumbered:
			return objection
		case confirmed != nil:
			return ask("%v; --renumbered confirms only one change, here that to %s, so leave out this file, or delete "+
				"the number from it if it is certainly of this meter", objection, confirmed.quoted())
		}
		confirmed = numbers
		remark = fmt.Sprintf("%s: --renumbered accepts %s for the meter that had %s", file, numbers.quoted(),
			admitted.quoted())
		return nil
	}

	admitted = known
	var used MeterNumbers
	for _, t := range tables {
		next, objection := admitted.admit(t)
		if err := settle(objection, t.Name, t.meters); err != nil {
			return nil, "", err
		}
		admitted = next
		for _, n := range t.meters {
			n.File = t.Name
			used = used.with(n)
		}
	}

	if reversed := known.reversedIn(used); len(reversed) > 0 {
		if err := settle(reversedError(reversed[0]), reversed[0].File, reversed); err != nil {
			return nil, "", err
		}
	}
	return admitted, remark, nil
}

// admit returns the known numbers together with those of a table. It also returns an objection if the table may be of
// another meter: if one of its numbers differs from a known one of the same kind, or if it has only unknown numbers.
// There is no objection to a table without numbers.
func (known MeterNumbers) admit(t *Table) (admitted MeterNumbers, objection error) {
	var recognised MeterNumbers
	for _, n := range t.meters {
		if known.recognises(n) {
			recognised = append(recognised, n)
		}
	}

	admitted = slices.Clone(known)
	for _, n := range t.meters {
		n.File = t.Name
		admitted = admitted.with(n)
		if recognised.index(n) >= 0 {
			continue
		}
		rivals := known.rivalsOf(n, recognised)
		if len(rivals) > 0 && objection == nil {
			objection = ask("%s and %s: the meter changes from %s to %.40q: send each meter's files to a separately "+
				"registered meter; if only the meter's number has changed, or if that number does not identify the "+
				"meter, give --renumbered", rivals[0].File, t.Name, rivals.quoted(), n.Number)
		}
		admitted.renumber(n, rivals, t.meters)
	}

	if objection == nil && len(known) > 0 && len(t.meters) > 0 && len(recognised) == 0 {
		objection = known.unrelatedError(t.Name, t.meters)
	}
	return admitted, objection
}

// unrelatedError explains why the numbers of a table neither match nor contradict the known ones.
func (known MeterNumbers) unrelatedError(file string, numbers MeterNumbers) error {
	cause := "which are numbers of different kinds or directions"
	if slices.ContainsFunc(slices.Concat(known, numbers), meterNumber.isRounded) {
		cause = "and a number that a spreadsheet has rounded cannot be compared"
	}
	return ask("%s and %s may be of different meters: they have %s and %s, %s; if both are of this meter, give "+
		"--renumbered", known[0].File, file, known.quoted(), numbers.quoted(), cause)
}

// reversedIn returns the metering points that a command uses only in the opposite of their known direction.
func (known MeterNumbers) reversedIn(used MeterNumbers) (reversed MeterNumbers) {
	for _, n := range used {
		if i := known.index(n); i >= 0 && !n.isRounded() && !n.sharesDirection(known[i]) {
			reversed = append(reversed, n)
		}
	}
	return reversed
}

func reversedError(n meterNumber) error {
	direction := interval.Import
	if n.Export {
		direction = interval.Export
	}
	return ask("%s: the metering point %.40q had only %s so far, but is now read only as %s: check --import-column "+
		"and --export-column; if the point has both directions, give --renumbered", n.File, n.Number,
		directions[1-direction], directions[direction])
}

// hasAll reports whether the list has each of the numbers.
func (known MeterNumbers) hasAll(numbers MeterNumbers) bool {
	return !slices.ContainsFunc(numbers, func(n meterNumber) bool { return known.index(n) < 0 })
}

// recognises reports whether n shows that its table is of the known meter.
func (known MeterNumbers) recognises(n meterNumber) bool {
	i := known.index(n)
	if i < 0 || n.isRounded() {
		return false
	}
	return !known[i].Former || !n.Until.After(known[i].Until)
}

// rivalsOf returns the current numbers that n contradicts. A meter may have two numbers of one kind under different
// labels, so only the label counts if the table has a recognised number of that kind.
func (known MeterNumbers) rivalsOf(n meterNumber, recognised MeterNumbers) (rivals MeterNumbers) {
	isSecondNumber := slices.ContainsFunc(recognised, n.isComparable)
	for _, k := range known {
		sameLabel := slices.ContainsFunc(k.Labels, func(label string) bool { return slices.Contains(n.Labels, label) })
		if !k.Former && n.isComparable(k) && (sameLabel || !isSecondNumber) {
			rivals = append(rivals, k)
		}
	}
	return rivals
}

// renumber records that n and its rivals are numbers of one meter. The number with the later rows is the current one,
// and the other remains valid until those rows begin. A rival that n's table has too stays current.
func (known MeterNumbers) renumber(n meterNumber, rivals, inTable MeterNumbers) {
	added := &known[known.index(n)]
	added.Former = false
	for _, rival := range rivals {
		if inTable.index(rival) >= 0 {
			continue
		}
		former := &known[known.index(rival)]
		currentFrom := n.From
		if n.Until.Before(rival.Until) {
			former = added
			currentFrom = rival.From
		}
		former.Former = true
		if currentFrom.After(former.Until) {
			former.Until = currentFrom
		}
	}
}

// with adds n to the list, or merges it into the entry with the same number.
func (known MeterNumbers) with(n meterNumber) MeterNumbers {
	i := known.index(n)
	if i < 0 {
		return append(known, n)
	}
	k := &known[i]
	labels := slices.Concat(k.Labels, n.Labels)
	slices.Sort(labels)
	k.Labels = slices.Compact(labels)
	k.Import = k.Import || n.Import
	k.Export = k.Export || n.Export
	if n.From.Before(k.From) {
		k.From = n.From
	}
	if n.Until.After(k.Until) {
		k.Until = n.Until
	}
	return known
}

// index returns the position of the entry with n's number, of whatever kind, or -1.
func (known MeterNumbers) index(n meterNumber) int {
	return slices.IndexFunc(known, func(k meterNumber) bool { return sameMeter(k.Number, n.Number) })
}

// quoted lists the current numbers for a message.
func (known MeterNumbers) quoted() string {
	var numbers []string
	for _, k := range known {
		if !k.Former {
			numbers = append(numbers, k.Number)
		}
	}
	return quoted(numbers)
}

func (n meterNumber) isRounded() bool { return tabular.Rounded(n.Number) != "" }

// isComparable reports whether n and other would normally be equal if they were of one meter.
func (n meterNumber) isComparable(other meterNumber) bool {
	return n.Kind == other.Kind && n.sharesDirection(other) && !n.isRounded() && !other.isRounded()
}

func (n meterNumber) sharesDirection(other meterNumber) bool {
	return n.Import && other.Import || n.Export && other.Export
}
