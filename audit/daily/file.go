package daily

// The file formats. Readers reject unknown formats. Fields may be added without changing the
// format.
const (
	IndexFormat    = "lacre/daily-index/v1"
	MonthFormat    = "lacre/daily-month/v1"
	SummaryFormat  = "lacre/daily-summary/v1"
	MeterFormat    = "lacre/daily-meter/v1"
	OutliersFormat = "lacre/daily-outliers/v1"
	// OutliersFormat2 has the same fields. It compares a meter's values only with days that have the same unit.
	OutliersFormat2 = "lacre/daily-outliers/v2"
	// OutliersFormat3 is like OutliersFormat2, and says in each description of a quantile that it is an estimate.
	OutliersFormat3 = "lacre/daily-outliers/v3"
	// In SummaryFormat2 and MeterFormat2, all counts and quantiles are exact, and an invalid result is a refusal
	// (approval.Schema.Judge). In version 1, the quantiles and an instrument's histogram are estimates.
	SummaryFormat2 = "lacre/daily-summary/v2"
	MeterFormat2   = "lacre/daily-meter/v2"
)

// SmallCell is the minimum number of values in a non-empty histogram bin. It prevents someone who saw a car pass
// from learning its speed.
const SmallCell = 5

// Head is the header of every file of a day.
type Head struct {
	Format  string `json:"format"`
	Network string `json:"network"` // digest of the genesis configuration
	Day     string `json:"day"`     // such as 2026-12-24, from midnight to midnight UTC, by the meters' clocks
	// Provisional is true while the ledger may still accept measurements of the
	// day.
	Provisional bool       `json:"provisional,omitempty"`
	Checkpoint  Checkpoint `json:"checkpoint"`
}

// Checkpoint is the certified tree from which a day was counted. For a closed day, it is the first one after which
// no measurement of the day can be added.
type Checkpoint struct {
	Height    uint64 `json:"height"`
	Size      uint64 `json:"size"`
	Root      string `json:"root"`       // in hexadecimal
	BlockTime string `json:"block_time"` // RFC 3339
}

// Index lists the days in a directory.
type Index struct {
	Format  string `json:"format"`
	Network string `json:"network"`
	Origin  string `json:"origin"` // the log's origin, for display
	// Spans lists the closed days as ascending runs of consecutive days.
	Spans       []DaySpan `json:"spans"`
	Provisional []string  `json:"provisional,omitempty"` // days that can still change, ascending
}

// DaySpan is an inclusive range of days.
type DaySpan struct {
	First string `json:"first"`
	Last  string `json:"last"`
}

// Month has the totals of each closed day of a month.
type Month struct {
	Format  string     `json:"format"`
	Network string     `json:"network"`
	Month   string     `json:"month"` // such as 2026-12
	Days    []DayTotal `json:"days"`  // ascending
}

// DayTotal holds one day's totals over all meters.
type DayTotal struct {
	Day string `json:"day"`
	Totals
	Outliers int `json:"outliers"`
}

// Summary summarises one day of all meters.
type Summary struct {
	Head
	Totals      Totals       `json:"totals"`
	Computed    []Computed   `json:"computed"`    // by organisation
	Instruments []Instrument `json:"instruments"` // by name
	Meters      []Row        `json:"meters"`      // meters that are in service or measured, sorted by id
	// Objections lists the objections to the day's measurements, the most serious first. A meter whose seal was
	// broken is listed for 30 more days, although it has no row. Files of older releases lack this field.
	Objections []Objection `json:"objections,omitzero"`
}

// Instrument summarises one day of all meters of one kind.
type Instrument struct {
	Name     string    `json:"name"`
	Totals   Totals    `json:"totals"`
	Refusals []Refusal `json:"refusals"`
	// Values covers the meters that have a published histogram; see PublishAll. Its counts are estimates in version 1.
	Values         *Values         `json:"values,omitempty"`
	Quantiles      *Quantiles      `json:"quantiles,omitempty"`
	QuantileRanges *QuantileRanges `json:"quantile_ranges,omitempty"`
}

