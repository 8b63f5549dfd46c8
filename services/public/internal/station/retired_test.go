package station_test

import (
	"testing"

	"github.com/lacre-metrology/lacre/services/public/internal/station"
)

func TestB6_RetiredKeysProveNoRegister(t *testing.T) {
	n := found(t)
	n.register("a", 1, "ours")
	q, _ := n.question()
	if q.Trust = n.RetiredTrust().Bytes(); findings(station.Check(q).Register) != "unproven" {
		t.Errorf("%+v", station.Check(q).Register)
	}
}
