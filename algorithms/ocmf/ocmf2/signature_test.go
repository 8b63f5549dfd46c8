package ocmf2_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// signedPayload returns a valid session. Its length varies with n, to cover the cases of SHA-256's padding.
func signedPayload(n int) string {
	return `{"PG":"T1","RD":[{"TM":"2026-01-01T00:00:00,000+0000 S","TX":"B","RV":1,"RU":"kWh","ST":"G"},` +
		`{"TX":"E","RV":2}]}` + strings.Repeat(" ", n)
}

// oracle runs OpenSSL for one curve in a temporary directory.
type oracle struct {
	*testing.T
	curve   *curve.Curve
	dir     string
	module  func([]byte) []byte
	p, a, n *big.Int // the constants according to OpenSSL
	base    []byte
	checked int
}

func (o *oracle) run(arguments ...string) ([]byte, error) {
	command := exec.CommandContext(o.Context(), "openssl", arguments...)
	command.Dir = o.dir
	return command.Output()
}

func (o *oracle) output(arguments ...string) []byte {
	o.Helper()
	out, err := o.run(arguments...)
	if err != nil {
		o.Fatalf("openssl %v: %v", arguments, err)
	}
	return out
}

func (o *oracle) write(name string, content []byte) {
	o.Helper()
	if err := os.WriteFile(filepath.Join(o.dir, name), content, 0o600); err != nil {
		o.Fatal(err)
	}
}

// check fails unless OpenSSL, the module and the twin all give the verdict wanted.
func (o *oracle) check(name string, key *curve.Key, payload string, r, s *big.Int, want bool) {
	o.Helper()
	o.write("public", key.Info())
	o.write("payload", []byte(payload))
	o.write("signature", curve.DER(r, s))
	_, err := o.run("dgst", "-sha256", "-keyform", "DER", "-verify", "public", "-signature", "signature", "payload")
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		o.Fatal(err)
	}
	code := agreed(o, o.module, inputOf(o, key.Parameters(), ocmf2.Signed(payload, o.curve.Raw(r, s))))
	if (err == nil) != want || code != map[bool]uint32{true: ocmf2.Valid, false: ocmf2.BadSignature}[want] {
		o.Errorf("%s: key %x, r %x, s %x: OpenSSL %v, code %d, want valid = %t", name, key.Bytes(), r, s, err, code, want)
	}
	o.checked++
}

func TestAgainstOpenSSL(t *testing.T) {
	testtier.Integration(t)
	testshort.StartsProcesses(t)
	testneed.Packages(t, "openssl")
	module := compiled(t)
	for _, c := range curve.All {
		t.Run(c.Name, func(t *testing.T) {
			o := &oracle{T: t, curve: c, dir: t.TempDir(), module: module}
			name := strings.NewReplacer("P-256", "prime256v1", "secp192r1", "prime192v1").Replace(c.Name)
			var domain struct {
				Version int
				Field   struct {
					Kind  asn1.ObjectIdentifier
					Prime *big.Int
				}
				Equation struct{ A, B []byte }
				Base     []byte
				Order    *big.Int
			}
			der := o.output("ecparam", "-name", name, "-param_enc", "explicit", "-outform", "DER")
			if _, err := asn1.Unmarshal(der, &domain); err != nil {
				t.Fatal(err)
			}
			o.p, o.n, o.base = domain.Field.Prime, domain.Order, domain.Base
			o.a = new(big.Int).SetBytes(domain.Equation.A)
			o.output("ecparam", "-name", name, "-genkey", "-noout", "-out", "private")
			o.signatures(o.keys())
			o.specialKeys()
			o.specialSums()
			o.aboveOrder()
			t.Logf("%d signatures", o.checked)
		})
	}
}

// keys parses each encoding that OpenSSL writes of its key.
func (o *oracle) keys() (key *curve.Key) {
	canonical := o.output("ec", "-in", "private", "-pubout", "-outform", "DER")
	for _, domain := range []string{"named_curve", "explicit"} {
		for _, form := range []string{"uncompressed", "compressed"} {
			der := o.output("ec", "-in", "private", "-pubout", "-outform", "DER", "-param_enc", domain, "-conv_form", form)
			var err error
			if key, err = curve.Parse(der, nil); err != nil || key.Curve != o.curve || !bytes.Equal(key.Info(), canonical) {
				o.Fatalf("%s, %s, %x: %v", domain, form, der, err)
			}
			if forged := bytes.Replace(der, o.base, key.Bytes(), 1); !bytes.Equal(forged, der) {
				if _, err := curve.Parse(forged, nil); err == nil {
					o.Errorf("accepted another base point: %x", forged)
				}
			}
		}
	}
	return key
}

// signatures checks what OpenSSL signed, intact and corrupted.
func (o *oracle) signatures(key *curve.Key) {
	var r, s *big.Int
	var payload string
	for _, length := range []int{55, 56, 63, 0} { // modulo the block size
		payload = signedPayload((length - len(signedPayload(0))) & 63)
		o.write("payload", []byte(payload))
		var err error
		if r, s, err = curve.ParseSignature(o.output("dgst", "-sha256", "-sign", "private", "payload")); err != nil {
			o.Fatal(err)
		}
		o.check("intact", key, payload, r, s, true)
	}
	o.check("the other s", key, payload, r, new(big.Int).Sub(o.n, s), true)
	o.check("another payload", key, payload+" ", r, s, false)
	o.check("another key", o.curve.Simulate([]byte("another")).Key, payload, r, s, false)
	flipped := func(a *big.Int, bit int) *big.Int { return new(big.Int).SetBit(a, bit, 1-a.Bit(bit)) }
	zero, top := new(big.Int), 8*o.curve.Size-1
	for i, wrong := range [][2]*big.Int{{s, r}, {zero, s}, {r, zero}, {zero, zero}, {o.n, s}, {r, o.n},
		{flipped(r, 0), s}, {flipped(r, top), s}, {r, flipped(s, 0)}, {r, flipped(s, top)}} {
		o.check(fmt.Sprint("corruption ", i), key, payload, wrong[0], wrong[1], false)
	}
}

