package forensic

import (
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// The bounds of a table, from which it follows that nothing in Consider
// overflows.
const (
	MaxBands  = 16
	MaxNumber = 1_000_000_000_000 // of a limit, an error, a step and a measured value
	MaxPPM    = 1_000_000         // a relative error of the whole value
)

// CheckTable says whether a table has a considered value for every measured
// one: 1 to MaxBands bands, ascending, the last one and only it without an end,
// each with one error; a rounding and a step. Errors are *reason.Error,
// InvalidStatement.
func CheckTable(t *recordv1.NationalTable) error {
	invalid := func(format string, args ...any) error { return reason.New(reason.InvalidStatement, format, args...) }
	bands := t.GetBands()
	if n := len(bands); n == 0 || n > MaxBands {
		return invalid("%d bands, want 1 to %d", n, MaxBands)
	}
	below := int64(0)
	for i, b := range bands {
		last := i == len(bands)-1
		switch {
		case last && b.GetUpTo() != 0:
			return invalid("the last band ends at %d, want 0: it has no end", b.GetUpTo())
		case !last && (b.GetUpTo() <= below || b.GetUpTo() > MaxNumber):
			return invalid("band %d ends at %d after %d, want an ascending limit up to %d", i, b.GetUpTo(), below,
				int64(MaxNumber))
		case (b.GetAbsolute() == 0) == (b.GetRelativePpm() == 0):
			return invalid("band %d has the errors %d and %d ppm, want exactly one of them", i, b.GetAbsolute(),
				b.GetRelativePpm())
		case b.GetAbsolute() < 0 || b.GetAbsolute() > MaxNumber || b.GetRelativePpm() > MaxPPM:
			return invalid("band %d has the errors %d and %d ppm, want at most %d or %d ppm", i, b.GetAbsolute(),
				b.GetRelativePpm(), int64(MaxNumber), MaxPPM)
		}
		below = b.GetUpTo()
	}
	switch {
	case t.GetRounding() == recordv1.Rounding_ROUNDING_UNSPECIFIED:
		return invalid("no rounding is given")
	case t.GetStep() < 1 || t.GetStep() > MaxNumber:
		return invalid("step %d, want 1 to %d", t.GetStep(), int64(MaxNumber))
	}
	return nil
}

// Subject returns the name of the schema's value that a table is about, and how the table rounds that value to its
// step before it applies the permissible error: down for "floor(NAME)", half up for "round(NAME)", and not at all
// (ROUNDING_UNSPECIFIED) for a plain name.
//
// The rounding is part of the name because bundles carry the table, and verifiers in the field refute a table with an
// unknown field. Such a verifier finds no value of this name, so it verifies the bundle and shows no considered value.
func Subject(t *recordv1.NationalTable) (name string, first recordv1.Rounding) {
	function, argument, _ := strings.Cut(t.GetValue(), "(")
	if name, closed := strings.CutSuffix(argument, ")"); closed && name != "" {
		switch function {
		case "floor":
			return name, recordv1.Rounding_ROUNDING_DOWN
		case "round":
			return name, recordv1.Rounding_ROUNDING_HALF_UP
		}
	}
	return t.GetValue(), recordv1.Rounding_ROUNDING_UNSPECIFIED
}

// Displayed returns the value to which a table applies the permissible error: the measured value, rounded as Subject
// reports. The table must pass CheckTable, and the value must be 0 to MaxNumber.
func Displayed(t *recordv1.NationalTable, measured int64) int64 {
	if _, first := Subject(t); first != recordv1.Rounding_ROUNDING_UNSPECIFIED {
		return roundMillionths(measured*million, t.GetStep(), first)
	}
	return measured
}

// roundMillionths rounds a number of millionths to a multiple of step.
func roundMillionths(exact, step int64, rounding recordv1.Rounding) int64 {
	switch rounding {
	case recordv1.Rounding_ROUNDING_HALF_UP:
		exact += step * million / 2
	case recordv1.Rounding_ROUNDING_UP:
		exact += step*million - 1
	}
	return exact / (step * million) * step
}

// Considered is a measured value under a table. Numbers are in the table's unit
// and scale.
type Considered struct {
	Measured int64
	// ErrorMillionths is the maximum permissible error, exactly: whole millionths
	// of the table's unit times 10^scale.
	ErrorMillionths int64
	Value           int64 // the considered value
}

const million = 1_000_000

// Consider is the Displayed value minus the maximum permissible error, rounded to the
// table's step. Where that were negative it is 0; where rounding would lift it
// above the measured value, it is rounded down. In a table by which the error is
// only stated, it is the measured value, rounded. Errors are *reason.Error,
// InvalidStatement: the table is none, or the value is not of 0 to MaxNumber.
func Consider(t *recordv1.NationalTable, measured int64) (Considered, error) {
	if err := CheckTable(t); err != nil {
		return Considered{}, err
	}
	if measured < 0 || measured > MaxNumber {
		return Considered{}, reason.New(reason.InvalidStatement, "measured value %d, a table holds for 0 to %d", measured,
			int64(MaxNumber))
	}
	// Nothing overflows: measured, absolute and step are at most 10^12 and ppm 10^6. So displayed is at most
	// 1.5 * 10^12, and the sums of millionths are at most 2.5 * 10^18.
	displayed := Displayed(t, measured)
	c := Considered{Measured: measured, ErrorMillionths: permissible(t, displayed)}
	exact := displayed * million
	if !t.GetErrorOnlyStated() {
		exact = max(0, exact-c.ErrorMillionths)
	}
	c.Value = roundMillionths(exact, t.GetStep(), t.GetRounding())
	if c.Value > measured && !t.GetErrorOnlyStated() {
		c.Value -= t.GetStep()
	}
	return c, nil
}

// permissible is the error of the band that a value lies in, in millionths.
func permissible(t *recordv1.NationalTable, measured int64) int64 {
	bands := t.GetBands()
	band := bands[len(bands)-1]
	for _, b := range bands[:len(bands)-1] {
		if measured <= b.GetUpTo() {
			band = b
			break
		}
	}
	if band.GetAbsolute() > 0 {
		return band.GetAbsolute() * million
	}
	return measured * int64(band.GetRelativePpm())
}
