// Package settings collects the problems that a service finds in its configuration.
package settings

import "fmt"

// Problems lists the wrong fields of a configuration. Each error begins with the field's key, by which package config
// finds its line.
type Problems []error

// Add records the result of checking a field. It ignores nil.
func (p *Problems) Add(key string, err error) {
	if err != nil {
		*p = append(*p, fmt.Errorf("%s: %w", key, err))
	}
}

// If records a problem with a field if a condition is true.
func (p *Problems) If(wrong bool, key, format string, args ...any) {
	if wrong {
		p.Add(key, fmt.Errorf(format, args...))
	}
}

// Require records that a field is missing if its value is empty.
func (p *Problems) Require(key, value string) { p.If(value == "", key, "is missing") }
