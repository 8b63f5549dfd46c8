package statement

import (
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
)

// NoTable stands in place of a national table's id for a meter that has none.
const NoTable = "none"

// TableID returns the id of the national table that a user wrote, or "" for NoTable.
func TableID(text string) string {
	if strings.EqualFold(text, NoTable) {
		return ""
	}
	return text
}

// Facts lists what a registration must state, because it decides a value and only the meter's examiner knows it.
type Facts struct {
	Fields     []string // named like their flags and columns
	Parameters []approval.Field
}

// FactsOf returns the facts about a new meter with a module's schema. A simulated meter of a built-in instrument has
// none, because it is the typical one.
func FactsOf(schema *approval.Schema, simulated bool) (facts Facts) {
	of, module := instrument.For(schema.Definition())
	isTypical := simulated && of.Name != ""
	hasFixedFormat := of.Intervals || of.Session != nil
	if !isTypical && !hasFixedFormat {
		facts.Fields = []string{"rate", "channels"}
	}
	if simulated {
		return facts
	}

	facts.Fields = append(facts.Fields, "table")
	for _, f := range schema.Parameters {
		if !slices.Contains(module.Presets, f.Name) {
			facts.Parameters = append(facts.Parameters, f)
		}
	}
	return facts
}
