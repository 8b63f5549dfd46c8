package renewal

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Verifier checks an authority's response, as timestamp.Authorities.Verify does.
type Verifier func(data, response []byte) (authority string, date, end time.Time, err error)

// Date is the time by which a stamp is known to have existed.
type Date struct {
	Time      time.Time // zero if the stamp has no date
	Authority string
	Problem   error // why none of the stamp's own responses is valid; a later stamp may still date it
}

// Dates returns the date of each stamp. A response counts if its authority is still trusted, or was still trusted at
// the date of a later stamp, which covers it. The second result is the time until which the file has a response that
// needs no later stamp.
func (f *File) Dates(verify Verifier, now time.Time) (dates []Date, until time.Time) {
	dates = make([]Date, len(f.Stamps))
	var earliest Date
	for i, stamp := range slices.Backward(f.Stamps) {
		covered := earliest.Time
		var problems []error
		for _, response := range stamp.Responses {
			authority, date, end, err := verify(stamp.Statement, response)
			if err == nil && end.Before(now) && (covered.IsZero() || end.Before(covered)) {
				err = fmt.Errorf("the trust in %s ended on %s, and no later time stamp from before that day covers it",
					authority, end.Format(time.DateOnly))
			}
			if err != nil {
				problems = append(problems, err)
				continue
			}
			if earliest.Time.IsZero() || date.Before(earliest.Time) {
				earliest = Date{Time: date, Authority: authority}
			}
			if end.After(until) {
				until = end
			}
		}
		dates[i] = earliest
		if len(problems) == len(stamp.Responses) {
			dates[i].Problem = errors.Join(problems...)
		}
	}
	return dates, until
}
