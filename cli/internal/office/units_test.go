package office

import (
	"html"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
)

var (
	maxSpeedField   = parameterName(approval.Field{Name: "max_speed", Unit: "mm/s"})
	loopLengthField = parameterName(approval.Field{Name: "effective_loop_length", Unit: "um"})
)

// radarWith returns the values of a speed meter's registration. The given ones take precedence.
func radarWith(more ...string) []string {
	return pumpWith(append(more, "meter=radar", "certificate=C/radar", "rate=1000", "spacing=2000", delayField+"=0")...)
}

func TestFormsAcceptUsualUnits(t *testing.T) {
	e := start(t, t.TempDir())
	review := e.do("180 km/h (50 m/s)", "form/register", radarWith("spacing=1,8 m", "rate=10 kHz",
		maxSpeedField+"=180 km/h", loopLengthField+"=150cm", delayField+"=−30")...)
	want := speed.DefaultParameters300(1800)
	want[speed.ParameterMaxSpeed] = 50_000
	want[speed.ParameterLoopLengthMicrometres] = 1_500_000
	want[speed.ParameterChannelDelay] = -30
	m := e.draftedSetting(review)
	for i, got := range m.GetParameters() {
		if got != want[i] {
			t.Errorf("parameter %d is %d, want %d", i, got, want[i])
		}
	}
	if got := m.GetSampleRateMillihertz(); got != 10_000_000 {
		t.Errorf("the rate is %d mHz", got)
	}
}

func TestFormsRefuseNumbersThatMayBeMisread(t *testing.T) {
	e := start(t, t.TempDir())
	for value, want := range map[string]string{
		"spacing=1.800":                 "is ambiguous",
		"spacing=1,800 m":               "is ambiguous",
		"spacing=2":                     "needs 100 mm to 20 m",
		"spacing=1.8000001 m":           "is finer than",
		"rate=1.000":                    "is ambiguous",
		delayField + "=−1.000":          "is ambiguous",
		maxSpeedField + "=200":          "“200” has no unit",
		maxSpeedField + "=55556":        "“55556” has no unit",
		maxSpeedField + "=200.000 km/h": "is ambiguous",
		maxSpeedField + "=900 km/h":     "is 900 km/h, but the module needs 5.0004 km/h to 720 km/h",
		loopLengthField + "=1250000":    "“1250000” has no unit",
		loopLengthField + "=1.25 km/h":  "is not valid for",
	} {
		name, _, _ := strings.Cut(value, "=")
		page := e.do(want, "form/register", radarWith(value)...)
		if !strings.Contains(page.body, `href="#`+name+`"`) {
			t.Errorf("%s: the fault is not at its field", value)
		}
	}
}

func TestASpeedIsRoundedOnlyInSight(t *testing.T) {
	e := start(t, t.TempDir())
	for _, c := range []struct {
		language, typed, offered string
		want                     int64
	}{
		{"en", "200 km/h", "200.0016 km/h", 55_556},
		{"pt-BR", "199,9985 km/h", "199,9980 km/h", 55_555},
	} {
		e.do("Lacre", "tasks?lang="+c.language)
		page := e.do(`value="`+c.offered+`"`, "form/register", radarWith(maxSpeedField+"="+c.typed)...)
		if !strings.Contains(page.body, `href="#`+maxSpeedField+`"`) || !strings.Contains(page.body, c.typed) {
			t.Errorf("the form does not say that it replaced %s", c.typed)
		}
		review := e.do(c.offered, "form/register", radarWith(maxSpeedField+"="+c.offered)...)
		if got := e.draftedSetting(review).GetParameters()[speed.ParameterMaxSpeed]; got != c.want {
			t.Errorf("%s is drafted as %d mm/s, want %d", c.offered, got, c.want)
		}
	}
}

func TestPagesShowSpeedLimitsInKmh(t *testing.T) {
	e := start(t, t.TempDir())
	e.do(recorded, e.registration("limited").path, "action=sign", "key=0")
	e.do("299.9988 km/h (83.333 m/s)", "meter/limited")
	e.do("goes from 299.9988 km/h (83.333 m/s) to 180 km/h (50 m/s)", "form/parameters", "meter=limited",
		maxSpeedField+"=180 km/h")
}

func TestTheFoldedSectionOpensWhenItMatters(t *testing.T) {
	const folded, open = `id="section-rare" class="section">`, `id="section-rare" class="section" open>`
	e := start(t, t.TempDir())
	page := e.do(folded, "form/register")
	_, rare, _ := strings.Cut(page.body, folded)
	rare, _, _ = strings.Cut(html.UnescapeString(rare), "</details>")
	if strings.Contains(rare, "(required)") || !strings.Contains(rare, "At most 720 km/h.") ||
		!strings.Contains(rare, "the default is certified: 299.9988 km/h.") {
		t.Errorf("the folded section is:\n%s", rare)
	}
	e.do(folded, "form/register", "meter=radar")
	e.do(open, "form/register", maxSpeedField+"=180 km/h")
	e.do(open, "form/register", radarWith(maxSpeedField+"=fast")...)

	e.do(recorded, e.registration("usual").path, "action=sign", "key=0")
	e.do(folded, "form/parameters?meter=usual")
	e.do(recorded, e.registration("unusual", maxSpeedField+"=180 km/h").path, "action=sign", "key=0")
	e.do(open, "form/parameters?meter=unusual")
	e.do("it stays 180 km/h. The default is 299.9988 km/h.", "form/correct-parameters?meter=unusual")
}
