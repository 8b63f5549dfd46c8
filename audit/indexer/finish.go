package indexer

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // the registry below
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// module returns the module that computed a measurement, as described by its
// approval.
func (r *run) module(view state.View, m *measurement) (*module, error) {
	if known := r.modules[m.approval]; known != nil {
		return known, nil
	}
	found, approved, err := r.described.inForce(view, m.Module)
	if err == nil && approved == m.approval { // do not cache an approval from later in the same block
		r.modules[m.approval] = found
	}
	return found, err
}

// descriptions caches modules by the digest of their approval. Parsing an approval is costly, and each meter's file
// needs one.
type descriptions map[digest.Digest]*module

// inForce returns a module as described by its approval in force, and the
// digest of that approval.
func (d descriptions) inForce(view state.View, algorithm digest.Digest) (*module, digest.Digest, error) {
	m := &module{digest: algorithm}
	value, err := state.GetAlgorithm(view, algorithm)
	if err != nil || value == nil {
		return m, digest.Zero, err
	}
	approved := digest.Digest(value.GetApproval())
	if known := d[approved]; known != nil {
		return known, approved, nil
	}

	terms, err := approval.ParseAccepted(value.GetApprovalPayload())
	if err != nil {
		return nil, digest.Zero, err
	}
	m.name = terms.ModuleName
	m.version = terms.ModuleVersion
	m.schema = &terms.Schema
	if len(terms.Schema.Values) > 0 {
		m.value = terms.Schema.Values[0]
	}
	if known, build := instrument.ByModule(algorithm); known != nil {
		m.width = build.HistogramWidth
	}
	d[approved] = m
	return m, approved, nil
}

// finish builds a day's files from the state after the newest block.
func (r *run) finish(d *day, provisional bool) (*Day, error) {
	view := r.chain.Newest()
	head := daily.Head{Network: r.network.String(), Day: dayText(d.number), Provisional: provisional,
		Checkpoint: daily.Checkpoint{Height: view.Head().Height, Size: view.Head().Size, Root: view.Head().Root.String(),
			BlockTime: notation.Moment(view.Head().BlockTimeUnixNano)}}
	s := &daily.Summary{Head: head}
	s.Format, head.Format = daily.SummaryFormat2, daily.MeterFormat2
	out := &Day{Origin: view.Config().Origin(), Summary: s, version1: map[string]version1Counts{}}
	s.Totals.AfterClose = d.afterClose

	computed := map[string]uint64{}
	against := r.objector(view, d.number*dayNano, d.end(view, provisional)+1)
	for _, id := range view.IDs(state.PrefixMeter) {
		f, err := r.meter(view, d, id, head)
		if err == nil {
			err = against.meter(id, f)
		}
		if err != nil {
			return nil, err
		}
		if f == nil {
			continue
		}
		out.Meters = append(out.Meters, f)
		for _, c := range f.Computed {
			computed[c.Organisation] += c.Measurements
		}
		if counted := d.meters[id]; counted != nil {
			out.version1[id] = counted.version1
		}
	}
	s.Computed = sorted(computed)
	out.summarise()
	for i := range s.Instruments {
		one := &s.Instruments[i]
		value, list := out.histogramsOf(one.Name, func(id string) histogram { return d.meters[id].histogram })
		if len(list) > 0 {
			one.Values, one.Quantiles, one.QuantileRanges = daily.PublishAll(value, list)
		}
	}

	var err error
	var version1 *daily.Assessments
	if out.Assessments, version1, err = r.assess(d, head); err != nil {
		return nil, err
	}
	out.released = []*daily.Assessments{version1, new(*out.Assessments)} // a copy, which gets no equivocations
	out.firstRecords = map[string]uint64{}
	for id, m := range d.meters {
		if m.firstRecord != 0 {
			out.firstRecords[id] = m.firstRecord
		}
	}
	if out.inspection, err = r.inspect(view, d, s); err != nil {
		return nil, err
	}
	s.Objections, err = against.all()
	return out, err
}

