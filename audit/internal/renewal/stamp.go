package renewal

import (
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
)

// Bounds of a stamp.
const (
	MaxResponses      = 8
	MaxResponseBytes  = 32 << 10
	MaxStatementBytes = witness.MaxSize + 128 // a witnessed certificate, and room for the two lines before it
)

const statementHeader = "lacre/timestamp/v1\n"

// Stamp is a statement about a checkpoint, with the authorities' responses to it. In this package a statement is the
// text that the authorities time-stamp, and not a signed decision on the ledger.
type Stamp struct {
	Statement []byte
	Responses [][]byte // each an RFC 3161 TimeStampResp in DER; not verified

	// The remaining fields are parsed from Statement.
	Number      uint64            // counts from 0, so it is also the number of earlier stamps
	EarlierRoot digest.Digest     // root of the tree of earlier stamps
	Certificate *tlog.Certificate // not verified
}

// Statement returns the text to time-stamp for the stamp with the given number. earlier is the root of the tree of the
// stamps before it. certified is a certificate, with any witnesses' cosignatures.
func Statement(number uint64, earlier digest.Digest, certified []byte) []byte {
	text := []byte(statementHeader)
	text = appendLine(text, fmt.Sprint("earlier ", number), [][]byte{earlier[:]}, nil)
	return append(text, certified...)
}

// NewStamp parses statement and returns its stamp. It checks only the number and size of the responses.
func NewStamp(statement []byte, responses [][]byte) (*Stamp, error) {
	if n := len(responses); n == 0 || n > MaxResponses {
		return nil, fmt.Errorf("the stamp has %d responses, want 1 to %d", n, MaxResponses)
	}
	for _, response := range responses {
		if n := len(response); n == 0 || n > MaxResponseBytes {
			return nil, fmt.Errorf("a response has %d bytes, want 1 to %d", n, MaxResponseBytes)
		}
	}
	stamp, err := parseStatement(statement)
	if err != nil {
		return nil, fmt.Errorf("the stamp's statement is malformed: %w", err)
	}
	stamp.Responses = responses
	return stamp, nil
}

// parseStatement returns a stamp without responses.
func parseStatement(statement []byte) (*Stamp, error) {
	s, err := newScanner(statement, statementHeader)
	if err != nil {
		return nil, err
	}
	if !s.acceptLine("earlier") {
		return nil, errors.New(`want its second line to begin with "earlier"`)
	}
	number, err := s.readNumber()
	if err != nil {
		return nil, err
	}
	earlier, err := s.readHash()
	if err != nil {
		return nil, err
	}
	certified := []byte(s.rest)
	if err := checkCanonical(statement, Statement(number, earlier, certified)); err != nil {
		return nil, err
	}

	withoutWitnesses, _, err := witness.Cut(certified)
	if err != nil {
		return nil, err
	}
	certificate, err := tlog.ParseCertificate(withoutWitnesses)
	if err != nil {
		return nil, err
	}
	return &Stamp{Statement: statement, Number: number, EarlierRoot: earlier, Certificate: certificate}, nil
}

// readStamp reads the words of a "stamp" line: the statement, and then the responses.
func readStamp(s *scanner) (*Stamp, error) {
	statement, err := s.readBase64()
	if err != nil {
		return nil, err
	}
	var responses [][]byte
	for s.hasWords() {
		response, err := s.readBase64()
		if err != nil {
			return nil, err
		}
		responses = append(responses, response)
	}
	return NewStamp(statement, responses)
}

// appendLine appends the "stamp" line to text.
func (s *Stamp) appendLine(text []byte) []byte {
	values := append([][]byte{s.Statement}, s.Responses...)
	return appendLine(text, "stamp", values, nil)
}

// Hash returns the stamp's leaf hash in the tree of stamps. The leaf is its whole line, including the responses.
func (s *Stamp) Hash() digest.Digest { return tlog.LeafHash(s.appendLine(nil)) }

// checkCovers fails unless path proves that previous is in the tree of earlier stamps that s names.
func (s *Stamp) checkCovers(previous *Stamp, path []digest.Digest) error {
	if err := tlog.VerifyInclusion(previous.Hash(), previous.Number, s.Number, path, s.EarlierRoot); err != nil {
		return fmt.Errorf("stamp %d does not cover stamp %d: %w", s.Number, previous.Number, err)
	}
	return nil
}
