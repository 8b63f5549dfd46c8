package billing

import (
	"errors"
	"fmt"
	"iter"
	"reflect"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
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
}

// ErrNothing indicates that the meters have no measurement, or that a period with an open end has none. In the
// second case, Read also returns a bill whose Station is valid.
var ErrNothing = errors.New("there is no certified measurement in this period")

// Read returns one bill for meters that replaced one another, in any order.
func Read(o Options, sources ...Source) (*Bill, error) {
	var finest *Layout
	for _, source := range sources {
		if source.First == nil {
			continue
		}
		l, err := layoutOfRow(*source.First, o.Values)
		if err != nil {
			return nil, fmt.Errorf("meter %s: %w", source.ID, err)
		}
		if finest == nil || l.fields[0].Scale < finest.fields[0].Scale {
			finest = l
		}
	}
	if finest == nil {
		return nil, ErrNothing
	}
	for thorough := false; ; thorough = true {
		meters := make([]*named, len(sources))
		for i, source := range sources {
			meters[i] = &named{ID: source.ID, Meter: &Meter{apart: thorough}, thorough: thorough}
			if err := meters[i].read(&o, source, finest); err != nil {
				return nil, fmt.Errorf("meter %s: %w", source.ID, err)
			}
		}
		if b, err := closePeriod(&o, finest.fields, meters); thorough || !errors.Is(err, ErrRough) {
			return b, err
		}
	}
}

func layoutOfRow(row Row, names []string) (*Layout, error) {
	of, module := instrument.ByModule(row.Measurement.Claim.Algorithm)
	if module != nil && of.Intervals && len(row.Fields) != len(module.Values) {
		return nil, errors.New("the approval of its module does not describe that module's values")
	}
	return LayoutOf(row.Fields, of, names)
}

// read adds a meter's measurements.
func (m *named) read(o *Options, source Source, finest *Layout) error {
	if source.First == nil {
		return nil
	}
	first, err := layoutOfRow(*source.First, o.Values)
	if err != nil {
		return err
	}
	var from int64 // stations need their earlier pages, and waveform meters their earlier windows, for the readings
	if m.apart = m.apart || first.intervals; !first.intervals {
		m.before = new(pair)
	} else if !m.thorough {
		from = max(0, o.FromUnixNano-LookBack)
	}
	layouts := map[digest.Digest]*Layout{} // by approval
	var s sample
	var assessment *receipt.Assessment
	for row, err := range source.Rows(from) {
		if err != nil {
			return err
		}
		l := layouts[row.Measurement.Approval]
		if l == nil {
			if l, err = layoutOfRow(row, o.Values); err == nil {
				err = l.scaleTo(finest)
			}
			if err != nil {
				return fmt.Errorf("from counter %d onwards: %w", row.Measurement.Sample.Counter, err)
			}
			layouts[row.Measurement.Approval] = l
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
		if err := m.follow(o, &s); err != nil {
			return err
		}
		if _, err := m.add(o, &s); err != nil || !l.intervals && s.from >= o.end() {
			return err // a window is captured when it begins, so no later one belongs to the period
		}
	}
	return nil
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
