package batch

import (
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// These are the columns of "lacre meter list --csv", in the form that spell() accepts. No statement sets the columns
// in listedOnly, so a table that has one of them must be such a listing.
var (
	listedOnly = []string{"standing", "module-standing", "last-measurement", "newest-counter", "doubted", "corrected",
		"parameters-version"}
	listed = slices.Concat(listedOnly, []string{"certificate", "from", "until", "seal", "site", "lane", "model",
		"type-approval", "module", "algorithm", "parameters"})
)

// isListing reports whether a row names the columns of "lacre meter list --csv", or some of them.
func isListing(head []string) bool {
	return slices.ContainsFunc(head, func(name string) bool {
		_, only := spell(name, listedOnly)
		return only || name == "verified_from" || name == "verified_until"
	})
}

// Unused returns the columns of the register that a table has and that the change cannot set. Draft only compares
// them with Listed.
func (d *Drafting) Unused(t *Table) []string {
	wanted, err := d.columns()
	head := t.head()
	if err != nil || head < 0 {
		return nil
	}
	return t.layout(t.rows[head], wanted, d.Ignore, new(FaultsError)).unused
}

// listingColumns adds the listing-only columns to those of a change. A listing identifies a module twice, so
// "algorithm" comes first; otherwise spell() would treat it as an alias of "module".
func listingColumns(wanted []string) []string {
	if !slices.Contains(wanted, "module") {
		return wanted
	}
	return slices.Concat([]string{"algorithm", "parameters"}, wanted)
}

// isExported reports whether the text of a cell equals a recorded text that was exported, as CSV or as a workbook, and
// read again.
func isExported(cell, recorded string) bool {
	return cell == tidy(recorded) ||
		cell == table.Unguard(tidy(table.Guard(recorded))) ||
		cell == table.Unguard(tidy(table.Cell(recorded)))
}

// escapedCharacter matches what an export writes for a control character.
var escapedCharacter = regexp.MustCompile(`\\u\{[0-9a-f]+\}`)

// freeText returns a cell that is recorded as it is written. In a listing, it records a fault for an escaped
// character, which may stand for that character or for itself.
func (l *line) freeText(name string) string {
	text := l.text(name)
	if escaped := escapedCharacter.FindString(text); escaped != "" && l.listing {
		l.fault(name, "%s is a control character that the list has escaped: remove it, or use a table with only the "+
			"columns that you need", escaped)
	}
	return text
}

// expandParameters creates a cell for each item in a listing's "parameters" column, such as
// "channel_spacing: 2.5 m". A parameter's own column takes precedence.
func (l *line) expandParameters(wanted []string) {
	all := l.cells["parameters"]
	if all.text == "" || all.unused {
		return
	}
	for rest := all.text; rest != ""; {
		var item string
		item, rest = cutAfterName(strings.TrimSpace(rest), ";", wanted)
		name, text := cutAfterName(item, ":", wanted)
		name = parameterColumn(strings.TrimSpace(name))
		text = strings.TrimSpace(text)
		switch {
		case name == "" && text == "":
		case text == "" || !slices.Contains(wanted, name):
			l.fault("parameters", "%.60q is not NAME: VALUE with a parameter of an approved module", item)
		case !l.has(name) && (name != statement.Spacing || !l.has("spacing")):
			// A listing uses decimal points and no trailing zeros, so "2.500" was typed by hand and is
			// ambiguous.
			number, _, _ := strings.Cut(text, " ")
			l.cells[name] = cell{text: text, column: all.column,
				number: !strings.Contains(number, ",") && !strings.HasSuffix(number, "0")}
		}
	}
}

// cutAfterName is like strings.Cut, but skips a leading name of a column, which may itself contain the separator.
func cutAfterName(text, separator string, columns []string) (before, after string) {
	skipped := 0
	for _, name := range columns {
		if rest, ok := strings.CutPrefix(text, name); ok && strings.HasPrefix(rest, ":") {
			skipped = max(skipped, len(name))
		}
	}
	before, after, _ = strings.Cut(text[skipped:], separator)
	return text[:skipped] + before, after
}

// moduleText returns the text that identifies a line's module. A listing has both a name and a digest,
// which must agree.
func (l *line) moduleText(modules []typeapproval.Module) string {
	name, sum := l.text("module"), l.text("algorithm")
	if name == "" {
		return sum
	}
	if sum == "" {
		return name
	}
	for _, m := range modules {
		if m.Digest.String() == digest.Typed(sum) && m.Name+" "+m.Version == name {
			return sum
		}
	}
	if _, err := typeapproval.Choose(modules, name); err == nil {
		l.fault("algorithm", "%.16q is not the digest of %s: correct the digest or the module, or use --ignore algorithm",
			sum, name)
	}
	return name
}
