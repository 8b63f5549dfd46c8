package nationaltable

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Considered is the result of applying a national table to a measured value. The considered value is the one that
// counts legally: usually the measured value minus the permissible error, rounded. See [forensic.Consider].
type Considered struct {
	Measured         string `json:"measured"`
	Displayed        string `json:"displayed,omitempty"` // the rounded Measured, if the table rounds it first
	PermissibleError string `json:"permissibleError"`
	Considered       string `json:"considered"`
	Unit             string `json:"unit"`
	Source           string `json:"source"`
	SourceStatus     string `json:"sourceStatus"`
}

// String formats the result with its units.
func (c *Considered) String() string {
	measured := c.Measured + " " + c.Unit
	if c.Displayed != "" && c.Displayed != c.Measured {
		measured += ", rounded to " + c.Displayed + " " + c.Unit
	}
	return fmt.Sprintf("measured %s, permissible error %s %s, considered %s %s\n%s (%s)\n", measured,
		c.PermissibleError, c.Unit, c.Considered, c.Unit, c.Source,
		statement.Word(recordv1.SourceStatus(recordv1.SourceStatus_value[c.SourceStatus])))
}

// ErrValue reports that a text is not a value in the table's unit and scale.
var ErrValue = errors.New("not a value")

// Consider applies a table to a measured value, such as "150" or "139.5 km/h". The error is ErrValue if the
// text is invalid.
func Consider(t *recordv1.NationalTable, value string) (*Considered, error) {
	scale := int(t.GetScale())
	name, firstRounding := forensic.Subject(t)
	field := approval.Field{Name: name, Unit: t.GetUnit(), Scale: scale}
	if strings.TrimRight(value, "+-0123456789. ") == "" { // default to the table's unit
		value += " " + t.GetUnit()
	}
	measured, err := field.Parse(value)
	if measured < 0 {
		err = fmt.Errorf("%s is below 0", value)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrValue, err)
	}
	c, err := forensic.Consider(t, measured)
	if err != nil {
		return nil, err
	}
	displayed := ""
	if firstRounding != recordv1.Rounding_ROUNDING_UNSPECIFIED { // the table is for a value such as "floor(speed)"
		displayed = receipt.Decimal(forensic.Displayed(t, measured), scale)
	}
	return &Considered{
		Measured: receipt.Decimal(measured, scale), Considered: receipt.Decimal(c.Value, scale), Displayed: displayed,
		PermissibleError: receipt.ShortDecimal(c.ErrorMillionths, scale-6), Unit: t.GetUnit(),
		Source: t.GetSource(), SourceStatus: t.GetSourceStatus().String(),
	}, nil
}
