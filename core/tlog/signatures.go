package tlog

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/signature"
)

// linePrefix opens a signature line: em dash (U+2014) and a space.
const linePrefix = "\u2014 "

// LogSignature is the log's own Ed25519 signature (0x01) over a checkpoint's body. It confers no trust, but other
// tools need it to open the note.
type LogSignature struct {
	Name  string // equals the origin
	KeyID uint32
	Bytes [signature.Size]byte
}

// Cosignature is a replica's time-stamped statement that it validated the log up to the checkpoint (C2SP
// tlog-cosignature, 0x04).
type Cosignature struct {
	Name          string // name of the cosigner
	KeyID         uint32
	TimestampUnix uint64 // seconds since the Epoch, 1 to 2^63-1
	Bytes         [signature.Size]byte
}

// maxTimestamp is the specification's limit, 2^63-1.
const maxTimestamp = 1<<63 - 1

// latestSecond, in the year 2242, is the latest time stamp that is converted to nanoseconds. A cosigner may sign a
// much later one, which would overflow an int64.
const latestSecond = 1 << 33

// unixNano converts a time stamp to nanoseconds. A time stamp after latestSecond counts as that second.
func unixNano(timestampUnix uint64) int64 {
	return int64(min(timestampUnix, latestSecond)) * 1_000_000_000
}

// TimestampUnixNano returns the time stamp in nanoseconds since the Epoch. To prevent an overflow, the result is
// capped at 2^33 seconds, in the year 2242.
func (s Cosignature) TimestampUnixNano() int64 { return unixNano(s.TimestampUnix) }

// cosignedMessage returns the bytes that a cosigner signs: header, time and note body.
func cosignedMessage(c Checkpoint, timestampUnix uint64) []byte {
	b := append([]byte("cosignature/v1\ntime "), strconv.FormatUint(timestampUnix, 10)...)
	return c.appendBody(append(b, '\n'))
}

// Verify checks that key signed the checkpoint. The name, the key ID and the signature must all match.
func (s LogSignature) Verify(v signature.Verifier, key VerifierKey, checkpoint Checkpoint) error {
	if err := sameKey(s.Name, s.KeyID, key, LogKey); err != nil {
		return err
	}
	if !v.Verify(signature.Ed25519, key.Key(), checkpoint.Body(), s.Bytes[:]) {
		return fmt.Errorf("the log signature of %s (ID %s) does not verify: %w", s.Name, idText(s.KeyID), ErrNotCertified)
	}
	return nil
}

// Verify checks that key signed the checkpoint and the time stamp. The name, the key ID and the signature must all
// match.
func (s Cosignature) Verify(v signature.Verifier, key VerifierKey, checkpoint Checkpoint) error {
	if err := sameKey(s.Name, s.KeyID, key, CosignerKey); err != nil {
		return err
	}
	if !v.Verify(signature.Ed25519, key.Key(), cosignedMessage(checkpoint, s.TimestampUnix), s.Bytes[:]) {
		return fmt.Errorf("the cosignature of %s (ID %s) at time %d does not verify: %w", s.Name, idText(s.KeyID),
			s.TimestampUnix, ErrNotCertified)
	}
	return nil
}

func sameKey(name string, id uint32, key VerifierKey, want KeyType) error {
	if name != key.Name || id != key.ID() || key.Type != want {
		return fmt.Errorf("signature line names %s with ID %s, the key is %s with ID %s, a %v where a %v is needed: %w",
			name, idText(id), key.Name, idText(key.ID()), key.Type, want, ErrNotCertified)
	}
	return nil
}

// Line returns the signature line without its newline.
func (s LogSignature) Line() string { return string(s.appendLine(nil)) }

func (s LogSignature) appendLine(b []byte) []byte {
	var material [4 + signature.Size]byte
	binary.BigEndian.PutUint32(material[:], s.KeyID)
	copy(material[4:], s.Bytes[:])
	return appendSignatureLine(b, s.Name, material[:])
}

// Line returns the signature line without its newline.
func (s Cosignature) Line() string { return string(s.appendLine(nil)) }

func (s Cosignature) appendLine(b []byte) []byte {
	var material [4 + 8 + signature.Size]byte
	binary.BigEndian.PutUint32(material[:], s.KeyID)
	binary.BigEndian.PutUint64(material[4:], s.TimestampUnix)
	copy(material[4+8:], s.Bytes[:])
	return appendSignatureLine(b, s.Name, material[:])
}

// appendSignatureLine appends a line with the key's name and the given material. The material consists of the key ID
// and the signature.
func appendSignatureLine(b []byte, name string, material []byte) []byte {
	b = append(append(append(b, linePrefix...), name...), ' ')
	return base64.StdEncoding.AppendEncode(b, material)
}

// ParseLogSignature reads what LogSignature.Line writes.
func ParseLogSignature(line string) (LogSignature, error) {
	var material [4 + signature.Size]byte
	name, err := parseSignatureLine("log signature", line, material[:])
	if err != nil {
		return LogSignature{}, err
	}
	return LogSignature{Name: name, KeyID: binary.BigEndian.Uint32(material[:]),
		Bytes: [signature.Size]byte(material[4:])}, nil
}

// ParseCosignature reads what Cosignature.Line writes.
func ParseCosignature(line string) (Cosignature, error) {
	var material [4 + 8 + signature.Size]byte
	name, err := parseSignatureLine("cosignature", line, material[:])
	if err != nil {
		return Cosignature{}, err
	}
	s := Cosignature{Name: name, KeyID: binary.BigEndian.Uint32(material[:]),
		TimestampUnix: binary.BigEndian.Uint64(material[4:]), Bytes: [signature.Size]byte(material[4+8:])}
	if s.TimestampUnix == 0 || s.TimestampUnix > maxTimestamp {
		return Cosignature{}, malformed("cosignature", 0, "time stamp %d of %s is outside 1..%d", s.TimestampUnix, name,
			uint64(maxTimestamp))
	}
	return s, nil
}

// maxSignatureLine is the longest line: prefix, name, space, base64 of a
// cosignature.
const maxSignatureLine = len(linePrefix) + MaxNameSize + 1 + (4+8+signature.Size+2)/3*4

// parseSignatureLine parses a line whose base64 decodes to exactly len(material) bytes.
func parseSignatureLine(object, line string, material []byte) (name string, err error) {
	if len(line) > maxSignatureLine {
		return "", malformed(object, 0, "line of %d bytes, at most %d", len(line), maxSignatureLine)
	}
	rest, ok := strings.CutPrefix(line, linePrefix)
	name, encoded, found := strings.Cut(rest, " ")
	if !ok || !found || !validName(name) {
		return "", malformed(object, 0, "%.60q is not em dash, space, name, space, base64", line)
	}
	if decodeExactly(material, encoded) {
		return name, nil
	}
	b, ok := decodeBase64(encoded)
	if !ok {
		return "", malformed(object, 0, "%.60q is not standard base64", encoded)
	}
	return "", malformed(object, 0, "key ID and signature of %s have %d bytes, want %d", name, len(b), len(material))
}
