package billing

import (
	"math/big"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// meterStatements holds what the ledger states about an interval meter. The statements come from Row.Lives, and are
// decoded only if a bill needs them. An absent statement explains nothing, and so can only make a bill incomplete.
type meterStatements struct {
	lives      *receipt.Lives           // of the latest row that has any
	module     digest.Digest            // of that row
	factor     pair                     // converts that row's values to the bill's scales
	parameters map[uint32]digest.Digest // the statement behind each sample.parametersID
}

// add records the statements of row, from which layout has read the sample s.
func (m *meterStatements) add(row Row, layout *Layout, s *sample) {
	if row.Lives == nil {
		return
	}
	if m.parameters == nil {
		m.parameters = map[uint32]digest.Digest{}
	}
	m.lives = row.Lives
	m.module = row.Measurement.Claim.Algorithm
	m.factor = layout.factor
	m.parameters[s.parametersID] = row.Measurement.Claim.Registration
}

// isDecommissioned reports whether a statement ends the meter's service, and no correction has withdrawn it.
func (m *meterStatements) isDecommissioned(meterID string) bool {
	if m.lives == nil {
		return false
	}
	objections, err := receipt.NewObjectionSet(meterID, m.module, m.lives)
	if err != nil { // not expected: the rows were assessed with the same statements
		return false
	}
	isDecommissioning := func(r receipt.Range) bool { return r.ID == receipt.MeterDecommissioned }
	return slices.ContainsFunc(objections.Ranges, isDecommissioning)
}

// explainReadings reports whether a change of parameters explains why the readings of two adjacent spans differ,
// although the registers stood still between them.
func (m *meterStatements) explainReadings(before, after *span) bool {
	earlier, later, changed := m.calibrationChange(before, after)
	if !changed {
		return false
	}
	for column, end := range before.endReadings() {
		factor := max(1, m.factor[column]) // an unused column has none
		if !isSameRegister(earlier, end/factor, later, after.startReadings[column]/factor) {
			return false
		}
	}
	return true
}

// explainReset reports whether the registers restart at zero between two adjacent spans, as the calibration changes.
func (m *meterStatements) explainReset(before, after *span) bool {
	_, _, changed := m.calibrationChange(before, after)
	return changed && after.startsAtZero()
}

// calibrationChange returns the calibrations of two spans, and reports whether both are known and differ.
func (m *meterStatements) calibrationChange(before, after *span) (earlier, later *calibration, changed bool) {
	if before.lastParametersID == after.firstParametersID {
		return nil, nil, false
	}
	earlier = m.calibration(before.lastParametersID)
	later = m.calibration(after.firstParametersID)
	return earlier, later, earlier != nil && later != nil && *earlier != *later
}

// calibration returns the calibration that the module used with some parameters, or nil if it is unknown.
func (m *meterStatements) calibration(parametersID uint32) *calibration {
	statement, known := m.parameters[parametersID]
	if !known {
		return nil
	}
	used, err := receipt.RightParameters(statement, m.lives.Meter, nil) // corrections change no certified reading
	if err != nil || used == nil || !interval.InRange(used.Values) {
		return nil
	}
	return &calibration{
		constant: used.Values[interval.ParameterConstant],
		gain:     1_000_000 + used.Values[interval.ParameterCorrection],
	}
}

// A calibration converts a chip's counts to a reading in mWh, which is counts × gain ÷ constant, rounded down.
type calibration struct{ constant, gain int64 }

// isSameRegister reports whether two readings under different calibrations can be those of a register that stood
// still. With a new meter constant, a register may keep its counts, or be converted to keep its energy.
func isSameRegister(earlier *calibration, end int64, later *calibration, start int64) bool {
	before := earlier.countsOf(end)
	after := later.countsOf(start)
	keptCounts := before.overlaps(after)
	keptEnergy := before.times(later.constant).overlaps(after.times(earlier.constant))
	return keptCounts || keptEnergy
}

// A countRange is a range of counts, without its end.
type countRange struct{ from, until *big.Int }

// countsOf returns the counts that give a reading.
func (c *calibration) countsOf(reading int64) countRange {
	return countRange{from: c.countsToReach(reading), until: c.countsToReach(reading + 1)}
}

// countsToReach returns reading × constant ÷ gain, rounded up.
func (c *calibration) countsToReach(reading int64) *big.Int {
	counts := new(big.Int).Mul(big.NewInt(reading), big.NewInt(c.constant))
	counts.Add(counts, big.NewInt(c.gain-1))
	return counts.Div(counts, big.NewInt(c.gain))
}

func (r countRange) times(n int64) countRange {
	return countRange{from: new(big.Int).Mul(r.from, big.NewInt(n)), until: new(big.Int).Mul(r.until, big.NewInt(n))}
}

func (r countRange) overlaps(other countRange) bool {
	return r.from.Cmp(other.until) < 0 && other.from.Cmp(r.until) < 0
}
