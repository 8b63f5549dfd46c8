// Package nearest suggests a correction for a misspelt name.
//
// Source: the Levenshtein distance, which counts inserted, deleted and replaced letters.
package nearest

import (
	"strings"
	"unicode/utf8"
)

// Name returns the name closest to a misspelt one, ignoring case and surrounding white space. It returns "" if every
// name differs in more than a third of the letters.
func Name(misspelt string, names []string) string {
	typed := strings.ToLower(strings.TrimSpace(misspelt))
	best, least := "", utf8.RuneCountInString(typed)/3+1
	for _, name := range names {
		if d := distance([]rune(typed), []rune(strings.ToLower(name))); d < least {
			best, least = name, d
		}
	}
	return best
}

func distance(a, b []rune) int {
	row := make([]int, len(b)+1) // distance from the current prefix of a to each prefix of b
	for j := range row {
		row[j] = j
	}
	for i := range a {
		diagonal := row[0]
		row[0] = i + 1
		for j := range b {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
