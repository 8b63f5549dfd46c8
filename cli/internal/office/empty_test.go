package office

import (
	"crypto"
	"crypto/ed25519"
	"fmt"
	"html"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/stranger"
)

// A shownField is what a page says about a field.
type shownField struct {
	name, empty string
	required    bool
}

// shownFields returns the fields of a form's page, except its checkboxes.
func shownFields(page answer) (fields []shownField) {
	for _, block := range strings.Split(page.body, `<div class="input `)[1:] {
		if strings.HasPrefix(block, "checkbox") {
			continue
		}
		f := shownField{name: regexp.MustCompile(`<label for="([^"]+)"`).FindStringSubmatch(block)[1],
			required: strings.Contains(block, "(required)")}
		if found := regexp.MustCompile(`<p class="empty said">(.*)</p>`).FindStringSubmatch(block); found != nil {
			f.empty = html.UnescapeString(found[1])
		}
		fields = append(fields, f)
	}
	return fields
}

// A meterSetting is a meter's registration or its new parameters.
type meterSetting interface {
	GetAlgorithm() []byte
	GetSampleRateMillihertz() uint64
	GetParameters() []int64
	GetSite() *recordv1.Site
	GetSeal() string
	GetNationalTable() string
}

// draftedSetting returns the last setting among the statements of a review.
func (e *examiner) draftedSetting(review answer) (setting meterSetting) {
	e.t.Helper()
	v, err := e.reviews.get(filepath.Base(review.path))
	if err != nil {
		e.t.Fatalf("nothing was drafted:\n%s", review.body)
	}
	for _, envelope := range v.batch {
		m, err := statement.Decode(envelope)
		check(e.t, err)
		if s, ok := m.(meterSetting); ok {
			setting = s
		}
	}
	return setting
}

// An emptyTrial drafts forms in which only the required fields are filled in.
type emptyTrial struct {
	*examiner
	modules map[string]schema.Definition // by the form's value that chooses them
	usual   string                       // the value that chooses the default module
	made    ed25519.PublicKey            // the last key that MeterKeys returned, also as the digest of a TLS key
}

var (
	namesAValue = regexp.MustCompile(`^If empty, (?:the default is certified: |it stays )(.*?)\.` +
		`(?: The default is .*)?$`)
	namesNone = regexp.MustCompile(`^If empty, (it is not certified|it stays unset|no \w+ is recorded)\.$|` +
		`^If both coordinates are empty, no position is certified`)
)

// contents returns the fixed fields of a setting as a form writes them. An unset field is empty.
func (c *emptyTrial) contents(m meterSetting) map[string]string {
	number := func(n int64, scale int) string {
		if n == 0 {
			return ""
		}
		return approval.ShortDecimal(n, scale)
	}
	module := c.modules[fmt.Sprintf("module=%x", m.GetAlgorithm())]
	site := m.GetSite()
	fields := map[string]string{"module": module.Name + " " + module.Version, "seal": quoted(m.GetSeal()),
		"rate": number(int64(m.GetSampleRateMillihertz()), -3) + " Hz", "table": quoted(m.GetNationalTable()),
		"site": quoted(site.GetName()), "lane": number(int64(site.GetLane()), 0),
		"latitude": number(int64(site.GetLatitudeE7()), -7), "longitude": number(int64(site.GetLongitudeE7()), -7)}
	switch m := m.(type) {
	case *recordv1.MeterRegistration:
		fields["model"] = quoted(m.GetModel())
		fields["type-approval"] = quoted(m.GetTypeApproval())
		fields["channels"] = number(int64(m.GetChannels()), 0)
		_, fields["report"], _ = strings.Cut(m.GetVerification().GetCertificate(), "sha256:")
		fields["enrolment"] = fields["report"]
	case *recordv1.MeterParameters:
		fields["reason"] = m.GetReason()
	}
	return fields
}

// holds reports whether a setting has what a form says about an empty field. before is the meter's previous setting.
func (c *emptyTrial) holds(f shownField, m, before meterSetting) bool {
	var value string
	if found := namesAValue.FindStringSubmatch(f.empty); found != nil {
		value = found[1]
	}
	of := approval.SchemaOf(c.modules[fmt.Sprintf("module=%x", m.GetAlgorithm())])
	for i, p := range of.Parameters {
		isSpacing := f.name == spacingField && p.Name == statement.Spacing
		if isSpacing || f.name == parameterName(p) {
			said, err := statement.ParseParameter(&of, p.Name, value)
			return err == nil && said == m.GetParameters()[i]
		}
	}

	registration, _ := m.(*recordv1.MeterRegistration)
	change, _ := m.(*recordv1.MeterParameters)
	switch f.name {
	case "public-key":
		return strings.Contains(f.empty, "keygen") && slices.Equal(registration.GetKey()[1:], c.made)
	case "tls-spki":
		return strings.Contains(f.empty, "comes with the public key") && slices.Equal(registration.GetTlsSpki(), c.made)
	case stationKeyField:
		return value == "as it is" && slices.Equal(m.GetParameters(), before.GetParameters())
	case "at":
		return strings.HasPrefix(f.empty, "If empty, now") &&
			change.GetEffectiveAtUnixNano() <= time.Now().UnixNano() && change.GetEffectiveAtUnixNano() > 0
	case "also", "keep-statement":
		return strings.HasPrefix(f.empty, "If empty, you are asked") && change.GetVersion() == 2 // none is corrected too
	case "statement":
		return strings.HasPrefix(f.empty, "If empty, the registration") && change.GetVersion() == 2
	}
	got, known := c.contents(m)[f.name]
	if namesNone.MatchString(f.empty) {
		return known && got == ""
	}
	return value != "" && got == value
}

