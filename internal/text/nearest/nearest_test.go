package nearest

import "testing"

func TestName(t *testing.T) {
	names := []string{"institute", "operator", "university", "speed", "speed_leading"}
	for typed, want := range map[string]string{
		"institut": "institute", "institutt": "institute", "opertaor": "operator", "UNIVERSITY": "university",
		"universidade": "university", "speeed": "speed", "speed_leeding": "speed_leading", "weight": "", "": "", "town": "",
	} {
		if got := Name(typed, names); got != want {
			t.Errorf("%q is nearest to %q, want %q", typed, got, want)
		}
	}
}
