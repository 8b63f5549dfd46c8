package billing

import (
	"cmp"
	"math"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// Bill is the energy of one period. Its times are in UTC.
type Bill struct {
	Meter string    `json:"meter"` // several meters are separated by spaces
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Sum
	Meters  []Part    `json:"meters,omitempty"` // each meter's share, if there are several
	Steps   []Step    `json:"steps,omitempty"`
	Missing []Missing `json:"missing,omitempty"` // the faults, in order
	Open    []string  `json:"open,omitempty"`    // why sessions may be missing at the ends
	Against []string  `json:"against,omitempty"` // later objections to billed values
	// Tariffs has the energy of every tariff period, in the order of their file. The periods add up to Sum.
	Tariffs []TariffSum `json:"tariffs,omitempty"`
	// Challenged lists the energy that those objections concern.
	Challenged Challenged `json:"challenged,omitempty"`
	Notes      []string   `json:"notes,omitempty"` // remarks that do not make the bill incomplete
	// Complete reports that Missing, Open and Against are empty.
	Complete bool `json:"complete"`
	// Assumptions lists what the amounts depend on, and the signed data cannot decide.
	Assumptions Assumptions `json:"assumptions,omitempty"`
	// Assessment is the most serious assessment of a billed sample, with the caveats of all. It is nil if no sample
	// is billed.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	// Station is nil unless the meters are charging stations.
	Station *Station `json:"-"`
	// Deliveries reports that the caller declared the measurements to be separate deliveries.
	Deliveries bool `json:"deliveries,omitempty"`
	// Hint names an option that may suit the meter better. It is usually empty.
	Hint string `json:"-"`

	zone *time.Location // for the text, and for the local times of the steps
}

// Sum is the energy of some intervals.
type Sum struct {
	Windows   uint64     `json:"windows"` // number of intervals, sessions or deliveries
	Registers []Register `json:"registers"`
}

// Register is the sum of one value. The numbers are exact decimals, in the unit.
type Register struct {
	Name string `json:"name"`
	Unit string `json:"unit"`
	// Opening and Closing are the readings before the first and after the last billed interval, if they are known.
	Opening    string `json:"opening,omitempty"`
	Closing    string `json:"closing,omitempty"`
	Difference string `json:"difference"` // the billed amount
	// U is the expanded uncertainty (k = 2) of all samples that contribute to Difference. Steps have none.
	U string `json:"expandedUncertainty,omitempty"`

	// OBIS is the code of the charging station's register that was billed, or several with spaces between them.
	OBIS string `json:"obis,omitempty"`
	// PerSession reports that this register restarts with each session. Opening and Closing are then sums of sessions.
	PerSession  bool `json:"perSession,omitempty"`
	Compensated bool `json:"lossCompensated,omitempty"` // the register excludes the cable's loss

	Amount int64 `json:"-"` // Difference, in units of 10^Scale
	Scale  int   `json:"-"`
	Absent bool  `json:"-"` // the charging station has not reported such a register
}

// Part is one meter's share of a bill.
type Part struct {
	Meter string    `json:"meter"`
	From  time.Time `json:"from,omitzero"` // the span of its intervals in the period
	Until time.Time `json:"until,omitzero"`
	Sum
}

// Step is a part of a bill's period.
type Step struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Local string    `json:"localFrom"` // From, with the offset of the bill's zone
	Sum
	Straddling uint64 `json:"straddling,omitempty"` // number of billed intervals that end after Until
	Missing    int    `json:"missing,omitempty"`    // number of the bill's faults that touch the step
	Complete   bool   `json:"complete"`             // no fault, unproven end, undated session or objection concerns it
	// Assumptions has the kinds of the bill's assumptions that concern the step.
	Assumptions []AssumptionID `json:"assumptions,omitempty"`
	// Tariffs has the energy of the tariff periods in which the step has intervals.
	Tariffs []TariffSum `json:"tariffs,omitempty"`

	objected bool // an interval is contested or corrected
}

// Missing is a fault: a time that is not accounted for exactly once, or by a sample with error flags. From equals Until
// if the fault is at the boundary between two intervals.
type Missing struct {
	From         time.Time `json:"from"`
	Until        time.Time `json:"until"`
	Meter        string    `json:"meter,omitempty"` // empty if the fault concerns no particular meter
	FirstCounter uint64    `json:"firstCounter,omitempty"`
	LastCounter  uint64    `json:"lastCounter,omitempty"`
	Why          string    `json:"why"`
}

// NoMeasurement is the reason for a gap at either end of a period.
const NoMeasurement = "no measurement on the ledger"

// The other values of Missing.Why that are used in several places.
const (
	notOnLedger         = "not on the ledger" // the meter signed samples that never arrived
	notMeasured         = "not measured"      // a gap between two intervals
	measuredDifferently = "measured twice, with different results; billed once"
	reportedErrors      = "the meter reported error flags; the amount is included, but must not be used"
	signedUnfinished    = "the last interval was signed before it ended"
	nextWindowUnknown   = "the next window is missing, and may begin just before the end of this period or step"
)

// Options selects what to bill.
type Options struct {
	FromUnixNano, UntilUnixNano int64          // the end is exclusive; 0 means the first or the last reading
	Zone                        *time.Location // of the steps and the text; nil means UTC
	Every                       Every          // the zero value means no steps
	Values                      []string       // names of the values to bill; empty means import and export
	// Deliveries declares that each measurement is a separate delivery, and that nothing flows between them.
	Deliveries bool
	// Tariffs, if set, divides the energy of continuous meters into tariff periods. Zone must then be set too.
	Tariffs *Tariffs

	keepUndivided bool // see KeepUndivided
}

// end returns the end of the period, or the largest time if the end is open.
func (o *Options) end() int64 { return cmp.Or(o.UntilUnixNano, math.MaxInt64) }

func (o *Options) zone() *time.Location { return cmp.Or(o.Zone, time.UTC) }

// contains reports whether the period contains a time.
func (o *Options) contains(at int64) bool { return at >= o.FromUnixNano && at < o.end() }

// touches reports whether the period contains any time from earliest to latest, inclusive.
func (o *Options) touches(earliest, latest int64) bool {
	return latest >= o.FromUnixNano && earliest < o.end()
}

func utc(unixNano int64) time.Time { return time.Unix(0, unixNano).UTC() }
