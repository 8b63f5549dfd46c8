package envelope

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
)

// Encode calls Check and returns the envelope as JSON. The strings in a valid envelope never need escaping.
func (e *Envelope) Encode() ([]byte, error) {
	if err := e.Check(); err != nil {
		return nil, err
	}
	return e.encode(), nil
}

func (e *Envelope) encode() []byte {
	var b bytes.Buffer
	b.WriteString(`{"payloadType":"` + e.PayloadType + `","payload":"`)
	b.WriteString(base64.StdEncoding.EncodeToString(e.Payload))
	b.WriteString(`","signatures":[`)
	for i, s := range e.Signatures {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(`{"keyid":"` + s.KeyID + `","sig":"` + base64.StdEncoding.EncodeToString(s.Sig) + `"}`)
	}
	b.WriteString(`]}`)
	return b.Bytes()
}

// Parse parses the output of Encode, and returns an error wrapping ErrMalformed for any other input. It verifies no
// signature.
func Parse(file []byte) (*Envelope, error) {
	if len(file) > MaxEncoded {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrMalformed, len(file), MaxEncoded)
	}
	var form struct { // encoding/json is lenient; the comparison below is not
		PayloadType string `json:"payloadType"`
		Payload     []byte `json:"payload"`
		Signatures  []struct {
			KeyID string `json:"keyid"`
			Sig   []byte `json:"sig"`
		} `json:"signatures"`
	}
	if err := json.Unmarshal(file, &form); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	e := &Envelope{PayloadType: form.PayloadType, Payload: form.Payload}
	for _, s := range form.Signatures {
		e.Signatures = append(e.Signatures, Signature{KeyID: s.KeyID, Sig: s.Sig})
	}
	if err := e.Check(); err != nil {
		return nil, err
	}
	if !bytes.Equal(e.encode(), file) {
		return nil, fmt.Errorf("%w: not the canonical form", ErrMalformed)
	}
	return e, nil
}
