package witness_test

import (
	"bytes"
	"crypto/mldsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
)

// mldsaWitness signs as C2SP tlog-cosignature specifies. Package interop tests against another project's witness.
type mldsaWitness struct {
	name, vkey string
	id         uint32
	key        *mldsa.PrivateKey
}

func newMLDSA(t testing.TB, name string) mldsaWitness {
	t.Helper()
	key, err := mldsa.NewPrivateKey(mldsa.MLDSA44(), key(name).Seed())
	if err != nil {
		t.Fatal(err)
	}
	material := append([]byte{6}, key.PublicKey().Bytes()...)
	sum := sha256.Sum256(append([]byte(name+"\n"), material...))
	return mldsaWitness{name, fmt.Sprintf("%s+%x+%s", name, sum[:4], base64.StdEncoding.EncodeToString(material)),
		binary.BigEndian.Uint32(sum[:]), key}
}

func (w mldsaWitness) cosign(t testing.TB, c tlog.Checkpoint) witness.Cosignature {
	t.Helper()
	const at = 1_700_000_001
	u64 := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
	message := fmt.Appendf(nil, "subtree/v1\n\x00%c%s%s%c%s%s%s%s", len(w.name), w.name, u64(at), len(c.Origin), c.Origin,
		u64(0), u64(c.Size), c.Root[:])
	signed, err := w.key.SignDeterministic(message, &mldsa.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return witness.Cosignature{Name: w.name, KeyID: w.id, TimestampUnix: at, Bytes: signed}
}

// One witness has a key of each type under one name, and the policy requires both.
func TestMLDSACosignatures(t *testing.T) {
	certificate, s := witnessed(t, "w-1")
	c, pq := certificate.Checkpoint, newMLDSA(t, "w-1")
	text := fmt.Sprintf("log %s\nwitness ed %s\nwitness pq %s\ngroup both all ed pq\nquorum both\n",
		vkey(t, origin, tlog.LogKey, key("feeder")), vkey(t, "w-1", tlog.CosignerKey, key("w-1")), pq.vkey)
	p, err := witness.ParsePolicy(text)
	if err != nil || string(p.Text()) != text {
		t.Fatalf("%v: %s", err, text)
	}
	if _, err := tlog.ParsePolicy([]byte(text)); err == nil {
		t.Error("a policy of replicas accepts an ML-DSA-44 key")
	}
	if _, err := tlog.NewPolicy(p.Logs, p.Witnesses, p.Groups, p.Quorum); err == nil {
		t.Error("NewPolicy accepts an ML-DSA-44 key")
	}
	var found []witness.Cosignature
	for _, w := range p.Witnesses {
		one, err := p.Cosigned(signature.Direct{}, []byte(pq.cosign(t, c).Line()+"\n"+s.Witnesses[0].Line()+"\n"), w, c)
		if err != nil {
			t.Fatalf("%s: %v", w.Name, err)
		}
		found = append(found, one)
	}
	reached := func(cosignatures ...witness.Cosignature) bool {
		t.Helper()
		collected, err := witness.Collect(s.Feeder, cosignatures)
		if err != nil {
			t.Fatal(err)
		}
		certified, cut, err := witness.Cut(collected.Behind(certificate.Text()))
		if err != nil || !bytes.Equal(certified, certificate.Text()) {
			t.Fatal(err)
		}
		return p.Judge(signature.Direct{}, c, cut).Reached
	}
	if !reached(found[1], found[0]) || reached(found[0]) || reached(found[1]) {
		t.Error("the quorum is not both cosignatures")
	}
	later, otherID, larger, forked := found[1], found[1], c, c
	later.TimestampUnix++
	otherID.KeyID++
	larger.Size++
	forked.Root[0] ^= 1
	for name, wrong := range map[string]witness.Cosignature{"time": later, "key ID": otherID,
		"size": pq.cosign(t, larger), "root": pq.cosign(t, forked)} {
		if reached(found[0], wrong) {
			t.Errorf("a cosignature with another %s counts", name)
		}
	}
	for want, damaged := range map[string]string{"one line": pq.vkey[:801], "ID": "x" + pq.vkey} {
		_, err := witness.ParsePolicy(strings.Replace(text, pq.vkey, damaged, 1))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
