package base

import (
	"crypto"
	"errors"
	"path/filepath"

	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/tpm"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// MeterKey returns the signing key of a meter's directory, which may be in a TPM.
func MeterKey(dir string) (crypto.Signer, error) {
	return inTPMOr(filepath.Join(dir, meter.KeyFile), statement.ReadKey)
}

// inTPMOr loads the file of a key in a TPM, and passes any other file to read.
func inTPMOr(path string, read func(string) (crypto.Signer, error)) (crypto.Signer, error) {
	key, err := tpm.Load(path)
	if errors.Is(err, tpm.ErrNoKey) {
		return read(path)
	}
	if err != nil {
		return nil, err
	}
	return key, nil
}
