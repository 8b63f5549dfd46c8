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
		line = strings.TrimRight(line, " \n")
		switch {
		case ruler.MatchString(line) && len(block) == 1: // skip the header's underline
		case line == "" || strings.ContainsAny(bare(line), ";\t|,"): // an empty or delimited line ends the block
			block = nil
		case summary.MatchString(line) && len(block) > 1: // so does a total or a statistic below the rows
			block = nil
		case !hasValue.MatchString(line): // a new header
			block = []string{line}
		case block != nil: // a row
			block = append(block, line)
			if len(block) > len(longest) {
				longest = block
			}
		}
	}
	var b strings.Builder
	cuts := gutters(longest)
	for line := range strings.Lines(ruler.ReplaceAllString(text, "")) {
		runes := []rune(line)
		n, _ := slices.BinarySearch(cuts, len(runes)-1) // cuts[:n] are before the line's last rune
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
// separates two columns only if both have a heading and values. No line may be longer than MaxLineBytes.
func gutters(block []string) (cuts []int) {
	// ink records for each position whether the header, any row, or both have a character there.
	const (
		heading byte = 1 << iota
		values
		both = heading | values
	)
	ink := make([]byte, MaxLineBytes+1) // the extra position stays 0, which ends the last part
	for i, line := range block {
		kind := values
		if i == 0 {
			kind = heading
		}
		for at, r := range []rune(line) {
			if r != ' ' {
				ink[at] |= kind
			}
		}
	}
	// A part is a run of positions with ink. It either extends the current column or begins the next.
	var columnInk byte
	columnEnd := 0
	for at := 0; at < len(ink); at++ {
		partStart := at
		var partInk byte
		for ; ink[at] != 0; at++ {
			partInk |= ink[at]
		}
		if partInk == 0 {
			continue
		}
		wideGap := columnInk != 0 && partStart-columnEnd > 1
		bothComplete := columnInk == both && partInk == both
		if wideGap || bothComplete {
			cuts = append(cuts, columnEnd)
			columnInk = 0
		}
		columnInk |= partInk
		columnEnd = at
	}
	return cuts
}
