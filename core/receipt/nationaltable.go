package receipt

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// nationalTable checks that the bundle has a version of the meter's national table that covers the capture. Only a
// register proof (tableInForce) or an audit shows that no later version covers it too (rule S6).
func (c *checker) nationalTable() (string, error) {
	if c.contents.Parameters == nil {
		return "", lack("the registration, which names the national table, is not verified")
	}
	id := c.contents.Parameters.NationalTable
	p := c.bundle.GetNationalTable()
	s := c.receipt.Sample
	switch {
	case id == "" && p == nil:
		return "no national table applies to the meter", nil
	case id == "":
		return "", fmt.Errorf("the bundle has a national table, record %d, but none applies to the meter", p.GetIndex())
	}
	table := new(recordv1.NationalTable)
	e, err := openMessage(p, "national table "+id, table, c.checkpoint)
	if err != nil {
		return "", err
	}
	if err := checkHeader(table.GetHeader(), s.NetworkID, record.SubjectTable(id)); err != nil {
		return "", err
	}
	switch {
	case table.GetTableId() != id:
		return "", fmt.Errorf("national table %q, but %q applies to the meter", table.GetTableId(), id)
	case p.GetIndex() >= c.receipt.Proof.Index:
		return "", fmt.Errorf("the national table is record %d and the measurement is record %d, but the table must "+
			"come first", p.GetIndex(),
			c.receipt.Proof.Index)
	case table.GetValidFromUnixNano() > s.CapturedAtUnixNano:
		return "", fmt.Errorf("version %d of national table %s is valid from %s, but the sample was captured %s",
			table.GetVersion(), id, timeText(table.GetValidFromUnixNano()), timeText(s.CapturedAtUnixNano))
	}
	if err := forensic.CheckTable(table); err != nil {
		return "", err
	}
	signer, err := c.notifiedBody(e, "")
	if err != nil {
		return "", err
	}
	c.contents.Table = table
	return fmt.Sprintf("version %d of national table %s, valid from %s, at index %d, %s",
		table.GetVersion(), id, timeText(table.GetValidFromUnixNano()), p.GetIndex(), signer), nil
}

// Considered holds the legally relevant measured value, always together with its considered value or the reason why
// there is none.
type Considered struct {
	Name     string `json:"name,omitempty"`
	Unit     string `json:"unit,omitempty"`
	Measured string `json:"measured,omitempty"`
	// expanded uncertainty (k = 2), if the schema has one
	Uncertainty      string `json:"expandedUncertainty,omitempty"`
	PermissibleError string `json:"permissibleError,omitempty"` // maximum permissible error, not rounded
	// the error is stated but not deducted, as on a bill
	ErrorOnlyStated bool `json:"errorOnlyStated,omitempty"`
	// Considered is set only if the assessment selects this result as the value to use.
	Considered string `json:"considered,omitempty"`
	Table      *Table `json:"table,omitempty"`
	Why        string `json:"none,omitempty"` // why Considered is empty
	// NotToBeUsed is the number that the table gives, if the assessment withholds it. It is for auditors.
	NotToBeUsed string `json:"notToBeUsed,omitempty"`
	// Displayed is the measured value after the rounding that the table applies before the error. It is empty if the
	// table does no such rounding.
	Displayed string `json:"displayed,omitempty"`
	// Spread is the largest difference among the values that the algorithm found in independent ways. It is set only
	// if the schema has such values.
	Spread string `json:"spread,omitempty"`

	value     *Value // the number that the table gives, whether or not it may be used
	tableWhy  string // why value is nil
	tolerance tolerance
	rules     *recordv1.NationalTable
	absent    string // see AbsentTable
}

// Value returns the considered value as a number, or false if there is none or it must not be used.
func (out *Considered) Value() (Value, bool) {
	if out.value == nil || out.Considered == "" {
		return Value{}, false
	}
	return *out.value, true
}

// Withheld returns NotToBeUsed as a number, or false if that field is empty.
func (out *Considered) Withheld() (Value, bool) {
	if out.value == nil || out.NotToBeUsed == "" {
		return Value{}, false
	}
	return *out.value, true
}

// IgnoringAssessment returns a copy that has the table's result in Considered and Why, even if it must not be used. It
// is for a report that explains the arithmetic, and labels the result itself.
func (out *Considered) IgnoringAssessment() Considered {
	c := *out
	c.restrict("")
	return c
}