// Totals holds counts over all meters.
type Totals struct {
	Meters    int    `json:"meters"`    // number of meter rows
	Measuring int    `json:"measuring"` // meters with a measurement on this day
	Measured  uint64 `json:"measured"`
	Refused   uint64 `json:"refused"`
	Late      uint64 `json:"late"`
	Missing   uint64 `json:"missing"`
	// AfterClose counts the measurements that were recorded on this day, by block time, but were captured
	// on a day that was already closed.
	AfterClose uint64 `json:"after_close"`
}

// Row is a meter's entry in a summary.
type Row struct {
	Meter      string `json:"meter"`
	Site       string `json:"site,omitempty"`       // site name as of the checkpoint; absent if Hidden is set
	Instrument string `json:"instrument,omitempty"` // name of the module in its approval, such as "speed"
	Standing   string `json:"standing"`             // as of the checkpoint, such as "in service"

	Measured uint64 `json:"measured"` // measurements with a value
	Refused  uint64 `json:"refused"`  // measurements for which the module gave no value, or an invalid result
	Late     uint64 `json:"late"`     // beyond the lateness bound: not a legal result, and in neither count above

	FirstCounter uint64 `json:"first_counter,omitempty"` // lowest counter of the day; 0 if there was no measurement
	LastCounter  uint64 `json:"last_counter,omitempty"`
	Missing      uint64 `json:"missing"` // counters in the day's range that are not on the ledger

	SilentMinutes int    `json:"silent_minutes"` // the longest time without a measurement or a heartbeat
	Disagreements uint64 `json:"disagreements"`  // reports that endorsers signed different results
	Odd           []Odd  `json:"odd,omitempty"`  // outvoted organisations, according to gateway reports

	// Quantiles and QuantileRanges describe the measured value, as decimal text in Unit. They are absent if there are
	// too few values or Hidden is set. Quantiles is also absent if one of them is in a merged bin.
	Quantiles      *Quantiles      `json:"quantiles,omitempty"`
	QuantileRanges *QuantileRanges `json:"quantile_ranges,omitempty"`
	Unit           string          `json:"unit,omitempty"`
	// Hidden is set if the meter's values are not public and would disclose information about a
	// household.
	Hidden bool `json:"hidden,omitempty"`
}

// estimates returns the estimated quantiles of a row of either version, or nil if it has none.
func (r *Row) estimates() *Quantiles {
	if r.QuantileRanges != nil {
		return &r.QuantileRanges.Estimate
	}
	return r.Quantiles
}

// Meter holds the details of one meter's day.
type Meter struct {
	Head
	Row
	Model    string    `json:"model,omitempty"`
	Modules  []Module  `json:"modules"`  // modules that computed the measurements, sorted by digest
	Refusals []Refusal `json:"refusals"` // by code
	Values   *Values   `json:"values,omitempty"`
	Hours    [24]Hour  `json:"hours"` // by the hour of the capture, UTC
	// MissingCounters lists the first MaxListed spans of the counters that Missing
	// counts.
	MissingCounters []CounterSpan `json:"missing_counters"`
	Gaps            []Gap         `json:"gaps"`     // gaps of an hour or more, ascending
	Computed        []Computed    `json:"computed"` // by organisation
}

// MaxListed is the maximum number of spans of missing counters in a file.
const MaxListed = 100

// Module is a build of the legally relevant software that measured on this day.
type Module struct {
	Name         string `json:"name"`
	Version      string `json:"version"`
	Digest       string `json:"digest"` // SHA-256 of its bytes
	Measurements uint64 `json:"measurements"`
}

// Refusal counts the refusals with one result code and name. Versions of a module may name a code differently.
type Refusal struct {
	Code  uint32 `json:"code"`
	Name  string `json:"name"` // from the approval
	Count uint64 `json:"count"`
}

// Hour counts an hour's measurements.
type Hour struct {
	Measured uint64 `json:"measured"`
	Refused  uint64 `json:"refused"`
}

