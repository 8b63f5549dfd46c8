package signedfile

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// both is a statement signed by an Ed25519 key and a P-256 key.
func both(t testing.TB) (*envelope.Envelope, []signature.Key) {
	t.Helper()
	e := &envelope.Envelope{PayloadType: "x", Payload: []byte("pay?load>>>~")}
	var keys []signature.Key
	for kind, signer := range map[signature.Kind]crypto.Signer{signature.Ed25519: statetest.Key("one"),
		signature.P256: statetest.P256Key("two")} {
		if err := e.Sign(signer, kind); err != nil {
			t.Fatal(err)
		}
		key, err := signature.KeyOf(kind, signer.Public())
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
	}
	return e, keys
}

func TestOthersFormsBecomeTheLedgers(t *testing.T) {
	e, keys := both(t)
	want, err := e.Encode()
	if err != nil {
		t.Fatal(err)
	}
	exported, err := Export(e, keys)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(exported), keys[0].ID()) {
		t.Errorf("a key ID of ours is in %s", exported)
	}
	for name, change := range map[string]func(string) string{
		"as exported":  func(s string) string { return s },
		"URL alphabet": strings.NewReplacer("+", "-", "/", "_").Replace,
		"no padding":   strings.NewReplacer("=", "").Replace,
		"own key IDs":  func(s string) string { return strings.ReplaceAll(s, `"keyid":""`, `"keyid":"SHA256:theirs"`) },
		"no key IDs":   func(s string) string { return strings.ReplaceAll(s, `"keyid":"",`, "") },
		"hexadecimal key IDs": func(s string) string {
			return strings.ReplaceAll(s, `"keyid":""`, `"keyid":"`+strings.Repeat("ab", 32)+`"`)
		},
		"further members": func(s string) string { return strings.Replace(s, "{", `{"extension":{"a":[1]},`, 1) },
		"signed twice": func(s string) string {
			i := strings.Index(s, `[{`) + 1
			first := s[i : strings.Index(s, `"}`)+2]
			return s[:i] + first + "," + s[i:]
		},
	} {
		read, err := ParseAny([]byte(strings.TrimSpace(change(string(exported)))))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		Recognise(read, keys)
		if got, err := read.Encode(); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %v, read as\n%s, want\n%s", name, err, got, want)
		}
	}
}

func TestUnknownSignersStay(t *testing.T) {
	e, keys := both(t)
	exported, err := Export(e, keys)
	if err != nil {
		t.Fatal(err)
	}
	read, err := ParseAny(exported)
	if err != nil {
		t.Fatal(err)
	}
	Recognise(read, keys[:1])
	if len(read.Signatures) != 2 || !errors.Is(CheckRecognised(read), ErrUnrecognised) {
		t.Errorf("%d signatures, %v", len(read.Signatures), CheckRecognised(read))
	}
	if _, err := Export(e, keys[:1]); !errors.Is(err, ErrUnrecognised) {
		t.Errorf("exported with an unknown signer: %v", err)
	}
	e.Payload = append(e.Payload, 'x')
	if _, err := Export(e, keys); err == nil || errors.Is(err, ErrUnrecognised) {
		t.Errorf("exported with signatures of something else: %v", err)
	}
}

// The example of the DSSE protocol document, "Test Vectors": r and s, and no key ID.
func TestDSSEExample(t *testing.T) {
	e, err := ParseAny([]byte(`{"payload": "aGVsbG8gd29ybGQ=",
 "payloadType": "http://example.com/HelloWorld",
 "signatures": [{"sig": "A3JqsQGtVsJ2O2xqrI5IcnXip5GToJ3F+FnZ+O88SjtR6rDAajabZKciJTfUiHqJPcIAriEGAHTVeCUjW2JIZA=="}]}`))
	if err != nil {
		t.Fatal(err)
	}
	d, _ := new(big.Int).SetString("97358161215184420915383655311931858321456579547487070936769975997791359926199", 10)
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), d.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	key, err := signature.KeyOf(signature.P256, private.Public())
	if err != nil {
		t.Fatal(err)
	}
	Recognise(e, []signature.Key{key})
	if err := e.Verify(signature.Direct{}, key); err != nil {
		t.Error(err)
	}
}

// Other programs may take the first of two members, or ignore one in another case, and so show another statement.
func TestParseAnyRefusesRepeatedMembers(t *testing.T) {
	const file = `{"payloadType":"x","payload":"AA==","signatures":[{"keyid":"a","sig":"AA=="}]}`
	for _, repeated := range []string{
		`"payloadType":"y","payloadType"`,
		`"payload":"AQ==","payload"`,
		`"Payload":"AQ==","payload"`,
		`"p\u0061yload":null,"payload"`,
		`"signatures":[],"signatures"`,
		`"keyId":"b","keyid"`,
		`"ſig":"AQ==","sig"`,
	} {
		_, member, _ := strings.Cut(repeated, ",")
		ambiguous := strings.Replace(file, member, repeated, 1)
		if _, err := ParseAny([]byte(ambiguous)); !errors.Is(err, envelope.ErrMalformed) {
			t.Errorf("%s: got %v", ambiguous, err)
		}
	}
	if _, err := ParseAny([]byte(strings.Replace(file, "keyid", "keyId", 1))); err != nil {
		t.Errorf("one member in another case: %v", err)
	}
}

// No signature of a file is lost, and what is recognised verifies.
func FuzzParseAny(f *testing.F) {
	e, keys := both(f)
	exported, err := Export(e, keys)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(exported)
	f.Add(signed(f))
	f.Add([]byte(`{"payloadType":"x","payload":"_w","signatures":[{"sig":"AA"}]}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		read, err := ParseAny(in)
		if err != nil {
			return
		}
		var file struct{ Signatures []json.RawMessage }
		if err := json.Unmarshal(in, &file); err != nil || len(file.Signatures) != len(read.Signatures) {
			t.Fatalf("%d of %d signatures, %v", len(read.Signatures), len(file.Signatures), err)
		}
		before := fmt.Sprintf("%x", read.Signatures)
		Recognise(read, keys)
		for _, key := range keys {
			if !strings.Contains(before, fmt.Sprintf("%x", key.ID())) && // a hint of the file's own proves nothing
				strings.Contains(fmt.Sprintf("%x", read.Signatures), fmt.Sprintf("%x", key.ID())) {
				if err := read.Verify(signature.Direct{}, key); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}
