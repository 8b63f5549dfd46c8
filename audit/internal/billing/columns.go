package billing

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
)

// maxRescale is the largest power of ten by which a value is multiplied to convert it to a bill's scale.
const maxRescale = 9

var (
	errMixed = errors.New("a charging station cannot be billed with another kind of meter: bill each separately")
	// errColumnsChanged indicates that the amounts read so far are in outdated columns, and must be read again.
	errColumnsChanged = errors.New("the bill's columns have changed")
)

// columns are the values of a bill whose measurements may come from several modules. They have the order and the units
// of the first module, and the finest scales of all, so that every conversion is exact.
type columns struct {
	layout   *Layout // nil until a module has the selected values
	used     bool    // a measurement of the period has been converted
	unstated [2]bool // a module of the period states no uncertainty for that column
}

// convert makes own convert its values to the columns. If the columns are too coarse for that, convert refines them
// and returns errColumnsChanged.
func (c *columns) convert(own *Layout) error {
	if c.layout == nil {
		c.layout = own
		return errColumnsChanged
	}
	refined := *c.layout
	refined.fields = slices.Clone(refined.fields)
	for i, column := range refined.fields {
		if _, scale, ok := own.find(column); ok {
			refined.fields[i].Scale = min(column.Scale, scale)
		}
	}
	if err := own.scaleTo(&refined); err != nil {
		return err
	}
	if !slices.Equal(refined.fields, c.layout.fields) {
		c.layout = &refined
		return errColumnsChanged
	}
	return nil
}

// require is like convert for a module that measured in the period. Such a module replaces columns that only modules
// of other periods have.
func (c *columns) require(own *Layout) error {
	replaceable := !c.used
	c.used = true
	err := c.convert(own)
	switch {
	case err == nil:
		for i := range own.fields {
			c.unstated[i] = c.unstated[i] || own.u[i] < 0
		}
	case replaceable && !errors.Is(err, errColumnsChanged) && !errors.Is(err, errMixed):
		c.layout = own
		return errColumnsChanged
	}
	return err
}

// dropPartialUncertainties removes the uncertainties that would cover only some of a bill's measurements.
func (c *columns) dropPartialUncertainties(b *Bill) {
	for i := range b.Registers {
		if !c.unstated[i] {
			continue
		}
		b.Registers[i].U = ""
		for _, part := range b.Meters {
			part.Registers[i].U = ""
		}
	}
}

// scaleTo makes l return its values in the order, units and scales of another layout, which must not be coarser.
func (l *Layout) scaleTo(other *Layout) error {
	if l.sessions != other.sessions {
		return errMixed
	}
	converted := *l
	converted.fields = other.fields
	for i, column := range other.fields {
		at, scale, ok := l.find(column)
		power := scale - column.Scale
		if !ok || power < 0 || power > maxRescale || len(l.fields) != len(other.fields) {
			return fmt.Errorf("its values (%s) cannot be added to the bill's (%s): bill that part separately",
				describe(l.fields), describe(other.fields))
		}
		converted.value[i] = l.value[at]
		converted.u[i] = l.u[at]
		converted.factor[i] = int64(math.Pow10(power))
	}
	*l = converted
	return nil
}

// find returns the position of the billed value that has a column's name, and its scale in the column's unit.
func (l *Layout) find(column approval.Field) (at, scale int, ok bool) {
	at = slices.IndexFunc(l.fields, func(f approval.Field) bool { return f.Name == column.Name })
	if at < 0 {
		return 0, 0, false
	}
	own := l.fields[at]
	if power, ok := unitPower(own.Unit, column.Unit); ok {
		return at, own.Scale + power, true
	}
	power, ok := unitPower(column.Unit, own.Unit)
	return at, own.Scale - power, ok
}

// unitPower returns n if the unit large equals 10^n of the unit small, and n is not negative.
func unitPower(large, small string) (n int, ok bool) {
	if large == small {
		return 0, true
	}
	factor, err := approval.Field{Unit: small}.Parse("1 " + large)
	return len(strconv.FormatInt(factor, 10)) - 1, err == nil
}

func describe(fields []approval.Field) string {
	list := make([]string, len(fields))
	for i, f := range fields {
		list[i] = f.Name + " in steps of " + f.Step()
	}
	return strings.Join(list, ", ")
}
