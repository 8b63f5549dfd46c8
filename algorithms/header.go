// Package algorithms provides the C header that modules include. The instruments are in its subfolders.
//
// The header is embedded here and not in package abi, because every verifier imports that package.
package algorithms

import _ "embed"

//go:embed abi/lacre.h
var header string

// Header returns the text of lacre.h.
func Header() string { return header }
