package state

import (
	"runtime"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/parallel"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// RawVector is what the transition needs to know about a raw vector.
type RawVector struct {
	Digest digest.Digest // digest of the encoded vector
	Size   int           // size of the encoded vector in bytes
}

// DescribeRaw returns the digest and size of an encoded raw vector.
func DescribeRaw(vector []byte) RawVector {
	return RawVector{Digest: sample.DigestRaw(vector), Size: len(vector)}
}

// Submission is the decoded records that one client submitted together: one statement, one event, 1 to 1,024
// heartbeats, or one endorsement set followed by 1 to 1,024 measurements. It is immutable, so it may be parsed on
// any goroutine, shared and kept. Block.Submit makes all checks that depend on the state.
type Submission struct {
	items []item
	raw   []RawVector // one for each measurement, in order
	// heartbeats is set if the items are heartbeats, which are accepted or refused independently.
	heartbeats bool
	// proven replaces the submission from record version 5; see ParseProven.
	proven *Submission
}

// item is one decoded record. Either exactly one of its pointers is set, or err is set.
type item struct {
	bytes       []byte        // the leaf's exact bytes
	hash        digest.Digest // its RFC 6962 leaf hash; zero if record.Parse failed
	err         error         // a *reason.Error that explains why the record cannot be submitted
	statement   *statement
	set         *endorsementSet
	measurement *measurement
	event       *event
	heartbeat   *parsedHeartbeat
}

// parsedTogether is the number of records that justifies a goroutine. Parsing one takes about 4 us.
const parsedTogether = 64

// ParseSubmission decodes records and makes the checks that need no state. For statements it checks only the form,
// because validating their keys is expensive and unauthorised callers must not be able to trigger it.
//
// It never fails: a problem with a record becomes that record's outcome in Submit. It retains the slices in
// records, so the caller must not modify them.
func ParseSubmission(records [][]byte, raw []RawVector) *Submission {
	s := &Submission{items: make([]item, len(records)), raw: raw}
	parallel.Parts(len(records), parsedTogether, runtime.GOMAXPROCS(0), func(from, to int) {
		for i := from; i < to; i++ {
			s.items[i] = parseItem(records[i])
		}
	})
	s.checkShape()
	return s
}

// Len returns the number of records.
func (s *Submission) Len() int { return len(s.items) }

// IsNetworkConfig reports whether the submission changes the configuration. Such a submission must be alone in its
// block (rule C6).
func (s *Submission) IsNetworkConfig() bool {
	return len(s.items) == 1 && s.items[0].statement != nil && s.items[0].statement.config() != nil
}

func parseItem(b []byte) item {
	it := item{bytes: b}
	r, err := record.Parse(b)
	if err != nil {
		it.err = err
		return it
	}
	it.hash = tlog.LeafHash(b) // only after Parse has bounded the size
	switch body := r.GetBody().(type) {
	case *recordv1.Record_Statement:
		it.statement, it.err = parseStatement(record.ToEnvelope(body.Statement))
	case *recordv1.Record_EndorsementSet:
		it.set, it.err = parseEndorsementSet(b, body.EndorsementSet)
	case *recordv1.Record_Measurement:
		it.measurement, it.err = parseMeasurement(body.Measurement)
	case *recordv1.Record_SecurityEvent:
		it.event, it.err = parseEvent(body.SecurityEvent)
	case *recordv1.Record_Heartbeat:
		it.heartbeat, it.err = parseHeartbeat(body.Heartbeat)
	default:
		it.err = reason.New(reason.WrongPlace, "a block header is made by the ledger, never submitted")
	}
	if it.err != nil {
		it.statement = nil
		it.set = nil
		it.measurement = nil
		it.event = nil
		it.heartbeat = nil
	}
	return it
}

// checkShape marks the records that are not allowed at their position in the submission.
func (s *Submission) checkShape() {
	if len(s.items) == 0 {
		return
	}
	misplaced := func(format string, args ...any) {
		for i := range s.items {
			if s.items[i].err == nil {
				s.items[i].err = reason.New(reason.WrongPlace, format, args...)
			}
		}
	}
	first := &s.items[0]
	if len(s.items) > 1 && (first.statement != nil && first.statement.since() > 1 ||
		first.event != nil && first.event.since() > 1) {
		// A build that does not know this form sees a malformed first record and handles the other records according
		// to their kind. All builds must do the same, so that they produce the same blocks.
		first.statement = nil
		first.event = nil
		first.err = reason.New(reason.Malformed,
			"a statement or event must be submitted alone, but this submission has %d records", len(s.items))
	}
	alone := first.statement != nil || first.event != nil
	s.heartbeats = !alone && first.set == nil &&
		slices.ContainsFunc(s.items, func(it item) bool { return it.heartbeat != nil })
	switch {
	case alone && len(s.items) > 1:
		misplaced("a statement or event must be submitted alone, but this submission has %d records", len(s.items))
	case (alone || s.heartbeats) && len(s.raw) > 0:
		misplaced("a submission without measurements came with %d raw vectors", len(s.raw))
	case alone:
	case s.heartbeats && len(s.items) > heartbeat.MaxBatch:
		misplaced("%d heartbeats in a submission, at most %d", len(s.items), heartbeat.MaxBatch)
	case s.heartbeats:
		for i := range s.items {
			if it := &s.items[i]; it.err == nil && it.heartbeat == nil {
				it.err = reason.New(reason.WrongPlace, "a submission of heartbeats cannot contain other records")
			}
		}
	case first.set == nil:
		misplaced("measurements need an endorsement set before them")
	case len(s.items) < 2 || len(s.items) > 1+record.MaxClaims:
		misplaced("an endorsement set came with %d measurements, want 1 to %d", len(s.items)-1, record.MaxClaims)
	case len(s.raw) != len(s.items)-1:
		misplaced("%d raw vectors came with %d measurements", len(s.raw), len(s.items)-1)
	default:
		for i := 1; i < len(s.items); i++ {
			if it := &s.items[i]; it.err == nil && it.measurement == nil {
				it.err = reason.New(reason.WrongPlace, "only measurements may follow an endorsement set")
			}
		}
	}
}