const (
	whyNoTable    = "no national table applies to the meter"
	whyUnassessed = "the measurement has not been assessed"
)

// restrict sets Considered, NotToBeUsed and Why. whyNot is the reason not to use the result, or "" if it may be used.
func (out *Considered) restrict(whyNot string) {
	out.Considered = ""
	out.NotToBeUsed = ""
	out.Why = out.tableWhy
	switch {
	case out.value != nil && whyNot == "":
		out.Considered = out.value.Text
	case out.value != nil:
		out.NotToBeUsed = out.value.Text
		out.Why = whyNot
	case out.tableWhy == whyNoTable && whyNot != "": // that reason alone would invite the use of the measured value
		out.Why = whyNot
	}
}

// Rules returns the version of the national table that was applied, or nil.
func (out *Considered) Rules() *recordv1.NationalTable { return out.rules }

// AbsentTable returns the ID of the national table that the parameters name, if no version of it was in force at the
// capture. Otherwise it returns "". The absence is proven, unless a Reader without a register proof reports it.
func (out *Considered) AbsentTable() string { return out.absent }

// Table names a version of a national table, and how well its source was checked.
type Table struct {
	ID        string `json:"id"`
	Version   uint32 `json:"version"`
	ValidFrom string `json:"validFrom"`
	Source    string `json:"source"`
	Status    string `json:"sourceStatus"` // "read", "secondary" or "example"
	// ReplacedFrom is the first capture time of the next version. It is empty unless a register proof shows one.
	ReplacedFrom string `json:"replacedFrom,omitempty"`
}

// considered applies the national table to a measurement. A bare receipt, a refusal, an invalid result and a late
// measurement have no considered value. The result is withheld until Summary.Assess releases it.
func considered(r *Measurement, c *Contents) (out Considered) {
	if t := c.Table; t != nil {
		out.rules = t
		out.Name, _ = forensic.Subject(t)
		out.Unit = t.GetUnit()
		out.Table = &Table{
			ID: t.GetTableId(), Version: t.GetVersion(), ValidFrom: timeText(t.GetValidFromUnixNano()),
			Source: t.GetSource(), Status: words(t.GetSourceStatus().String(), "SOURCE_STATUS_"),
		}
		if c.Register != nil {
			out.Table.ReplacedFrom = replacedFrom(c.Register, t)
		}
	}
	invalid := schemaOf(c.Approval).WhyInvalid(r.Result)
	switch {
	case invalid != "":
		out.tableWhy = "the algorithm's result is invalid: " + invalid
	case r.Result.Code != abi.CodeValid:
		out.tableWhy = "the algorithm refused to measure: " + schemaOf(c.Approval).CodeName(r.Result.Code)
	case r.Message.GetDisposition() != recordv1.Disposition_DISPOSITION_ON_TIME:
		out.tableWhy = "recorded beyond the lateness bound, no legal result"
	case c.Parameters == nil || c.Approval == nil:
		out.tableWhy = "the registration and approval, which name the table and values, are not verified here"
		out.tolerance = toleranceUnproven
	case c.Parameters.NationalTable == "":
		out.tableWhy = whyNoTable
	case c.Table == nil:
		id := c.Parameters.NationalTable
		if _, proven := c.Lives.table(id); proven {
			out.tableWhy = "no version of national table " + id + " was in force at the capture"
			out.absent = id
			out.tolerance = toleranceUnfit
		} else {
			out.tableWhy = "no version of national table " + id + " that covers the capture is verified here"
			out.tolerance = toleranceUnproven
		}
	default:
		out.fill(r.Result, &c.Approval.Schema, c.Table)
		if out.value == nil && out.tolerance == toleranceSettled && !c.Table.GetErrorOnlyStated() {
			out.tolerance = toleranceUnfit
		}
	}
	out.restrict(whyUnassessed)
	return out
}

// replacedFrom returns the start time of the table version that follows t, or "" if the register has no later
// version.
func replacedFrom(register state.View, t *recordv1.NationalTable) string {
	table, err := state.GetTable(register, t.GetTableId())
	if versions := table.GetVersions(); err == nil && int(t.GetVersion()) < len(versions) { // versions[0] is version 1
		return timeText(versions[t.GetVersion()].GetFromUnixNano())
	}
	return ""
}

