package nearest

import (
	"slices"
	"strings"
	"testing"
)

func TestSuggestions(t *testing.T) {
	names := []string{"road", "roads", "json", "network", "network-id",
		"cam-1", "cam-2", "cam-3", "cam-4", "university"}
	for typed, want := range map[string]string{
		"raod": "road", "jsno": "json", "jon": "json", "jsonn": "json", "jsan": "json", "Road": "road", "RAOD": "road",
		"roadx": "road roads", "net": "network network-id", "universidade": "university",
		"cam-5": "", "weight": "", "": "",
	} {
		if got := strings.Join(Suggestions(typed, names), " "); got != want {
			t.Errorf("the suggestions for %q are %q, want %q", typed, got, want)
		}
	}
}

func TestCorrectionsAreBounded(t *testing.T) {
	longest := strings.Repeat(alphabet, 2)[:maxTypedBytes]
	words := Corrections(longest)
	if len(words) >= 5200 || !slices.Contains(words, longest[1:]) || slices.Contains(words, longest) {
		t.Errorf("the longest word has %d corrections; want fewer than 5,200, with shorter words and without itself",
			len(words))
	}
	if words := Corrections(longest + "a"); words != nil {
		t.Errorf("a word that is too long has %d corrections", len(words))
	}
}
