package importer

import (
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

func TestAStoredSerialNumberHasTheDigestThatTheModuleReports(t *testing.T) {
	key := sim.KeyOn(curve.P256, "a")
	for _, serial := range []string{"A", " A/1 ", "\u00c4"} {
		records, err := charging.Read([]byte(line(key, serial, 1, "")))
		must(t, err)
		s := &Station{Dir: t.TempDir()}
		must(t, newClaim(records[0]).Remember(s.Dir))
		stored, err := s.storedSerial()
		must(t, err)
		if got, want := meterWith(stored), meterOf(records[0]); got != want || got == 0 {
			t.Errorf("%q is stored as %q, with the digest %d; want %d", serial, stored, got, want)
		}
	}
}

func TestAnIDThatNamesTwoSerialNumbersChoosesNeither(t *testing.T) {
	s := station(t, "cs-a-1", sim.KeyOn(curve.P256, "a"))
	if i := s.bestNamed([]string{"A/1", "B", "A-1"}); i >= 0 {
		t.Errorf("the id chose number %d", i)
	}
}
