package sitelink

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]bool{"https://radar.example": true, "http://127.0.0.1:80/lacre/": true, "": false,
		"radar.example": false, "javascript:alert(1)": false, "https://user@radar.example": false,
		"https://radar.example/#x": false, "https://radar.example/" + strings.Repeat("x", maxURL): false} {
		if _, err := Parse(text); (err == nil) != want {
			t.Errorf("%q: %v", text, err)
		}
	}
}
