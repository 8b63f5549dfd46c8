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
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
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

// A batch with one signer needs one trial for each statement, however many keys may sign.
func TestVerificationsAreLimited(t *testing.T) {
	canonical, anonymous, key := registration(t)
	other, err := signature.KeyOf(signature.Ed25519, statetest.Key("other").Public())
	if err != nil {
		t.Fatal(err)
	}
	search := signerSearch{trials: 3}
	for i, c := range []struct {
		file []byte
		want reason.Reason
	}{{anonymous, ""}, {anonymous, ""}, {anonymous, reason.TooLarge}, {canonical, ""}} {
		st, err := parse(c.file)
		if err != nil {
			t.Fatal(err)
		}
		search.convert(st, []signature.Key{other, key})
		var got reason.Reason
		if st.unconverted != nil {
			got = st.unconverted.Reason
		}
		if got != c.want || (st.Check() == nil) != (c.want == "") {
			t.Errorf("statement %d: got %q and %v, want %q", i+1, got, st.Check(), c.want)
		}
	}
}

// Earlier releases refused a canonical envelope with an unknown key ID as NOT_AUTHORISED.
func TestAWellFormedEnvelopeKeepsTheLedgersReason(t *testing.T) {
	canonical, _, _ := registration(t)
	other, err := signature.KeyOf(signature.Ed25519, statetest.Key("other").Public())
	if err != nil {
		t.Fatal(err)
	}
	st, err := parse(canonical)
	if err != nil {
		t.Fatal(err)
	}
	new(signerSearch).convert(st, []signature.Key{other}) // no trials are left
	refused := st.refusal(&ledgerv1.RecordOutcome{Reason: string(reason.NotAuthorised)})
	if refused.Reason != reason.NotAuthorised || !strings.Contains(refused.Detail, "fewer statements") {
		t.Errorf("got %v", refused)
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
			if strictErr == nil && len(file) < record.MaxBytes || reason.Of(err) == "" {
				t.Fatalf("refused with %v, and by envelope.Parse with %v", err, strictErr)
			}
			return
		}
		statement := st.Digest()
		named := len(st.Signatures) == 1 && st.names(key)
		search := signerSearch{trials: maxTrials}
		search.convert(st, keys)

		r, err := record.Parse(st.leaf)
		if err != nil {
			t.Fatal(err)
		}
		sent := record.ToEnvelope(r.GetStatement())
		encoded, err := sent.Encode()
		if err != nil || sent.Digest() != statement {
			t.Fatalf("statement %s became %s, %v", statement, sent.Digest(), err)
		}
		if strictErr == nil && (strict.Digest() != sent.Digest() || named && !bytes.Equal(encoded, file)) {
			t.Fatalf("a canonical file became %s", encoded)
		}
	})
}
