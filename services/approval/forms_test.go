package approval_test

import (
	"bytes"
	"crypto"
	"crypto/elliptic"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/dsse"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// respell returns a canonical file with changed signatures or members, in the canonical order of members.
func respell(t *testing.T, canonical []byte, change func(*dsse.Form)) []byte {
	t.Helper()
	var form dsse.Form
	if err := json.Unmarshal(canonical, &form); err != nil {
		t.Fatal(err)
	}
	change(&form)
	file, err := json.Marshal(form)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func withoutKeyIDs(f *dsse.Form) {
	for i := range f.Signatures {
		f.Signatures[i].KeyID = ""
	}
}

func withHighS(sig []byte) []byte {
	high := new(big.Int).Sub(elliptic.P256().Params().N, new(big.Int).SetBytes(sig[32:]))
	return slices.Concat(sig[:32], high.FillBytes(make([]byte, 32)))
}

// spellings returns the forms in which other tools write a file. If p256 made a signature, some forms re-encode it.
func spellings(t *testing.T, canonical []byte, p256 signature.Key) map[string][]byte {
	t.Helper()
	var members map[string]any
	if err := json.Unmarshal(canonical, &members); err != nil {
		t.Fatal(err)
	}
	members["extension"] = 1
	indented, err := json.MarshalIndent(members, "", "  ") // sorts the members
	if err != nil {
		t.Fatal(err)
	}
	reencoded := func(encode func([]byte) []byte) []byte {
		e, err := envelope.Parse(canonical)
		if err != nil {
			t.Fatal(err)
		}
		return respell(t, canonical, func(f *dsse.Form) {
			for i, s := range e.Signatures {
				if s.KeyID == p256.ID() {
					f.Signatures[i].Sig = base64.StdEncoding.EncodeToString(encode(s.Sig))
				}
			}
		})
	}
	return map[string][]byte{
		"canonical":     canonical,
		"final newline": slices.Concat(canonical, []byte("\n")),
		"indented":      bytes.ReplaceAll(indented, []byte("\n"), []byte("\r\n")),
		"URL alphabet": respell(t, canonical, func(f *dsse.Form) {
			url := strings.NewReplacer("+", "-", "/", "_", "=", "")
			f.Payload = url.Replace(f.Payload)
			f.Signatures[0].Sig = url.Replace(f.Signatures[0].Sig)
		}),
		"signatures reversed": respell(t, canonical, func(f *dsse.Form) { slices.Reverse(f.Signatures) }),
		"signed twice": respell(t, canonical, func(f *dsse.Form) {
			f.Signatures = append(f.Signatures, f.Signatures[0])
		}),
		"no key IDs": respell(t, canonical, withoutKeyIDs),
		"other hexadecimal key IDs": respell(t, canonical, func(f *dsse.Form) {
			for i := range f.Signatures {
				f.Signatures[i].KeyID = fmt.Sprintf("%064x", i+1)
			}
		}),
		"ASN.1":  reencoded(signature.ToDER),
		"high s": respell(t, reencoded(withHighS), withoutKeyIDs),
	}
}

// rollover registers a meter with a P-256 key and returns its next statement, which that key signs too. Only the
// ledger's state names the key, and stops naming it once the statement is recorded.
func (b *bench) rollover(id string) (canonical []byte, old signature.Key) {
	b.t.Helper()
	var signer crypto.Signer = statetest.P256Key(id)
	old, err := signature.KeyOf(signature.P256, signer.Public())
	if err != nil {
		b.t.Fatal(err)
	}
	if _, err := b.submit(b.make(func(n *statetest.Network) []byte {
		return n.Sign(n.MeterRegistration(id, signer), statetest.Body())
	})); err != nil {
		b.t.Fatal(err)
	}
	next := statetest.Tagged(signature.P256, statetest.P256Key(id+" next"))
	return b.make(func(n *statetest.Network) []byte {
		return n.Sign(&recordv1.MeterKeyRollover{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
			FirstCounter: 2, Key: next}, statetest.Body(), signer)
	}), old
}

func TestEverySpellingBecomesTheCanonicalRecord(t *testing.T) {
	b := benchAt(t, state.RegisterSince)
	approval := b.make(approve)
	forms := spellings(t, approval, signature.Key{})
	if _, err := b.submit(forms["no key IDs"]); err != nil {
		t.Fatal(err)
	}

	for i, name := range slices.Sorted(maps.Keys(forms)) {
		for rpc, submit := range map[string]func([]byte) (uint64, error){
			"single": func(file []byte) (uint64, error) {
				response, err := b.submit(file)
				return response.GetIndex(), err
			},
			"batch": func(file []byte) (uint64, error) {
				response, err := b.submitAll(false, []byte("{}"), file)
				if err != nil {
					return 0, err
				}
				o := response.GetOutcomes()[1]
				if o.GetReason() != "" {
					return 0, reason.New(reason.Reason(o.GetReason()), "%s", o.GetDetail())
				}
				return o.GetIndex(), nil
			},
		} {
			canonical, old := b.rollover(fmt.Sprintf("%s-%d", rpc, i))
			files := spellings(t, canonical, old)
			index, err := submit(files[name])
			if err != nil {
				t.Fatalf("%s, %s: %v", name, rpc, err)
			}
			leaves := b.ledger.Leaves()
			stored, err := record.ToEnvelope(leaves[len(leaves)-1].GetStatement()).Encode()
			if err != nil || !bytes.Equal(stored, canonical) {
				t.Errorf("%s, %s: the ledger has\n%s (%v), want\n%s", name, rpc, stored, err, canonical)
			}
			for other, file := range files {
				if again, err := submit(file); err != nil || again != index {
					t.Errorf("%s after %s, %s: record %d, %v; want record %d", other, name, rpc, again, err, index)
				}
			}
		}
	}
}

func TestOtherSpellingsGainNothing(t *testing.T) {
	b := newBench(t)
	good := b.registrations(1)[0]
	stranger := b.make(func(n *statetest.Network) []byte {
		return n.Sign(n.MeterRegistration("m", statetest.Key("m")), statetest.Body(), statetest.Key("stranger"))
	})
	foreign := b.make(func(n *statetest.Network) []byte {
		m := n.MeterRegistration("m", statetest.Key("m"))
		m.Header.NetworkId = make([]byte, 32)
		return n.Sign(m, statetest.Body())
	})
	otherPayload := respell(t, good, func(f *dsse.Form) {
		respell(t, stranger, func(other *dsse.Form) { f.Payload = other.Payload })
	})
	spacedType := respell(t, good, func(f *dsse.Form) { f.PayloadType += " " })
	padded := slices.Concat(good, bytes.Repeat([]byte(" "), envelope.MaxEncoded))
	twoPayloads := slices.Concat([]byte(`{"payload":"e30=",`), good[1:])
	otherCase := bytes.Replace(twoPayloads, []byte(`","payload"`), []byte(`","Payload"`), 1)
	before := len(b.ledger.Leaves())
	for name, c := range map[string]struct {
		file []byte
		want reason.Reason
	}{
		"a stranger's signature too": {respell(t, stranger, withoutKeyIDs), reason.NotAuthorised},
		"another payload":            {respell(t, otherPayload, withoutKeyIDs), reason.NotAuthorised},
		"another payload, newline":   {append(otherPayload, '\n'), reason.BadSignature},
		"another network's":          {respell(t, foreign, withoutKeyIDs), reason.WrongNetwork},
		"no signature":               {respell(t, good, func(f *dsse.Form) { f.Signatures = nil }), reason.Malformed},
		"a type with a space":        {spacedType, reason.Malformed},
		"two envelopes":              {slices.Concat(good, good), reason.Malformed},
		"two payloads":               {twoPayloads, reason.Malformed},
		"payload and Payload":        {otherCase, reason.Malformed},
		"too much white space":       {padded, reason.Malformed},
	} {
		if _, err := b.submit(c.file); reason.Of(err) != c.want {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
	if _, err := b.submitAll(false, good, respell(t, good, withoutKeyIDs)); reason.Of(err) != reason.Malformed {
		t.Errorf("one statement twice in a batch: %v", err)
	}
	if after := len(b.ledger.Leaves()); after != before {
		t.Errorf("%d leaves were stored", after-before)
	}
}

// benchWithProofs returns a bench whose replica calls the function before it proves keys of the register.
func benchWithProofs(t *testing.T, prove func() error) *bench {
	t.Helper()
	return benchAt(t, state.RegisterSince, func(r *ledgertest.Replica) {
		r.OnRegisterProof = func(asked *ledgerv1.GetRegisterProofRequest, _ *ledgerv1.GetRegisterProofResponse) error {
			if len(asked.GetRanges()) == 0 { // the follower asks for the height
				return nil
			}
			return prove()
		}
	})
}

func TestUsualStatementsNeedNoProof(t *testing.T) {
	var proofs atomic.Int32
	b := benchWithProofs(t, func() error {
		proofs.Add(1)
		return nil
	})
	registrations := b.registrations(2)
	rollover, _ := b.rollover("m")

	proofs.Store(0)
	response, err := b.submitAll(false, registrations[0], respell(t, registrations[1], withoutKeyIDs), rollover)
	if err != nil || proofs.Load() != 0 {
		t.Fatalf("%d proofs, %v", proofs.Load(), err)
	}
	for i, o := range response.GetOutcomes() {
		if o.GetReason() != "" {
			t.Errorf("statement %d: %v", i, o)
		}
	}
}

func TestAMissingProofAffectsOnlyTheStatementThatNeedsIt(t *testing.T) {
	var down atomic.Bool
	b := benchWithProofs(t, func() error {
		if down.Load() {
			return status.Error(codes.Unavailable, "down")
		}
		return nil
	})
	registration := b.registrations(1)[0]
	rollover, _ := b.rollover("m")
	rollover = respell(t, rollover, withoutKeyIDs)

	down.Store(true)
	response, err := b.submitAll(false, rollover, registration)
	if err != nil {
		t.Fatal(err)
	}
	if o := response.GetOutcomes(); o[0].GetReason() != string(reason.NotReady) || o[1].GetReason() != "" {
		t.Errorf("got %v, want only the first to be NOT_READY", o)
	}
	if _, err := b.submit(rollover); reason.Of(err) != reason.NotReady {
		t.Errorf("alone: %v", err)
	}

	down.Store(false)
	if _, err := b.submit(rollover); err != nil {
		t.Errorf("with proofs: %v", err)
	}
}
