// Package pattern compiles a regular expression when it is first used. The linker can then leave the regexp package
// and its Unicode tables out of a program that never matches one, such as the browser's verifier.
package pattern

import (
	"regexp"
	"sync"
)

// Lazy is a regular expression that is safe for concurrent use. Text must be valid.
type Lazy struct {
	Text     string
	once     sync.Once
	compiled *regexp.Regexp
}

// Match returns the leftmost match in s followed by its groups, or nil if there is no match.
func (l *Lazy) Match(s string) []string {
	l.once.Do(func() { l.compiled = regexp.MustCompile(l.Text) })
	return l.compiled.FindStringSubmatch(s)
}
