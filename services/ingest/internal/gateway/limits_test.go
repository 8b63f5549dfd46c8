package gateway

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

func TestRateIsLimitedBySource(t *testing.T) {
	l := newLimits()
	exhaust := func(source Source, meter string) error {
		for range 1_000_000 {
			if err := l.take(source, meter); err != nil {
				return err
			}
		}
		return nil
	}
	meter := Source{ID: "meter-01"}
	if err := exhaust(meter, "meter-02"); reason.Of(err) != reason.Overloaded || rpcerror.Delay(err) == 0 {
		t.Fatalf("a meter without a bound: %v", err)
	}
	if err := l.take(Source{ID: "meter-02"}, "meter-02"); err != nil {
		t.Errorf("a meter pays for what another sent in its name: %v", err)
	}
	controller := Source{ID: "gateway-07", Relays: true}
	if err := exhaust(controller, "meter-01"); err == nil {
		t.Error("a relayed meter has no bound")
	}
	if err := l.take(controller, "meter-02"); err != nil {
		t.Errorf("a relayed meter pays for another: %v", err)
	}
}
