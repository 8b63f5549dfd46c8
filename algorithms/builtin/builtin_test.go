package builtin

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

func TestEveryInstrumentIsDescribedWithoutSimulatorOrTypeTest(t *testing.T) {
	if got, want := instrument.Names(), []string{"energy", "interval", "ocmf", "speed"}; !slices.Equal(got, want) {
		t.Fatalf("the registry has %v, want %v", got, want)
	}
	for _, i := range instrument.All() {
		for _, m := range i.Modules {
			if m.Twin != nil || m.Explain == nil && m.ExplainResult == nil {
				t.Errorf("%s %s has a twin, or no explanation", m.Name, m.Version)
			}
		}
		if _, err := i.Simulator.Record(instrument.Conditions{}, nil); err == nil {
			t.Errorf("%s has a simulator", i.Name)
		}
		if _, err := i.TypeTest.Run(t.Context(), instrument.TestOptions{}, nil); err == nil {
			t.Errorf("%s has a type test", i.Name)
		}
	}
}
