package trust_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// signedBy is a certificate by replicas, each NUMBER.GENERATION; the first gives the log
// signature too.
func signedBy(t *testing.T, size uint64, names ...string) *tlog.Certificate {
	t.Helper()
	c := tlog.Checkpoint{Origin: origin, Size: size, Root: tlog.LeafHash(fmt.Append(nil, size))}
	log, err := tlog.SignLog(signer("log replica"+names[0]), c)
	if err != nil {
		t.Fatal(err)
	}
	var cosignatures []tlog.Cosignature
	for _, name := range names {
		s, err := tlog.Cosign(signer("replica"+name), "replica"+name, c, 1_700_000_000)
		if err != nil {
			t.Fatal(err)
		}
		cosignatures = append(cosignatures, s)
	}
	certificate, err := tlog.NewCertificate(c, log, cosignatures)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

// A newer configuration explains signers of whom the open epoch has never heard, and
// another number of them. What was altered is refused as before.
func TestMayBeOld(t *testing.T) {
	b, err := trust.New(trust.Epoch{Policy: policy(t, origin, "a"), LastSize: 100}, trust.Epoch{Policy: policy(t, origin,
		"b")})
	if err != nil {
		t.Fatal(err)
	}
	ended, err := trust.New(trust.Epoch{Policy: policy(t, origin, "a"), LastSize: 100})
	if err != nil {
		t.Fatal(err)
	}
	alter := func(change func(c *tlog.Certificate)) *tlog.Certificate {
		c := signedBy(t, 300, "0.b", "1.b", "2.b")
		change(c)
		return c
	}
	for name, c := range map[string]struct {
		bundle      *trust.Bundle
		certificate *tlog.Certificate
		may         bool
	}{
		"one replica more": {b, signedBy(t, 300, "0.b", "1.b", "4.b"), true},
		"with its log key": {b, signedBy(t, 300, "4.b", "0.b", "1.b"), true},
		"all others":       {b, signedBy(t, 300, "0.c", "1.c", "2.c"), true},
		"new keys under the old names, as after a recovery": {b, alter(func(c *tlog.Certificate) {
			recovered := signedBy(t, 300, "0.c", "1.c", "2.c")
			for i := range c.Cosignatures {
				recovered.Cosignatures[i].Name = c.Cosignatures[i].Name
			}
			*c = *recovered
		}), true},
		"a smaller quorum":    {b, signedBy(t, 300, "0.b", "1.b"), true},
		"a larger quorum":     {b, signedBy(t, 300, "0.b", "1.b", "2.b", "3.b"), true},
		"one replica alone":   {b, signedBy(t, 300, "0.b"), false},
		"an epoch that ended": {b, signedBy(t, 50, "0.a", "1.a", "4.a"), false},
		"beyond the end":      {ended, signedBy(t, 300, "0.b", "1.b", "2.b"), false}, // Policy says so
		"a flipped signature": {b, alter(func(c *tlog.Certificate) { c.Cosignatures[1].Bytes[7] ^= 1 }), false},
		"a flipped name": {b, alter(func(c *tlog.Certificate) { c.Cosignatures[1].Name = "replica9.b" }),
			false},
		"a flipped key id": {b, alter(func(c *tlog.Certificate) { c.Cosignatures[1].KeyID ^= 1 }), false},
		"a flipped name and key id": {b, alter(func(c *tlog.Certificate) {
			c.Cosignatures[1].Name,
				c.Cosignatures[1].KeyID = "replica9.b", 9
		}), false},
		"a flipped id of the log key":  {b, alter(func(c *tlog.Certificate) { c.Log.KeyID ^= 1 }), false},
		"a flipped log signature":      {b, alter(func(c *tlog.Certificate) { c.Log.Bytes[0] ^= 1 }), false},
		"another tree under the names": {b, alter(func(c *tlog.Certificate) { c.Checkpoint.Root[0] ^= 1 }), false},
	} {
		if c.bundle.Check(signature.Direct{}, c.certificate) == nil {
			t.Errorf("%s: the certificate is good", name)
		}
		if why := c.bundle.MayBeOld(signature.Direct{}, c.certificate); (why != "") != c.may || c.may &&
			!strings.Contains(why, "lacre trust update") {
			t.Errorf("%s: %q", name, why)
		}
	}
}
