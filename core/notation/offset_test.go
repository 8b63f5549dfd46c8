package notation

import "testing"

func TestShortOffsetsAreRead(t *testing.T) {
	for text, want := range map[string]string{
		"2026-12-26 13:47:40+00":     "2026-12-26T13:47:40Z",
		"2026-12-26 13:47:40.25 -03": "2026-12-26T16:47:40.25Z",
		"2026-12-26T13:47+01":        "2026-12-26T12:47:00Z",
	} {
		if got, err := ParseTime(text); err != nil || Time(got) != want {
			t.Errorf("%q: got %v, %v, want %s", text, got, err, want)
		}
	}
}
