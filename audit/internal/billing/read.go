package billing

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// LookBack is how long before a period a window may begin, and still be found to extend into it.
const LookBack = int64(10 * time.Minute)

// Row is a verified measurement.
type Row struct {
	Measurement *receipt.Measurement
	Record      uint64 // index in the log
	*receipt.Reading
}

// Source supplies the measurements of one meter.
type Source struct {
	ID    string
	First *Row // nil if the meter has no measurement
	// Rows yields the measurements that were captured at or after a time, in counter order. An interval or a
	// session can be signed at any later time, so there is no upper bound.
	Rows func(fromUnixNano int64) iter.Seq2[Row, error]

	// Only a bill of deliveries needs the following fields.
	Heartbeat         *heartbeat.Heartbeat // the newest verified heartbeat; nil if there is none
	Conflicts         []Conflict
	ConflictsUnproven bool // the replica could have hidden a conflict
}

// ErrNothing indicates that the meters have no measurement, or that a period with an open end has none. In the
// second case, Read also returns a bill whose Station is valid.
var ErrNothing = errors.New("there is no certified measurement in this period")

// Read returns one bill for meters that replaced one another, in any order.
func Read(o Options, sources ...Source) (*Bill, error) {
	var values columns
	var unbillable error // why a meter's first module lacks the selected values
	for _, source := range sources {
		if source.First == nil {
			continue
		}
		own, err := layoutOfRow(*source.First, &o)
		if err != nil {
			unbillable = cmp.Or(unbillable, fmt.Errorf("meter %s: %w", source.ID, err))
		} else if err := values.convert(own); errors.Is(err, errMixed) { // other errors may not concern the period
			return nil, fmt.Errorf("meter %s: %w", source.ID, err)
		}
	}
	thorough := false
	for {
		meters, err := readMeters(&o, sources, &values, thorough)
		switch {
		case errors.Is(err, errColumnsChanged):
			continue
		case err != nil:
			return nil, err
		case values.layout == nil:
			return nil, cmp.Or(unbillable, ErrNothing)
		}
		b, err := closePeriod(&o, values.layout.fields, meters)
		if errors.Is(err, ErrRough) && !thorough {
			thorough = true
			continue
		}
		if err == nil {
			values.dropPartialUncertainties(b)
			b.hintAtDeliveries(sources)
		}
		return b, err
	}
}

func readMeters(o *Options, sources []Source, values *columns, thorough bool) ([]*named, error) {
	meters := make([]*named, len(sources))
	for i, source := range sources {
		meters[i] = &named{ID: source.ID, Meter: &Meter{apart: thorough}, thorough: thorough}
		if o.Deliveries {
			meters[i].deliveries = newDeliveryLog(source)
		}
		if err := meters[i].read(o, source, values); err != nil {
			return nil, fmt.Errorf("meter %s: %w", source.ID, err)
		}
	}
	return meters, nil
}

func layoutOfRow(row Row, o *Options) (*Layout, error) {
	if o.Deliveries {
		if err := checkDeliveries(row); err != nil {
			return nil, err
		}
	}
	of, module := instrument.ByModule(row.Measurement.Claim.Algorithm)
	if module != nil && of.Intervals && len(row.Fields) != len(module.Values) {
		return nil, errors.New("the approval of its module does not describe that module's values")
	}
	return LayoutOf(row.Fields, of, o.Values)
}

// layoutFor returns the layout that converts a row to the bill's columns. A row of another period may get a layout
// without values, so that an upgrade outside the period never prevents a bill.
func (m *named) layoutFor(row Row, o *Options, values *columns) (*Layout, error) {
	own, err := layoutOfRow(row, o)
	of, _ := instrument.ByModule(row.Measurement.Claim.Algorithm)
	ownTimes := of != nil && (of.Intervals || of.Session != nil)
	captured := row.Measurement.Sample.CapturedAtUnixNano
	if ownTimes || o.within(captured) {
		if lacking, ok := errors.AsType[*NoRegisterError](err); ok && values.used {
			return nil, fmt.Errorf("its values (%s) do not include the bill's (%s): bill that part separately",
				strings.Join(lacking.Given, ", "), describe(values.layout.fields))
		}
		if err != nil {
			return nil, err
		}
		return own, values.require(own)
	}
	if o.Deliveries || captured >= o.end() {
		return new(Layout), nil
	}
	if err == nil { // an earlier window counts towards the opening readings
		err = values.convert(own)
	}
	if err == nil || errors.Is(err, errColumnsChanged) {
		return own, err
	}
	m.before = nil
	return new(Layout), nil
}

// layoutKey identifies the rows for which layoutFor returns the same layout.
type layoutKey struct {
	approval digest.Digest
	inPeriod bool
}

// read adds a meter's measurements.
func (m *named) read(o *Options, source Source, values *columns) error {
	if source.First == nil {
		return nil
	}
	var from int64 // stations need their earlier pages, and waveform meters their earlier windows, for the readings
	switch of, _ := instrument.ByModule(source.First.Measurement.Claim.Algorithm); {
	case o.Deliveries: // they have no readings, but the sample before the period can be of any age
	case of == nil || !of.Intervals:
		m.before = new(pair)
	case !m.thorough:
		m.apart = true
		from = max(0, o.FromUnixNano-LookBack)
	}
	layouts := map[layoutKey]*Layout{}
	var s sample
	var assessment *receipt.Assessment
	for row, err := range source.Rows(from) {
		if err != nil {
			return err
		}
		header := row.Measurement.Sample
		key := layoutKey{row.Measurement.Approval, o.within(header.CapturedAtUnixNano)}
		l := layouts[key]
		if l == nil {
			l, err = m.layoutFor(row, o, values)
			if err != nil && values.used {
				return fmt.Errorf("from counter %d onwards, captured %s: %w", header.Counter,
					notation.Moment(header.CapturedAtUnixNano), err)
			}
			if err != nil {
				return err
			}
			layouts[key] = l
		}
		if assessment == nil || !reflect.DeepEqual(*assessment, row.Assessment) {
			assessment = new(row.Assessment) // a copy, which does not keep the row in memory
		}
		if l.sessions {
			m.addPages(l, row, assessment)
			continue
		}
		if err := l.read(row.Measurement, row.CodeName, assessment, &s); err != nil {
			return err
		}
		if err := m.addSample(o, &s); err != nil {
			return err
		}
		if !l.intervals && s.from >= o.end() {
			break // a window or a delivery is captured when it begins, so no later one belongs to the period
		}
	}
	return nil
}

func (m *named) addSample(o *Options, s *sample) error {
	if o.Deliveries {
		m.addDelivery(o, s)
		return nil
	}
	if err := m.follow(o, s); err != nil {
		return err
	}
	_, err := m.add(o, s)
	return err
}

// follow relates a sample to the valid ones that the meter signed before it.
func (m *named) follow(o *Options, s *sample) error {
	if s.why != "" {
		return nil
	}
	if !s.readings {
		repeated := overlaps(m.reached, s.from, s.until)
		if m.reached = max(m.reached, s.until); m.before == nil || repeated || s.from >= o.FromUnixNano {
			return nil
		}
		return m.before.add(s.amounts[0])
	}
	s.carried = s.opening == pair{} || s.opening == m.counted && s.from != m.reached
	m.counted, m.reached = s.opening, s.until
	for _, amount := range s.amounts {
		if err := m.counted.add(amount); err != nil {
			return err
		}
	}
	return nil
}
