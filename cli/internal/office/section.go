package office

import "slices"

// This file divides a long form into sections.

// rareSection is the name of the section that is folded away.
const rareSection = "rare"

// within returns copies of fields that belong to a section. The translation key of its heading is "section.NAME".
func within(name string, fields ...field) []field {
	fields = slices.Clone(fields)
	for i := range fields {
		fields[i].section = name
	}
	return fields
}

// A section is a group of inputs as it is shown. The inputs of a short form are in one section without a name.
type section struct {
	Name   string
	Inputs []input
}

// sectionsOf groups inputs. The sections are in the order of their first inputs.
func sectionsOf(inputs []input) (sections []section) {
	for _, in := range inputs {
		at := slices.IndexFunc(sections, func(s section) bool { return s.Name == in.section })
		if at < 0 {
			at = len(sections)
			sections = append(sections, section{Name: in.section})
		}
		sections[at].Inputs = append(sections[at].Inputs, in)
	}
	return sections
}

// Folds reports whether the section can be folded away.
func (s section) Folds() bool { return s.Name == rareSection }

// Open reports whether the section has something that the examiner must see: a fault, an entered value, or a present
// value that is not the default.
func (s section) Open() bool {
	return slices.ContainsFunc(s.Inputs, func(in input) bool {
		return len(in.Faults) > 0 || in.Value != "" || in.unusual
	})
}
