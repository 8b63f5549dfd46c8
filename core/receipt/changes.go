package receipt

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
)

// A Change is a field of a measurement's parameters to which corrections gave another value.
type Change struct {
	// What is "site", "lane", "coordinates", "seal", "table", "rate", "module" or "parameter".
	What string `json:"what"`
	Name string `json:"name,omitempty"` // of a module's parameter
	// From and To are the recorded and the corrected value, with their unit. An absent value is empty.
	From string `json:"from"`
	To   string `json:"to"`
}

// String returns the change as one line of English.
func (c Change) String() string {
	return cmp.Or(c.Name, c.What) + ": " + cmp.Or(c.To, "none") + " instead of " + cmp.Or(c.From, "none")
}

// changes returns the fields in which the correct parameters differ from the version's own. seal is the one in force
// at the capture. The approval, which may be nil, names the module's parameters.
func (v *version) changes(seal string, terms *approval.Approval) []Change {
	if v.Parameters == nil || v.right == nil {
		return nil
	}
	old, right := v.Parameters, v.right
	list := []Change{
		{What: "site", From: old.Site.GetName(), To: right.Site.GetName()},
		{What: "lane", From: laneText(old), To: laneText(right)},
		{What: "coordinates", From: coordinatesText(old), To: coordinatesText(right)},
		{What: "table", From: old.NationalTable, To: right.NationalTable},
		{What: "rate", From: rateText(old), To: rateText(right)},
		{What: "module", From: old.Algorithm.Short(), To: right.Algorithm.Short()},
	}
	if seal == old.Seal { // otherwise it comes from a re-verification
		list = append(list, Change{What: "seal", From: old.Seal, To: right.Seal})
	}

	if old.Algorithm == right.Algorithm { // another module's parameters are not comparable
		var fields []approval.Field
		if terms != nil {
			fields = terms.Schema.Parameters
		}
		from, to := approval.Values(fields, old.Values), approval.Values(fields, right.Values)
		for i := range min(len(from), len(to)) {
			name := cmp.Or(from[i].Name, "parameter "+strconv.Itoa(i))
			list = append(list, Change{What: "parameter", Name: name, From: from[i].Readable(), To: to[i].Readable()})
		}
	}
	return slices.DeleteFunc(list, func(c Change) bool { return c.From == c.To })
}

func laneText(p *claim.Parameters) string {
	if p.Site.GetLane() == 0 {
		return ""
	}
	return strconv.FormatUint(uint64(p.Site.GetLane()), 10)
}

func coordinatesText(p *claim.Parameters) string {
	site := siteOf(p.Site)
	if site.Latitude == "" {
		return ""
	}
	return site.Latitude + "°, " + site.Longitude + "°"
}

func rateText(p *claim.Parameters) string {
	return approval.ShortDecimal(int64(p.SampleRateMillihertz), -3) + " Hz"
}