// summarise fills in the summary's rows, totals and instruments from the meters' files, except for the instruments'
// values.
func (d *Day) summarise() {
	s := d.Summary
	s.Totals = daily.Totals{AfterClose: s.Totals.AfterClose}
	s.Meters = []daily.Row{}
	groups := map[string]*group{}
	for _, f := range d.Meters {
		s.Meters = append(s.Meters, f.Row)
		s.Totals.Add(f.Row)
		if groups[f.Instrument] == nil {
			groups[f.Instrument] = &group{daily.Instrument{Name: f.Instrument, Refusals: []daily.Refusal{}}}
		}
		groups[f.Instrument].add(f)
	}

	s.Instruments = []daily.Instrument{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		s.Instruments = append(s.Instruments, groups[name].made())
	}
}

// histogramsOf returns the quantity of an instrument's first meter with published values, and the histograms that
// match that meter's. It calls histogramOf with the id of each such meter.
func (d *Day) histogramsOf(name string, histogramOf func(string) histogram) (approval.Field, []*daily.Histogram) {
	var first histogram
	var list []*daily.Histogram
	for _, m := range d.Meters {
		if m.Values == nil || m.Instrument != name {
			continue
		}
		h := histogramOf(m.Meter)
		if len(list) == 0 {
			first = h
		}
		if h.matches(first) {
			list = append(list, h.values)
		}
	}
	return first.value, list
}

// group adds up the totals and refusals of an instrument's meters.
type group struct{ daily.Instrument }

func (g *group) add(f *daily.Meter) {
	g.Totals.Add(f.Row)
	for _, r := range f.Refusals {
		g.Refusals = withRefusal(g.Refusals, r)
	}
}

// withRefusal adds a count to the entry with the same code and name, or appends it.
func withRefusal(list []daily.Refusal, r daily.Refusal) []daily.Refusal {
	at := slices.IndexFunc(list, func(have daily.Refusal) bool { return have.Code == r.Code && have.Name == r.Name })
	if at < 0 {
		return append(list, r)
	}
	list[at].Count += r.Count
	return list
}

func (g *group) made() daily.Instrument {
	slices.SortStableFunc(g.Refusals, func(a, b daily.Refusal) int { return cmp.Compare(a.Code, b.Code) })
	return g.Instrument
}

func sorted(computed map[string]uint64) []daily.Computed {
	list := []daily.Computed{}
	for _, o := range slices.Sorted(maps.Keys(computed)) {
		list = append(list, daily.Computed{Organisation: o, Measurements: computed[o]})
	}
	return list
}

// end returns the last instant that the day's files cover.
func (d *day) end(view *follower.Snapshot, provisional bool) int64 {
	end := (d.number+1)*dayNano - 1
	if provisional {
		return min(end, view.Head().BlockTimeUnixNano)
	}
	return end
}

