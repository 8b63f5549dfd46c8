// Package tpmfile recognises the file of a key that is in a TPM, without depending on a TPM library.
package tpmfile

import (
	"encoding/pem"
	"os"

	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Type is the type of the file's PEM block.
const Type = "LACRE TPM KEY"

// Read returns the file's PEM block, or nil if the file is unreadable or of another kind.
func Read(path string) *pem.Block {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	text, err := userfile.Read(path, 16<<10)
	if err == nil {
		text, _, err = userfile.Lines(text)
	}
	if block, _ := pem.Decode(text); err == nil && block != nil && block.Type == Type {
		return block
	}
	return nil
}
