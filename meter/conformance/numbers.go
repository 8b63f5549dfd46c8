package conformance

// JavaScript reads a JSON number as a float64, which is exact only up to 2^53. A file may therefore have each 64-bit
// integer as a string. The types in this file shadow those fields. Sample has no UnmarshalJSON method instead, because
// that method would take over the decoding of every struct that embeds a Sample.

import (
	"cmp"
	"encoding/json"
	"fmt"
)

// readInteger decodes the named field, a JSON number or a string that contains one. It leaves into unchanged if the
// field is absent or null.
func readInteger(name string, field json.RawMessage, into any) error {
	if field == nil || string(field) == "null" {
		return nil
	}
	var number json.Number
	if json.Unmarshal(field, &number) != nil || json.Unmarshal([]byte(number), into) != nil {
		return fmt.Errorf("%s: %.40q is not a decimal integer in the field's range", name, []byte(field))
	}
	return nil
}

// submissionJSON is the form in which a Submission is read.
type submissionJSON struct {
	Submission
	FirstCounter         json.RawMessage `json:"first_counter"`
	SampleRateMillihertz json.RawMessage `json:"sample_rate_millihertz"`
}

// decodeSubmission reads the next value of d.
func decodeSubmission(d *json.Decoder) (*Submission, error) {
	var given submissionJSON
	if err := d.Decode(&given); err != nil {
		return nil, err
	}
	s := &given.Submission
	err := cmp.Or(
		readInteger("first_counter", given.FirstCounter, &s.FirstCounter),
		readInteger("sample_rate_millihertz", given.SampleRateMillihertz, &s.SampleRateMillihertz),
	)
	return s, err
}

// sampleJSON is the form in which a Sample is read.
type sampleJSON struct {
	Sample
	CapturedAtUnixNano json.RawMessage `json:"captured_at_unix_nano"`
	KnownHeight        json.RawMessage `json:"known_height"`
	Counter            json.RawMessage `json:"counter"`
	Evidence           []pieceJSON     `json:"evidence"`
}

// pieceJSON is the form in which a Piece is read.
type pieceJSON struct {
	Piece
	Size json.RawMessage `json:"size"`
}

// decodeSample reads the next value of d.
func decodeSample(d *json.Decoder) (Sample, error) {
	var given sampleJSON
	if err := d.Decode(&given); err != nil {
		return Sample{}, err
	}
	s := given.Sample
	if given.Evidence != nil {
		pieces := make([]Piece, len(given.Evidence))
		for i, piece := range given.Evidence {
			pieces[i] = piece.Piece
			if err := readInteger("size", piece.Size, &pieces[i].Size); err != nil {
				return Sample{}, fmt.Errorf("evidence %d: %w", i+1, err)
			}
		}
		s.Evidence = &pieces
	}
	err := cmp.Or(
		readInteger("captured_at_unix_nano", given.CapturedAtUnixNano, &s.CapturedAtUnixNano),
		readInteger("known_height", given.KnownHeight, &s.KnownHeight),
		readInteger("counter", given.Counter, &s.Counter),
	)
	return s, err
}

// withTimesAsStrings returns a value that is encoded like s, except that its capture times are strings.
func withTimesAsStrings(s *Submission) any {
	type quotedSample struct {
		Name               string `json:"name,omitempty"` // repeated, so that it stays the first field
		CapturedAtUnixNano *int64 `json:"captured_at_unix_nano,omitempty,string"`
		Sample
	}
	samples := make([]quotedSample, len(s.Samples))
	for i, given := range s.Samples {
		samples[i] = quotedSample{Name: given.Name, CapturedAtUnixNano: given.CapturedAtUnixNano, Sample: given}
	}
	return struct {
		*Submission
		Samples []quotedSample `json:"samples"`
	}{s, samples}
}
