package filelimit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestJoinListsTheFirstErrorsShortened(t *testing.T) {
	long := fmt.Errorf("line 1: %s: %w", strings.Repeat("€", maxErrorBytes), io.EOF)
	err := Join([]error{long, errors.Join(slices.Repeat([]error{long}, maxErrors)...)})
	lines := strings.Split(err.Error(), "\n")
	if len(lines) != maxErrors+1 || !errors.Is(err, io.EOF) || !strings.Contains(lines[maxErrors], "of 101 errors") {
		t.Fatalf("%d lines, the last of which is %.100q", len(lines), lines[len(lines)-1])
	}
	first := lines[0]
	keepsEnds := strings.HasPrefix(first, "line 1: €") && strings.HasSuffix(first, "€: EOF")
	if len(first) > maxErrorBytes || !utf8.ValidString(first) || !keepsEnds {
		t.Errorf("the first error is %q", first)
	}
	if err := Join(nil); err != nil {
		t.Errorf("no errors are joined as %v", err)
	}
}

// Whatever precedes a dense list, CheckJSON must see the list if the decoder would.
func FuzzCheckJSON(f *testing.F) {
	for _, seed := range []string{`1`, `"a\\"`, `"\"[{"`, `{"a": [1, {"b": "]"}]}`, `]]}`, `"`} {
		f.Add(seed)
	}
	dense := strings.Repeat(",0", 2*freeJSONItems) + "]"
	f.Fuzz(func(t *testing.T, value string) {
		if err := CheckJSON([]byte(value)); err != nil && len(value) < freeJSONItems {
			t.Errorf("%q: %v", value, err)
		}
		if json.Valid([]byte(value)) && len(value) < freeJSONItems && CheckJSON([]byte("["+value+dense)) == nil {
			t.Errorf("%q hides a list", value)
		}
	})
}
