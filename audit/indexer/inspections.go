package indexer

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// The texts in this file are compared byte by byte, so they are part of daily.InspectionsFormat.

// inspectionInput is the part of a day's daily.Inspections that comes from the ledger. The rest depends on the earlier
// days in the directory.
type inspectionInput struct {
	lanes      map[string]uint32 // lane numbers by meter
	statements []daily.Outlier   // flags for parameter changes and corrections
}

// inspect collects the lane numbers of a day's meters, and flags the day's parameter changes and corrections.
func (r *run) inspect(view *follower.Snapshot, d *day, s *daily.Summary) (*inspectionInput, error) {
	in, end := &inspectionInput{lanes: map[string]uint32{}}, d.end(view, s.Provisional)
	for i := range s.Meters {
		if row := &s.Meters[i]; row.Site != "" && row.Measured+row.Refused > 0 {
			p, err := parametersOf(view, row.Meter, end)
			if err != nil {
				return nil, err
			}
			in.lanes[row.Meter] = p.Site.GetLane()
		}
	}
	within := func(at int64) bool { return d.number*dayNano <= at && at <= end }
	for _, st := range r.known.Below(view.Head().Size) {
		var flag *daily.Outlier
		var err error
		// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus,
		// MeterKeyRollover, MeterReverification, NationalTable, Doubt:
		// only changed parameters and corrections are flagged for inspection.
		switch st.Envelope.PayloadType {
		case record.TypeMeterParameters:
			flag, err = flagParameters(view, st, within)
		case record.TypeCorrection:
			flag, err = flagCorrection(view, st, within)
		}
		if err != nil {
			return nil, fmt.Errorf("record %d: %w", st.Index, err)
		}
		if flag != nil {
			in.statements = append(in.statements, *flag)
		}
	}
	return in, nil
}

func parametersOf(view state.View, id string, at int64) (*claim.Parameters, error) {
	meter, err := state.GetMeter(view, id)
	if err != nil {
		return nil, err
	}
	return state.ParametersAt(meter, at)
}

// flagParameters flags new parameters on the day on which they take effect, or on which they are recorded if that is
// later. It returns nil on any other day. It also returns nil if a correction dropped the version, or if only the seal
// or the module changed.
func flagParameters(view *follower.Snapshot, st receipt.Stated, within func(int64) bool) (*daily.Outlier, error) {
	m := new(recordv1.MeterParameters)
	if err := wire.Decode(st.Envelope.Payload, m); err != nil {
		return nil, err
	}
	at := m.GetEffectiveAtUnixNano()
	if !within(max(at, st.BlockTimeUnixNano)) {
		return nil, nil
	}
	flag, p, after, err := describe(view, m.GetMeterId(), at)
	if err != nil || p.Statement != st.Envelope.Digest() {
		return nil, err
	}
	_, _, before, err := describe(view, m.GetMeterId(), at-1)
	if err != nil {
		return nil, err
	}
	flag.Figures = map[string]string{"record": strconv.FormatUint(st.Index, 10), "effective": notation.Moment(at)}
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if before[name] != after[name] {
			flag.Figures["from_"+name], flag.Figures["to_"+name] = before[name], after[name]
			changes = append(changes, fmt.Sprintf("%s from %q to %q", name, before[name], after[name]))
		}
	}
	if len(changes) == 0 {
		return nil, nil
	}
	flag.Kind, flag.Innocent = daily.ParametersChanged, "The meter was recalibrated, repaired or moved."
	flag.What = fmt.Sprintf("Record %d changed %s, effective %s", st.Index, strings.Join(changes, ", "),
		notation.Moment(at))
	return flag, nil
}

// flagCorrection flags a correction on the day on which it is recorded. It returns nil on other days.
func flagCorrection(view *follower.Snapshot, st receipt.Stated, within func(int64) bool) (*daily.Outlier, error) {
	if !within(st.BlockTimeUnixNano) {
		return nil, nil
	}
	m := new(recordv1.Correction)
	if err := wire.Decode(st.Envelope.Payload, m); err != nil {
		return nil, err
	}
	flag, _, _, err := describe(view, m.GetMeterId(), st.BlockTimeUnixNano)
	if err != nil {
		return nil, err
	}
	corrected := m.GetCorrected().GetIndex()
	flag.Kind, flag.Innocent = daily.Corrected, "A notified body found and fixed a clerical error."
	flag.What = fmt.Sprintf("Record %d corrects the statement in record %d", st.Index, corrected)
	flag.Figures = map[string]string{"record": strconv.FormatUint(st.Index, 10),
		"corrected": strconv.FormatUint(corrected, 10)}
	return flag, nil
}

// describe returns three things: a flag that names a meter, the meter's parameters at a given time, and the settings
// among those parameters that affect its values or its comparison with other lanes. It omits the site of a meter that
// may be in a private home.
func describe(view *follower.Snapshot, id string, at int64) (*daily.Outlier, *claim.Parameters, map[string]string,
	error) {
	p, err := parametersOf(view, id, at)
	if err != nil {
		return nil, nil, nil, err
	}
	of, _, err := descriptions{}.inForce(view, p.Algorithm)
	if err != nil {
		return nil, nil, nil, err
	}
	flag := &daily.Outlier{Meter: id, Instrument: of.name}
	settings := map[string]string{"national_table": p.NationalTable,
		"sample_rate": approval.ShortDecimal(int64(p.SampleRateMillihertz), -3) + " Hz"}
	if !instrument.MayStandAtHome(p.Algorithm, view.Config().Audience(of.name) == recordv1.Audience_AUDIENCE_EVERYBODY) {
		flag.Site = p.Site.GetName()
		settings["site"], settings["lane"] = flag.Site, strconv.FormatUint(uint64(p.Site.GetLane()), 10)
	}
	if of.schema != nil {
		for i, field := range of.schema.Parameters[:min(len(of.schema.Parameters), len(p.Values))] {
			settings[field.Name] = approval.ShortDecimal(p.Values[i], field.Scale)
			if field.Unit != "1" { // the unit of a pure number
				settings[field.Name] += " " + field.Unit
			}
		}
	}
	return flag, p, settings, nil
}

// inspections returns a day's daily.Inspections, or nil if the Day did not come from Read.
func (d *Directory) inspections(day *Day) (*daily.Inspections, error) {
	if day.inspection == nil {
		return nil, nil
	}
	before, err := d.daysBefore(day.Summary)
	if err != nil {
		return nil, err
	}
	if !day.Summary.Provisional {
		d.before[day.Summary.Day] = day.Summary // daysBefore evicted it, and the next day needs it
	}
	file := &daily.Inspections{Head: day.Summary.Head, Compared: []daily.DaySpan{},
		Flags: append(daily.CompareLanes(day.Summary, before, day.inspection.lanes), day.inspection.statements...)}
	file.Format = daily.InspectionsFormat
	if day.isExact() && markEstimates(file.Flags) {
		file.Format = daily.InspectionsFormat2
	}
	for _, b := range before {
		file.Compared = withDay(file.Compared, b.Day)
	}
	return file, nil
}

// Uninspected lists the closed days that have no daily.Inspections, such as those that an earlier release wrote.
func (d *Directory) Uninspected() ([]string, error) { return d.without(daily.InspectionsPath) }
