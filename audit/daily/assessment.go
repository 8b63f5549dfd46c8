package daily

import "path"

// The formats of Assessments. Version 1 ignores periods, canaries and chains of corrections, and version 2 ignores
// equivocations. A new file has a later version only if that makes a difference.
const (
	AssessmentsFormat  = "lacre/daily-assessments/v1"
	AssessmentsFormat2 = "lacre/daily-assessments/v2"
	AssessmentsFormat3 = "lacre/daily-assessments/v3"
)

// Assessments lists the measurements of a day that are contested, corrected or canaries, as of the day's checkpoint.
// Every other measurement that the day counts as measured was unchallenged then, unless Equivocations names its meter.
type Assessments struct {
	Head
	Ranges []AssessedRange `json:"ranges"` // ascending by meter, then by From
	// Equivocations is ascending by meter, then by Record. Ranges does not show the measurements that they contest.
	Equivocations []Equivocation `json:"equivocations,omitempty"`
}

// Equivocation is a proof that a meter's key signed a counter twice. It may contest any of the meter's measurements
// on the day, so only the ledger can assess them.
type Equivocation struct {
	Meter   string `json:"meter"`
	Counter uint64 `json:"counter"`
	Record  uint64 `json:"record"` // index of the security event in the log
}

// AssessedRange is a span of capture times in which a meter's measured values have the same assessment.
type AssessedRange struct {
	Meter   string   `json:"meter"`
	From    string   `json:"from"`    // RFC 3339
	Until   string   `json:"until"`   // exclusive
	Outcome string   `json:"outcome"` // canary, contested or corrected, as in receipt.Assessment
	Reasons []Reason `json:"reasons"`
}

// Reason is a statement that contests or corrects measurements.
type Reason struct {
	ID     string `json:"id"`     // a receipt.ObjectionID
	Record uint64 `json:"record"` // index in the log
}

// AssessmentsPath returns the path of a day's assessments. For a closed day the file is outside the day's folder,
// because earlier releases reject additional files there.
func AssessmentsPath(day string, provisional bool) string {
	if provisional {
		return path.Join(Folder(day, true), "assessments.json")
	}
	return "assessments/" + day + ".json"
}

// Assessments returns the assessments of a day. For a day that an earlier release wrote, the error is
// fs.ErrNotExist.
func (d Directory) Assessments(day string) (*Assessments, error) {
	a := new(Assessments)
	return a, d.ofDay(day, AssessmentsPath, AssessmentsFormat, &a.Format, a)
}