// typicalFields returns the facts about a built-in instrument's simulated meter, by the names of their fields.
func typicalFields(d schema.Definition) map[string]string {
	of, module := instrument.Like(d)
	if of == nil {
		return nil
	}
	fields := map[string]string{"rate": fmt.Sprint(of.SampleRateMillihertz / 1000), "channels": fmt.Sprint(of.Channels)}
	for i, p := range approval.SchemaOf(d).Parameters {
		fields[parameterName(p)] = p.Value(module.Typical[i]).Readable()
	}
	return fields
}

// compare sends a form with the given values, and with right ones in its other required fields. It compares what the
// form says about each of the remaining fields with the draft, which it returns with its review.
func (c *emptyTrial) compare(form string, before meterSetting, given ...string) (meterSetting, answer) {
	c.t.Helper()
	now := time.Now().UTC()
	key, err := curve.FromParameters(instrument.Named(ocmf.Name).Current().Typical)
	check(c.t, err)
	right := map[string]string{"certificate": "C/1", "from": now.Format(time.DateOnly), "reason": "typo", "rate": "10",
		"until": now.AddDate(1, 0, 0).Format(time.DateOnly), "channels": "1", spacingField: "1,8 m", delayField: "0",
		stationKeyField: fmt.Sprintf("%x", key.Info()), "table": "none"}
	chosen := c.usual
	if at := slices.IndexFunc(given, func(v string) bool { return strings.HasPrefix(v, "module=") }); at >= 0 {
		chosen = given[at]
	}
	maps.Copy(right, typicalFields(c.modules[chosen]))

	values := slices.Clone(given)
	var empty []shownField
	for _, f := range shownFields(c.do("(required)", "form/"+form, append(values, "refresh=1")...)) {
		switch {
		case slices.ContainsFunc(given, func(v string) bool { return strings.HasPrefix(v, f.name+"=") }):
		case !f.required:
			empty = append(empty, f)
		case right[f.name] != "":
			values = append(values, f.name+"="+right[f.name])
		default: // a parameter of a module that is not built in
			values = append(values, f.name+"=3")
		}
	}
	if len(empty) == 0 {
		c.t.Errorf("%s %q has no optional field", form, given)
	}

	review := c.send(c.newRequest("form/"+form, values...))
	m := c.draftedSetting(review)
	for _, f := range empty {
		if !c.holds(f, m, before) {
			c.t.Errorf("%s %q says about %s: %q, but drafts\n%v", form, given, f.name, f.empty, m)
		}
	}
	return m, review
}

func TestEmptyFieldsMeanWhatTheFormSays(t *testing.T) {
	testtier.Integration(t)
	e, n := startEmpty(t)
	c := &emptyTrial{examiner: e, modules: make(map[string]schema.Definition)}
	e.MeterKeys = func(string) (crypto.PublicKey, identity.SPKI, error) {
		c.made, _ = testrand.Ed25519(t).Public().(ed25519.PublicKey)
		return c.made, identity.SPKI(c.made), nil
	}
	approve := func(d schema.Definition) string {
		module := e.approveSchema(n, d)
		c.modules[module] = d
		return module
	}
	older := approve(speed.Schema())
	first := approve(stranger.Versions("heat")[0])
	second := approve(stranger.Versions("heat")[1])
	modules := []string{older, first}
	for _, of := range instrument.All() {
		modules = append(modules, approve(of.Current().Definition))
	}
	newer := "module=" + digest.Digest(instrument.Default().Current().Digest).String()
	c.usual = newer
	upgrades := map[string]string{older: newer, first: second}

	for _, simulated := range []bool{true, false} {
		e.Desk.Simulated = simulated
		c.compare("register", nil, "meter=new")
		for _, module := range modules {
			c.compare("register", nil, "meter=new", module)
		}
	}

	for i, module := range modules {
		meter := fmt.Sprint("meter=m-", i)
		given := []string{meter, module, fmt.Sprint("certificate=C/", i)}
		if module == newer {
			given = append(given, "site=km 1", "lane=3", "seal=7", "table=br", "latitude=-23,5", "longitude=-46,6",
				"rate=2 kHz", maxSpeedField+"=180 km/h")
		}
		registered, review := c.compare("register", nil, given...)
		e.do(recorded, review.path, "action=sign", "key=0", "intended=on")
		for _, form := range []string{"parameters", correctParameters} {
			c.compare(form, registered, meter, "seal=8")
			c.compare(form, registered, meter, "site=km 2")
			if upgrade := upgrades[module]; upgrade != "" {
				c.compare(form, registered, meter, upgrade)
			}
		}
	}

	key := fmt.Sprintf("public-key=%x", testrand.Ed25519(t).Public())
	typed := e.draftedSetting(e.registration("typed", "latitude=1", "table=none", delayField+"=0", key))
	if m, _ := typed.(*recordv1.MeterRegistration); len(m.GetTlsSpki()) > 0 || m.GetSite().GetLongitudeE7() != 0 {
		t.Errorf("a typed key and a latitude alone give %v", m)
	}
}
