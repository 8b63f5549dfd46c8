// Package nearest suggests a correction for a misspelt name.
//
// Source: package internal/nearest, which the services use too.
package nearest

import "github.com/lacre-metrology/lacre/internal/nearest"

// Name returns the name closest to a misspelt one, ignoring case and surrounding white space. It returns "" if every
// name differs in more than a third of the letters.
func Name(misspelt string, names []string) string { return nearest.Name(misspelt, names) }
