// Package kmh reads and writes in km/h the speeds that a module counts in metres per second.
//
// Invariant: no function rounds. 1 m/s is exactly 3.6 km/h, so every such speed has an exact decimal in km/h, but most
// round speeds in km/h fall between two steps of a module.
package kmh

import (
	"fmt"
	"math"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
)

const (
	unit = "km/h"
	// scale is the power of ten in which this package counts km/h.
	scale = -9
)

// An InexactError reports a speed that is not a whole number of a parameter's steps.
type InexactError struct {
	Field          approval.Field
	Text           string // as it was typed
	Nearest, Other string // the speeds on both sides of it, in km/h
}

func (e *InexactError) Error() string {
	return fmt.Sprintf("%s: %.80q cannot be certified exactly, because the module counts in steps of %s: write %s or %s",
		e.Field.Name, e.Text, e.Field.Value(1).Quantity(), e.Nearest, e.Other)
}

// Parse is like [approval.Field.Parse], but also accepts km/h if f is in metres per second, with any prefix. It
// returns an *InexactError if the speed falls between two steps.
func Parse(f approval.Field, text string) (int64, error) {
	step, isSpeed := count(f.Value(1).Quantity())
	lower := strings.ToLower(strings.TrimSpace(text))
	if !isSpeed || !strings.HasSuffix(lower, unit) {
		return f.Parse(text)
	}

	speed, err := approval.Field{Unit: unit, Scale: scale}.Parse(lower)
	if err != nil || speed > math.MaxInt64-step || speed < math.MinInt64+step {
		return 0, fmt.Errorf("%s: %.80q is not a valid speed: write it as in \"90 km/h\"", f.Name, text)
	}
	rest := speed % step
	if rest == 0 {
		return speed / step, nil
	}

	if rest < 0 {
		rest += step
	}
	nearest := speed - rest
	other := nearest + step
	if rest > step-rest {
		nearest, other = other, nearest
	}
	return 0, &InexactError{Field: f, Text: text, Nearest: format(nearest), Other: format(other)}
}

// Convert returns a speed such as "1.389 m/s" or "100 mm/s" in km/h. It reports false for any other text.
func Convert(text string) (string, bool) {
	speed, ok := count(text)
	if !ok {
		return "", false
	}
	return format(speed), true
}

// count returns a speed in metres per second, with any prefix, in steps of 10^scale km/h.
func count(text string) (int64, bool) {
	const kmhInTenMetresPerSecond = 36
	n, err := approval.Field{Unit: "m/s", Scale: scale + 1}.Parse(text)
	if err != nil || n > math.MaxInt64/kmhInTenMetresPerSecond || n < math.MinInt64/kmhInTenMetresPerSecond {
		return 0, false
	}
	return n * kmhInTenMetresPerSecond, true
}

// format never writes exactly three decimals, which tables and forms refuse because they look like thousands.
func format(speed int64) string {
	number := approval.ShortDecimal(speed, scale)
	if _, fraction, _ := strings.Cut(number, "."); len(fraction) == 3 {
		number += "0"
	}
	return number + " " + unit
}
