package api

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/outcome"
)

// FuzzStructureOf checks that no valid JSON hides its values from the count.
func FuzzStructureOf(f *testing.F) {
	f.Add([]byte(`{"a\"":[1,{},"\\",[[]]],"b":",[{"}`))
	f.Add([]byte(`["\`))
	f.Fuzz(func(t *testing.T, text []byte) {
		count := structureOf(text)
		if !json.Valid(text) {
			return
		}
		tokens := 0
		decoder := json.NewDecoder(bytes.NewReader(text))
		for _, err := decoder.Token(); err == nil; _, err = decoder.Token() {
			tokens++
		}
		if tokens > 3*count+1 || count > tokens { // a brace can stand for a name, a value and the closing brace
			t.Fatalf("counted %d for %d tokens", count, tokens)
		}
	})
}

func TestOnlyUnusualStructureIsLimited(t *testing.T) {
	sig := `"sig":"` + strings.Repeat("A", 86) + `=="`
	for _, c := range []struct {
		name, signature string
		want            reason.Reason
	}{
		{"key IDs", `{"keyid":"` + strings.Repeat("0", 64) + `",` + sig + `}`, ""},
		{"no key IDs", `{` + sig + `}`, ""},
		{"numbers", `0`, reason.TooLarge},
		{"short signatures", `{"sig":"AA"}`, reason.TooLarge},
		{"unknown lists", `{"a":[0,0],` + sig + `}`, reason.TooLarge},
	} {
		signatures := strings.Join(slices.Repeat([]string{c.signature}, envelope.MaxSignatures), ",")
		file := []byte(`{"payloadType":"a","payload":"YQ==","signatures":[` + signatures + `]}`)
		_, statements, err := parseAll(slices.Repeat([][]byte{file}, outcome.MaxStatements))
		if reason.Of(err) != c.want || (c.want == "" && len(statements) != outcome.MaxStatements) {
			t.Errorf("%s: got %d statements and %v, want %q", c.name, len(statements), err, c.want)
		}
	}
}
