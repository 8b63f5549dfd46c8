package tabular

import (
	"regexp"
	"slices"
	"strings"
)

var (
	hasValue = regexp.MustCompile(`(?:^| )[-+]?\d`)
	ruler    = regexp.MustCompile(`(?m)^[-= ]*[-=]{3}[-= ]*$`)
)

// tabbed puts tabs between columns that are aligned with spaces below a header, and reports whether there are any. A
// line that does not match the columns, such as a title, is unchanged.
func tabbed(text string) (_ string, ok bool) {
	var block, longest []string // a header and the rows of values below it
	for line := range strings.Lines(text) {
		switch line = strings.TrimRight(line, " \n"); {
		case ruler.MatchString(line) && len(block) == 1:
		case line == "" || strings.ContainsAny(bare(line), ";\t|,") || summary.MatchString(line) && len(block) > 1:
			block = nil
		case !hasValue.MatchString(line):
			block = []string{line}
		case block != nil:
			if block = append(block, line); len(block) > len(longest) {
				longest = block
			}
		}
	}
	var b strings.Builder
	cuts := gutters(longest)
	for line := range strings.Lines(ruler.ReplaceAllString(text, "")) {
		runes := []rune(line)
		n, _ := slices.BinarySearch(cuts, len(runes)-1)
		if !slices.ContainsFunc(cuts[:n], func(cut int) bool { return runes[cut] != ' ' }) {
			for _, cut := range cuts[:n] {
				runes[cut] = '\t'
			}
		}
		b.WriteString(string(runes))
	}
	return b.String(), len(cuts) > 0
}

// gutters returns the positions at which the columns of a header and its rows end, except the last. A single space
// separates two columns only if both have a heading and values.
func gutters(block []string) (cuts []int) {
	const heading, values = 1, 2
	ink := make([]byte, MaxLineBytes+1) // what each position has
	for i, line := range block {
		for at, r := range []rune(line) {
			if r != ' ' {
				ink[at] |= byte(min(heading+i, values))
			}
		}
	}
	column, end := byte(0), 0 // what the current column has, and where it ends
	for at := 0; at < len(ink); at++ {
		from, part := at, byte(0)
		for ; ink[at] != 0; at++ {
			part |= ink[at]
		}
		if part != 0 {
			if column != 0 && from-end > 1 || column&part == heading|values {
				cuts, column = append(cuts, end), 0
			}
			column, end = column|part, at
		}
	}
	return cuts
}
