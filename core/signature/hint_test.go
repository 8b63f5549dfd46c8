package signature

import (
	"math/big"
	"strings"
	"testing"
)

func TestHintNamesOnlyAHighS(t *testing.T) {
	withS := func(base [32]byte, offset int64) []byte {
		s := new(big.Int).SetBytes(base[:])
		s.Add(s, big.NewInt(offset))
		return s.FillBytes(make([]byte, Size))
	}
	high := withS(p256HalfOrder, 1)
	for name, c := range map[string]struct {
		kind Kind
		sig  []byte
		want bool
	}{
		"zero":            {P256, make([]byte, Size), false},
		"the largest low": {P256, withS(p256HalfOrder, 0), false},
		"the least high":  {P256, high, true},
		"n - 1":           {P256, withS(p256Order, -1), true},
		"n":               {P256, withS(p256Order, 0), false},
		"Ed25519":         {Ed25519, high, false},
		"ZIP-215":         {Ed25519ZIP215, high, false},
		"no signature":    {P256, nil, false},
		"too short":       {P256, high[:Size-1], false},
		"DER":             {P256, ToDER(high), false},
	} {
		hint := Hint(c.kind, c.sig)
		if c.want && !strings.Contains(hint, "replace S by n - S") {
			t.Errorf("%s: the hint is %q, want the remedy", name, hint)
		}
		if !c.want && hint != "" {
			t.Errorf("%s: the hint is %q, want none", name, hint)
		}
	}
}