// meter returns a meter's file, or nil if the meter was not in service and did not
// measure.
func (r *run) meter(view *follower.Snapshot, d *day, id string, head daily.Head) (*daily.Meter, error) {
	meter, err := state.GetMeter(view, id)
	if err != nil {
		return nil, err
	}
	end := d.end(view, head.Provisional)
	counted, standing := d.meters[id], state.MeterStandingAt(meter, end)
	gone := standing == state.MeterBarred || standing == state.MeterDecommissioned ||
		d.ended > 0 && meter.GetRegistrationIndex() >= d.ended
	if counted == nil {
		if gone {
			return nil, nil
		}
		counted = new(meterDay)
	}
	parameters, err := state.ParametersAt(meter, end)
	if err != nil {
		return nil, err
	}
	of, _, err := r.described.inForce(view, parameters.Algorithm)
	if err != nil {
		return nil, err
	}
	registration, err := registrationOf(meter)
	if err != nil {
		return nil, err
	}
	concerned := view.Config().Audience(of.name) != recordv1.Audience_AUDIENCE_EVERYBODY
	f := &daily.Meter{Head: head, Model: registration.GetModel(), Hours: counted.hours, Modules: []daily.Module{},
		Refusals: []daily.Refusal{}, Computed: sorted(counted.computed),
		Row: daily.Row{Meter: id, Site: parameters.Site.GetName(), Instrument: of.name, Standing: string(standing),
			Measured: counted.measured, Refused: counted.refused, Late: counted.late, Disagreements: counted.disputed,
			Hidden: instrument.MayStandAtHome(parameters.Algorithm, !concerned)}}
	for _, o := range slices.Sorted(maps.Keys(counted.odd)) {
		f.Odd = append(f.Odd, daily.Odd{Organisation: o, Reports: counted.odd[o]})
	}
	if n := len(counted.counters); n > 0 {
		f.FirstCounter, f.LastCounter = counted.counters[0].First, counted.counters[n-1].Last
	}
	f.Missing, f.MissingCounters = counted.counters.missing()
	counted.modulesInto(f)
	from, until := d.since(meter.GetRegistrationIndex()), int(end%dayNano/minuteNano)+1
	if end < d.number*dayNano { // the day has begun by a meter's clock, but not by block time
		until = 0
	}
	f.SilentMinutes, f.Gaps = counted.alive.longest(from, until), counted.gaps(d.number, from, until)
	switch {
	case f.Hidden:
		f.Site = ""
	case counted.values == nil, concerned && head.Provisional: // successive versions would reveal a single vehicle
	default:
		f.Values, f.Quantiles, f.QuantileRanges = counted.values.Publish(counted.value)
		f.Unit = f.Values.Unit
	}
	return f, nil
}

// modulesInto fills in the modules and refusals of f.
func (m *meterDay) modulesInto(f *daily.Meter) {
	ran := map[digest.Digest]*daily.Module{}
	for _, at := range slices.SortedFunc(maps.Keys(m.modules), func(a,
		b digest.Digest) int {
		return slices.Compare(a[:], b[:])
	}) {
		one := m.modules[at]
		if ran[one.digest] == nil { // a renewed approval names the same module
			ran[one.digest] = &daily.Module{Name: one.name, Version: one.version, Digest: one.digest.String()}
		}
		ran[one.digest].Measurements += one.measurements
		for code, count := range one.refusals { // separate rows, so order is irrelevant
			f.Refusals = withRefusal(f.Refusals, daily.Refusal{Code: code, Name: one.schema.CodeName(code), Count: count})
		}
	}
	for _, one := range ran { // sorted below
		f.Modules = append(f.Modules, *one)
	}
	slices.SortFunc(f.Modules, func(a, b daily.Module) int { return strings.Compare(a.Digest, b.Digest) })
	slices.SortStableFunc(f.Refusals, func(a, b daily.Refusal) int { return cmp.Compare(a.Code, b.Code) })
}

// leastGap is the length of the shortest gap that a file lists.
const leastGap = 60 // minutes

// gaps returns the periods without measurements in the minutes [from, until).
func (m *meterDay) gaps(day int64, from, until int) []daily.Gap {
	list := []daily.Gap{}
	text := func(minute int) string {
		return time.Unix(0, day*dayNano+int64(minute)*minuteNano).UTC().Format(time.RFC3339)
	}
	begin := from
	for at := from; at <= until; at++ {
		if at < until && !m.taken.has(at) {
			continue
		}
		if at-begin >= leastGap {
			list = append(list, daily.Gap{From: text(begin), Until: text(at), SilentMinutes: m.alive.longest(begin, at)})
		}
		begin = at + 1
	}
	return list
}

func registrationOf(meter *statev1.Meter) (*recordv1.MeterRegistration, error) {
	m := new(recordv1.MeterRegistration)
	return m, wire.Decode(meter.GetRegistrationPayload(), m)
}
