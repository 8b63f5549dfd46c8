// Package conformance checks that samples from third-party firmware are, byte for byte, what a meter of this system
// signs.
//
// Source: docs/formats.md, sections "Keys and signatures", "Canonical protobuf", "Samples" and "Raw vectors"; rules
// S2, S3, B1 and B3; WELMEC 7.2 T1 to T4 as described in docs/welmec.md.
//
// Invariants:
//
//   - Every check uses the same code as the compute and ledger services (core's packages sample, vector, signature
//     and digest). This package only decides what to compare.
//   - Every check has a name and one of three verdicts. A check whose input is missing is "not checked", never "ok".
//   - A detail shows both sides of a comparison.
//
// A submission has the JSON format of core/testdata/meter.json: the firmware's inputs and its outputs. Inputs may
// be omitted, which skips only the comparisons with them.
package conformance

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/lacre-metrology/lacre/core"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxSubmissionBytes is the size limit of a submission. It allows for a chain of a few dozen large samples.
const MaxSubmissionBytes = 64 << 20

// MaxSamples limits the samples in a submission. An empty sample takes three bytes of text, but its report takes
// kilobytes.
const MaxSamples = 4096

// Hex is bytes as hexadecimal text.
type Hex []byte

// UnmarshalJSON reads hexadecimal text, lower case.
func (h *Hex) UnmarshalJSON(b []byte) error {
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	raw, err := hex.DecodeString(text)
	if err != nil {
		return fmt.Errorf("%.40q is not hexadecimal: %w", text, err)
	}
	if hex.EncodeToString(raw) != text {
		return fmt.Errorf("%.40q is not lower case", text)
	}
	*h = raw
	return nil
}

// MarshalJSON writes lower-case hexadecimal text.
func (h Hex) MarshalJSON() ([]byte, error) { return json.Marshal(hex.EncodeToString(h)) }

// Submission is one meter's chain of samples from its first counter.
type Submission struct {
	NetworkID            Hex     `json:"network_id"`
	MeterID              string  `json:"meter_id"`
	FirstCounter         uint64  `json:"first_counter"`
	Channels             uint32  `json:"channels"`
	SampleRateMillihertz uint64  `json:"sample_rate_millihertz"`
	Seed                 Hex     `json:"seed,omitempty"` // seed of the Ed25519 key; set only in the test vectors
	PublicKey            Hex     `json:"public_key"`     // the public key, preceded by the tag of its kind
	Samples              Samples `json:"samples"`
}

// Samples is a list of at most MaxSamples samples, in counter order.
type Samples []Sample

// UnmarshalJSON decodes the samples one at a time and fails if there are more than MaxSamples.
func (s *Samples) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields() // not inherited from the outer decoder
	*s = nil
	open, err := d.Token()
	if err != nil || open == nil {
		return err
	}
	if open != json.Delim('[') {
		return fmt.Errorf("samples: %.20q, want a list", b)
	}
	for d.More() {
		if len(*s) == MaxSamples {
			return fmt.Errorf("samples: more than %d", MaxSamples)
		}
		one, err := decodeSample(d)
		if err != nil {
			return fmt.Errorf("sample %d: %w", len(*s)+1, err)
		}
		*s = append(*s, one)
	}
	return nil
}

// Sample holds the inputs and outputs of one sample. A nil pointer or empty string is an omitted input. Header,
// Signature and RawVector are what a meter sends. The other outputs help to locate a difference.
type Sample struct {
	Name string `json:"name,omitempty"`

	CapturedAtUnixNano *int64   `json:"captured_at_unix_nano,omitempty"`
	ClockSync          *int32   `json:"clock_sync,omitempty"`
	KnownHeight        *uint64  `json:"known_height,omitempty"`
	KnownBlock         *Hex     `json:"known_block,omitempty"`
	Encoding           *int32   `json:"encoding,omitempty"`
	Evidence           *[]Piece `json:"evidence,omitempty"`
	StatusFlags        *uint32  `json:"status_flags,omitempty"`
	Values             string   `json:"values,omitempty"` // [channel][sample], as JSON

	RawVector Hex     `json:"raw_vector,omitempty"`
	RawDigest Hex     `json:"raw_digest,omitempty"`
	Counter   *uint64 `json:"counter,omitempty"`
	Previous  *Hex    `json:"previous,omitempty"`
	Header    Hex     `json:"header"`
	Signed    Hex     `json:"signed,omitempty"`
	Digest    Hex     `json:"digest,omitempty"`
	Signature Hex     `json:"signature"`
}

// Piece is a piece of evidence.
type Piece struct {
	Digest    Hex    `json:"digest"` // digest of the encrypted bytes
	Size      uint64 `json:"size"`
	MediaType string `json:"media_type"`
}

func (p *Piece) evidence() sample.Evidence {
	return sample.Evidence{Digest: digestOf(&p.Digest), Size: p.Size, MediaType: p.MediaType}
}

// Read reads a submission of at most MaxSubmissionBytes.
func Read(r io.Reader) (*Submission, error) {
	b, err := io.ReadAll(io.LimitReader(r, MaxSubmissionBytes+1))
	if err != nil {
		return nil, err
	}
	return Parse(b)
}

// Parse parses a submission. An unknown field is an error, because it is probably misspelt. Each 64-bit integer may be
// a number or a string.
func Parse(b []byte) (*Submission, error) {
	if len(b) > MaxSubmissionBytes {
		return nil, fmt.Errorf("more than %d bytes", MaxSubmissionBytes)
	}
	b, err := userfile.Text(b)
	if err != nil {
		return nil, err
	}
	if err := filelimit.CheckJSON(b); err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	s, err := decodeSubmission(d)
	if err != nil {
		return nil, fmt.Errorf("not in the form of core/testdata/meter.json: %w", filelimit.ShortenError(err))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("not in the form of core/testdata/meter.json: something follows the object")
	}
	return s, nil
}

// Vectors returns the built-in test vectors: a chain that anyone can compute, with its inputs and expected bytes.
func Vectors() *Submission {
	s, err := Parse(core.MeterVectors())
	if err != nil {
		panic("conformance: the built-in vectors: " + err.Error()) // unreachable: a test parses the same vectors
	}
	return s
}

// Challenge returns the vectors without their outputs, for firmware to fill in. It includes the seed, so an Ed25519
// meter that uses the seed produces identical signatures. A P-256 meter, or one whose key cannot be set,
// substitutes its own public key.
func Challenge() ([]byte, error) { return indented(unanswered()) }

// ChallengeWithTimesAsStrings is like Challenge, but writes the capture times as strings, which JavaScript does not
// round. All other numbers in the challenge are below 2^53.
func ChallengeWithTimesAsStrings() ([]byte, error) { return indented(withTimesAsStrings(unanswered())) }

// unanswered returns the vectors without their outputs.
func unanswered() *Submission {
	s := Vectors()
	for i := range s.Samples {
		given := &s.Samples[i]
		given.RawVector = nil
		given.RawDigest = nil
		given.Counter = nil
		given.Previous = nil
		given.Header = Hex{}
		given.Signed = nil
		given.Digest = nil
		given.Signature = Hex{}
	}
	return s
}

func indented(v any) ([]byte, error) {
	b, err := json.MarshalIndent(v, "", "  ")
	return append(b, '\n'), err
}
