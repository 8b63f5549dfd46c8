package metering

// This file keeps "lacre meter send" from signing a recording twice by accident.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/vector"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const (
	// recordingsFile, in a meter's directory, lists the recordings that the command signed, oldest first.
	recordingsFile = "recordings.json"
	// keptRecordings is the number of entries that the file keeps, unless one run has signed more.
	keptRecordings = 1000
)

// errSentBefore marks the failure of a run that was given a recording which is recorded already.
var errSentBefore = errors.New("nothing was signed")

// A signedRecording is an entry of recordingsFile.
type signedRecording struct {
	Raw     digest.Digest `json:"raw_digest"`
	Counter uint64        `json:"counter"`
	// Intended marks an entry that was stored before its recording was signed. It remains only after a crash, and the
	// recording was then signed if the outbox has reached the counter.
	Intended bool `json:"intended,omitempty"`
}

// A recordingStore is the content of recordingsFile, with the recordings of this run.
type recordingStore struct {
	dir     string
	text    []byte // as it was read; nil if there was no file
	entries []signedRecording
	toSign  []digest.Digest // in order
}

// readRecordings reads the list in a meter's directory.
func readRecordings(dir string) (*recordingStore, error) {
	s := &recordingStore{dir: dir}
	var err error
	s.text, err = os.ReadFile(s.path())
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(s.text, &s.entries); err != nil {
		return nil, remedy.With(fmt.Errorf("%s is damaged: %w", s.path(), err),
			"restore the file, or delete it; the recordings that it lists can then be signed a second time")
	}
	return s, nil
}

func (s *recordingStore) path() string { return filepath.Join(s.dir, recordingsFile) }

// screen compares the plan's recordings with those that were signed before. It gives the pending ones their tickets,
// so that they are awaited and not signed. If any is recorded or is given twice, it removes all but the pending ones
// from the plan, and sets sentBeforeErr. With again, all are signed.
func (s *recordingStore) screen(planned *sendPlan, again bool) error {
	planned.tickets = make([]meter.Ticket, len(planned.vectors))
	outbox := &outboxState{dir: filepath.Join(s.dir, meter.OutboxDir)}
	firstSource := map[digest.Digest]string{}
	var repeated []string
	for i, channels := range planned.vectors {
		encoded, err := vector.Encode(recordv1.Encoding_ENCODING_RICE, channels)
		if err != nil {
			return fmt.Errorf("%s: %w", planned.sources[i], err)
		}
		raw := sample.DigestRaw(encoded)
		first, isCopy := firstSource[raw]
		if isCopy && !again {
			repeated = append(repeated, fmt.Sprintf("%s has the same signal as %s", planned.sources[i], first))
			continue
		}
		firstSource[raw] = planned.sources[i]

		var recordedAs uint64
		if earlier, ok := s.newest(raw); ok && !again {
			if planned.tickets[i], recordedAs, err = outbox.find(earlier); err != nil {
				return err
			}
		}
		switch {
		case recordedAs != 0:
			repeated = append(repeated, fmt.Sprintf("%s was already sent as sample %d", planned.sources[i], recordedAs))
		case planned.tickets[i].Counter == 0:
			s.toSign = append(s.toSign, raw)
		}
	}
	if len(repeated) > 0 {
		s.toSign = nil
		planned.keepPending()
		planned.sentBeforeErr = remedy.With(fmt.Errorf("%w: %s", errSentBefore, strings.Join(repeated, "; ")),
			"leave out what was sent; if the meter really measured the same signal again, give --again")
	}
	return nil
}

// newest returns the last entry of a recording.
func (s *recordingStore) newest(raw digest.Digest) (signedRecording, bool) {
	for _, e := range slices.Backward(s.entries) {
		if e.Raw == raw {
			return e, true
		}
	}
	return signedRecording{}, false
}

// outboxState holds a meter's undelivered samples. It is read at most once, before the meter is opened and
// starts to deliver.
type outboxState struct {
	dir              string
	nextCounter      uint64 // 0 until the outbox was read
	pending, refused []*sample.Sample
}

// find returns the ticket of a recording's sample if that is pending, or else its counter if it is recorded. Both are
// zero if the recording must be signed. A sample may have a higher counter than its entry, because the meter signs it
// again if the ledger has used that counter.
func (o *outboxState) find(e signedRecording) (pending meter.Ticket, recordedAs uint64, err error) {
	if err := o.read(); err != nil {
		return meter.Ticket{}, 0, err
	}
	matches := func(s *sample.Sample) bool { return s.RawDigest == e.Raw && s.Counter >= e.Counter }
	if i := slices.IndexFunc(o.pending, matches); i >= 0 {
		return meter.Ticket{Counter: o.pending[i].Counter, Sample: o.pending[i].Digest}, 0, nil
	}
	neverSigned := e.Intended && e.Counter >= o.nextCounter
	if neverSigned || slices.ContainsFunc(o.refused, matches) {
		return meter.Ticket{}, 0, nil
	}
	return meter.Ticket{}, e.Counter, nil
}

func (o *outboxState) read() error {
	if o.nextCounter != 0 {
		return nil
	}
	backlog, err := meter.ReadBacklog(o.dir)
	if errors.Is(err, fs.ErrNotExist) {
		o.nextCounter = 1
		return nil
	}
	if err != nil {
		return err
	}
	o.nextCounter = backlog.NextCounter
	o.pending, o.refused, err = meter.ReadUnrecorded(o.dir)
	return err
}

// intend stores the recordings that are about to be signed from the counter next on, so that no crash can hide one. It
// fails if the file has changed since it was read. s may be nil. The caller holds the outbox's lock.
func (s *recordingStore) intend(next uint64) error {
	if s == nil || len(s.toSign) == 0 {
		return nil
	}
	current, err := readRecordings(s.dir)
	if err != nil {
		return err
	}
	if !bytes.Equal(current.text, s.text) {
		return remedy.With(errors.New("nothing was signed, because another command has sent a recording in the meantime"),
			"run the command again")
	}
	s.entries = slices.DeleteFunc(s.entries, func(e signedRecording) bool { return e.Intended && e.Counter >= next })

	intended := slices.Clone(s.entries)
	for i, raw := range s.toSign {
		intended = append(intended, signedRecording{Raw: raw, Counter: next + uint64(i), Intended: true})
	}
	if err := s.write(intended); err != nil {
		return fmt.Errorf("nothing was signed, because the list of recordings cannot be stored: %w", err)
	}
	return nil
}

// confirm replaces the entries that intend stored. counters has those of the recordings that were signed, in order. s
// may be nil.
func (s *recordingStore) confirm(counters []uint64) error {
	if s == nil || len(s.toSign) == 0 {
		return nil
	}
	for i, counter := range counters {
		s.entries = append(s.entries, signedRecording{Raw: s.toSign[i], Counter: counter})
	}
	return s.write(s.entries[max(0, len(s.entries)-max(keptRecordings, len(counters))):])
}

func (s *recordingStore) write(entries []signedRecording) error {
	text, err := json.Marshal(entries)
	if err != nil {
		return err
	}
	return durable.WriteFile(s.path(), append(text, '\n'), 0o600)
}
