package billing

import (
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
// Read's first pass over an interval meter also starts this early.
const LookBack = int64(10 * time.Minute)

// Row is a verified measurement.
type Row struct {
	Measurement *receipt.Measurement
	Record      uint64 // index in the log
	CanaryRisk  CanaryRisk
	*receipt.Reading
}

// Source supplies the measurements of one meter.
type Source struct {
	ID    string
	First *Row // nil if the meter has no measurement
	// Rows yields the measurements that were captured at or after a time, in counter order. An interval or a
	// session can be signed at any later time, so there is no upper bound.
	Rows func(fromUnixNano int64) iter.Seq2[Row, error]
	// MayLackRows, if set, reports whether the replica could have hidden a row. It is called after Rows.
	MayLackRows func() bool

	// Only a bill of deliveries needs the following fields.
	Heartbeat         *heartbeat.Heartbeat // the newest verified heartbeat; nil if there is none
	Conflicts         []Conflict
	ConflictsUnproven bool // the replica could have hidden a conflict
}

// ErrNothing indicates that the meters have no measurement, or that the period is empty, as when it has an open
// end and no data. In the second case, Read also returns a bill, whose Station is set for charging stations.
var ErrNothing = errors.New("there is no certified measurement in this period")

// Read returns one bill for meters that replaced one another, in any order.
//
// It reads the meters and closes the bill. Two events make it start again: a module needs other columns than those
// read so far, or the first, economical pass cannot explain an overlap or a jump in the readings.
func Read(o Options, sources ...Source) (*Bill, error) {
	var cols columns
	if err := cols.propose(&o, sources); err != nil {
		return nil, err
	}
	fullRead := false
	for {
		meters, err := readMeters(&o, sources, &cols, fullRead)
		if errors.Is(err, errColumnsChanged) {
			continue
		}
		if err != nil {
			return nil, err
		}
		fields, err := cols.fields()
		if err != nil {
			return nil, err
		}

		bill, err := closeBill(&o, fields, meters)
		if errors.Is(err, ErrNeedsFullRead) && !fullRead {
			fullRead = true
			continue
		}
		if err != nil {
			return bill, err // see ErrNothing
		}
		cols.dropPartialUncertainties(bill)
		bill.hintAtDeliveries(sources)
		return bill, nil
	}
}

// readMeters reads each source. With fullRead, it starts at each meter's first measurement, and merges no valid spans.
func readMeters(o *Options, sources []Source, cols *columns, fullRead bool) ([]*billedMeter, error) {
	meters := make([]*billedMeter, len(sources))
	for i, source := range sources {
		m := &billedMeter{Meter: &Meter{noMerge: fullRead}, id: source.ID, fullyRead: fullRead}
		if o.Deliveries {
			m.deliveries = newDeliveryLog(source)
		}
		reader := meterReader{meter: m, options: o, columns: cols, layouts: map[layoutKey]*Layout{}}
		if err := reader.read(source); err != nil {
			return nil, fmt.Errorf("meter %s: %w", source.ID, err)
		}
		m.mayLackRows = source.MayLackRows != nil && source.MayLackRows()
		meters[i] = m
	}
	return meters, nil
}

// A meterReader adds the rows of one source to a meter.
type meterReader struct {
	meter   *billedMeter
	options *Options
	columns *columns
	layouts map[layoutKey]*Layout // a cache for layoutFor

	sample      sample              // reused for each row
	assessment  *receipt.Assessment // of the latest row
	validUntil  int64               // the end of the last valid table, or the latest end of a valid window
	endReadings pair                // the readings at the end of the last valid table
	lastStart   tableStart          // of the last valid table
	earlierEnds map[pair]bool       // the end readings of the valid tables, until the meter shows its own readings
}

// A tableStart is the time and the readings with which a table begins.
type tableStart struct {
	at       int64
	readings pair
	assumed  bool // see sample.readingsAssumed
}

// A layoutKey identifies the rows that share a layout.
type layoutKey struct {
	approval digest.Digest
	inPeriod bool
}

// read adds the rows of source that the bill needs.
func (r *meterReader) read(source Source) error {
	if source.First == nil {
		return nil
	}
	var from int64 // 0 starts at the meter's first measurement
	builtIn := source.First.builtInInstrument()
	isIntervalMeter := builtIn != nil && builtIn.Intervals
	switch {
	case r.options.Deliveries:
		// The last sample before the period proves its start, and can be of any age.
	case !isIntervalMeter:
		// All earlier windows or sessions are needed for the opening readings.
		r.meter.earlierSum = new(pair)
	case !r.meter.fullyRead:
		// An interval meter has its own readings, so earlier samples are rarely needed. Its intervals stay separate,
		// so that copies can be compared without a second pass.
		r.meter.noMerge = true
		from = max(0, r.options.FromUnixNano-LookBack)
	}

	hasOwnTimes := isIntervalMeter && !r.options.Deliveries
	for row, err := range source.Rows(from) {
		if err != nil {
			return err
		}
		layout, err := r.layoutFor(row)
		if err != nil {
			return err
		}
		r.meter.possibleSignals.add(row)
		if err := r.addRow(row, layout); err != nil {
			return err
		}
		// A window or a delivery is captured when it begins, so after one beyond the period, none can belong to it.
		// But a meter that has signed intervals or sessions can return to that module, and sign more of the period.
		// And a later sample may repeat a delivery that lasts beyond the period.
		hasOwnTimes = hasOwnTimes || layout.intervals || layout.sessions
		isBeyond := row.capturedAt() >= r.options.end() && !r.meter.deliveries.mayRepeatBilled(row.capturedAt())
		if !hasOwnTimes && isBeyond {
			break
		}
	}
	return nil
}

// addRow adds row to the meter in the way that its kind requires.
func (r *meterReader) addRow(row Row, layout *Layout) error {
	// Consecutive rows with equal assessments share one copy. That lets their spans merge, and keeps no row in memory.
	if r.assessment == nil || !reflect.DeepEqual(*r.assessment, row.Assessment) {
		r.assessment = new(row.Assessment)
	}
	if layout.sessions {
		if !billsStations {
			return errors.New("this build does not bill charging stations")
		}
		r.meter.addStationRow(layout, row, r.assessment)
		return nil
	}

	s := &r.sample
	if err := layout.read(row.Measurement, row.CodeName, r.assessment, s); err != nil {
		return err
	}
	if r.options.Deliveries {
		r.meter.addDelivery(r.options, row, s)
		return nil
	}
	if layout.intervals {
		r.meter.statements.add(row, layout, s)
	}
	if err := r.trackReadings(s); err != nil {
		return err
	}
	_, err := r.meter.addSample(r.options, s)
	return err
}

// trackReadings follows a continuous meter's readings through its valid samples, in the order of signing.
func (r *meterReader) trackReadings(s *sample) error {
	switch {
	case !s.isBillable():
		return nil
	case s.hasRegisters:
		return r.trackRegisters(s)
	default:
		return r.trackEarlierSum(s)
	}
}

// trackRegisters sets s.readingsAssumed by comparing the table s with the previous one, and then remembers its end.
func (r *meterReader) trackRegisters(s *sample) error {
	startsAtZero := s.startReadings == pair{}
	carriedOverGap := s.startReadings == r.endReadings && s.from != r.validUntil
	s.readingsAssumed = startsAtZero || carriedOverGap
	isRepetition := s.from == r.lastStart.at && s.startReadings == r.lastStart.readings
	if isRepetition {
		// s repeats the previous table. If that had no energy, its readings only seem to be carried over.
		s.readingsAssumed = r.lastStart.assumed
	}

	r.lastStart = tableStart{at: s.from, readings: s.startReadings, assumed: s.readingsAssumed}
	r.validUntil = s.until
	r.endReadings = s.startReadings
	for _, amounts := range s.amounts {
		if err := r.endReadings.add(amounts); err != nil {
			return err
		}
	}
	if !isRepetition {
		r.trackOrigin(s.startReadings, r.endReadings)
	}
	return nil
}

// trackOrigin finds out whether the meter has its own readings, given those of each valid table in turn. Without
// registers, a sender begins its first table at zero, and any other where an earlier one ended.
func (r *meterReader) trackOrigin(start, end pair) {
	mayBeMadeUp := r.earlierEnds[start]
	if start == (pair{}) {
		mayBeMadeUp = len(r.earlierEnds) == 0 // a later zero may be a reset, even after a table without energy
	}
	if !mayBeMadeUp {
		r.meter.ownReadings = true
	}
	if r.meter.ownReadings {
		return
	}
	if r.earlierEnds == nil {
		r.earlierEnds = map[pair]bool{}
	}
	r.earlierEnds[end] = true
}

// trackEarlierSum adds the window s to the opening readings, if it begins before the period and repeats no other.
func (r *meterReader) trackEarlierSum(s *sample) error {
	repeated := repeatsTime(r.validUntil, s.from, s.until)
	r.validUntil = max(r.validUntil, s.until)
	if r.meter.earlierSum == nil || repeated || s.from >= r.options.FromUnixNano {
		return nil
	}
	return r.meter.earlierSum.add(s.amounts[0])
}

// layoutFor returns the layout that converts row to the bill's columns. It can return errColumnsChanged.
func (r *meterReader) layoutFor(row Row) (*Layout, error) {
	key := layoutKey{approval: row.Measurement.Approval, inPeriod: r.options.contains(row.capturedAt())}
	if cached := r.layouts[key]; cached != nil {
		return cached, nil
	}
	layout, err := r.newLayout(row)
	if err != nil && r.columns.used {
		// The user needs to know where to divide the period.
		return nil, fmt.Errorf("from counter %d onwards, captured %s: %w",
			row.Measurement.Sample.Counter, notation.Moment(row.capturedAt()), err)
	}
	if err != nil {
		return nil, err
	}
	r.layouts[key] = layout
	return layout, nil
}

// newLayout is like layoutFor without the cache. A row of another period may get a layout without columns, so that an
// upgrade of the module outside the period never prevents a bill.
func (r *meterReader) newLayout(row Row) (*Layout, error) {
	// Tables and sessions have their own times, so they may belong to the period whenever they were captured.
	builtIn := row.builtInInstrument()
	hasOwnTimes := builtIn != nil && (builtIn.Intervals || builtIn.Session != nil)
	switch {
	case hasOwnTimes || r.options.contains(row.capturedAt()):
		return r.layoutInPeriod(row)
	case r.options.Deliveries || row.capturedAt() >= r.options.end():
		return new(Layout), nil // only its counter and its time matter
	default:
		return r.layoutOfEarlierWindow(row)
	}
}

// layoutInPeriod returns the layout of a row that may be billed. Its values must match the bill's columns.
func (r *meterReader) layoutInPeriod(row Row) (*Layout, error) {
	layout, err := row.ownLayout(r.options)
	if registerErr, ok := errors.AsType[*NoRegisterError](err); ok && r.columns.used {
		return nil, fmt.Errorf("its values (%s) do not include the bill's (%s): bill that part separately",
			strings.Join(registerErr.Given, ", "), describeFields(r.columns.layout.fields))
	}
	if err != nil {
		return nil, err
	}
	return layout, r.columns.require(layout)
}

// layoutOfEarlierWindow returns the layout of a row that counts only towards the opening readings. If its values do
// not match the bill's columns, the meter gets no readings.
func (r *meterReader) layoutOfEarlierWindow(row Row) (*Layout, error) {
	layout, err := row.ownLayout(r.options)
	if err == nil {
		err = r.columns.reconcile(layout)
	}
	if err == nil || errors.Is(err, errColumnsChanged) {
		return layout, err
	}
	r.meter.earlierSum = nil
	return new(Layout), nil
}

// ownLayout returns the layout of the values that o selects, in the units and scales of the row's module.
func (row Row) ownLayout(o *Options) (*Layout, error) {
	if o.Deliveries {
		if err := checkMayBeDelivery(row); err != nil {
			return nil, err
		}
	}
	builtIn, module := instrument.ByModule(row.Measurement.Claim.Algorithm)
	if module != nil && builtIn.Intervals && len(row.Fields) != len(module.Values) {
		return nil, errors.New("the approval of its module does not describe that module's values")
	}
	return LayoutOf(row.Fields, builtIn, o.Values)
}

// builtInInstrument returns the instrument of the row's module, or nil if the module is not built in.
func (row Row) builtInInstrument() *instrument.Instrument {
	builtIn, _ := instrument.ByModule(row.Measurement.Claim.Algorithm)
	return builtIn
}

func (row Row) capturedAt() int64 { return row.Measurement.Sample.CapturedAtUnixNano }
