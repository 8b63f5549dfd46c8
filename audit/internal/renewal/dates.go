package renewal

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Verifier checks an authority's response to data, as timestamp.Authorities.Verify does. It returns the authority's
// name, the date by which data existed, and the end of the user's trust in that authority.
type Verifier func(data, response []byte) (authority string, date, end time.Time, err error)

// Date is the time by which a stamp is known to have existed.
type Date struct {
	Time      time.Time // zero if the stamp has no date
	Authority string
	Problem   error // why none of the stamp's own responses is valid; a later stamp may still date it
}

// Dates returns the date of each stamp: the earliest among the valid responses of that stamp and of all later ones,
// which cover it. A response is valid if verify accepts it and it has not expired (see checkExpiry).
//
// expires is the latest end of trust among all valid responses. The file needs a further stamp before then.
func (f *File) Dates(verify Verifier, now time.Time) (dates []Date, expires time.Time) {
	dates = make([]Date, len(f.Stamps))
	var earliest Date // among the valid responses so far

	// Begin with the newest stamp, because its date decides whether the responses before it have expired.
	for i, stamp := range slices.Backward(f.Stamps) {
		coveredAt := earliest.Time // responses to the same statement do not cover each other
		var problems []error
		for _, response := range stamp.Responses {
			authority, date, end, err := verify(stamp.Statement, response)
			if err != nil {
				problems = append(problems, err)
				continue
			}
			if err := checkExpiry(authority, end, coveredAt, now); err != nil {
				problems = append(problems, err)
				continue
			}
			if earliest.Time.IsZero() || date.Before(earliest.Time) {
				earliest = Date{Time: date, Authority: authority}
			}
			if end.After(expires) {
				expires = end
			}
		}
		dates[i] = earliest
		if len(problems) == len(stamp.Responses) {
			dates[i].Problem = errors.Join(problems...)
		}
	}
	return dates, expires
}

// checkExpiry fails if a response could have been forged after end, when the trust in its authority ended. coveredAt
// is the date of the next stamp, by which the response existed. It is zero if there is no such date.
func checkExpiry(authority string, end, coveredAt, now time.Time) error {
	stillTrusted := !end.Before(now)
	coveredInTime := !coveredAt.IsZero() && !end.Before(coveredAt)
	if stillTrusted || coveredInTime {
		return nil
	}
	return fmt.Errorf("the trust in %s ended on %s, and no later time stamp from before that day covers it",
		authority, end.Format(time.DateOnly))
}
