package parameters_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/parameters"
)

// The ledger takes the next version, and what nobody changed stays.
func TestLedgerTakesTheNextParameters(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	n.Register("m-1")
	meter, err := state.GetMeter(n.Store, "m-1")
	if err != nil {
		t.Fatal(err)
	}
	m, terms, err := parameters.Next(n.Store, meter, map[string]string{"spacing": "3 m"},
		func(m *recordv1.MeterParameters) { m.Seal, m.Site.Lane = "another", 2 })
	if err != nil || terms == nil {
		t.Fatal(terms, err)
	}
	m.Header, m.MeterId = n.Header(record.SubjectMeter("m-1")), "m-1"
	m.EffectiveAtUnixNano = n.NowUnix * statetest.Second
	n.Accept(n.Sign(m, statetest.Body()))

	if meter, err = state.GetMeter(n.Store, "m-1"); err != nil {
		t.Fatal(err)
	}
	got, err := state.ParametersAt(meter, m.GetEffectiveAtUnixNano())
	if err != nil {
		t.Fatal(err)
	}
	if want := []int64{3_000_000, 250}; got.Version != 2 || !slices.Equal(got.Values, want) || got.Seal != "another" ||
		got.Site.GetLane() != 2 || got.Site.GetName() != "km 41" ||
		got.SampleRateMillihertz != statetest.SampleRateMillihertz {
		t.Errorf("the parameters are now %+v", got)
	}
}

func TestParametersFitTheirModule(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	n.Register("m-1")
	meter, err := state.GetMeter(n.Store, "m-1")
	if err != nil {
		t.Fatal(err)
	}
	unknown := func(m *recordv1.MeterParameters) { m.Algorithm = make([]byte, 32) }
	for name, c := range map[string]struct {
		named map[string]string
		edit  func(*recordv1.MeterParameters)
		fits  bool
	}{
		"one value of two":             {nil, func(m *recordv1.MeterParameters) { m.Parameters = []int64{1} }, false},
		"names without an approval":    {map[string]string{"spacing": "3 m"}, unknown, false},
		"a module without an approval": {nil, unknown, false},
		"all values of such a module": {nil, func(m *recordv1.MeterParameters) {
			unknown(m)
			m.Parameters = []int64{1}
		}, true},
		"nothing is changed": {nil, func(*recordv1.MeterParameters) {}, true},
	} {
		_, _, err := parameters.Next(n.Store, meter, c.named, c.edit)
		if wrong := (*parameters.ValuesError)(nil); c.fits && err != nil || !c.fits && !errors.As(err, &wrong) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNoValueOfTheCallbackIsLost(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	n.Register("m-1") // with the values 2,000,000 um and 250 permille
	meter, err := state.GetMeter(n.Store, "m-1")
	if err != nil {
		t.Fatal(err)
	}
	n.Algorithm[0]++
	inMillimetres := n.Terms()
	inMillimetres.Schema.Parameters[0].Unit = "mm"
	n.Accept(n.SignApproval(inMillimetres, statetest.Body(), statetest.Maker()))

	spacing := map[string]string{"spacing": "3 m"}
	upgrade := func(values ...int64) func(*recordv1.MeterParameters) {
		return func(m *recordv1.MeterParameters) {
			m.Algorithm = n.Algorithm.Bytes()
			if values != nil {
				m.Parameters = values
			}
		}
	}
	for name, c := range map[string]struct {
		named map[string]string
		edit  func(*recordv1.MeterParameters)
		want  []int64 // nil for an error
	}{
		"merged": {spacing, func(m *recordv1.MeterParameters) { m.Parameters[1] = 300 },
			[]int64{3_000_000, 300}},
		"too few to merge": {spacing, func(m *recordv1.MeterParameters) { m.Parameters = []int64{1} }, nil},
		"carried over":     {nil, upgrade(), []int64{2_000, 250}},
		"the old integers": {nil, upgrade(2_000_000, 250), []int64{2_000_000, 250}},
		"merged in steps of the new module": {map[string]string{"threshold": "300 permille"}, upgrade(2_500, 1),
			[]int64{2_500, 300}},
	} {
		t.Run(name, func(t *testing.T) {
			m, _, err := parameters.Next(n.Store, meter, c.named, c.edit)
			if (err != nil) != (c.want == nil) || err == nil && !slices.Equal(m.GetParameters(), c.want) {
				t.Errorf("got %v and the error %v, want %v", m.GetParameters(), err, c.want)
			}
		})
	}
}
