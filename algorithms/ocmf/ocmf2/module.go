package ocmf2

import (
	"bytes"
	_ "embed"
)

// wasm is the committed build of c/ocmf.c; `make verify-module-digest` rebuilds and compares it.
//
//go:embed ocmf.wasm
var wasm []byte

// Module returns a copy of the WebAssembly file, which a type approval identifies by its SHA-256.
func Module() []byte { return bytes.Clone(wasm) }

// FuelLimit is the fuel for one run. It covers MaxPages signatures on a curve of 384 bits and the longest text.
const FuelLimit = 1_000_000_000
