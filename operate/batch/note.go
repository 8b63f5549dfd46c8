package batch

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Note is information about the ledger for offline signers. It is stored in the "ledger" member next to a
// statement's payload. It is not signed and has no effect on the ledger.
type Note struct {
	AsOf string `json:"as_of"` // when the statement was drafted
	// Configurations proves who may sign, like the "configurations" file in a network directory. In a
	// batch, only the first statement carries it.
	Configurations []byte `json:"configurations,omitempty"`
	// Approvals are the payloads of the approvals that name the statements' parameters, except for built-in
	// modules. In a batch, only the first statement carries them.
	Approvals [][]byte `json:"approvals,omitempty"`
	// Modules maps each meter to the module that computes the revealed results.
	Modules map[string]digest.Digest `json:"modules,omitempty"`
	// Before holds the previous values, encoded as a statement of the same type.
	Before   []byte `json:"before,omitempty"`
	Standing string `json:"standing,omitempty"`
	Site     string `json:"site,omitempty"`
	Seal     string `json:"seal,omitempty"`
	// Responsible is the notified body that must sign, unless it is the only one. Authorities may sign instead.
	Responsible string                   `json:"responsible,omitempty"`
	Authorities []*recordv1.NotifiedBody `json:"authorities,omitempty"`
	// Doubters are the notified bodies that must sign a doubt that continues theirs, unless the network has only one.
	Doubters []string `json:"doubters,omitempty"`
	// Remarks name the responsible bodies, the decisions that are replaced, the periods that are corrected and the
	// doubts that are carried or ended. Only the first statement carries them.
	Remarks []string `json:"remarks,omitempty"`
	// Header is the header record of the block from which a recovery continues.
	Header []byte `json:"header,omitempty"`
	// TLSKey accompanies a replica's lock. It is the SHA-256 of the SubjectPublicKeyInfo of the replica's TLS key.
	TLSKey []byte `json:"tls_key,omitempty"`
}

// MaxConfigurationBytes limits the configurations in a note, so that the file can still be mailed.
const MaxConfigurationBytes = 256 << 10

// source returns a text that states where a note came from and that the note is unsigned.
func (n *Note) source() string {
	return "what the drafter's machine read on " + fieldtree.Literal(n.AsOf) + " (not signed)"
}

func (n *Note) before(m proto.Message) (*Before, error) {
	b := &Before{Standing: n.Standing, Site: n.Site, Seal: n.Seal, Source: n.source()}
	if len(n.Before) > 0 {
		b.Message = record.NewMessage(record.TypeOf(m))
		if err := record.Decode(n.Before, record.MaxBytes, b.Message); err != nil {
			return nil, fmt.Errorf("the file's note about the state of the ledger is damaged: %w; ask for the file again", err)
		}
	}
	if b.Message == nil && b.Standing == "" && b.Site == "" && b.Seal == "" {
		return nil, nil
	}
	return b, nil
}

// NotesFor returns the notes for new statements. configurations may be nil.
func (k *Known) NotesFor(messages []proto.Message, configurations []byte, now time.Time) ([]*Note, error) {
	notes := make([]*Note, len(messages))
	for i, m := range messages {
		notes[i] = &Note{AsOf: notation.Time(now.Truncate(time.Second)), Modules: k.Modules}
		if i == 0 && len(configurations) <= MaxConfigurationBytes {
			notes[i].Configurations = configurations
		}
		if i == 0 {
			notes[i].Approvals = k.Approvals
		}
		b, err := k.before(i, m)
		if err != nil {
			return nil, err
		}
		if b == nil {
			continue
		}
		notes[i].Standing = b.Standing
		notes[i].Site = b.Site
		notes[i].Seal = b.Seal
		if b.Message != nil {
			if notes[i].Before, err = wire.Encode(b.Message); err != nil {
				return nil, err
			}
		}
	}
	return notes, nil
}

// Annotate adds notes to the file that Draft returned. It fails if the file would be too large to read once it is
// signed.
func Annotate(draft []byte, notes []*Note) ([]byte, error) {
	file, err := annotate(draft, notes)
	if size := len(file) + bytes.Count(file, []byte("\n"))*signatureBytes; size > MaxFileBytes {
		return nil, fmt.Errorf("the signed statements would take %s, want at most %s: make several batches",
			userfile.Size(int64(size)), userfile.Size(MaxFileBytes))
	}
	return file, err
}

// annotate adds notes to a file that has one statement per line.
func annotate(file []byte, notes []*Note) ([]byte, error) {
	if len(notes) == 0 {
		return file, nil
	}
	var out bytes.Buffer
	i := 0
	for line := range bytes.Lines(file) {
		if i < len(notes) && notes[i] != nil {
			note, err := json.Marshal(notes[i])
			if err != nil {
				return nil, err
			}
			line = bytes.TrimSuffix(bytes.TrimRight(line, "\n"), []byte("}"))
			line = append(append(append(bytes.Clone(line), `,"ledger":`...), note...), "}\n"...)
		}
		out.Write(line)
		i++
	}
	return out.Bytes(), nil
}

// ReadNoted is like Read but also returns each statement's note, or nil where there is none.
func ReadNoted(path string) (Batch, []*Note, error) {
	file, err := userfile.Read(path, MaxFileBytes)
	if err != nil {
		return nil, nil, err
	}
	b, notes, err := ParseNoted(file)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, notes, nil
}

// ParseNoted is like ReadNoted but takes the file's contents.
func ParseNoted(file []byte) (Batch, []*Note, error) {
	b, err := Parse(file)
	if err != nil {
		return nil, nil, err
	}
	notes, err := notesOf(file)
	return b, notes, err
}

func notesOf(file []byte) ([]*Note, error) {
	values, err := signedfile.Values(file)
	if err != nil {
		return nil, err
	}
	notes := make([]*Note, len(values))
	for i, value := range values {
		var v struct {
			PayloadType string `json:"payloadType"`
			Ledger      *Note  `json:"ledger"`
		}
		if json.Unmarshal(value, &v) == nil && v.PayloadType != "" { // a malformed note does not invalidate the statement
			notes[i] = v.Ledger
		}
	}
	return notes, nil
}
