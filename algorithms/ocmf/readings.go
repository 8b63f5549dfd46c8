package ocmf

import (
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/internal/scan"
)

// Reading is one meter reading of a record, with its fields as written.
type Reading struct {
	Time       string // with the state of the clock, as in "2018-07-24T13:22:04,000+0200 S"
	Reason     string // "B" for the beginning of a session; see Begins and Ends
	Number     string
	Identifier string // OBIS code of the register
	Unit       string
	Errors     string
	Status     string
}

func isEnd(reason string) bool { return slices.Contains([]string{"E", "L", "R", "A", "P"}, reason) }

// Readings returns the readings of a payload as Measure parses them. It stops at the first malformed one.
func Readings(payload string) (list []Reading) {
	t := scan.Text(payload)
	each(t, t.Object(), func(now *reading) uint32 {
		field := func(at int) string { return t.In(now[at]) }
		list = append(list, Reading{Time: field(readingTime), Reason: field(readingReason), Number: field(readingNumber),
			Identifier: field(readingIdentifier), Unit: field(readingUnit), Errors: field(readingErrors),
			Status: field(readingStatus)})
		return Valid
	})
	return list
}

// Member returns a member of a payload's outer object as written, or "" if there is none.
func Member(payload, name string) string {
	t := scan.Text(payload)
	return t.In(t.Member(t.Object(), name, scan.Span{}))
}
