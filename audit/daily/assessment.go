package daily

import "path"

// The formats of Assessments, which have the same fields. Version 1 ignores periods, canaries and chains of
// corrections. A new file has version 2 only if that makes a difference.
const (
	AssessmentsFormat  = "lacre/daily-assessments/v1"
	AssessmentsFormat2 = "lacre/daily-assessments/v2"
)

// Assessments lists the measurements of a day that are contested, corrected or canaries, as of the day's checkpoint.
// Every other measurement that the day counts as measured was unchallenged then.
type Assessments struct {
	Head
	Ranges []AssessedRange `json:"ranges"` // ascending by meter, then by From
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
