package drafting

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/parameters"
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
const keepAnswer = "keep-statement="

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
			return wrong("keep-statement", "statement %d is not an uncorrected neighbour with the same value: "+
				"remove it from --keep-statement", keep)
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

// checkSameMistake returns an error unless a revision makes only such changes in the statement also as it makes in the
// statement named: the same fields go from the same value to the same value.
func (s *summariser) checkSameMistake(r *revision, named, also uint64) error {
	repeats := func(v *timeline.Version, field Phrase) bool {
		return slices.ContainsFunc(versionsOf(r.before, named), func(model *timeline.Version) bool {
			return !s.differIn(field, model.Values, v.Values) &&
				!s.differIn(field, r.after.Numbered(model.Number).Values, r.after.Numbered(v.Number).Values)
		})
	}
	changed := false
	for _, v := range versionsOf(r.before, also) {
		for _, field := range s.correctedIn(r, v) {
			if !repeats(v, field) {
				return wrong("also", "the correction would replace the %s of statement %d, which is not the mistake "+
					"of statement %d: correct one field at a time, and give its unit", field, also, named)
			}
			changed = true
		}
	}
	if !changed {
		return wrong("also", "the correction changes nothing in statement %d: remove it from --also", also)
	}
	return nil
}

// versionsOf returns the versions of the setting that includes the statement with a number, except its carriers.
func versionsOf(t *timeline.Timeline, number uint64) []*timeline.Version {
	member := t.Numbered(number)
	return slices.DeleteFunc(slices.Clone(t.Versions), func(v *timeline.Version) bool {
		return member == nil || v.Carrier || v.Setting != member.Setting
	})
}

// differIn reports whether two sets of parameters differ in the field that a phrase of correctedIn is about. A quantity
// that two modules hold in different units does not differ.
func (s *summariser) differIn(field Phrase, a, b *claim.Parameters) bool {
	tree := s.builder().OfMessage(parameters.Values(b))
	tree.Compare(s.builder().OfMessage(parameters.Values(a)))
	return slices.ContainsFunc(tree.Rows(), func(f *fieldtree.Field) bool {
		return f.Name == field.values["field"] && f.Changed() && !isSameQuantity(f.Old, f)
	})
}

func isSameQuantity(a, b *fieldtree.Field) bool {
	from, isFromQuantity := a.Value.(approval.Value)
	to, isToQuantity := b.Value.(approval.Value)
	if !isFromQuantity || !isToQuantity {
		return false
	}
	number, err := approval.Field{Unit: to.Unit, Scale: to.Scale}.Parse(from.Quantity())
	return err == nil && number == to.Number
}

func joinPhrases(phrases []Phrase) string {
	var texts []string
	for _, p := range phrases {
		texts = append(texts, p.String())
	}
	return strings.Join(texts, "; ")
}
