package daily

import "path"

// The formats of Inspections, which have the same fields. Version 2 says in each description of a lane that the medians
// are estimates. A new file has version 2 only if that makes a difference.
const (
	InspectionsFormat  = "lacre/daily-inspections/v1"
	InspectionsFormat2 = "lacre/daily-inspections/v2"
)

// Inspections lists the reasons to inspect a meter that Outliers does not cover: differences between the lanes of a
// site, parameter changes and corrections. It is a separate file because the outliers of a closed day never change.
type Inspections struct {
	Head
	Compared []DaySpan `json:"compared"` // the earlier days that the lane comparison used
	// Flags has the result of CompareLanes, followed by the flagged statements in ledger order. A flag is not a finding.
	Flags []Outlier `json:"flags"`
}

// The kinds of flag in Inspections.
const (
	LaneChange        Kind = "lane_change" // a meter's values changed relative to the other lanes of its site
	LaneLevel         Kind = "lane_level"  // a meter's values differ from the other lanes by more than traffic explains
	LaneOrder         Kind = "lane_order"  // a lane that should not be the fastest is faster than the adjacent lanes
	ParametersChanged Kind = "parameters"  // new parameters took effect
	Corrected         Kind = "correction"  // a statement on the meter was corrected
)

// InspectionsPath returns the path of a day's Inspections. The file of a closed day is outside the day's folder,
// because earlier releases reject additional files there.
func InspectionsPath(day string, provisional bool) string {
	if provisional {
		return path.Join(Folder(day, true), "inspections.json")
	}
	return "inspections/" + day + ".json"
}

// Inspections reads a day's Inspections. For a day that an earlier release wrote, the error is fs.ErrNotExist.
func (d Directory) Inspections(day string) (*Inspections, error) {
	i := new(Inspections)
	return i, d.ofDay(day, InspectionsPath, InspectionsFormat, &i.Format, i)
}
