package nearest

import (
	"slices"
	"strings"
)

const (
	// alphabet has the characters of flags, commands and ids.
	alphabet = "abcdefghijklmnopqrstuvwxyz0123456789-."
	// maxTypedBytes bounds the work of Corrections. It is one more than the length of the longest id.
	maxTypedBytes = 65
	// maxSuggestions is the largest number of equally likely names that still helps a user.
	maxSuggestions = 3
)

// Corrections returns every word that differs from typed by one typing error, ignoring case: a missing, an extra or
// a wrong character, or two swapped ones. The result is sorted and has fewer than 5,200 words. A caller that has too
// many names to list can look these up instead.
func Corrections(typed string) []string {
	if len(typed) > maxTypedBytes {
		return nil
	}
	word := strings.ToLower(typed)
	words := []string{word}
	for i := range len(word) + 1 {
		before, after := word[:i], word[i:]
		for _, c := range alphabet {
			words = append(words, before+string(c)+after)
			if after != "" {
				words = append(words, before+string(c)+after[1:])
			}
		}
		if after != "" {
			words = append(words, before+after[1:])
		}
		if len(after) >= 2 {
			words = append(words, before+after[1:2]+after[:1]+after[2:])
		}
	}
	slices.Sort(words)
	return slices.DeleteFunc(slices.Compact(words), func(w string) bool { return w == typed })
}

// Suggestions returns the names that a user may have meant by typed. It prefers a name that differs only in case,
// then those that differ by one typing error, then those that begin with typed, and finally the result of [Name]. It
// returns nil if more than three names are equally likely.
func Suggestions(typed string, names []string) []string {
	lower := strings.ToLower(typed)
	corrections := Corrections(typed)
	closest := Name(typed, names)
	for _, matches := range []func(name string) bool{
		func(name string) bool { return name == lower },
		func(name string) bool { _, found := slices.BinarySearch(corrections, name); return found },
		func(name string) bool { return strings.HasPrefix(name, lower) },
		func(name string) bool { return name == closest },
	} {
		var found []string
		for _, name := range names {
			if matches(name) {
				found = append(found, name)
			}
		}
		if len(found) > maxSuggestions {
			return nil
		}
		if len(found) > 0 {
			return found
		}
	}
	return nil
}
