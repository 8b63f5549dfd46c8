package renewal

// This file has the syntax that all formats of the package share. A line is a keyword followed by words, separated by
// single spaces. A word is a decimal number or base64.

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	maxLines      = 4096
	maxPathHashes = 64 // of one Merkle proof
	maxNumberBits = 63

	// maxWords is the length of the longest valid line: a keyword, two words and a Merkle proof.
	maxWords = 3 + maxPathHashes
)

// appendLine appends a line to text. The line consists of head, and then values and path in base64.
func appendLine(text []byte, head string, values [][]byte, path []digest.Digest) []byte {
	text = append(text, head...)
	for _, value := range values {
		text = appendBase64Word(text, value)
	}
	for _, hash := range path {
		text = appendBase64Word(text, hash[:])
	}
	return append(text, '\n')
}

func appendBase64Word(text, value []byte) []byte {
	text = append(text, ' ')
	return base64.StdEncoding.AppendEncode(text, value)
}

// encodePreamble returns the first two lines of a renewal file or a retirements file.
func encodePreamble(header string, certificate *tlog.Certificate) []byte {
	return appendLine([]byte(header), "certificate", [][]byte{certificate.Text()}, nil)
}

// normalise checks the size of a file, and undoes what an editor may have done to it, such as changing its line
// endings. That is safe because no signature covers the file as a whole.
func normalise(content []byte) ([]byte, error) {
	if len(content) > MaxBytes {
		return nil, fmt.Errorf("it has %d bytes, want at most %d", len(content), MaxBytes)
	}
	// userfile.Lines accepts both line endings.
	if bytes.Count(content, []byte("\n")) > maxLines || bytes.Count(content, []byte("\r")) > maxLines {
		return nil, fmt.Errorf("it has more than %d lines", maxLines)
	}
	text, _, err := userfile.Lines(content)
	return text, err
}

// checkCanonical fails unless text equals reencoded, which is the encoding of what was parsed from text. This rejects
// everything that a parser skipped or tolerated: surplus words, leading zeros, and lines that are unknown, repeated or
// out of order.
func checkCanonical(text, reencoded []byte) error {
	if !bytes.Equal(text, reencoded) {
		return errors.New("it has surplus or misplaced lines or words")
	}
	return nil
}

// A scanner reads a text line by line, and each line word by word. It does not report lines or words that remain
// unread, so a parser must finish with checkCanonical.
type scanner struct {
	rest  string   // the text after the current line
	line  int      // the number of the current line, from 1
	words []string // the unread words of the current line
}

// newScanner returns a scanner whose current line is the first of text. That line must be header.
func newScanner(text []byte, header string) (*scanner, error) {
	rest, found := strings.CutPrefix(string(text), header)
	if !found {
		return nil, fmt.Errorf("want the line %q at the beginning", strings.TrimSpace(header))
	}
	return &scanner{rest: rest, line: 1}, nil
}

// acceptLine advances to the next line if that line begins with keyword, and reports whether it does.
func (s *scanner) acceptLine(keyword string) bool {
	line, rest, _ := strings.Cut(s.rest, "\n")
	words := strings.SplitN(line, " ", maxWords+1) // any surplus stays in one word, which bounds the memory
	if words[0] != keyword {
		return false
	}
	s.rest = rest
	s.words = words[1:]
	s.line++
	return true
}

// requireLine is like acceptLine, but fails if the next line does not begin with keyword.
func (s *scanner) requireLine(keyword string) error {
	if !s.acceptLine(keyword) {
		return fmt.Errorf("want the line after this one to begin with %q", keyword)
	}
	return nil
}

// locate adds the number of the current line to err.
func (s *scanner) locate(err error) error {
	return fmt.Errorf("line %d: %w", s.line, err)
}

func (s *scanner) hasWords() bool { return len(s.words) > 0 }

// readWord returns the next word, or "" at the end of the line.
func (s *scanner) readWord() string {
	if !s.hasWords() {
		return ""
	}
	word := s.words[0]
	s.words = s.words[1:]
	return word
}

func (s *scanner) readNumber() (uint64, error) {
	number, err := strconv.ParseUint(s.readWord(), 10, maxNumberBits)
	if err != nil {
		cause := errors.Unwrap(err) // err itself quotes the word, which can have megabytes
		return 0, fmt.Errorf("%w for a number", cause)
	}
	return number, nil
}

func (s *scanner) readBase64() ([]byte, error) {
	return base64.StdEncoding.DecodeString(s.readWord())
}

func (s *scanner) readHash() (digest.Digest, error) {
	hash, err := s.readBase64()
	if err != nil {
		return digest.Digest{}, err
	}
	return digest.FromBytes(hash)
}

// readPath reads the rest of the line as the hashes of a Merkle proof.
func (s *scanner) readPath() ([]digest.Digest, error) {
	if len(s.words) > maxPathHashes {
		return nil, fmt.Errorf("the proof has more than %d hashes", maxPathHashes)
	}
	var path []digest.Digest
	for s.hasWords() {
		hash, err := s.readHash()
		if err != nil {
			return nil, err
		}
		path = append(path, hash)
	}
	return path, nil
}

// readCertificateLine reads the line that follows a file's header. It does not verify the certificate.
func (s *scanner) readCertificateLine() (*tlog.Certificate, error) {
	if err := s.requireLine("certificate"); err != nil {
		return nil, err
	}
	text, err := s.readBase64()
	if err != nil {
		return nil, err
	}
	return tlog.ParseCertificate(text)
}
