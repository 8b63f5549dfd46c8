// Package builtin registers every instrument of this repository with algorithms/instrument, with only what a reader
// of measurements needs: modules, schemas and explanations. It links no simulator and no type test, so the web site
// and the browser's verifier import it. Package all adds the rest, and a program may import both.
package builtin

import _ "github.com/lacre-metrology/lacre/algorithms/internal/interval/describe" // interval meter
