package drafting

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file shows the signers what new parameters do to a doubt, and finds who must sign a doubt that they carry.

// noteDoubts adds both to the notes of a file, for signers who have no connection.
func (d *Desk) noteDoubts(ctx context.Context, ledger *follower.Snapshot, b batch.Batch, notes []*batch.Note) error {
	if ledger == nil {
		return nil
	}
	candidates, err := d.candidates(ctx, ledger, b)
	if err != nil {
		return err
	}
	doubters, err := doubtersOf(ledger, b, candidates)
	if err != nil {
		return err
	}
	for i, e := range b {
		notes[i].Doubters = doubters[e.Digest()]
		if len(notes[i].Doubters) > 0 {
			d.note("statement %d of the file carries a doubt, and must be signed by notified body %s", i+1,
				strings.Join(notes[i].Doubters, " and "))
		}
	}
	var remarks []string
	for _, p := range new(summariser).handovers(candidates) {
		remarks = append(remarks, p.String())
	}
	notes[0].Remarks = append(remarks, notes[0].Remarks...) // a long note is cut off
	return nil
}

// doubtsAffected returns a remark on each doubt that the parameters of a file carry or end.
func (s *summariser) doubtsAffected(ctx context.Context, b batch.Batch) []Phrase {
	if s.Certified == nil {
		return nil
	}
	candidates, err := s.candidates(ctx, s.Certified, b)
	if err != nil {
		return []Phrase{{"doubts unknown", with{"name": err}}}
	}
	return s.handovers(candidates)
}

func (s *summariser) handovers(candidates []timeline.Candidate) (phrases []Phrase) {
	for _, c := range candidates {
		h := c.Handover
		key := "carries doubt"
		if len(h.Lost) > 0 {
			key = "loses doubt"
		} else if len(h.Ended) > 0 {
			key = "ends doubt"
		}
		var periods []Phrase
		for _, span := range h.Ended {
			periods = append(periods, spanPhrase(span.GetFromUnixNano(), span.GetUntilUnixNano()))
		}
		phrases = append(phrases, Phrase{key, with{"who": s.named(record.SubjectMeter(c.Message.GetMeterId())),
			"statement": int(h.From.Number), "name": strconv.Quote(h.Reason()), "when": periods}})
	}
	return phrases
}

// spanPhrase names a period in doubt. An end of 0 leaves it open.
func spanPhrase(from, until int64) Phrase {
	return Phrase{fmt.Sprint("open ", until == 0), with{"from": notation.Second(from), "until": notation.Second(until)}}
}

// doubtersOf returns the bodies that must sign each doubt that a file carries, by the doubt's digest. A network's only
// body needs no mention.
func doubtersOf(ledger *follower.Snapshot, b batch.Batch,
	candidates []timeline.Candidate) (map[digest.Digest][]string, error) {
	if len(ledger.Config().Message.GetNotifiedBodies()) < 2 {
		return nil, nil
	}
	byMeter := make(map[string][]string)
	for _, c := range candidates {
		bodies, err := c.Handover.Doubters(ledger)
		if err != nil {
			return nil, fmt.Errorf("meter %s: %w", c.Message.GetMeterId(), err)
		}
		byMeter[c.Message.GetMeterId()] = bodies
	}
	doubters := make(map[digest.Digest][]string)
	for i, id := range carriedIn(b) {
		doubters[b[i].Digest()] = byMeter[id]
	}
	return doubters, nil
}

// inForceFor is like signers.InForce, but also knows who must sign the doubts that a file carries.
func (d *Desk) inForceFor(ctx context.Context, ledger *follower.Snapshot, b batch.Batch) (*signers.Basis, error) {
	basis := signers.InForce(ledger)
	if len(carriedIn(b)) == 0 {
		return basis, nil
	}
	candidates, err := d.candidates(ctx, ledger, b)
	if err != nil {
		return nil, err
	}
	doubters, err := doubtersOf(ledger, b, candidates)
	if err != nil {
		return nil, err
	}
	basis.Hints = &signers.Hints{}
	for statement, bodies := range doubters {
		(*basis.Hints)[statement] = signers.Hint{Doubters: bodies}
	}
	return basis, nil
}

// unsignedDoubts returns a conflict for each signed doubt that a file carries without the body that raised it.
func (d *Desk) unsignedDoubts(ctx context.Context, ledger *follower.Snapshot, b batch.Batch) ([]conflict, error) {
	basis, err := d.inForceFor(ctx, ledger, b)
	if err != nil {
		return nil, err
	}
	var found []conflict
	for i, e := range b {
		if len(e.Signatures) == 0 || len(basis.Doubters(e)) == 0 {
			continue
		}
		parties, _ := basis.Parties(e) // the ledger reports a wrong signature.
		for _, p := range parties {
			if p.Missing > 0 {
				found = append(found, refused(fmt.Errorf("statement %d of the file lacks the signature of %s", i+1, p.Who),
					`have that body sign the file with "lacre statement sign --online"`))
			}
		}
	}
	return found, nil
}
