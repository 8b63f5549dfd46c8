// Package batch stores several statements in one file, so that a notified body compares one digest and
// unlocks each key once, regardless of the number of meters.
//
// Invariants:
//   - A batch of one statement has the same bytes and digest as that statement.
//   - The digest covers every statement, in order.
//   - Two statements have the same subject only if the second names the first as its predecessor (IsSequence).
//   - Each statement is signed and recorded separately.
//   - A Note is informational: no digest or signature covers it, and it is never submitted.
package batch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/parallel"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	// MaxStatements limits the size of a batch, which is kept in memory.
	MaxStatements = signedfile.MaxValues
	// MaxFileBytes limits the size of a batch file.
	MaxFileBytes = 256 << 20
	// signatureBytes is the space reserved for each statement's signatures. It is enough for four.
	signatureBytes = 800
)

// Batch is one or more statements with their signatures so far.
type Batch []*envelope.Envelope

// Read reads a file of one or more statements, signed or unsigned. It tolerates reformatting by editors and
// mail programs.
func Read(path string) (Batch, error) {
	b, err := userfile.Read(path, MaxFileBytes)
	if err != nil {
		return nil, err
	}
	batch, err := Parse(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return batch, nil
}

// Parse is like Read but takes the file's contents.
func Parse(file []byte) (Batch, error) {
	values, err := signedfile.Values(file)
	if err != nil {
		return nil, err
	}
	if len(values) <= 1 {
		e, err := statement.ParseDraft(file)
		if err != nil {
			return nil, err
		}
		return Batch{e}, nil
	}
	batch := make(Batch, len(values))
	err = inParallel(len(values), func(i int) (err error) {
		if batch[i], err = statement.ParseDraft(values[i]); err != nil {
			return fmt.Errorf("statement %d of %d: %w", i+1, len(values), err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return batch, batch.check()
}

// inParallel calls f for 0 to n-1 on all cores and returns the error with the lowest index. It stops early
// after an error.
func inParallel(n int, f func(i int) error) error {
	const step = 256
	errs := make([]error, min(n, step))
	for from := 0; from < n; from += step {
		parallel.Each(min(step, n-from), runtime.GOMAXPROCS(0), func(i int) { errs[i] = f(from + i) })
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// check returns an error if b is not a valid batch. A single statement is left for the caller to check.
func (b Batch) check() error {
	if len(b) == 1 {
		return nil
	}
	if len(b) > MaxStatements {
		return fmt.Errorf("there are %d statements, want at most %d: make several batches", len(b), MaxStatements)
	}
	_, err := b.subjects()
	return err
}

// ReadSigned reads a file of signed statements, one or many.
func ReadSigned(path string) (Batch, error) {
	b, err := userfile.Read(path, MaxFileBytes)
	if err != nil {
		return nil, err
	}
	values, err := signedfile.Values(b)
	if err == nil && len(values) == 0 {
		err = errors.New("it is empty")
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not a signed statement: %w", path, err)
	}
	batch := make(Batch, len(values))
	for i, value := range values {
		if batch[i], err = signedfile.ParseAny(value); err != nil {
			return nil, fmt.Errorf("%s is not a signed statement: %w", place(path, i, len(values)), err)
		}
	}
	return batch, batch.check()
}

func place(path string, i, of int) string {
	if of == 1 {
		return path
	}
	return fmt.Sprintf("%s: number %d of %d", path, i+1, of)
}

// subjects returns the subject of each statement.
func (b Batch) subjects() ([]string, error) {
	subjects := make([]string, len(b))
	last := make(map[string]int, len(b))
	for i, e := range b {
		subject, err := state.SubjectOf(e)
		if err != nil {
			return nil, fmt.Errorf("statement %d of %d: %w", i+1, len(b), err)
		}
		if earlier, twice := last[subject]; twice && !follows(e, b[earlier]) {
			return nil, fmt.Errorf("statements %d and %d are both about %s: the second can be checked only after the first "+
				"is on the ledger, so put them in separate batches", earlier+1, i+1, subject)
		}
		subjects[i] = subject
		last[subject] = i
	}
	return subjects, nil
}

// follows reports whether a statement names an earlier one as its predecessor.
func follows(e, earlier *envelope.Envelope) bool {
	place, err := headerOf(e)
	return err == nil && place.Predecessor == earlier.Digest()
}

// Corrects reports whether b contains a correction.
func (b Batch) Corrects() bool {
	return slices.ContainsFunc(b, func(e *envelope.Envelope) bool { return e.PayloadType == record.TypeCorrection })
}

// IsSequence reports whether b has several statements on one subject. Each statement of such a batch may be submitted
// only after all earlier ones are recorded, so Check and Submit refuse it.
func (b Batch) IsSequence() bool {
	subjects, err := b.subjects()
	return err == nil && repeats(subjects)
}

func repeats(subjects []string) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(subjects)))) < len(subjects)
}

// headerOf returns a statement's position in its subject's chain.
func headerOf(e *envelope.Envelope) (place statement.Place, err error) {
	if e.PayloadType == record.TypeApproval {
		terms, err := approval.Parse(e.Payload)
		if err != nil {
			return place, err
		}
		return statement.Place{NetworkID: terms.NetworkID, Sequence: terms.Sequence, Predecessor: terms.Predecessor}, nil
	}
	m, ok := record.NewMessage(e.PayloadType).(interface {
		proto.Message
		GetHeader() *recordv1.StatementHeader
	})
	if !ok {
		return place, fmt.Errorf("unknown type of statement: %.80q", e.PayloadType)
	}
	if err := record.Decode(e.Payload, record.MaxBytes, m); err != nil {
		return place, err
	}
	h := m.GetHeader()
	place.Sequence = h.GetSequence()
	if len(h.GetPredecessor()) > 0 {
		if place.Predecessor, err = record.Digest32("predecessor", h.GetPredecessor()); err != nil {
			return place, err
		}
	}
	if len(h.GetNetworkId()) > 0 { // the first configuration has no network id
		place.NetworkID, err = record.Digest32("network_id", h.GetNetworkId())
	}
	return place, err
}

// NetworkOf returns the id of the network that a statement is for.
func NetworkOf(e *envelope.Envelope) (digest.Digest, error) {
	place, err := headerOf(e)
	return place.NetworkID, err
}

// Digest returns the digest that signers compare: the statement's own if there is only one, and otherwise a
// digest of all statement digests in order.
func (b Batch) Digest() digest.Digest {
	if len(b) == 1 {
		return b[0].Digest()
	}
	fields := make([][]byte, len(b))
	for i, e := range b {
		fields[i] = e.Digest().Bytes()
	}
	return digest.OfFields(digest.Batch, fields...)
}

// EncodeWith is like Encode but adds a note to each statement.
func (b Batch) EncodeWith(notes []*Note) ([]byte, error) {
	file, err := b.Encode()
	if err != nil || !slices.ContainsFunc(notes, func(n *Note) bool { return n != nil }) {
		return file, err
	}
	return annotate(file, notes)
}

// Encode encodes signed statements, one per line. A single statement is encoded as its bare envelope. If only some
// statements are signed, because the others need another signer, it encodes those as drafts.
func (b Batch) Encode() ([]byte, error) {
	if len(b) == 1 {
		return b[0].Encode()
	}
	var file bytes.Buffer
	signed := b.signatures() > 0
	for i, e := range b {
		line, err := e.Encode()
		if signed && len(e.Signatures) == 0 {
			line, err = json.Marshal(statement.Draft{PayloadType: e.PayloadType, Payload: e.Payload})
		}
		if err != nil {
			return nil, fmt.Errorf("statement %d of %d: %w", i+1, len(b), err)
		}
		file.Write(append(line, '\n'))
	}
	return file.Bytes(), nil
}

// signatures counts the signatures of all statements.
func (b Batch) signatures() (n int) {
	for _, e := range b {
		n += len(e.Signatures)
	}
	return n
}

// DraftWith is like Draft but adds notes for offline signers.
func DraftWith(messages []proto.Message, notes []*Note) (file []byte, b Batch, err error) {
	if file, b, err = Draft(messages); err == nil {
		file, err = Annotate(file, notes)
	}
	return file, b, err
}

// Draft runs the checks that need no ledger and encodes the messages as unsigned statements.
func Draft(messages []proto.Message) (file []byte, b Batch, err error) {
	if len(messages) == 0 {
		return nil, nil, errors.New("there is no statement to write")
	}
	lines := make([][]byte, len(messages))
	b = make(Batch, len(messages))
	err = inParallel(len(messages), func(i int) (err error) {
		lines[i], b[i], err = statement.NewDraft(messages[i])
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return bytes.Join(lines, nil), b, b.check()
}
