package campaign

import (
	"reflect"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

// TestAccuracy is the acceptance of the module on simulated windows, in short. The bounds are part of the
// specification and are not to be moved.
func TestAccuracy(t *testing.T) {
	testshort.Slow(t)
	c := TypeTest(4)
	r, err := Run(t.Context(), c, instrument.Twin(energy.Measure), Options{})
	if err != nil {
		t.Fatal(err)
	}
	criteria := Judge(r)
	for _, x := range criteria {
		t.Logf("%s: %s: %s", x.Grid, x.Name, x.Found)
		if !x.Held {
			t.Errorf("%s: %s: %s", x.Grid, x.Name, x.Found)
		}
	}
	if len(criteria) != 16 {
		t.Errorf("%d criteria", len(criteria))
	}
	again, err := Run(t.Context(), c, instrument.Twin(energy.Measure), Options{Workers: 1})
	if err != nil || !reflect.DeepEqual(r, again) {
		t.Errorf("with one worker the report is another (%v)", err)
	}
}