// specialKeys checks small multiples of the base point and their negatives. With them the module adds a point to
// itself, to its negative and to the point at infinity.
func (o *oracle) specialKeys() {
	for _, multiple := range []int64{1, 2, 3, -1, -2, -3} {
		key, payload := o.curve.Simulate(new(big.Int).Mod(big.NewInt(multiple), o.n).Bytes()), signedPayload(0)
		r, s := key.Sign(sha256.Sum256([]byte(payload)))
		o.check(fmt.Sprint(multiple, " times the base point"), key.Key, payload, r, s, true)
	}
}

// specialSums checks cases that random signatures never reach.
func (o *oracle) specialSums() {
	c, payload, one := o.curve, signedPayload(0), big.NewInt(1)
	hash := sha256.Sum256([]byte(payload))
	e := new(big.Int).SetBytes(hash[:min(c.Size, len(hash))])
	// With the secret -e and r = 1, the sum e/s·G + r/s·Q is the point at infinity.
	o.check("infinity", c.Simulate(new(big.Int).Mod(new(big.Int).Neg(e), o.n).Bytes()).Key, payload, one, one, false)

	// The sum is the key itself, up to its sign, if e/s·G + r/s·Q = Q. With Q = d·G that is s = e/d + r.
	key := c.Simulate([]byte("station"))
	r := new(big.Int).SetBytes(key.Bytes()[1 : 1+c.Size])
	s := new(big.Int).ModInverse(new(big.Int).SetBytes([]byte("station")), o.n)
	o.check("the sum is the key", key.Key, payload, r.Mod(r, o.n), s.Mul(s, e).Add(s, r).Mod(s, o.n), true)

	// A coordinate must be less than the prime, even if it is congruent to that of a point.
	for x := int64(0); ; x++ {
		small, err := curve.Parse(append([]byte{2}, big.NewInt(x).FillBytes(make([]byte, c.Size))...), c)
		if err != nil || small.Curve != c {
			continue
		}
		parameters, text := small.Parameters(), ocmf2.Signed(payload, c.Raw(one, one))
		unreduced := new(big.Int).Add(o.p, big.NewInt(x)).FillBytes(make([]byte, c.Size))
		for i, word := range slices.Collect(slices.Chunk(unreduced, 8)) {
			parameters[i] = int64(new(big.Int).SetBytes(word).Uint64())
		}
		if code := agreed(o, o.module, inputOf(o, parameters, text)); code != ocmf2.MalformedInput {
			o.Errorf("x = p + %d: code %d", x, code)
		}
		return
	}
}

// aboveOrder checks a signature whose point R has the x coordinate r + n. No search finds one, so it derives the key
// from the signature: Q = (s·R - e·G) / r, with s = 1.
func (o *oracle) aboveOrder() {
	c, payload := o.curve, signedPayload(0)
	hash := sha256.Sum256([]byte(payload))
	e, r := new(big.Int).SetBytes(hash[:min(c.Size, len(hash))]), new(big.Int)
	var point *curve.Key
	for point == nil || point.Curve != c {
		r.Add(r, big.NewInt(1))
		point, _ = curve.Parse(append([]byte{2}, new(big.Int).Add(r, o.n).FillBytes(make([]byte, c.Size))...), c)
	}
	coordinates := func(k *curve.Key) [2]*big.Int {
		return [2]*big.Int{new(big.Int).SetBytes(k.Bytes()[1 : 1+c.Size]), new(big.Int).SetBytes(k.Bytes()[1+c.Size:])}
	}
	difference := o.add(coordinates(point), coordinates(c.Simulate(e.Mod(e.Neg(e), o.n).Bytes()).Key))
	q, factor := difference, new(big.Int).ModInverse(r, o.n)
	for i := factor.BitLen() - 2; i >= 0; i-- {
		if q = o.add(q, q); factor.Bit(i) == 1 {
			q = o.add(q, difference)
		}
	}
	key, err := curve.Parse(c.Raw(q[0], q[1]), c)
	if err != nil {
		o.Fatal(err)
	}
	o.check("x above the order", key, payload, r, big.NewInt(1), true)
	o.check("r not reduced", key, payload, new(big.Int).Add(r, o.n), big.NewInt(1), false)
}

// add returns the sum of two affine points, which must not be the point at infinity.
func (o *oracle) add(p, q [2]*big.Int) [2]*big.Int {
	rise, run := new(big.Int).Sub(q[1], p[1]), new(big.Int).Sub(q[0], p[0])
	if run.Sign() == 0 {
		rise.Mul(p[0], p[0]).Mul(rise, big.NewInt(3)).Add(rise, o.a)
		run.Lsh(p[1], 1)
	}
	slope := rise.Mul(rise, run.ModInverse(run.Mod(run, o.p), o.p))
	x := new(big.Int).Mul(slope, slope)
	x.Sub(x, p[0]).Sub(x, q[0]).Mod(x, o.p)
	y := new(big.Int).Sub(p[0], x)
	return [2]*big.Int{x, y.Mul(y, slope).Sub(y, p[1]).Mod(y, o.p)}
}
