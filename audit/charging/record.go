// Package charging reads the records that charging stations sign, as drivers and operators receive them, and checks
// whether a station signed them.
//
// Source: Open Charge Metering Format 1.4 (OCMF), SAFE e.V.,
// https://github.com/SAFE-eV/OCMF-Open-Charge-Metering-Format, OCMF-en.md; the XML files of the transparency software,
// https://github.com/SAFE-eV/transparenzsoftware.
//
// Invariants:
//   - The signed bytes are checked as they are: nothing is decoded and re-encoded before verification.
//   - Only package algorithms/ocmf parses a record's energy, times and pages, exactly as the sandbox does.
//   - A check that could not be made is never reported as passed.
//
// Known hole: a key from the record's own file proves only that the holder of that key signed. Its owner must be known
// from elsewhere, such as the station's label or a public register.
package charging

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// Record is one signed record.
type Record struct {
	Payload   string // exactly as it was signed
	Algorithm string // as the record names it; "" for the default
	Key       *Key   // the key that came with the record, or nil
	// KeyFault explains why a key that came with the record cannot be read.
	KeyFault error
	Place    string // human-readable position in the file

	signature string   // decoded; empty if it is neither hexadecimal nor base64
	r, s      *big.Int // the reading of the signature that signedBy found valid
	hash      [sha256.Size]byte
}

// parse reads the record at the start of text, and returns the rest.
func parse(text string) (r *Record, rest string, err error) {
	payload, behind, found := strings.Cut(strings.TrimPrefix(text, begin), "|")
	if !found {
		return nil, "", errors.New("the record ends before its signature: copy the whole record again")
	}
	d := json.NewDecoder(strings.NewReader(behind))
	var section struct{ SA, SE, SD string }
	if err := d.Decode(&section); err != nil {
		return nil, behind, fmt.Errorf("what follows the record's second | is not a signature section: %w", err)
	}
	rest = behind[d.InputOffset():]
	if section.SD == "" {
		return nil, rest, errors.New("the signature is missing: copy the whole record again")
	}
	r = &Record{Payload: payload, Algorithm: section.SA, hash: sha256.Sum256([]byte(payload))}
	signature, _ := decode(section.SD) // check reports a signature that cannot be parsed
	r.setSignature(signature)
	return r, rest, nil
}

// setSignature stores a signature. It converts an unambiguous signature to DER, so that all encodings of a record are
// equal.
func (r *Record) setSignature(b []byte) {
	r.signature = string(b)
	r.r = new(big.Int)
	r.s = new(big.Int)
	readings := curve.Readings(b)
	if len(readings) > 0 {
		r.r = readings[0].R
		r.s = readings[0].S
	}
	if len(readings) == 1 && cmp.Or(curve.ByAlgorithm(r.Algorithm), curve.P256).Fits(b) {
		r.signature = string(curve.DER(r.r, r.s))
	}
}

// decode reads bytes that are written in hexadecimal digits or in base64, with spaces anywhere.
func decode(text string) ([]byte, error) {
	text = strings.Join(strings.Fields(text), "")
	if b, err := hex.DecodeString(text); err == nil {
		return b, nil
	}
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil, errors.New("neither hexadecimal nor base64")
	}
	return b, nil
}

// lineEnds lists the forms to which a program may have converted a payload's line endings.
var lineEnds = []*strings.Replacer{
	strings.NewReplacer(), strings.NewReplacer("\r\n", "\n"), strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n"),
}

// signedBy reports whether the holder of a key signed the record. It restores line endings that were converted in
// transit.
func (r *Record) signedBy(key *curve.Key) bool {
	for _, ends := range lineEnds {
		payload := ends.Replace(r.Payload)
		for _, one := range curve.Readings([]byte(r.signature)) {
			if hash := sha256.Sum256([]byte(payload)); key.Verify(hash, one.R, one.S) {
				r.Payload = payload
				r.hash = hash
				r.r = one.R
				r.s = one.S
				return true
			}
		}
	}
	return false
}
