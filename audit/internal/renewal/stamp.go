package renewal

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
)

// Bounds of a stamp.
const (
	MaxResponses      = 8
	MaxResponseBytes  = 32 << 10
	MaxStatementBytes = witness.MaxSize + 128
)

const statementHeader = "lacre/timestamp/v1\n"

// Stamp is a statement about a checkpoint, with the authorities' responses to it.
type Stamp struct {
	Statement []byte
	Responses [][]byte

	Number      uint64            // also the number of earlier stamps
	Earlier     digest.Digest     // root of the tree of earlier stamps
	Certificate *tlog.Certificate // not verified
}

// Statement returns the text to time-stamp. certified is a certificate, with any witnesses' cosignatures.
func Statement(number uint64, earlier digest.Digest, certified []byte) []byte {
	head := appendLine([]byte(statementHeader), fmt.Sprint("earlier ", number), nil, []digest.Digest{earlier})
	return append(head, certified...)
}

// NewStamp parses a statement. It checks only the number and size of the responses.
func NewStamp(statement []byte, responses [][]byte) (*Stamp, error) {
	if n := len(responses); n == 0 || n > MaxResponses {
		return nil, fmt.Errorf("the stamp has %d responses, want 1 to %d", n, MaxResponses)
	}
	for _, r := range responses {
		if len(r) == 0 || len(r) > MaxResponseBytes {
			return nil, fmt.Errorf("a response has %d bytes, want 1 to %d", len(r), MaxResponseBytes)
		}
	}
	s := &scanner{rest: strings.TrimPrefix(string(statement), statementHeader)}
	s.next("earlier")
	stamp := &Stamp{Statement: statement, Responses: responses, Number: s.number(), Earlier: s.hash()}
	if !bytes.Equal(Statement(stamp.Number, stamp.Earlier, []byte(s.rest)), statement) {
		return nil, errors.New("the first two lines of the statement are malformed")
	}
	certified, _, err := witness.Cut([]byte(s.rest))
	if err == nil {
		stamp.Certificate, err = tlog.ParseCertificate(certified)
	}
	return stamp, err
}

func (s *Stamp) appendLine(b []byte) []byte {
	return appendLine(b, "stamp", append([][]byte{s.Statement}, s.Responses...), nil)
}

// Hash returns the stamp's leaf hash in the tree of stamps.
func (s *Stamp) Hash() digest.Digest { return tlog.LeafHash(s.appendLine(nil)) }
