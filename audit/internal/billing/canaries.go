package billing

import (
	"math"
	"sort"
)

// NoHiddenTest is the assumption that the amount depends on no signal of a canary test. Until its reveal, such a
// signal cannot be told from a real measurement of any kind.
const NoHiddenTest AssumptionID = "noHiddenTest"

// A CanaryRisk states whether a later reveal can show a measurement to be a test signal.
type CanaryRisk uint8

// The risks, in ascending order.
const (
	NoCanaryRisk     CanaryRisk = iota // every test that was committed before the measurement is revealed
	CanaryUnrevealed                   // a test that was committed before the measurement is not revealed
	CanariesUnproven                   // the replica could have hidden a commitment or a reveal
)

// CanaryRiskOf returns the risk of the measurement at index record. oldestUnrevealed is the index of the oldest
// commitment without a reveal, or 0 if there is none.
//
// A commitment names neither a meter nor a time, and it never expires. Its only public limit is that the ledger
// refuses a reveal which names a measurement from before the commitment (rule S11).
func CanaryRiskOf(record, oldestUnrevealed uint64) CanaryRisk {
	if oldestUnrevealed != 0 && record > oldestUnrevealed {
		return CanaryUnrevealed
	}
	return NoCanaryRisk
}

// possibleSignals holds the samples of a meter that may be test signals.
type possibleSignals struct {
	ranges []counters // ascending
	risk   CanaryRisk // the highest of their risks
}

// everySample returns the possibleSignals of a meter whose samples all have the same risk.
func everySample(risk CanaryRisk) possibleSignals {
	if risk == NoCanaryRisk {
		return possibleSignals{}
	}
	return possibleSignals{ranges: []counters{{first: 0, last: math.MaxUint64}}, risk: risk}
}

// add adds row if it has a risk. Rows must be added in the order of their counters.
func (p *possibleSignals) add(row Row) {
	if row.CanaryRisk == NoCanaryRisk {
		return
	}
	p.risk = max(p.risk, row.CanaryRisk)
	counter := row.Measurement.Sample.Counter
	if last := len(p.ranges) - 1; last >= 0 && p.ranges[last].last+1 == counter {
		p.ranges[last].last = counter
		return
	}
	p.ranges = append(p.ranges, oneCounter(counter))
}

func (p *possibleSignals) includeAnyOf(c counters) bool {
	i := sort.Search(len(p.ranges), func(i int) bool { return p.ranges[i].last >= c.first })
	return i < len(p.ranges) && p.ranges[i].first <= c.last
}

// assumeNoHiddenTest names NoHiddenTest if a billed span of m may be a test signal, or if such a signal may have moved
// a charging session to another time (stage 6).
func (b *billBuilder) assumeNoHiddenTest(m *billedMeter) {
	from := int64(math.MaxInt64)
	var until int64
	for _, s := range m.billed {
		if !s.isLeadIn() && m.possibleSignals.includeAnyOf(s.counters) {
			from = min(from, s.billedAt())
			until = max(until, s.until, s.billedAt()+1)
		}
	}
	// A page of any period can refute a station's clock.
	if m.station != nil && m.possibleSignals.risk != NoCanaryRisk {
		for _, at := range m.station.moved {
			from = min(from, at)
			until = max(until, at+1)
		}
	}
	if from >= until {
		return
	}
	why := "a canary test that began before some of its measurements is not revealed yet"
	if m.possibleSignals.risk == CanariesUnproven {
		why = "the replica's list of canary tests could not be verified"
	}
	b.assume(NoHiddenTest, m, from, until, "the amount of meter %s includes no test signal; %s", m.id, why)
}
