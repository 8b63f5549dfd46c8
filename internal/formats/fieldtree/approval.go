package fieldtree

import (
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
)

// OfApproval returns the tree of a type approval.
func OfApproval(a *approval.Approval) *Tree {
	t := &Tree{Field: Field{Label: "TYPE APPROVAL of an algorithm", layout: title}, Terms: a}
	row := func(path, label string, value any, format string, args ...any) *Field {
		return t.add(&Field{Path: path, Label: label, Name: strings.TrimSpace(label), Value: value,
			Text: fmt.Sprintf(format, args...), layout: aligned})
	}
	moment := func(path, label string, unix int64, remark string) *Field {
		return row(path, label, time.Unix(unix, 0), "%s%s", notation.Time(time.Unix(unix, 0)), remark)
	}

	row("module_name", "module", a.ModuleName, "%s %s", Literal(a.ModuleName), Literal(a.ModuleVersion, " "))
	row("module", "SHA-256", a.Module, "%s", a.Module)
	key := a.Manufacturer.Key
	row("manufacturer.name", "manufacturer", a.Manufacturer.Name, "%s", Literal(a.Manufacturer.Name))
	row("manufacturer.key", "  its key", key, "%s %x", key.Kind(), key.Raw())
	row("notified_body", "notified body", a.NotifiedBody, "%s", a.NotifiedBody)

	moment("not_before", "valid from", a.NotBeforeUnix, "")
	moment("not_after", "valid until", a.NotAfterUnix, " (captures from then on are not covered)")
	row("last_valid_day", "last valid day", nil, "%s", lastValidDay(time.Unix(a.NotAfterUnix, 0)))

	policy := row("policy", "endorsement policy", a.Policy, "%s", a.Policy)
	fewest := "one organisation alone"
	if n := a.Policy.Fewest(); n != 1 {
		fewest = fmt.Sprintf("%d organisations together", n)
	}
	row("policy.fewest", "", nil, "%s could endorse a wrong result", fewest).Name = policy.Name

	row("test_report", "test report", a.TestReport, "SHA-256 %s", a.TestReport)
	row("disclosure", "disclosure", a.Disclosure, "%s", a.Disclosure)
	row("profile_version", "sandbox profile", a.ProfileVersion, "%d", a.ProfileVersion)
	row("fuel_limit", "fuel limit", a.FuelLimit, "%d for one run", a.FuelLimit)
	for i, f := range a.Schema.Parameters {
		row(fmt.Sprintf("schema.parameters[%d]", i), fmt.Sprint("parameter ", i), f, "%s", definition(f))
	}
	for i, f := range a.Schema.Values {
		row(fmt.Sprintf("schema.values[%d]", i), fmt.Sprint("value ", i), f, "%s", definition(f))
	}
	for _, r := range a.Schema.Refusals { // identified by their codes, so that a new one does not displace the others
		row(fmt.Sprintf("schema.refusals[%d]", r.Code), "refusal code", r, "%d %s", r.Code, Literal(r.Name, ";"))
	}

	row("network_id", "network", a.NetworkID, "%s", a.NetworkID)
	row("sequence", "statement", a.Sequence, "%d on %s", a.Sequence, a.Subject()).uncompared = true
	if a.Predecessor != digest.Zero {
		row("predecessor", "predecessor", a.Predecessor, "%s", a.Predecessor).uncompared = true
	}
	moment("issued_at", "issued at", a.IssuedAtUnix, " (by the signer's clock; for information only)").uncompared = true
	return t
}

// definition formats a parameter or a value of a schema, such as "speed, in steps of 0.001 km/h".
func definition(f approval.Field) string {
	name := Literal(f.Name, ",")
	f.Unit = Literal(f.Unit)
	switch {
	case f.Scale != 0: // a scale makes an ordinary number of any unit
		return name + ", in steps of " + f.Value(1).Quantity()
	case f.Unit == schema.Bits:
		return name + ", " + f.Unit + " in hexadecimal"
	case f.Unit == schema.OBIS:
		return name + ", " + f.Unit
	}
	return name + ", in steps of " + f.Step()
}

// lastValidDay formats the last day of a validity period whose end is exclusive. It adds the time of day if the period
// does not end at midnight.
func lastValidDay(end time.Time) string {
	if end = end.UTC(); end.Equal(end.Truncate(24 * time.Hour)) {
		return end.AddDate(0, 0, -1).Format(time.DateOnly) + " UTC"
	}
	return end.Format("2006-01-02, until 15:04:05 UTC")
}
