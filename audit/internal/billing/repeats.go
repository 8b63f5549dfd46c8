package billing

import "github.com/lacre-metrology/lacre/core/digest"

// A Recording is the raw vector of a sample, with the time that it lasts.
type Recording struct {
	Counter     uint64
	RawDigest   digest.Digest
	From, Until int64 // in Unix nanoseconds; Until is exclusive
	Counted     bool  // its amounts are part of the bill or the sum
}

// A Repeat is a counted recording that was sent twice.
type Repeat struct {
	Recording
	OtherCounter uint64
}

// A RepeatFinder finds the recordings of one meter that were sent twice: they have the same raw vector, and overlap in
// time. Neither fact is enough alone: two deliveries can have equal signals, and a sender may date a file at the time
// of sending. The zero value is ready to use.
type RepeatFinder struct {
	latest map[digest.Digest]*seenRecording // for each raw vector, the sample that ends last
}

type seenRecording struct {
	Recording
	reported bool
}

// Add adds r, and returns the repeats that it reveals. Recordings must be added in the order of their counters.
//
// The ledger cannot show which of two capture times is right, so both samples are repeats if they are counted. That
// also applies to a copy of a sample that is not counted, such as a test signal. No sample is returned twice.
func (f *RepeatFinder) Add(r Recording) []Repeat {
	if f.latest == nil {
		f.latest = map[digest.Digest]*seenRecording{}
	}
	own := &seenRecording{Recording: r}
	earlier := f.latest[r.RawDigest]
	if earlier == nil || own.Until >= earlier.Until {
		f.latest[r.RawDigest] = own
	}
	if earlier == nil || own.From >= earlier.Until {
		return nil
	}
	return append(earlier.report(own.Counter), own.report(earlier.Counter)...)
}

// report returns r as a repeat, unless r is not counted or was already reported.
func (r *seenRecording) report(otherCounter uint64) []Repeat {
	if !r.Counted || r.reported {
		return nil
	}
	r.reported = true
	return []Repeat{{Recording: r.Recording, OtherCounter: otherCounter}}
}
