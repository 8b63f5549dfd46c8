package drafting

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Neighbours holds the decisions about the statements that have the same value as a wrong statement, in an unbroken
// run around it. Only the examiner knows whether that value was copied, or was right for its own period. Source:
// docs/adr/0073-a-copied-field-keeps-its-doubts.md.
type Neighbours struct {
	Also []uint64 // the numbers of the statements that get the same correction
	Keep []uint64 // the numbers of those that the correction leaves as they are
}

// keepAnswer, followed by the statement's number, answers the question about a neighbour.
const keepAnswer = "keep="

// IsAboutNeighbour reports whether a question is one that [Neighbours] answers.
func IsAboutNeighbour(q statement.Question) bool {
	return strings.HasPrefix(string(q.Answer), keepAnswer)
}

// askAboutNeighbours checks the decisions against the statements b, which correct the statement with the given number.
// It asks about each neighbour that has no decision.
func (d *Desk) askAboutNeighbours(life *MeterLife, number uint64, b batch.Batch) (err error) {
	r := new(revision)
	if r.before, err = life.timeline(); err != nil {
		return err
	}
	if r.after, err = life.timeline(b...); err != nil {
		return err
	}
	s := &summariser{Desk: d, Basis: *signers.InForce(life.Snapshot), modules: map[digest.Digest]*approval.Approval{}}
	for _, also := range d.Neighbours.Also {
		if err := s.checkSameMistake(r, number, also); err != nil {
			return err
		}
	}

	left := s.valuesLeft(r)
	for _, keep := range d.Neighbours.Keep {
		if left[keep] == nil {
			return wrong("keep", "statement %d is not an uncorrected neighbour with the same value: remove it from "+
				"--keep", keep)
		}
	}
	var questions []statement.Question
	for _, setting := range slices.Sorted(maps.Keys(left)) {
		if slices.Contains(d.Neighbours.Keep, setting) {
			continue
		}
		questions = append(questions, statement.Question{Answer: statement.Answer(fmt.Sprint(keepAnswer, setting)),
			Text: fmt.Sprintf("statement %d has the same %s, so its measurements stay in use as they are. If that "+
				"value was wrong there too, add --also %[1]d", setting, joinPhrases(left[setting]))})
	}
	return d.User.Ask(questions)
}

// checkSameMistake returns an error unless a revision replaces only such values of the statement also as it replaces
// in the statement named.
func (s *summariser) checkSameMistake(r *revision, named, also uint64) error {
	replacedIn := func(number uint64) (values []string) {
		first := r.before.Numbered(number)
		for _, v := range r.before.Versions {
			if first == nil || v.Setting != first.Setting {
				continue
			}
			for _, p := range s.correctedIn(r, v) {
				values = append(values, p.String())
			}
		}
		return values
	}
	mistakes := replacedIn(named)
	replaced := replacedIn(also)
	if len(replaced) == 0 {
		return wrong("also", "the correction changes nothing in statement %d: remove it from --also", also)
	}
	for _, value := range replaced {
		if !slices.Contains(mistakes, value) {
			return wrong("also", "the correction would replace the %s of statement %d, which is not the mistake of "+
				"statement %d: correct one field at a time", value, also, named)
		}
	}
	return nil
}

func joinPhrases(phrases []Phrase) string {
	var texts []string
	for _, p := range phrases {
		texts = append(texts, p.String())
	}
	return strings.Join(texts, "; ")
}
