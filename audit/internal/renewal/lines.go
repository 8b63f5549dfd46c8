package renewal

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
	maxPathHashes = 64
	maxLines      = 4096
)

// appendLine appends a line that consists of head, and then the values and hashes in base64.
func appendLine(b []byte, head string, values [][]byte, path []digest.Digest) []byte {
	b = append(b, head...)
	for _, v := range values {
		b = base64.StdEncoding.AppendEncode(append(b, ' '), v)
	}
	for _, hash := range path {
		b = base64.StdEncoding.AppendEncode(append(b, ' '), hash[:])
	}
	return append(b, '\n')
}

// begin returns the first two lines of a file.
func begin(header string, c *tlog.Certificate) []byte {
	return appendLine([]byte(header), "certificate", [][]byte{c.Text()}, nil)
}

// scanner reads lines of words. It keeps the first error, and then finds no further lines.
type scanner struct {
	rest  string
	line  int
	words []string // the unread words of the current line
	err   error
}

// parse reads the first two lines of a file and calls body for the others. body returns the file's encoding, which
// must equal the input. That comparison rejects surplus words and lines, and non-canonical numbers.
func parse(content []byte, header string, body func(*scanner, *tlog.Certificate) []byte) error {
	if len(content) > MaxBytes {
		return fmt.Errorf("it has %d bytes, want at most %d", len(content), MaxBytes)
	}
	if bytes.Count(content, []byte("\n")) > maxLines || bytes.Count(content, []byte("\r")) > maxLines {
		return fmt.Errorf("it has more than %d lines", maxLines)
	}
	text, _, err := userfile.Lines(content)
	if err != nil {
		return err
	}
	rest, ok := strings.CutPrefix(string(text), header)
	s := &scanner{rest: rest, line: 1}
	if !ok || !s.next("certificate") {
		return fmt.Errorf("want the line %q and a certificate", strings.TrimSpace(header))
	}
	c, err := tlog.ParseCertificate(s.bytes())
	if s.check(err) && !bytes.Equal(body(s, c), text) && s.err == nil {
		return errors.New("it has surplus or misplaced lines or words")
	}
	return s.err
}

// next advances to the next line if that begins with the keyword.
func (s *scanner) next(keyword string) bool {
	line, rest, _ := strings.Cut(s.rest, "\n")
	words := strings.SplitN(line, " ", maxPathHashes+4)
	if s.err != nil || words[0] != keyword {
		return false
	}
	s.rest, s.words, s.line = rest, words[1:], s.line+1
	return true
}

// check records an error of the current line, and reports whether there has been none so far.
func (s *scanner) check(err error) bool {
	if s.err == nil && err != nil {
		s.err = fmt.Errorf("line %d: %w", s.line, err)
	}
	return s.err == nil
}

func (s *scanner) word() (word string) {
	if len(s.words) > 0 {
		word, s.words = s.words[0], s.words[1:]
	}
	return word
}

func (s *scanner) number() uint64 {
	n, err := strconv.ParseUint(s.word(), 10, 63)
	s.check(errors.Unwrap(err)) // without the word, which can be long
	return n
}

func (s *scanner) bytes() []byte {
	b, err := base64.StdEncoding.DecodeString(s.word())
	s.check(err)
	return b
}

func (s *scanner) hash() digest.Digest {
	hash, err := digest.FromBytes(s.bytes())
	s.check(err)
	return hash
}

func (s *scanner) path() (path []digest.Digest) {
	for len(s.words) > 0 && len(path) < maxPathHashes {
		path = append(path, s.hash())
	}
	return path
}
