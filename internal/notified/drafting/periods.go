package drafting

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file summarises what a file with corrections does to a meter's parameters in each period.

// A revision is a meter's timeline before and after a file.
type revision struct{ before, after *timeline.Timeline }

// revisionOf returns what a file does to a meter that it corrects. It returns nil if the ledger is unknown or would
// refuse the file.
func (s *summariser) revisionOf(ctx context.Context, id string, own batch.Batch) *revision {
	if s.Certified == nil {
		return nil
	}
	life, err := s.on(s.Certified).MeterLife(ctx, id)
	if err != nil {
		return nil
	}
	r := new(revision)
	if r.before, err = life.timeline(); err != nil {
		return nil
	}
	if r.after, err = life.timeline(own...); err != nil {
		return nil
	}
	return r
}

// revise finds the revision of each meter that a file corrects.
func (s *summariser) revise(ctx context.Context, b batch.Batch) {
	s.revisions = make(map[string]*revision)
	if !b.Corrects() {
		return
	}
	byMeter := make(map[string]batch.Batch)
	for _, m := range b.Messages() {
		if about, ok := m.(interface{ GetMeterId() string }); ok {
			byMeter[about.GetMeterId()] = append(byMeter[about.GetMeterId()], envelopeOf(m))
		}
	}
	for id, own := range byMeter {
		if own.Corrects() {
			s.revisions[id] = s.revisionOf(ctx, id, own)
		}
	}
}

// notePeriods adds the periods of a file's summary to its note, for signers who have no connection.
func (d *Desk) notePeriods(ctx context.Context, ledger *follower.Snapshot, b batch.Batch, note *batch.Note) {
	if ledger == nil || !b.Corrects() {
		return
	}
	s := &summariser{Desk: d, Basis: *signers.InForce(ledger), modules: map[digest.Digest]*approval.Approval{}}
	s.revise(ctx, b)
	for _, p := range s.periods() {
		note.Remarks = append(note.Remarks, p.String())
	}
}

// hideMeans removes the effects of the statements that are only the means of a correction: versions that the periods
// describe or that last one nanosecond, and doubts about the latter that the same file raises and lifts.
func (s *summariser) hideMeans(messages []proto.Message) {
	hide := func(m proto.Message) {
		if e := s.effects[envelopeOf(m).Digest()]; e != nil {
			e.key = ""
		}
	}
	previous := make(map[string]proto.Message) // by subject
	brief := make(map[string]bool)             // the subjects of the versions that last one nanosecond
	for _, m := range messages {
		earlier := previous[headerOf(m).GetSubject()]
		previous[headerOf(m).GetSubject()] = m
		// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus,
		// MeterKeyRollover, MeterReverification, NationalTable, Correction: never only the means of a correction.
		switch m := m.(type) {
		case *recordv1.MeterParameters:
			if s.revisions[m.GetMeterId()] != nil {
				hide(m)
			}
			if p, ok := earlier.(*recordv1.MeterParameters); ok && p.GetEffectiveAtUnixNano()+1 == m.GetEffectiveAtUnixNano() {
				hide(p)
				brief[record.SubjectStatement(envelopeOf(p).Digest())] = true
			}
		case *recordv1.Doubt:
			if brief[m.GetAbout()] && len(m.GetSpans()) == 0 && headerOf(earlier).GetSequence() == 1 {
				hide(earlier)
				hide(m)
				s.remark("sequence")
			}
		}
	}
}

// periods returns a phrase for each period in which the file changes the parameters of a meter that it corrects.
func (s *summariser) periods() (phrases []Phrase) {
	complete := true
	for _, id := range slices.Sorted(maps.Keys(s.revisions)) {
		if s.revisions[id] == nil {
			complete = false
			continue
		}
		phrases = append(phrases, s.periodsOf(id, s.revisions[id])...)
		phrases = append(phrases, s.copiesLeft(id, s.revisions[id])...)
		phrases = append(phrases, s.doubtedAgain(id, s.revisions[id])...)
	}
	if complete && len(phrases) > 0 {
		phrases = append(phrases, Phrase{key: "other periods"})
	}
	return phrases
}

