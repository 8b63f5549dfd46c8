package approval_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
)

func TestScaledNeverRounds(t *testing.T) {
	for given, want := range map[string]string{
		"47162.000 Wh": "47.162 kWh", "47162.345 Wh": "47.162345 kWh", "999.500 Wh": "999.500 Wh", "-1500 Wh": "-1.5 kWh",
		"59.978 km/h": "59.978 km/h", "60.000 km/h": "60.000 km/h", "2500000 um": "2.5 m", "1.050 1": "1.050 1",
		"0.000 Wh": "0.000 Wh", "00ff bits": "00ff bits",
	} {
		decimal, unit, _ := strings.Cut(given, " ")
		if decimal, unit = approval.Scaled(decimal, unit); decimal+" "+unit != want {
			t.Errorf("%s: got %s %s, want %s", given, decimal, unit, want)
		}
	}
}
