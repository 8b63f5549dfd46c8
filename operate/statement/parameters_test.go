package statement_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

func TestParametersAreGivenByName(t *testing.T) {
	schema := approval.SchemaOf(speed.Schema())
	got, err := statement.Parameters(&schema, map[string]string{"channel_spacing": "2.5 m"}, nil)
	if err != nil || !slices.Equal(got, speed.DefaultParameters(2500)) {
		t.Fatalf("%v, %v: want the usual values at 2.5 m", got, err)
	}
	if mm := statement.SpacingMillimetres(&schema, got); mm != 2500 {
		t.Errorf("spacing is %d mm", mm)
	}
	before := approval.Values(schema.Parameters, speed.DefaultParameters(3000))
	if got, err = statement.Parameters(&schema, nil, before); err != nil || got[0] != 3_000_000 {
		t.Errorf("%v, %v: want the spacing before", got, err)
	}
	if _, err = statement.Parameters(&schema, nil, nil); err == nil || !strings.Contains(err.Error(), "channel_spacing (um)") {
		t.Errorf("no spacing: %v", err)
	}
	if _, err = statement.Parameters(&schema, map[string]string{"spacing": "1 m"}, before); err == nil {
		t.Error("a parameter that the module does not have is taken")
	}
}

func TestAnUpgradeTakesDefaultsOnlyForABuiltInModule(t *testing.T) {
	before := approval.Values(approval.SchemaOf(speed.Schema()).Parameters, speed.DefaultParameters(3000))
	builtIn := approval.SchemaOf(speed.Schema300())
	custom := approval.SchemaOf(speed.Schema300())
	custom.Parameters = append(custom.Parameters, approval.Field{Name: "gain", Unit: "1"})
	defaults := speed.DefaultParameters300(3000)
	for _, c := range []struct {
		name    string
		schema  *approval.Schema
		given   map[string]string
		before  []approval.Value
		want    []int64
		refusal string
	}{
		{
			name:   "an upgrade to a built-in module",
			schema: &builtIn,
			given:  map[string]string{"channel_delay": "0"},
			before: before,
			want:   defaults,
		},
		{
			name:    "an upgrade that leaves an assumption unstated",
			schema:  &builtIn,
			before:  before,
			refusal: "previous module has no channel_delay",
		},
		{
			name:    "an upgrade to a manufacturer's module",
			schema:  &custom,
			given:   map[string]string{"channel_delay": "0", "gain": "3"},
			before:  before,
			refusal: "channel_delay_expanded_uncertainty (us), sample_rate_expanded_uncertainty (ppm)",
		},
		{
			name:   "a new meter with a manufacturer's module",
			schema: &custom,
			given:  map[string]string{"channel_spacing": "3 m", "gain": "3"},
			want:   slices.Concat(defaults, []int64{3}),
		},
	} {
		got, err := statement.Parameters(c.schema, c.given, c.before)
		if !slices.Equal(got, c.want) || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v and the error %v, want %v and the refusal %q", c.name, got, err, c.want, c.refusal)
		}
	}
}

func TestADefaultIsNotTakenInAnotherUnitOrScale(t *testing.T) {
	for _, field := range []approval.Field{
		{Name: "min_speed", Unit: "km/h"},
		{Name: "min_speed", Unit: "mm/s", Scale: -1},
	} {
		schema := approval.SchemaOf(speed.Schema())
		schema.Parameters[speed.ParameterMinSpeed] = field
		got, err := statement.Parameters(&schema, map[string]string{"channel_spacing": "3 m"}, nil)
		if err == nil || !strings.Contains(err.Error(), "also needs the parameters min_speed") {
			t.Errorf("%+v: got %v and the error %v, want a request for min_speed", field, got, err)
		}
	}
}

func TestOddVerificationsAreAskedAbout(t *testing.T) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		from, until time.Time
		want        string
	}{
		{now.AddDate(0, 0, -1), now.AddDate(1, 0, 0), ""},
		{now.AddDate(0, 0, -1), now.AddDate(46, 0, 0), "more than 20 years"},
		{now.AddDate(0, 11, 0), now.AddDate(2, 0, 0), ""}, // a renewal
		{now.AddDate(2, 0, 0), now.AddDate(3, 0, 0), "does not begin until"},
		{now.AddDate(-2, 0, 0), now.AddDate(-1, 0, 0), "already ended"},
		{now.AddDate(0, 0, -1), now.AddDate(0, 0, 1), "less than a week"},
	} {
		got := strings.Join(statement.DoubtfulVerification(&recordv1.Verification{ValidFromUnixNano: c.from.UnixNano(),
			ValidUntilUnixNano: c.until.UnixNano()}, now), "; ")
		if (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
			t.Errorf("from %s until %s: %q, want %q", c.from, c.until, got, c.want)
		}
	}
}
