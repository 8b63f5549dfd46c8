// Package tpmfile recognises the file of a key that is in a TPM, without depending on a TPM library.
package tpmfile

import (
	"encoding/pem"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
)

// Type is the type of the file's PEM block.
const Type = keyfile.TPMLabel

// Read returns the file's PEM block, or nil if the file is unreadable or of another kind.
func Read(path string) *pem.Block {
	file, err := keyfile.Read(path, keyfile.MaxKeyBytes)
	if err != nil {
		return nil
	}
	block, err := file.FirstBlock()
	if err != nil || block.Type != Type {
		return nil
	}
	return block
}
