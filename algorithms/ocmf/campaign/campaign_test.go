package campaign_test

import (
	"reflect"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/campaign"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func TestTypeTestOfVersion2(t *testing.T) {
	testshort.Slow(t)
	test, o := campaign.Version2(), instrument.TestOptions{Passes: 1}
	found, err := test.Run(t.Context(), o, instrument.Twin(ocmf2.Measure))
	if err != nil || !found.Held() {
		t.Errorf("%v, %+v", err, found)
	}
	accepts := func(input []byte) []byte {
		out := ocmf2.Measure(input)
		out[0] = 0
		return out
	}
	if found, err := test.Run(t.Context(), o, instrument.Twin(accepts)); err != nil || found.Held() {
		t.Errorf("a module that refuses nothing passes (%v)", err)
	}
	if _, text, err := test.Repeat("secp256k1/3", 0, instrument.Twin(ocmf2.Measure)); err != nil || text == "" {
		t.Errorf("%q, %v", text, err)
	}
}

// Every energy is exact, and every fault has its own name; a module that accepts everything does not pass.
func TestTypeTest(t *testing.T) {
	o := instrument.TestOptions{Passes: 5}
	found, err := campaign.Run(t.Context(), o, instrument.Twin(ocmf.Measure))
	if err != nil || !found.Held() || len(found.Criteria) != len(sim.Faults())+2 || found.Good != 50 {
		t.Errorf("%v, %+v", err, found)
	}
	again, err := campaign.Run(t.Context(), o, instrument.Twin(ocmf.Measure))
	if err != nil || !reflect.DeepEqual(found, again) {
		t.Errorf("run again it finds something else (%v)", err)
	}
	accepts := func(input []byte) []byte {
		out := ocmf.Measure(input)
		out[0] = 0
		return out
	}
	if found, err := campaign.Run(t.Context(), o, instrument.Twin(accepts)); err != nil || found.Held() {
		t.Errorf("a module that refuses nothing passes (%v)", err)
	}
	if _, text, err := campaign.Repeat("cut/3", 0, instrument.Twin(ocmf.Measure)); err != nil || text == "" {
		t.Errorf("%q, %v", text, err)
	}
	for _, name := range []string{"good", "good/x", "none/1"} {
		if _, _, err := campaign.Repeat(name, 0, instrument.Twin(ocmf.Measure)); err == nil {
			t.Errorf("there is a session %q", name)
		}
	}
}
