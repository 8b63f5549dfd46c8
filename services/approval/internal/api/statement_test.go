package api

import (
	"bytes"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// registration returns a canonical file, the same without a key ID, and the key that signed both.
func registration(t testing.TB) (canonical, anonymous []byte, key signature.Key) {
	t.Helper()
	n := statetest.New(t, statetest.Options{})
	e, err := record.NewStatement(n.MeterRegistration("m", statetest.Key("m")), statetest.Body())
	if err != nil {
		t.Fatal(err)
	}
	if canonical, err = e.Encode(); err != nil {
		t.Fatal(err)
	}
	if key, err = signature.KeyOf(signature.Ed25519, statetest.Body().Public()); err != nil {
		t.Fatal(err)
	}
	return canonical, bytes.Replace(canonical, []byte(key.ID()), nil, 1), key
}

func TestVerificationsAreLimited(t *testing.T) {
	_, anonymous, key := registration(t)
	trials := 1
	for _, want := range []reason.Reason{"", reason.TooLarge} {
		st, err := parse(anonymous)
		if err != nil {
			t.Fatal(err)
		}
		st.recognise([]signature.Key{key}, &trials)
		var got reason.Reason
		if st.unrecognised != nil {
			got = st.unrecognised.Reason
		}
		if got != want || (st.Check() == nil) != (want == "") {
			t.Errorf("got %q and %v, want %q", got, st.Check(), want)
		}
	}
}

// Whatever a caller sends, replicas get a canonical envelope with the same statement, and a canonical file with the
// signer's key ID becomes the same record as in earlier releases.
func FuzzStatement(f *testing.F) {
	canonical, anonymous, key := registration(f)
	f.Add(canonical)
	f.Add(anonymous)
	f.Add([]byte(strings.ReplaceAll(string(canonical), ",", ",\n\t") + "\n"))
	f.Add([]byte(`{"signatures":[{"sig":"AA"},{"sig":"AA"}],"payload":"_w","payloadType":"x"}`))
	keys := []signature.Key{key}
	f.Fuzz(func(t *testing.T, file []byte) {
		st, err := parse(file)
		strict, strictErr := envelope.Parse(file)
		if err != nil {
			if strictErr == nil || reason.Of(err) != reason.Malformed {
				t.Fatalf("refused with %v, and by envelope.Parse with %v", err, strictErr)
			}
			return
		}
		named := st.names(keys)
		if trials := maxTrials; !named {
			st.recognise(keys, &trials)
		}
		leaf, err := st.leaf()
		if err != nil {
			return // too large for a record
		}

		r, err := record.Parse(leaf)
		if err != nil {
			t.Fatal(err)
		}
		sent := record.ToEnvelope(r.GetStatement())
		encoded, err := sent.Encode()
		if err != nil || sent.Digest() != st.Digest() {
			t.Fatalf("statement %s became %s, %v", st.Digest(), sent.Digest(), err)
		}
		if strictErr == nil && (strict.Digest() != sent.Digest() || named && !bytes.Equal(encoded, file)) {
			t.Fatalf("a canonical file became %s", encoded)
		}
	})
}
