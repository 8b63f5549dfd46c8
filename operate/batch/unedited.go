package batch

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file tells the cells of a listing that the examiner edited from those that were only exported. A listing shows
// the parameters in force, as corrected, so copying all its cells would undo every scheduled change. The edits are then
// merged with the meter's final values. The ancestor is what the export showed.

// keepUnedited makes the cells that show today's parameters yield the values of base.
func (d *Drafting) keepUnedited(l *line, meter *statev1.Meter, stated []receipt.Stated, base *claim.Parameters) error {
	inForce, corrected, err := listedAt(meter, stated, d.Now.UnixNano())
	if err != nil {
		return err
	}
	shown := d.cellsOf(corrected)
	if !l.listing {
		l.refuseUndoing(d.cellsOf(inForce), shown, d.cellsOf(base))
		return nil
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

// refuseConflicts reports a fault for each field that m, which is base with the edits of a listing's line, changes
// although the export may not have shown its value in base.
func (d *Drafting) refuseConflicts(l *line, m *recordv1.MeterParameters, meter *statev1.Meter, stated []receipt.Stated,
	base *claim.Parameters) error {
	if proto.Equal(m, parameters.Values(base)) {
		return nil
	}
	since, _ := notation.ParseMoment(l.text("last-measurement")) // without it, the export may have any age.
	exported, err := listedBetween(meter, stated, since, d.Now.UnixNano())
	if err != nil {
		return err
	}
	for i, st := range stated {
		if st.Envelope.PayloadType != record.TypeCorrection || visibleAt(st, since) {
			continue
		}
		uncorrected, err := timeline.New(stated[:i])
		if err != nil {
			return err
		}
		until := d.Now.UnixNano()
		if visibleAt(st, until) {
			until = st.BlockTimeUnixNano + maxReaderLag
		}
		earlier, err := listedBetween(uncorrected.Meter, stated[:i], since, until)
		if err != nil {
			return err
		}
		exported = append(exported, earlier...)
	}

	version, _ := strconv.ParseUint(l.text("parameters-version"), 10, 32) // without it, the export may show any.
	exported = slices.DeleteFunc(exported, func(p *claim.Parameters) bool { return uint64(p.Version) < version })

	// With base among the ancestors, no cell that keepUnedited has left is taken for unedited and dropped.
	for _, c := range mergeInto(m, append(exported, base), base, d.Modules).conflicts {
		if c.column == statement.Spacing && l.has("spacing") {
			c.column = "spacing"
		}
		l.fault(c.column, "%s would undo the change from %s to %s, which this list may not show: export it again or, if "+
			"the value is intended, use a table with only the meter and that value", c.drafted, c.ancestor, c.recorded)
	}
	return nil
}

// listedBetween returns the values that a listing showed in a period, the newest first.
func listedBetween(meter *statev1.Meter, stated []receipt.Stated, from, until int64) ([]*claim.Parameters, error) {
	times := []int64{from, until}
	for _, v := range meter.GetParameters() {
		times = append(times, v.GetFromUnixNano()+int64(time.Microsecond)) // skips the carriers of corrections
	}
	for _, r := range meter.GetReverifications() {
		times = append(times, r.GetFromUnixNano())
	}
	slices.Sort(times)

	var all []*claim.Parameters
	for _, at := range slices.Backward(times) {
		if at < min(from, until) || at > until {
			continue
		}
		_, shown, err := listedAt(meter, stated, at)
		if err != nil {
			return nil, err
		}
		all = append(all, shown)
	}
	return all, nil
}

// listedAt returns the parameters in force at a time, before and after the corrections in stated.
func listedAt(meter *statev1.Meter, stated []receipt.Stated, unixNano int64) (inForce, corrected *claim.Parameters,
	err error) {
	if inForce, err = state.ParametersAt(meter, unixNano); err != nil {
		return nil, nil, err
	}
	corrected, _, err = objections.AsCorrected(inForce, stated)
	return inForce, corrected, err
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
	return isExported(c.text, exported) || c.text == asSpreadsheet(exported)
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
