package charging_test

import (
	"crypto/sha256"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

func padded(n *big.Int, width int) []byte { return n.FillBytes(make([]byte, width)) }

// sequence encodes two integers with exactly the given content.
func sequence(r, s []byte) []byte {
	return slices.Concat([]byte{0x30, byte(4 + len(r) + len(s)), 2, byte(len(r))}, r, []byte{2, byte(len(s))}, s)
}

func recordWith(c *curve.Curve, payload, signature string) string {
	return fmt.Sprintf(`OCMF|%s|{"SA":%q,"SD":%q}`, payload, c.Algorithm(), signature)
}

// judged checks the verdict on a record, both as it was read and after it was stored.
func judged(t *testing.T, name, text string, point *curve.Key, want receipt.Verdict) {
	t.Helper()
	key, err := charging.KeyOf(point.Parameters())
	if err != nil {
		t.Fatal(err)
	}
	fresh, loaded := read(t, text)[0], new(charging.Record)
	stored, err := fresh.MarshalBinary()
	if err == nil {
		err = loaded.UnmarshalBinary(stored)
	}
	if err != nil {
		t.Fatalf("%s, %s: %v", point.Curve.Name, name, err)
	}
	for _, r := range []*charging.Record{fresh, loaded} {
		recovered := slices.ContainsFunc(r.Signers(key.Curve), func(k *charging.Key) bool { return k.Point().Equal(point) })
		if genuine := want == receipt.Verified; r.SignedBy(key) != genuine || recovered != genuine {
			t.Errorf("%s, %s: signed %t, signer recovered %t", point.Curve.Name, name, r.SignedBy(key), recovered)
		}
		if report := charging.Verify([]*charging.Record{r}, key); report.Verdict != want {
			t.Errorf("%s, %s: %s, want %s", point.Curve.Name, name, report.Verdict, want)
		}
	}
}

func TestSignaturesAsMetersWriteThem(t *testing.T) {
	for _, c := range curve.All {
		key := c.Simulate([]byte("station"))
		var payload string
		var r, s *big.Int
		for page := int64(1); r == nil || r.BitLen() < 8*c.Size; page++ { // DER would read r as negative
			one := session(page, 1000, 2000)
			payload = one.Payloads()[0]
			r, s = key.Sign(sha256.Sum256([]byte(payload)))
		}
		fixed := sequence(padded(r, c.Size), padded(s, c.Size))
		for name, b := range map[string][]byte{
			"DER":             curve.DER(r, s),
			"fixed width":     fixed,
			"leading zeros":   sequence(padded(r, c.Size+2), padded(s, c.Size+2)),
			"an odd length":   sequence(padded(r, c.Size), padded(s, c.Size+1)),
			"trailing zeros":  slices.Concat(fixed, make([]byte, max(2, 64-len(fixed)))),
			"a long length":   slices.Concat([]byte{0x30, 0x81}, fixed[1:]),
			"raw":             c.Raw(r, s),
			"raw, with zeros": slices.Concat(padded(r, c.Size+1), padded(s, c.Size+1)),
		} {
			text := recordWith(c, payload, fmt.Sprintf("%X", b))
			judged(t, name, text, key.Key, receipt.Verified)
			judged(t, name+", changed", strings.Replace(text, `"PG":"T`, `"PG":"T9`, 1), key.Key, receipt.Refuted)
		}
		raw := fmt.Sprintf("%X", c.Raw(r, s))
		unusable := map[string]string{"short": raw[4:], "long": raw + "0000", "odd": raw[2:], "one byte": "00",
			"DER cut short": fmt.Sprintf("%X", fixed[:len(fixed)-2]), "not encoded": "no signature!"}
		for _, size := range []int{24, 32, 48} {
			if size != c.Size {
				unusable[fmt.Sprint("raw of size ", size)] = strings.Repeat("1234", size)
			}
		}
		for name, signature := range unusable {
			judged(t, name, recordWith(c, payload, signature), key.Key, receipt.Undecidable)
		}
	}
}

// The test chooses the signature, and computes a key under which it is valid.
func TestARawSignatureThatLooksLikeDER(t *testing.T) {
	one := session(1, 1000, 2000)
	payload := one.Payloads()[0]
	for _, c := range curve.All {
		var b []byte
		var keys []*curve.Key
		for fill := byte(1); len(keys) == 0; fill++ {
			number := slices.Repeat([]byte{fill}, c.Size-3)
			b = sequence(number, number)
			keys = c.Recover(sha256.Sum256([]byte(payload)), new(big.Int).SetBytes(b[:c.Size]),
				new(big.Int).SetBytes(b[c.Size:]))
		}
		text := recordWith(c, payload, fmt.Sprintf("%X", b))
		judged(t, "raw", text, keys[0], receipt.Verified)
		plan, err := new(charging.Ledger).Plan(keys[0].Parameters(), read(t, text))
		if err != nil || len(plan.Import) != 1 || !strings.Contains(plan.Import[0].Text, ocmf2.Signed(payload, b)) {
			t.Errorf("%s: the module does not get the valid reading: %+v, %v", c.Name, plan, err)
		}
	}
}
