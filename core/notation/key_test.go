package notation_test

import (
	"encoding/base64"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/signature"
)

func TestKeyAcceptsWhatCommandsPrint(t *testing.T) {
	for kind, plain := range map[signature.Kind]string{
		signature.Ed25519:       "ed25519" + strings.Repeat("a", 57), // begins like the name of its kind
		signature.Ed25519ZIP215: "01" + strings.Repeat("b", 62),
		signature.P256:          "04" + strings.Repeat("c", 128),
	} {
		raw, err := hex.DecodeString(plain)
		if err != nil {
			t.Fatal(err)
		}
		tagged := append([]byte{byte(kind)}, raw...)
		for _, text := range []string{plain, strings.ToUpper(plain), kind.String() + " " + plain,
			hex.EncodeToString(tagged), base64.StdEncoding.EncodeToString(tagged)} {
			if got := notation.Key(text); got != plain {
				t.Errorf("Key(%q) = %q, want %q", text, got, plain)
			}
		}
	}
	if text := "p256" + strings.Repeat("a", 64); notation.Key(text) != text {
		t.Errorf("%s is taken for a key of another kind", text)
	}
}