// fill computes the considered value. It sets out.tableWhy if the schema lacks the value that the table applies to, or
// if it is not certain that deducting the permissible error covers the value's uncertainty. The result must be valid.
func (out *Considered) fill(result abi.Output, schema *approval.Schema, t *recordv1.NationalTable) {
	scale := int(t.GetScale())
	value := func(name string) (int64, bool) {
		for i, f := range schema.Values {
			if f.Name == name && f.Unit == t.GetUnit() && f.Scale == scale {
				return result.Values[i], true
			}
		}
		return 0, false
	}
	name, _ := forensic.Subject(t)
	measured, ok := value(name)
	if !ok {
		out.tableWhy = fmt.Sprintf("the algorithm gives no %s in %s times 10^%d, which the table requires", name,
			t.GetUnit(), scale)
		return
	}
	out.Measured = approval.Decimal(measured, scale)
	field := approval.Field{Name: name, Unit: t.GetUnit(), Scale: scale}
	uncertainty, stated := approval.Uncertainty(schema.Measured(result), field.Value(measured))
	out.Uncertainty = uncertainty.Text
	out.Spread = spread(value, name, scale)
	if measured < 0 { // no table is meant for a negative quantity, even if it deducts nothing
		out.tolerance = toleranceUnfit
	}

	c, err := forensic.Consider(t, measured)
	if err != nil {
		out.tableWhy = err.Error()
		return
	}
	if name != t.GetValue() {
		out.Displayed = approval.Decimal(forensic.Displayed(t, measured), scale)
	}
	out.ErrorOnlyStated = t.GetErrorOnlyStated()
	out.PermissibleError = ShortDecimal(c.ErrorMillionths, scale-6)

	switch {
	case out.ErrorOnlyStated:
	case !stated && slices.ContainsFunc(schema.Values, approval.Field.MentionsUncertainty):
		out.tableWhy = fmt.Sprintf("the algorithm states an uncertainty, but no %s%s in %s that could be compared with "+
			"the permissible error", name, approval.UncertaintySuffix, out.Unit)
		return
	case stated && uncertainty.Exceeds(c.ErrorMillionths, scale-6):
		out.tableWhy = fmt.Sprintf("the measurement is too uncertain: its uncertainty of %s exceeds the permissible "+
			"error of %s", quantity(out.Uncertainty, out.Unit), quantity(out.PermissibleError, out.Unit))
		out.tolerance = toleranceExceeded
		return
	}
	out.value = new(field.Value(c.Value))
}

// spread returns the difference between the largest and the smallest of the independent values.
func spread(value func(string) (int64, bool), name string, scale int) string {
	var all []int64
	for _, way := range []string{"_leading", "_trailing", "_correlation"} {
		if v, ok := value(name + way); ok {
			all = append(all, v)
		}
	}
	if len(all) < 2 {
		return ""
	}
	least, most := all[0], all[0]
	for _, v := range all {
		least, most = min(least, v), max(most, v)
	}
	if d := most - least; d >= 0 { // overflows only for values that no practical algorithm returns
		return approval.Decimal(d, scale)
	}
	return ""
}

// String returns one line with the considered and the measured value.
func (out *Considered) String() string {
	unit := strings.TrimSuffix(" "+out.Unit, " 1")
	text := fmt.Sprintf("%s: considered %s%s", out.Name, out.Considered, unit)
	switch {
	case out.NotToBeUsed != "":
		text = fmt.Sprintf("none: %s; not to be used: %s %s%s", out.Why, out.Name, out.NotToBeUsed, unit)
	case out.Why != "":
		return "none: " + out.Why
	}
	text += fmt.Sprintf(", measured %s%s", out.Measured, unit)
	if out.Uncertainty != "" {
		text += fmt.Sprintf(" (U %s%s, k = 2)", out.Uncertainty, unit)
	}
	if out.Displayed != "" {
		text += fmt.Sprintf(", rounded to %s%s", out.Displayed, unit)
	}
	text += fmt.Sprintf(", permissible error %s%s", out.PermissibleError, unit)
	if out.ErrorOnlyStated {
		text += ", which is not deducted"
	}
	return text
}

// Decimal formats number times 10^scale exactly, as summaries show it.
func Decimal(number int64, scale int) string { return approval.Decimal(number, scale) }

// ShortDecimal is like Decimal but omits trailing zeros in the fraction.
func ShortDecimal(number int64, scale int) string { return approval.ShortDecimal(number, scale) }
