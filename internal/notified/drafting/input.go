package drafting

import (
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
)

func wrong(field, format string, args ...any) error {
	return &usererr.InputError{Field: field, Err: fmt.Errorf(format, args...)}
}

// refuseExcesses returns an InputError for the first of the values that are outside a module's limits, if there is one.
func refuseExcesses(excesses []ranges.Excess) error {
	if len(excesses) == 0 {
		return nil
	}
	return wrong(excesses[0].Field, "%s", excesses[0].Refusal())
}

func mismatch(format string, args ...any) error {
	return &usererr.MismatchError{Err: fmt.Errorf(format, args...)}
}

// OrNow returns unixNano, or the current time if it is 0. That time is truncated to milliseconds, because signers
// read it.
func OrNow(unixNano int64) int64 {
	if unixNano == 0 {
		return time.Now().Truncate(time.Millisecond).UnixNano()
	}
	return unixNano
}

// CheckPeriod refuses an empty period. A bound of 0 was not given.
func CheckPeriod(fromUnixNano, untilUnixNano int64) error {
	if untilUnixNano == 0 || untilUnixNano > fromUnixNano {
		return nil
	}
	from, until := notation.Moment(fromUnixNano), notation.Moment(untilUnixNano)
	if day := time.Unix(0, untilUnixNano).UTC(); untilUnixNano == fromUnixNano && day.Equal(day.Truncate(24*time.Hour)) {
		return wrong("until", "--from and --until are both %s, and --until is not included: for this one day give "+
			"--until %s", until, day.AddDate(0, 0, 1).Format(time.DateOnly))
	}
	return wrong("until", "--until %s is not after --from %s", until, from)
}

// CheckMeterID rejects an invalid meter id, and suggests a valid one.
func CheckMeterID(id string) error {
	switch near := record.NearID(id); {
	case record.CheckID(id) == nil:
		return nil
	case near != "":
		return wrong("", "METER: an id has only a-z, 0-9, '-' and '.': write %s for %q", near, id)
	}
	return wrong("", "METER: %.80q is not an id: want 1 to %d of a-z, 0-9, '-' and '.'", id, record.MaxIDBytes)
}

// A Certificate is a verification certificate as the user entered it. Zero values were not given.
type Certificate struct {
	Number                      string
	FromUnixNano, UntilUnixNano int64
}

func (c Certificate) complete() bool {
	return c.Number != "" && c.FromUnixNano != 0 && c.UntilUnixNano != 0
}

func (c Certificate) verification() (*recordv1.Verification, error) {
	return &recordv1.Verification{Certificate: c.Number, ValidFromUnixNano: c.FromUnixNano,
		ValidUntilUnixNano: c.UntilUnixNano}, CheckPeriod(c.FromUnixNano, c.UntilUnixNano)
}
