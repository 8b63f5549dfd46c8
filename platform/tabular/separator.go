package tabular

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// separators are the possible column separators. The space comes last, because it also occurs in dates and next to
// other separators.
const separators = ";\t|, "

// separatorOfNumbers detects the column separator of a table of numbers: the one that most of the numeric lines
// contain.
func separatorOfNumbers(text string) rune {
	var have [len(separators)]int
	total, spaced := 0, 0 // spaced: lines such as "0,5 0,25"
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if !looksNumeric(line) {
			continue
		}
		total++
		bare := unquoted(line)
		for i, s := range separators {
			if strings.ContainsRune(bare, s) {
				have[i]++
			}
		}
		if commasWithinNumbers(bare) {
			spaced++
		}
	}
	if total == 0 { // every row has a unit or a remark
		return cmp.Or(steadySeparator(text), ',')
	}
	for i, s := range separators {
		if 2*have[i] > total && (s != ',' || 2*spaced <= total) {
			return s
		}
	}
	return ','
}

// looksNumeric reports whether a line has digits, and only characters that occur in numbers, dates and times of
// day.
func looksNumeric(line string) bool {
	digits := false
	for _, r := range line {
		switch {
		case r >= '0' && r <= '9':
			digits = true
		case unicode.IsSpace(r), strings.ContainsRune("+-−.,;:|/\"eETZAPMapm", r):
		default:
			return false
		}
	}
	return digits
}

// unquoted returns a line without its quoted parts.
func unquoted(line string) string {
	if !strings.Contains(line, `"`) {
		return line
	}
	var b strings.Builder
	for i, part := range strings.Split(line, `"`) {
		if i%2 == 0 {
			b.WriteString(part)
		}
	}
	return b.String()
}

// commasWithinNumbers reports whether a line has two space-separated numbers between two commas. The space is then
// the separator, and the commas are decimal marks.
func commasWithinNumbers(line string) bool {
	if strings.Contains(line, ":") || !strings.Contains(line, " ") { // a space may separate a date from its time
		return false
	}
	for part := range strings.SplitSeq(line, ",") {
		if len(strings.Fields(part)) > 1 {
			return true
		}
	}
	return false
}

// commaNumber matches a number with a decimal comma.
var commaNumber = regexp.MustCompile(`^ *[-+]?\d+,\d+ *$`)

// decimalComma matches a comma between digits.
var decimalComma = regexp.MustCompile(`(\d),(\d)`)

// bare returns a line without its quoted parts and, if it is aligned with spaces, without its decimal commas.
func bare(line string) string {
	if strings.Contains(line, "  ") {
		line = decimalComma.ReplaceAllString(line, "$1$2")
	}
	return unquoted(line)
}

// steadySeparator returns the separator that occurs equally often in the longest run of lines, or 0 if no run has two
// lines. Settings such as "Site:", followed by a tab, do not count.
func steadySeparator(text string) (found rune) {
	var count, run [len(separators) - 1]int
	longest := 1
	for line := range strings.Lines(text) {
		line = strings.Replace(bare(line), ":\t", ":", 1)
		for i := range run {
			if n := strings.Count(line, separators[i:i+1]); n == 0 || n != count[i] {
				count[i], run[i] = n, 1
			} else if run[i]++; run[i] > longest {
				found, longest = rune(separators[i]), run[i]
			}
		}
	}
	return found
}

// firstSeparator detects the column separator of a table of text. The first separator of every line must be the
// same, apart from a decimal comma in the first column.
func firstSeparator(text string) (rune, error) {
	found := ','
	at := 0
	number := 0
	for line := range strings.Lines(text) {
		number++
		bare := unquoted(strings.TrimRight(line, " \t\n,;"))
		i := strings.IndexAny(bare, ",;\t|")
		if i < 0 {
			continue
		}
		if s := rune(bare[i]); at == 0 {
			found, at = s, number
		} else if first, _, ok := strings.Cut(bare, string(found)); s != found && (!ok || !commaNumber.MatchString(first)) {
			return 0, &Error{Line: number, Reason: fmt.Sprintf("%q comes first here, and %q in line %d: "+
				"use the same separator in all lines, and quote any cell that contains it", s, found, at)}
		}
	}
	return found, nil
}
