// Package page embeds the in-browser verifiers, which `make page` builds from ./verifier, ./charging and ./bill.
package page

import (
	"embed"
	"io/fs"
)

// The names of the files.
const (
	Program = "verifier.wasm.gz"
	Glue    = "wasm_exec.js" // Go's JavaScript support file
)

//go:embed *.wasm.gz wasm_exec.js
var files embed.FS

// Files contains the committed build outputs.
var Files fs.FS = files
