package office

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file says what the forms that set a meter's parameters certify for a field that is left empty. Drafting decides
// that, and TestEmptyFieldsMeanWhatTheFormSays compares the two.

// whenEmpty describes what leaving one of a form's fixed fields empty means.
func (r *request) whenEmpty(name string, c *selection) string {
	if words := r.words["empty.field."+name]; words != "" {
		return words
	}
	isCoordinate := name == "latitude" || name == "longitude"
	site := c.site()
	hasPosition := site.GetLatitudeE7() != 0 || site.GetLongitudeE7() != 0
	switch {
	case !c.certain():
		return r.say("empty.unchanged")
	case isCoordinate && !hasPosition:
		return r.say("empty.position")
	case c.isNew:
		return r.sayOr("empty.default", r.defaults(c)[name], "empty.omitted")
	}
	return r.sayOr("empty.kept", r.present(c)[name], "empty.unset")
}

// sayOr returns the translation for key with a value, or that for otherwise if the value is empty.
func (r *request) sayOr(key, value, otherwise string) string {
	if value == "" {
		return r.say(otherwise)
	}
	return r.say(key, value)
}

// defaults returns the values that a new meter gets for its fixed fields, by name.
func (r *request) defaults(c *selection) map[string]string {
	of, module := c.instrument()
	values := map[string]string{
		"module":   c.implied.Name + " " + c.implied.Version,
		"rate":     r.hertz(int64(of.SampleRateMillihertz)),
		"channels": strconv.Itoa(of.Channels),
	}
	if module.OnRoad() {
		values["lane"] = "1"
	}
	if r.desk.Simulated {
		values["model"] = quoted(cmp.Or(of.Model, "simulated"))
		values["site"] = quoted(cmp.Or(of.Site, "simulated"))
		values["type-approval"] = quoted(netdir.SimulatedNone)
		values["seal"] = quoted(netdir.SimulatedNone)
	}
	return values
}

// present returns the values that a registered meter has in its fixed fields, by name.
func (r *request) present(c *selection) map[string]string {
	site := c.setting.Site
	values := map[string]string{
		"module":    c.implied.Name + " " + c.implied.Version,
		"rate":      r.hertz(int64(c.setting.SampleRateMillihertz)),
		"site":      quoted(site.GetName()),
		"latitude":  r.decimal(approval.ShortDecimal(int64(site.GetLatitudeE7()), -7)),
		"longitude": r.decimal(approval.ShortDecimal(int64(site.GetLongitudeE7()), -7)),
		"seal":      quoted(c.setting.Seal),
		"table":     quoted(c.setting.NationalTable),
	}
	if site.GetLane() != 0 {
		values["lane"] = strconv.FormatUint(uint64(site.GetLane()), 10)
	}
	return values
}

// quoted puts a text in quotation marks, unless it is empty.
func quoted(text string) string {
	if text == "" {
		return ""
	}
	return `"` + text + `"`
}

// settleEmpty makes a parameter's field required, or else describes what leaving it empty means.
func (r *request) settleEmpty(in *field, c *selection) {
	p := in.parameter
	_, module := c.instrument()
	usual, hasDefault := c.inherited(p, nil)
	hasDefault = hasDefault && !slices.Contains(module.PerMeter, p.Name) && !slices.Contains(c.facts.Parameters, p)
	if !c.isNew {
		hasDefault = hasDefault && slices.Contains(module.Presets, p.Name)
	}
	at := slices.IndexFunc(c.current, func(v approval.Value) bool { return v.Name == p.Name })

	switch {
	case !c.certain() && c.module.Digest != c.implied.Digest:
		in.Empty = r.say("empty.carried")
	case !c.certain():
		in.Empty = r.say("empty.unchanged")
	case !slices.Contains(c.module.Schema.Parameters, p):
		in.Required = true
		in.hint = r.say("hint.contradicted", r.quantity(in, c.current[at].Number))
	case at >= 0:
		kept, fits := c.inherited(p, c.current[at:at+1])
		if !fits {
			in.Required = true
			in.hint = r.say("hint.inconvertible", r.decimal(c.current[at].Readable()))
			return
		}
		in.Empty = r.say("empty.kept", r.quantity(in, kept))
		in.unusual = hasDefault && kept != usual
		if in.unusual {
			in.Empty += " " + r.say("empty.differs", r.quantity(in, usual))
		}
	case !hasDefault:
		in.Required = true
	default:
		in.Empty = r.say("empty.default", r.quantity(in, usual))
		in.unusual = !c.isNew // the meter did not have this parameter
	}
}

// inherited returns the value that drafting gives a parameter that is not stated: the one in before or, if before is
// nil, its default. It reports false if there is none.
func (c *selection) inherited(p approval.Field, before []approval.Value) (int64, bool) {
	only := c.module.Schema
	only.Parameters = []approval.Field{p}
	numbers, err := statement.Parameters(&only, nil, before)
	if err != nil {
		return 0, false
	}
	return numbers[0], true
}
