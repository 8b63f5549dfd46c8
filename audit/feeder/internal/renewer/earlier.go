package renewer

import (
	"bytes"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
)

// chooseEarlier returns the existing renewal file to continue, or nil. It never returns one that lacks a stamp of
// Earlier. damageErr is set if Earlier or one of Copies cannot be parsed, whether or not there is an intact one.
func (b *builder) chooseEarlier() (chosen *renewal.File, damageErr error) {
	parse := func(content []byte) *renewal.File {
		if len(content) == 0 {
			return nil
		}
		file, err := renewal.Parse(content)
		if err != nil {
			damageErr = err
			return nil
		}
		return file
	}

	chosen = parse(b.Earlier)
	var required []*renewal.Stamp
	if chosen != nil {
		required = chosen.Stamps
	}
	for _, content := range b.Copies {
		candidate := parse(content)
		if candidate != nil && hasAll(candidate, required) && b.isBetter(candidate, chosen) {
			chosen = candidate
		}
	}
	return chosen, damageErr
}

// hasAll reports whether file has each of stamps, with the same responses.
func hasAll(file *renewal.File, stamps []*renewal.Stamp) bool {
	for _, want := range stamps {
		isSame := func(s *renewal.Stamp) bool {
			return bytes.Equal(s.Statement, want.Statement) && slices.EqualFunc(s.Responses, want.Responses, bytes.Equal)
		}
		if !slices.ContainsFunc(file.Stamps, isSame) {
			return false
		}
	}
	return true
}

// isBetter reports whether candidate dates the record earlier than other, or as early and with more stamps. other may
// be nil.
func (b *builder) isBetter(candidate, other *renewal.File) bool {
	first := b.firstToDate(candidate)
	otherFirst := b.firstToDate(other)
	switch {
	case first == nil:
		return false
	case otherFirst == nil:
		return true
	case first.Number != otherFirst.Number:
		return first.Number < otherFirst.Number
	}
	return len(candidate.Stamps) > len(other.Stamps)
}

// firstToDate returns the first stamp of file that is from the record's network and not older than the record, or nil.
func (b *builder) firstToDate(file *renewal.File) *renewal.Stamp {
	if file == nil {
		return nil
	}
	for _, stamp := range file.Stamps {
		if stamped := stamp.Certificate.Checkpoint; stamped.Origin == b.Trust.Origin() && stamped.Size > b.Index {
			return stamp
		}
	}
	return nil
}