func (s *summariser) periodsOf(id string, r *revision) (phrases []Phrase) {
	var current []Phrase // the changes since from
	var from int64
	end := func(until int64) {
		if len(current) > 0 {
			phrases = append(phrases, Phrase{"period", with{"who": s.named(record.SubjectMeter(id)),
				"when": during(from, until), "changes": current}})
		}
	}
	for _, at := range r.boundaries() {
		changes := s.changesAt(r, at)
		if !reflect.DeepEqual(changes, current) {
			end(at)
			current = changes
			from = at
		}
	}
	end(0)
	return phrases
}

// copiesLeft returns a warning for each statement that keeps a value which the file corrects in a version next to it.
func (s *summariser) copiesLeft(id string, r *revision) (phrases []Phrase) {
	left := s.valuesLeft(r)
	for _, setting := range slices.Sorted(maps.Keys(left)) {
		phrases = append(phrases, Phrase{"copy left", with{"who": s.named(record.SubjectMeter(id)),
			"statement": int(setting), "list": left[setting]}})
	}
	return phrases
}

// valuesLeft returns, by setting, the values that a revision corrects in a version and keeps in its neighbours.
func (s *summariser) valuesLeft(r *revision) map[uint64][]Phrase {
	left := make(map[uint64][]Phrase)
	for _, v := range r.before.Versions {
		for _, wrong := range s.correctedIn(r, v) {
			isField := func(p Phrase) bool { return p.values["field"] == wrong.values["field"] }
			for _, step := range []func(*timeline.Version) *timeline.Version{r.before.Previous, r.before.Next} {
				for other := step(v); other != nil; other = step(other) {
					if s.differIn(wrong, v.Values, other.Values) {
						break
					}
					if !slices.ContainsFunc(slices.Concat(s.correctedIn(r, other), left[other.Setting]), isField) {
						left[other.Setting] = append(left[other.Setting], wrong)
					}
				}
			}
		}
	}
	return left
}

// doubtedAgain returns a warning for each version to which a revision gives the doubted values of the version before
// it, without their doubt.
func (s *summariser) doubtedAgain(id string, r *revision) (phrases []Phrase) {
	for _, v := range r.before.Versions {
		if len(s.correctedIn(r, v)) == 0 || r.before.Copies(v) {
			continue
		}
		corrected := r.after.Numbered(v.Number)
		if h := r.after.HandoverTo(corrected); r.after.Copies(corrected) && len(h.Ended) > 0 {
			phrases = append(phrases, Phrase{"doubted again", with{"who": s.named(record.SubjectMeter(id)),
				"statement": int(h.To.Number), "old": int(h.From.Number), "name": strconv.Quote(h.Reason())}})
		}
	}
	return phrases
}

// correctedIn lists the values of a version that a revision replaces. The list is empty for a carrier, and for a
// version that the revision cancels.
func (s *summariser) correctedIn(r *revision, v *timeline.Version) []Phrase {
	after := r.after.Numbered(v.Number)
	if v.Carrier || after == nil || after.Values.Statement == v.Values.Statement {
		return nil
	}
	return s.differences("same value", v.Values, after.Values)
}

// during names a period of a meter's life. Either end may be 0, which leaves it open.
func during(from, until int64) Phrase {
	p := spanPhrase(from, until)
	if from == 0 {
		p.key = "registered, " + p.key
	}
	return p
}

// boundaries returns the times at which the parameters may change for more than a nanosecond, in order.
func (r *revision) boundaries() (times []int64) {
	all := make(map[int64]bool)
	for _, v := range slices.Concat(r.before.Versions, r.after.Versions) {
		all[v.From] = true
	}
	for _, resealed := range r.after.Meter.GetReverifications() {
		all[resealed.GetFromUnixNano()] = true
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(at int64) bool { return all[at+1] })
}

// changesAt lists what a revision changes for a capture time.
func (s *summariser) changesAt(r *revision, unixNano int64) []Phrase {
	before := r.before.At(unixNano)
	after := r.after.At(unixNano)
	if after.Void && !before.Void {
		return []Phrase{{key: "void"}}
	}
	return s.differences("change", r.before.SealedAt(before, unixNano), r.after.SealedAt(after, unixNano))
}

// differences lists the fields in which two sets of parameters differ.
func (s *summariser) differences(key string, before, after *claim.Parameters) []Phrase {
	tree := s.builder().OfMessage(parameters.Values(after))
	tree.Compare(s.builder().OfMessage(parameters.Values(before)))
	return s.changes(key, tree)
}
