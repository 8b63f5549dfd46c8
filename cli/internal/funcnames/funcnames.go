// Package funcnames reads and writes the file with the names of a module's functions. The sandbox profile allows no
// names in a module, so the build stores them beside it. They only explain failures, and are never signed or approved.
package funcnames

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
)

// file is the JSON form. The digest keeps the names of an earlier build from explaining a later one.
type file struct {
	Module    string   `json:"module_sha256"`
	Functions []string `json:"functions"`
}

// Path returns the path of the names that belong to the module at modulePath.
func Path(modulePath string) string {
	return strings.TrimSuffix(modulePath, ".wasm") + ".names.json"
}

// Encode returns the file for a module. names is in the order of the module's functions, and has an empty string for
// a function without a name.
func Encode(module []byte, names []string) ([]byte, error) {
	content, err := json.MarshalIndent(file{Module: digest.Plain(module).String(), Functions: names}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encoding the names of functions: %w", err)
	}
	return append(content, '\n'), nil
}
