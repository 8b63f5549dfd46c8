package batch

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// This file tells the cells of a listing that the examiner edited from those that were only exported. A listing shows
// the parameters in force, as corrected, so copying all its cells would undo every scheduled change.

// keepUnedited makes the cells that show today's parameters yield the values of base. It reports a fault for a cell
// that may be either an edit or out of date.
func (d *Drafting) keepUnedited(l *line, id string, meter *statev1.Meter, base *claim.Parameters) (err error) {
	var stated []receipt.Stated
	if d.Stated != nil {
		if stated, err = d.Stated(id, meter); err != nil {
			return err
		}
	}
	inForce, shown, err := d.cellsAt(meter, stated, d.Now.UnixNano())
	if err != nil {
		return err
	}
	if !l.listing {
		l.refuseUndoing(inForce, shown, d.cellsOf(base))
		return nil
	}
	if err := d.refuseOutdated(l, meter, stated, shown); err != nil {
		return err
	}
	unedited := func(name string) bool { return !l.has(name) || l.shows(name, shown[name]) }
	if !unedited("module") || !unedited("algorithm") { // moduleText needs both
		delete(shown, "module")
		delete(shown, "algorithm")
	}
	for name, text := range shown {
		if l.shows(name, text) {
			delete(l.cells, name)
		}
	}
	return nil
}

// refuseUndoing reports a fault for each cell that would undo a scheduled change as soon as it begins. The table may be
// a listing that has lost the columns by which it is recognised.
func (l *line) refuseUndoing(inForce, corrected, scheduled map[string]string) {
	for _, name := range listed {
		undoes := func(today string) bool { return today != scheduled[name] && l.shows(name, today) }
		if !l.has("at") && (undoes(inForce[name]) || undoes(corrected[name])) {
			l.fault(name, "%q would undo the scheduled change to %q: empty the cell or, if that is intended, give a time in "+
				"the column \"at\"", l.text(name), scheduled[name])
		}
	}
}

// refuseOutdated reports a fault for each cell that differs from today's, but has a value that an earlier export may
// have shown. The line's last measurement bounds the age of the export.
func (d *Drafting) refuseOutdated(l *line, meter *statev1.Meter, stated []receipt.Stated,
	today map[string]string) error {
	since, _ := notation.ParseMoment(l.text("last-measurement")) // without it, the export may have any age.
	times := []int64{since}
	for _, v := range meter.GetParameters() {
		times = append(times, v.GetFromUnixNano()+int64(time.Microsecond)) // skips the carriers of corrections
	}
	for _, r := range meter.GetReverifications() {
		times = append(times, r.GetFromUnixNano())
	}
	outdated := make(map[string]bool)
	for _, at := range times {
		if at < since || at > d.Now.UnixNano() {
			continue
		}
		for _, known := range beforeEachCorrection(stated) {
			_, exported, err := d.cellsAt(meter, known, at)
			if err != nil {
				return err
			}
			for name, text := range exported {
				if l.shows(name, text) && !l.shows(name, today[name]) {
					outdated[name] = true
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(outdated)) {
		l.fault(name, "%q was changed to %q, perhaps after this list was exported: export it again or, to restore the "+
			"old value, use a table with only the meter and that value", l.text(name), today[name])
	}
	return nil
}

// beforeEachCorrection returns the statements that preceded each correction, and finally all of them.
func beforeEachCorrection(stated []receipt.Stated) (prefixes [][]receipt.Stated) {
	for i, st := range stated {
		if st.Envelope.PayloadType == record.TypeCorrection {
			prefixes = append(prefixes, stated[:i])
		}
	}
	return append(prefixes, stated)
}

// cellsAt returns the cells for the parameters in force at a time, before and after the corrections in stated.
func (d *Drafting) cellsAt(meter *statev1.Meter, stated []receipt.Stated,
	unixNano int64) (inForce, corrected map[string]string, _ error) {
	p, err := state.ParametersAt(meter, unixNano)
	if err != nil {
		return nil, nil, err
	}
	right, _, err := objections.AsCorrected(p, stated)
	if err != nil {
		return nil, nil, err
	}
	return d.cellsOf(p), d.cellsOf(right), nil
}

// cellsOf returns the cells that a listing has for parameters, by name.
func (d *Drafting) cellsOf(p *claim.Parameters) map[string]string {
	cells := map[string]string{"seal": p.Seal, "site": p.Site.GetName(), "lane": fmt.Sprint(p.Site.GetLane()),
		"algorithm": p.Algorithm.String()}
	for _, m := range d.Modules {
		if m.Digest != p.Algorithm {
			continue
		}
		cells["module"] = m.Name + " " + m.Version
		for _, v := range approval.Values(m.Schema.Parameters, p.Values) {
			cells[parameterColumn(v.Name)] = v.Readable()
		}
	}
	return cells
}

// shows reports whether a cell comes from a column of the listing and has the exported text.
func (l *line) shows(name, exported string) bool {
	c := l.cells[name]
	if c.column == 0 || !slices.Contains(listed, name) && c.column != l.cells["parameters"].column {
		return false
	}
	return c.text == tidy(exported) || c.text == asSpreadsheet(exported)
}

var plainNumber = regexp.MustCompile(`^0*(\d+)(?:\.(\d*?)0*)?$`)

// asSpreadsheet returns a text as a spreadsheet saves it after reading it as a number: without leading and trailing
// zeros, and with 15 significant digits.
func asSpreadsheet(text string) string {
	const digits = 15
	part := plainNumber.FindStringSubmatch(text)
	switch {
	case part == nil:
		return text
	case len(part[1]) > digits:
		return part[1][:digits] + strings.Repeat("0", len(part[1])-digits)
	}
	return strings.TrimSuffix(part[1]+"."+part[2], ".")
}
