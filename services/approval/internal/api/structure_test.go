package api

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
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

func TestTheLargestCallOfAReleasedClientHasLittleStructure(t *testing.T) {
	signature := `{"keyid":"` + strings.Repeat("0", 64) + `","sig":"` + strings.Repeat("A", 88) + `"}`
	envelope := []byte(`{"payloadType":"a","payload":"YQ==","signatures":[` + signature)
	envelope = append(envelope, bytes.Repeat([]byte(","+signature), 63)...)
	envelope = append(envelope, "]}"...)
	call := slices.Repeat([][]byte{envelope}, 2<<20/len(envelope))
	if err := checkStructure(call); err != nil {
		t.Error(err)
	}
	if err := checkStructure(slices.Concat(call, call)); reason.Of(err) != reason.TooLarge {
		t.Errorf("twice as much: got %v, want TOO_LARGE", err)
	}
}
