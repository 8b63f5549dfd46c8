// Package nearest suggests a correction for a misspelt name.
//
// Deprecated: the package only forwards to a private one, and remains for programs that already import it.
package nearest

import "github.com/lacre-metrology/lacre/internal/text/nearest"

// Name returns the name closest to a misspelt one, ignoring case and surrounding white space. It returns "" if every
// name differs in more than a third of the letters.
func Name(misspelt string, names []string) string { return nearest.Name(misspelt, names) }
