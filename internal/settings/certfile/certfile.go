// Package certfile reads a file of X.509 certificates that a user assembled, in PEM or DER.
//
// It tolerates what editors and concatenation do to PEM: UTF-16, any line ends, indentation, empty lines, byte-order
// marks inside the file, and a missing line end between blocks.
//
// Source: RFC 7468.
//
// Invariant: unlike pem.Decode, Parse skips nothing. Each line that is not blank belongs to a block of certificates,
// causes an error, or is returned as text, which the caller can interpret, ignore or refuse.
package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	// Label is the standard label of a PEM block with a certificate.
	Label = "CERTIFICATE"
	// BeginLine is the first line of such a block.
	BeginLine = BeginPrefix + " " + Label + "-----"
	// EndLine is the last line of such a block.
	EndLine = endPrefix + " " + Label + "-----"
	// BeginPrefix starts the first line of a block with any label.
	BeginPrefix = "-----BEGIN"

	endPrefix = "-----END"
	// derPrefix starts a SEQUENCE of 256 to 65,535 bytes, such as a typical certificate.
	derPrefix = "\x30\x82"
)

// Item is either a block of certificates or a line of text. Blocks with other content, such as keys, count as text.
type Item struct {
	Certificates []*x509.Certificate // usually one; nil for text
	Label        string              // of the block; some programs write "X509 CERTIFICATE" or "TRUSTED CERTIFICATE"
	Headers      map[string]string   // the lines "name: value" inside the block
	Text         string              // the line, without the white space around it
}

// Parse returns the items of a file in order. In DER, each certificate counts as a block with the standard label.
func Parse(content []byte) ([]Item, error) {
	return ParseWith(content, x509.ParseCertificates)
}

// A DERParser parses concatenated certificates.
type DERParser func(der []byte) ([]*x509.Certificate, error)

// ParseWith is like Parse, but uses parseDER in place of x509.ParseCertificates.
func ParseWith(content []byte, parseDER DERParser) ([]Item, error) {
	certificates, derErr := parseDER(content)
	if derErr == nil {
		var items []Item
		for _, certificate := range certificates {
			items = append(items, Item{Certificates: []*x509.Certificate{certificate}, Label: Label})
		}
		return items, nil
	}
	text, err := userfile.Text(content)
	if err != nil {
		if bytes.HasPrefix(content, []byte(derPrefix)) {
			return nil, fmt.Errorf("it has DER that is not a valid certificate: %w", derErr)
		}
		return nil, err
	}
	return parsePEM(SplitLines(string(text)), parseDER)
}

// joinedBlocks matches the END line of a block and the start of the next one, without a line end between them.
var joinedBlocks = regexp.MustCompile("(" + endPrefix + " [A-Z0-9 ]+-----)(" + BeginPrefix + ")")

// SplitLines returns the lines of text that are not blank, without the white space around them.
func SplitLines(text string) []string {
	text = strings.ReplaceAll(text, "\r", "\n")
	// Files that were concatenated may have begun with a byte-order mark, or ended without a line end. So break the
	// line after a label that ends like "CERTIFICATE", and between any two blocks.
	text = strings.ReplaceAll(text, "\ufeff", "")
	text = strings.ReplaceAll(text, "E-----", "E-----\n")
	text = joinedBlocks.ReplaceAllString(text, "$1\n$2")

	var lines []string
	for line := range strings.Lines(text) {
		if trimmed := strings.TrimSpace(line); trimmed != "" {
			lines = append(lines, trimmed)
		}
	}
	return lines
}

func parsePEM(lines []string, parseDER DERParser) ([]Item, error) {
	var items []Item
	certificateCount := 0
	for len(lines) > 0 {
		if strings.HasPrefix(lines[0], BeginPrefix) {
			block, rest, err := parseBlock(lines, parseDER)
			if err == nil {
				items = append(items, block)
				certificateCount += len(block.Certificates)
				lines = rest
				continue
			}
			if lines[0] == BeginLine { // only the standard label promises a certificate
				return nil, fmt.Errorf("certificate %d is damaged: %w; copy it again", certificateCount+1, err)
			}
		}
		items = append(items, Item{Text: lines[0]})
		lines = lines[1:]
	}
	return items, nil
}

// parseBlock parses the block of certificates that begins at lines[0], and returns the lines after it too.
func parseBlock(lines []string, parseDER DERParser) (Item, []string, error) {
	length, err := blockLength(lines)
	if err != nil {
		return Item{}, nil, err
	}
	block, _ := pem.Decode([]byte(strings.Join(lines[:length], "\n")))
	if block == nil {
		return Item{}, nil, errors.New("it is not valid PEM")
	}
	if block.Type != Label && len(block.Headers) > 0 {
		// A caller that ignores such blocks must still see these lines, so the block counts as text.
		return Item{}, nil, errors.New("it has headers under a label that is not standard")
	}
	certificates, err := parseDER(block.Bytes)
	if err != nil {
		return Item{}, nil, err
	}
	if len(certificates) == 0 {
		return Item{}, nil, errors.New("it is empty")
	}
	return Item{Certificates: certificates, Label: block.Type, Headers: block.Headers}, lines[length:], nil
}

// blockLength returns the number of lines in the block that begins at lines[0], including its END line.
func blockLength(lines []string) (int, error) {
	for i := 1; i < len(lines); i++ {
		if strings.Contains(lines[i], BeginPrefix) {
			return 0, errors.New("another block begins inside it")
		}
		if strings.HasPrefix(lines[i], endPrefix) {
			return i + 1, nil
		}
	}
	return 0, errors.New("it has no END line")
}
