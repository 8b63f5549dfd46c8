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
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Note is what a statement's file says of the ledger, for those who sign without a connection: the
// member "ledger" beside the payload. Nobody signs it, and it decides nothing.
type Note struct {
	AsOf string `json:"as_of"` // when the statement was drafted
	// Configurations prove who may sign, as the file "configurations" of a network's directory does. Of
	// many statements the first has them for all.
	Configurations []byte `json:"configurations,omitempty"`
	// Approvals are the payloads of the approvals that name the statements' parameters, unless their modules are built
	// in. The first statement has them for all.
	Approvals [][]byte `json:"approvals,omitempty"`
	// Modules compute the results that the statement reveals, by meter.
	Modules map[string]digest.Digest `json:"modules,omitempty"`
	// Before is the payload of a statement of the same type with what stood there until then.
	Before   []byte `json:"before,omitempty"`
	Standing string `json:"standing,omitempty"`
	Site     string `json:"site,omitempty"`
	Seal     string `json:"seal,omitempty"`
}

// MaxConfigurationBytes bounds what a note carries, so that a file can still be mailed.
const MaxConfigurationBytes = 256 << 10

// source says how far a note can be believed.
func (n *Note) source() string {
	return "what the drafter's machine read on " + n.AsOf + " (not signed)"
}

func (n *Note) before(m proto.Message) (*Before, error) {
	b := &Before{Standing: n.Standing, Site: n.Site, Seal: n.Seal, Source: n.source()}
	if len(n.Before) > 0 {
		b.Message = record.NewMessage(record.TypeOf(m))
		if err := record.Decode(n.Before, record.MaxBytes, b.Message); err != nil {
			return nil, fmt.Errorf("the file's note of the ledger is damaged: %w; ask for the file again", err)
		}
	}
	if b.Message == nil && b.Standing == "" && b.Site == "" && b.Seal == "" {
		return nil, nil
	}
	return b, nil
}

// NotesFor are what to write beside new statements, by what is known of the ledger. configurations
// may be missing.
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
		notes[i].Standing, notes[i].Site, notes[i].Seal = b.Standing, b.Site, b.Seal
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

// annotate writes notes beside the statements of a file, which has one on each line.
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

// ReadNoted is Read with the notes beside the statements: as many, and nil where there is none.
func ReadNoted(path string) (Batch, []*Note, error) {
	file, err := userfile.Read(path, MaxFileBytes)
	if err != nil {
		return nil, nil, err
	}
	b, err := Parse(file)
	var notes []*Note
	if err == nil {
		notes, err = notesOf(file)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, notes, nil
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
		if json.Unmarshal(value, &v) == nil && v.PayloadType != "" { // the statement is good all the same
			notes[i] = v.Ledger
		}
	}
	return notes, nil
}
