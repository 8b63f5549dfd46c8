package tlog

import (
	"bytes"
	"slices"
)

// MaxCosignatures is the maximum number of cosignatures in a certificate, and of witnesses in a policy.
const MaxCosignatures = 64

// MaxCertificateSize bounds a certificate's text, so that it fits a record.
const MaxCertificateSize = 24 << 10

// Certificate is a checkpoint with the signatures that a policy requires: exactly one log signature and q
// cosignatures, as one signed note (rule B2). Policy.Check verifies their number and their signers.
type Certificate struct {
	Checkpoint   Checkpoint
	Log          LogSignature
	Cosignatures []Cosignature // ascending by distinct name
}

// check validates what the text format alone does not enforce.
func (c *Certificate) check() error {
	if err := c.Checkpoint.Check(); err != nil {
		return err
	}
	if c.Log.Name != c.Checkpoint.Origin {
		return malformed("certificate", 5, "log signature of %q, the origin is %q", c.Log.Name, c.Checkpoint.Origin)
	}
	if n := len(c.Cosignatures); n == 0 || n > MaxCosignatures {
		return malformed("certificate", 0, "%d cosignatures, want 1 to %d", n, MaxCosignatures)
	}
	for i, s := range c.Cosignatures {
		if !validName(s.Name) {
			return malformed("certificate", 6+i, "cosigner name %q", s.Name)
		}
		if i > 0 && s.Name <= c.Cosignatures[i-1].Name {
			return malformed("certificate", 6+i, "cosigner %q after %q, want ascending distinct names", s.Name,
				c.Cosignatures[i-1].Name)
		}
	}
	return nil
}

// Text returns the signed note: the body, an empty line and one line for each signature.
func (c *Certificate) Text() []byte { return c.appendText(make([]byte, 0, c.textSize())) }

// textSize estimates the length of the text in bytes. The estimate suffices for names of up to 60 bytes.
func (c *Certificate) textSize() int { return 128 + 192*(1+len(c.Cosignatures)) }

func (c *Certificate) appendText(b []byte) []byte {
	b = append(c.Checkpoint.appendBody(b), '\n')
	b = append(c.Log.appendLine(b), '\n')
	for _, s := range c.Cosignatures {
		b = append(s.appendLine(b), '\n')
	}
	return b
}

// ParseCertificate parses a well-formed certificate as Text writes it, and returns a *FormatError for any other
// input. It verifies no signature.
func ParseCertificate(text []byte) (*Certificate, error) {
	if len(text) > MaxCertificateSize {
		return nil, malformed("certificate", 0, "%d bytes, at most %d", len(text), MaxCertificateSize)
	}
	end := bytes.Index(text, []byte("\n\n"))
	if end < 0 {
		return nil, malformed("certificate", 0, "no empty line after the checkpoint")
	}
	checkpoint, err := ParseCheckpoint(text[:end+1])
	if err != nil {
		return nil, err
	}
	lines, ok := splitLines(string(text[end+2:]))
	if !ok || len(lines) < 2 || len(lines) > 1+MaxCosignatures {
		return nil, malformed("certificate", 0,
			"want one log signature and 1 to %d cosignatures, each line ended by a newline", MaxCosignatures)
	}
	c := &Certificate{Checkpoint: checkpoint, Cosignatures: make([]Cosignature, len(lines)-1)}
	if c.Log, err = ParseLogSignature(lines[0]); err != nil {
		return nil, err
	}
	for i, line := range lines[1:] {
		if c.Cosignatures[i], err = ParseCosignature(line); err != nil {
			return nil, err
		}
	}
	if err := c.check(); err != nil {
		return nil, err
	}
	if !isWrittenAs(text, c.appendText) {
		return nil, malformed("certificate", 0, "not the canonical form")
	}
	return c, nil
}

// MedianTime returns the lower median of the cosignatures' time stamps, in seconds since the Epoch (rule C4). It is
// 0 for a certificate without cosignatures, which no parser returns.
//
// Among q = 2F+1 time stamps in ascending order, the median is at position F (from 0), with F time stamps at or below
// it and F at or above it. At most F cosigners are dishonest, so at least one honest time stamp is at or above the
// median and one at or below it. The median is therefore between the earliest and the latest honest clock, whatever
// the dishonest cosigners sign. For a larger or even q, MedianTime takes the lower of the two middle values, so any
// inaccuracy makes the time earlier, never later.
func (c *Certificate) MedianTime() uint64 {
	if len(c.Cosignatures) == 0 {
		return 0
	}
	stamps := make([]uint64, len(c.Cosignatures))
	for i, s := range c.Cosignatures {
		stamps[i] = s.TimestampUnix
	}
	slices.Sort(stamps)
	return stamps[(len(stamps)-1)/2]
}

// MedianTimeUnixNano is like MedianTime but returns nanoseconds, with the cap of [Cosignature.TimestampUnixNano].
func (c *Certificate) MedianTimeUnixNano() int64 { return unixNano(c.MedianTime()) }