// CounterSpan is an inclusive range of counters.
type CounterSpan struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Gap is a period without measurements, in whole minutes.
type Gap struct {
	From  string `json:"from"`  // RFC 3339
	Until string `json:"until"` // minute of the next measurement, or the end of the day
	// SilentMinutes is the longest part of the gap without a heartbeat. A meter on a quiet road still
	// sends heartbeats.
	SilentMinutes int `json:"silent_minutes"`
}

// Computed counts the measurements that an organisation's nodes endorsed.
type Computed struct {
	Organisation string `json:"organisation"`
	Measurements uint64 `json:"measurements"`
}

// Odd counts the reports in which an organisation's result differed from the
// majority's.
type Odd struct {
	Organisation string `json:"organisation"`
	Reports      uint64 `json:"reports"`
}

// Values is the distribution of the measured value. Numbers are decimal text in Unit.
type Values struct {
	Name  string `json:"name"` // such as "speed"
	Unit  string `json:"unit"`
	Count uint64 `json:"count"`
	// Width is the width of an unmerged bin. It is absent if values are binned by their first two digits.
	Width string `json:"width,omitempty"`
	// Edges holds the ascending bin boundaries: Counts[i] is the number of values in [Edges[i], Edges[i+1]). A bin
	// with fewer than SmallCell values is merged with its neighbours. Both slices are empty if there are fewer than
	// SmallCell values in total.
	Edges  []string `json:"edges"`
	Counts []uint64 `json:"counts"`
}

// Quantiles holds percentiles. Percentile p of n values is the value at index floor(n*p/100) in ascending order,
// counting from 0. It is rounded down to the edge of its bin.
//
// Quantiles that come without QuantileRanges are from version 1. They are estimates, like QuantileRanges.Estimate.
type Quantiles struct {
	P05 string `json:"p05"`
	P25 string `json:"p25"`
	P50 string `json:"p50"`
	P75 string `json:"p75"`
	P95 string `json:"p95"`
}

// QuantileRanges holds the range that contains each percentile, as far as the published bins determine it.
type QuantileRanges struct {
	From  Quantiles `json:"from"`
	Until Quantiles `json:"until"` // exclusive
	// Estimate assumes that the values are spread evenly over the bin. The true percentile can be anywhere in
	// the range.
	Estimate Quantiles `json:"estimate"`
}

// Outliers lists a day's anomalies, the most significant first.
type Outliers struct {
	Head
	// Compared lists the earlier days in the directory that this day was compared with.
	Compared []DaySpan `json:"compared"`
	Outliers []Outlier `json:"outliers"`
}

// Outlier is a statistical anomaly. It is not evidence of wrongdoing.
type Outlier struct {
	Kind         Kind   `json:"kind"`
	Meter        string `json:"meter,omitempty"`
	Site         string `json:"site,omitempty"`
	Instrument   string `json:"instrument,omitempty"`
	Organisation string `json:"organisation,omitempty"`
	What         string `json:"what"`     // description in words, including the figures
	Innocent     string `json:"innocent"` // a possible harmless explanation
	// Figures holds the numbers in What as decimal text, for translations. The keys depend on the
	// kind.
	Figures map[string]string `json:"figures"`
}

// Kind classifies an outlier.
type Kind string

// The kinds of outlier, the most serious first.
const (
	Disagreement Kind = "disagreement" // endorsers signed different results
	Missing      Kind = "missing"      // counters that the ledger does not have
	Silent       Kind = "silent"       // a meter in service sent nothing for a long time
	Pile         Kind = "pile"         // values that pile up on one side of a limit
	Distribution Kind = "distribution" // the distribution differs from the meter's history
	Refusals     Kind = "refusals"     // the refusal rate differs from the meter's history or from other meters
)

// Add counts a meter's row.
func (t *Totals) Add(r Row) {
	t.Meters++
	if r.Measured+r.Refused+r.Late > 0 {
		t.Measuring++
	}
	t.Measured += r.Measured
	t.Refused += r.Refused
	t.Late += r.Late
	t.Missing += r.Missing
}
