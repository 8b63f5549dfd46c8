package charging

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"slices"

	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// payloadHashes returns the hash of the payload, and of each form that it may have had before its line ends changed.
func (r *Record) payloadHashes() (hashes [][sha256.Size]byte) {
	for _, ends := range lineEnds {
		if hash := sha256.Sum256([]byte(ends.Replace(r.Payload))); !slices.Contains(hashes, hash) {
			hashes = append(hashes, hash)
		}
	}
	return hashes
}

// SignedBy reports whether the signature is valid under key. It ignores the algorithm that the record names, and does
// not read the payload: use [Verify] for a verdict.
func (r *Record) SignedBy(key *Key) bool {
	point := key.Point()
	return point != nil && slices.ContainsFunc(r.payloadHashes(), func(hash [sha256.Size]byte) bool {
		return slices.ContainsFunc(curve.Readings([]byte(r.signature)), func(one curve.Signature) bool {
			return point.Verify(hash, one.R, one.S)
		})
	})
}

// Signers returns the few keys on the named curve under which the signature is valid. A forged or changed record has
// such keys too, so the result serves only to look the signer up among known keys.
func (r *Record) Signers(curveName string) (keys []*Key) {
	c := curve.ByName(curveName)
	if c == nil || !c.Fits([]byte(r.signature)) {
		return nil
	}
	for _, hash := range r.payloadHashes() {
		for _, one := range curve.Readings([]byte(r.signature)) {
			for _, point := range c.Recover(hash, one.R, one.S) {
				keys = append(keys, newKey(point))
			}
		}
	}
	return keys
}

type storedRecord struct {
	Payload   []byte  `json:"payload"` // may be invalid UTF-8
	Algorithm string  `json:"algorithm,omitempty"`
	Signature []byte  `json:"signature"`
	Key       []int64 `json:"key,omitempty"` // as registration parameters
}

// MarshalBinary encodes the payload, the algorithm, the signature and the key that came with the record. It omits the
// place.
func (r *Record) MarshalBinary() ([]byte, error) {
	stored := storedRecord{Payload: []byte(r.Payload), Algorithm: r.Algorithm, Signature: []byte(r.signature)}
	if r.Key != nil && r.Key.Point() != nil {
		stored.Key = r.Key.Point().Parameters()
	}
	return json.Marshal(stored)
}

// UnmarshalBinary decodes the output of MarshalBinary.
func (r *Record) UnmarshalBinary(b []byte) (err error) {
	var stored storedRecord
	if err := json.Unmarshal(b, &stored); err != nil {
		return err
	}
	*r = Record{Payload: string(stored.Payload), Algorithm: stored.Algorithm, hash: sha256.Sum256(stored.Payload)}
	if stored.Key != nil {
		if r.Key, err = KeyOf(stored.Key); err != nil {
			return err
		}
	}
	r.setSignature(rejoined(stored.Signature))
	return nil
}

// rejoined restores a stored signature. Earlier releases took a sequence that was not strict DER for raw r and s, and
// stored its halves as DER. The first half begins with the sequence's tag, so it has kept its length.
func rejoined(stored []byte) []byte {
	r, s, err := curve.ParseSignature(stored)
	if err != nil || !bytes.Equal(stored, curve.DER(r, s)) || len(s.Bytes()) > len(r.Bytes()) {
		return stored
	}
	whole := append(r.Bytes(), s.FillBytes(r.Bytes())...)
	if _, _, err := curve.ParseSignature(whole); err != nil {
		return stored
	}
	return whole
}
