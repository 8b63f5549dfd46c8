package charging

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"

	"golang.org/x/text/encoding/unicode"

	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxBytes is the largest file that is read whole: some 10,000 records. [Scan] has no such limit.
const MaxBytes = 16 << 20

const (
	maxValueBytes = 1 << 20 // limit for one record or encoded value, before decoding
	maxEncodings  = 4       // layers of base64 or hexadecimal, and layers of escaping
)

// begin is the header of every record.
const begin = "OCMF|"

// ErrNoRecord reports that a text contains no OCMF record.
var ErrNoRecord = errors.New("no charging record in the Open Charge Metering Format (OCMF), which begins with OCMF|: " +
	"ask the operator for the record that the station signed")

// A FormatError reports signed meter data in a format other than OCMF. It matches [ErrNoRecord].
type FormatError struct {
	Format string // such as "Alfen" or "SML/EDL40"; empty if the format is unknown
}

func (e *FormatError) Error() string {
	if e.Format == "" {
		return "the signed data is not an OCMF record, and its format is unknown: copy it again, or ask the operator"
	}
	return "this is signed meter data in the " + e.Format + " format, and only OCMF text records are read: " +
		"check it with the transparency software that the operator names"
}

// Is reports whether target is [ErrNoRecord].
func (*FormatError) Is(target error) bool { return target == ErrNoRecord }

// A Position is a place in a stream.
type Position struct {
	Offset int64 `json:"offset"` // number of bytes before the position
	Lines  int64 `json:"lines"`  // number of line ends before the position
}

// An Item is a record, or the reason why something that looks like one cannot be read.
type Item struct {
	Record *Record // nil if Err is set
	Err    error   // never quotes the input, which may name a driver
	Place  string  // "record 3" or "value 2, record 1", counted from where the scan started
	At     Position
	// Resume is where a later scan can start without missing any item after this one. That scan may repeat items.
	// Resume advances at the end of a line, or of a JSON or XML document that spans lines; in UTF-16 it stays at 0.
	Resume Position
	// Unfinished reports that the input ended in the line or document of this item. If the input is still being
	// written, a later scan may find the rest of the record, or its key.
	Unfinished bool
}

// Scan returns the records and faults of a stream in order, in bounded memory and linear time. It continues after a
// fault. An error ends the sequence: r failed, or its content is not text. The caller has positioned r at the given
// position, which is zero or an item's Resume.
//
// Scan does not depend on a container's schema. It finds records in any text (OCPP messages and logs, OCPI CDRs, CSV,
// JSON, XML), whether they are plain, escaped, or encoded in base64 or hexadecimal. A record gets the key of the
// innermost JSON object, XML element or line around it that has one. Nothing else is taken from the container.
func Scan(r io.Reader, from Position) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		text := r
		wide := false
		if from.Offset == 0 {
			var err error
			if text, wide, err = asUTF8(r); err != nil {
				yield(Item{}, err)
				return
			}
		}
		s := &scanner{source: text, position: from, found: newCollector(from, func(item Item) bool {
			if wide {
				item.Resume = Position{}
			}
			return yield(item, nil)
		})}
		s.scanStream()
		if !errors.Is(s.err, io.EOF) && !s.found.stopped {
			yield(Item{}, s.err)
		}
	}
}

// asUTF8 refuses a stream that does not begin like text, and converts UTF-16.
func asUTF8(r io.Reader) (text io.Reader, wide bool, err error) {
	b := bufio.NewReader(r)
	if _, err := b.Peek(8); err != nil && !errors.Is(err, io.EOF) {
		return nil, false, err
	}
	head, _ := b.Peek(min(b.Buffered(), 256)) // these bytes are buffered
	if bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff")) {
		text = unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(b)
		wide = true
		head = head[:min(len(head), 4)]
	} else {
		text = b
	}
	_, err = userfile.Text(head)
	return text, wide, err
}

// Read returns the records in a file, in any form that [Scan] finds. A repeated record counts once. The error names
// the first record that cannot be read. Data in another format is an error if the file has no OCMF record.
//
// A record without a key beside it gets the key that came with the other records of its station. If the file has the
// records of one station and one key elsewhere in its text, they get that key.
func Read(file []byte) ([]*Record, error) {
	text, err := userfile.Text(file)
	if err != nil {
		return nil, err
	}
	var all []*Record
	var formatErr error
	seen := map[string]*Record{}
	found := newCollector(Position{}, func(item Item) bool {
		r := item.Record
		switch {
		case errors.Is(item.Err, ErrNoRecord):
			if formatErr == nil {
				formatErr = item.Err
			}
		case errors.Is(item.Err, errXMLCutShort):
			err = item.Err
		case item.Err != nil:
			err = fmt.Errorf("%s: %w (line %d)", item.Place, item.Err, item.At.Lines+1)
		default:
			id := string(r.hash[:]) + r.signature
			if first := seen[id]; first == nil {
				seen[id] = r
				all = append(all, r)
			} else if first.Key == nil && first.KeyFault == nil {
				first.Key = r.Key
				first.KeyFault = r.KeyFault
			}
		}
		return err == nil
	})
	s := &scanner{text: text, err: io.EOF, found: found}
	s.scanStream()
	switch {
	case err != nil:
		return nil, err
	case len(all) == 0 && formatErr != nil:
		return nil, formatErr
	case len(all) == 0:
		return nil, ErrNoRecord
	}
	shareKeys(all, found.loose)
	return all, nil
}

// shareKeys fills in the key of records that have none, if their station has exactly one known key. OCPP stations may
// send the key only once per transaction.
func shareKeys(records []*Record, loose keySlot) {
	stations := make([]Station, len(records))
	keys := map[Station]keySlot{}
	for i, r := range records {
		stations[i] = r.Station()
		slot := keys[stations[i]]
		slot.add(keySlot{key: r.Key})
		keys[stations[i]] = slot
	}
	for i, r := range records {
		if r.Key != nil || r.KeyFault != nil {
			continue
		}
		if slot := keys[stations[i]]; !slot.empty() && stations[i] != (Station{}) {
			r.Key = slot.key
		} else if len(keys) == 1 {
			r.Key = loose.key
		}
	}
}
