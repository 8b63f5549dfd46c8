// Package plural makes English words agree with a number.
package plural

import "fmt"

// Integer is the type of a count.
type Integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64
}

// Count returns n and a noun whose plural adds an "s", such as "1 finding" or "2 findings".
func Count[N Integer](n N, noun string) string {
	return Phrase(n, noun, noun+"s")
}

// Phrase returns n and the words that agree with it, such as "1 entry is" or "2 entries are".
func Phrase[N Integer](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
