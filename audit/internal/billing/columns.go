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
	errMixedKinds = errors.New("a charging station cannot be billed with another kind of meter: bill each separately")
	// errColumnsChanged indicates that the amounts read so far are in outdated columns, and must be read again.
	errColumnsChanged = errors.New("the bill's columns have changed")
)

// columns are the values of a bill whose measurements may come from several modules, as after an upgrade. They have
// the order and the units of the first module, and the finest scales of all, so that every conversion is exact.
// If the period's first module does not match them, its values become the columns: see require.
//
// A scale is a power of ten: a value in Wh with the scale -3 counts mWh.
type columns struct {
	layout           *Layout          // nil until a module has the selected values
	proposalErr      error            // why a meter's first module lacks the selected values
	used             bool             // a module of the period uses the columns, so they cannot be replaced
	lacksUncertainty [maxColumns]bool // a module of the period states no uncertainty for that column
}

// propose derives the columns from each meter's first measurement. That measurement may be long before the period, so
// a mismatch is not an error yet, unless it is between a charging station and another kind of meter.
func (c *columns) propose(o *Options, sources []Source) error {
	for _, source := range sources {
		if source.First == nil {
			continue
		}
		own, err := source.First.ownLayout(o)
		if err != nil {
			if c.proposalErr == nil {
				c.proposalErr = fmt.Errorf("meter %s: %w", source.ID, err)
			}
			continue
		}
		if err := c.reconcile(own); errors.Is(err, errMixedKinds) {
			return fmt.Errorf("meter %s: %w", source.ID, err)
		}
	}
	return nil
}

// fields returns the name, unit and scale of each column, or the reason why there are no columns.
func (c *columns) fields() ([]approval.Field, error) {
	switch {
	case c.layout != nil:
		return c.layout.fields, nil
	case c.proposalErr != nil:
		return nil, c.proposalErr
	default:
		return nil, ErrNothing
	}
}

// reconcile changes own, the layout of one module, so that it returns its values in the columns. If there are no
// columns yet, or if they are too coarse for own, reconcile updates them and returns errColumnsChanged.
func (c *columns) reconcile(own *Layout) error {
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

// require is like reconcile, for a module that measured in the period. If the columns come only from modules of other
// periods and own does not match them, own replaces them.
func (c *columns) require(own *Layout) error {
	replaceable := !c.used
	c.used = true
	err := c.reconcile(own)
	mismatch := err != nil && !errors.Is(err, errColumnsChanged) && !errors.Is(err, errMixedKinds)
	if mismatch && replaceable {
		c.layout = own
		return errColumnsChanged
	}
	if err != nil {
		return err
	}
	for i := range own.fields {
		if own.uncertaintyAt[i] == notStated {
			c.lacksUncertainty[i] = true
		}
	}
	return nil
}

// dropPartialUncertainties removes the uncertainties that would cover only some of a bill's measurements.
func (c *columns) dropPartialUncertainties(b *Bill) {
	for i := range b.Registers {
		if !c.lacksUncertainty[i] {
			continue
		}
		b.Registers[i].U = ""
		for _, part := range b.Meters {
			part.Registers[i].U = ""
		}
	}
}

// scaleTo makes l return its values in the order, units and scales of target. After an error, l is unchanged.
func (l *Layout) scaleTo(target *Layout) error {
	if l.sessions != target.sessions {
		return errMixedKinds
	}
	mismatch := func(cause string) error {
		return fmt.Errorf("its values (%s) cannot be added to the bill's (%s), because %s: bill that part separately",
			describeFields(l.fields), describeFields(target.fields), cause)
	}
	if len(l.fields) != len(target.fields) {
		return mismatch("they differ in number")
	}
	converted := *l
	converted.fields = target.fields
	for i, column := range target.fields {
		at, scale, ok := l.find(column)
		if !ok {
			return mismatch("it has no " + column.Name + " in a compatible unit")
		}
		power := scale - column.Scale
		if power < 0 {
			return mismatch("its " + column.Name + " would have to be rounded")
		}
		if power > maxRescale {
			return mismatch(fmt.Sprintf("the steps of %s differ by more than 10^%d", column.Name, maxRescale))
		}
		converted.valueAt[i] = l.valueAt[at]
		converted.uncertaintyAt[i] = l.uncertaintyAt[at]
		converted.uncertaintyPower[i] = l.uncertaintyPower[at]
		converted.factor[i] = int64(math.Pow10(power))
	}
	*l = converted
	return nil
}

// find returns the index in l.fields of the value that has the name of column, and its scale in the unit of column.
// ok is false if there is no such value, or if the units do not differ by a power of ten.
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
	if err != nil {
		return 0, false
	}
	// Parse converts only between units that differ by a power of ten, so factor is a 1 followed by zeros.
	zeros := len(strconv.FormatInt(factor, 10)) - 1
	return zeros, true
}

// describeFields lists fields for an error message.
func describeFields(fields []approval.Field) string {
	list := make([]string, len(fields))
	for i, f := range fields {
		list[i] = f.Name + " in steps of " + f.Step()
	}
	return strings.Join(list, ", ")
}
