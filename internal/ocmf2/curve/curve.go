// Package curve implements ECDSA with SHA-256 on the seven elliptic curves of the Open Charge Metering Format.
//
// Sources: OCMF 1.4, table 22; SEC 2 and RFC 5639 for the curves; SEC 1 for ECDSA and the encodings of keys.
//
// The arithmetic is not constant-time. It handles only public values and the published keys of simulated stations.
//
// The package cannot move, because the released method charging.Key.Point returns a [Key].
package curve

import (
	"crypto/elliptic"
	"math/big"
	"slices"
	"strings"
)

// Curve is y² = x³ + ax + b modulo the prime p. The base point (gx, gy) has the prime order n, and the cofactor is 1.
type Curve struct {
	ID   int64 // the value of the module's parameter "curve"
	Name string
	Size int // bytes in a coordinate, and in each half of a signature

	aliases            []string // as in the names of signature algorithms; the first is the one in the specification
	oid                []int
	standard           func() elliptic.Curve // nil if the standard library lacks the curve
	p, a, b, gx, gy, n *big.Int
}

// All lists the curves by ID. IDs are stored in registrations and never change.
var All = []*Curve{
	{
		ID: 0, Name: "P-256", Size: 32, aliases: []string{"secp256r1", "prime256v1"},
		oid: []int{1, 2, 840, 10045, 3, 1, 7}, standard: elliptic.P256,
		p:  number("ffffffff00000001000000000000000000000000ffffffffffffffffffffffff"),
		a:  number("ffffffff00000001000000000000000000000000fffffffffffffffffffffffc"),
		b:  number("5ac635d8aa3a93e7b3ebbd55769886bc651d06b0cc53b0f63bce3c3e27d2604b"),
		gx: number("6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296"),
		gy: number("4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5"),
		n:  number("ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551"),
	},
	{
		ID: 1, Name: "secp192k1", Size: 24, aliases: []string{"secp192k1"},
		oid: []int{1, 3, 132, 0, 31},
		p:   number("fffffffffffffffffffffffffffffffffffffffeffffee37"),
		a:   number("0"),
		b:   number("3"),
		gx:  number("db4ff10ec057e9ae26b07d0280b7f4341da5d1b1eae06c7d"),
		gy:  number("9b2f2f6d9c5628a7844163d015be86344082aa88d95e2f9d"),
		n:   number("fffffffffffffffffffffffe26f2fc170f69466a74defd8d"),
	},
	{
		ID: 2, Name: "secp192r1", Size: 24, aliases: []string{"secp192r1", "prime192v1"},
		oid: []int{1, 2, 840, 10045, 3, 1, 1},
		p:   number("fffffffffffffffffffffffffffffffeffffffffffffffff"),
		a:   number("fffffffffffffffffffffffffffffffefffffffffffffffc"),
		b:   number("64210519e59c80e70fa7e9ab72243049feb8deecc146b9b1"),
		gx:  number("188da80eb03090f67cbf20eb43a18800f4ff0afd82ff1012"),
		gy:  number("07192b95ffc8da78631011ed6b24cdd573f977a11e794811"),
		n:   number("ffffffffffffffffffffffff99def836146bc9b1b4d22831"),
	},
	{
		ID: 3, Name: "secp256k1", Size: 32, aliases: []string{"secp256k1"},
		oid: []int{1, 3, 132, 0, 10},
		p:   number("fffffffffffffffffffffffffffffffffffffffffffffffffffffffefffffc2f"),
		a:   number("0"),
		b:   number("7"),
		gx:  number("79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"),
		gy:  number("483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8"),
		n:   number("fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141"),
	},
	{
		ID: 4, Name: "brainpoolP256r1", Size: 32, aliases: []string{"brainpool256r1", "brainpoolP256r1"},
		oid: []int{1, 3, 36, 3, 3, 2, 8, 1, 1, 7},
		p:   number("a9fb57dba1eea9bc3e660a909d838d726e3bf623d52620282013481d1f6e5377"),
		a:   number("7d5a0975fc2c3057eef67530417affe7fb8055c126dc5c6ce94a4b44f330b5d9"),
		b:   number("26dc5c6ce94a4b44f330b5d9bbd77cbf958416295cf7e1ce6bccdc18ff8c07b6"),
		gx:  number("8bd2aeb9cb7e57cb2c4b482ffc81b7afb9de27e1e3bd23c23a4453bd9ace3262"),
		gy:  number("547ef835c3dac4fd97f8461a14611dc9c27745132ded8e545c1d54c72f046997"),
		n:   number("a9fb57dba1eea9bc3e660a909d838d718c397aa3b561a6f7901e0e82974856a7"),
	},
	{
		ID: 5, Name: "secp384r1", Size: 48, aliases: []string{"secp384r1", "prime384v1"},
		oid: []int{1, 3, 132, 0, 34}, standard: elliptic.P384,
		p:  number("fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffeffffffff0000000000000000ffffffff"),
		a:  number("fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffeffffffff0000000000000000fffffffc"),
		b:  number("b3312fa7e23ee7e4988e056be3f82d19181d9c6efe8141120314088f5013875ac656398d8a2ed19d2a85c8edd3ec2aef"),
		gx: number("aa87ca22be8b05378eb1c71ef320ad746e1d3b628ba79b9859f741e082542a385502f25dbf55296c3a545e3872760ab7"),
		gy: number("3617de4a96262c6f5d9e98bf9292dc29f8f41dbd289a147ce9da3113b5f0b8c00a60b1ce1d7e819d7a431d7c90ea0e5f"),
		n:  number("ffffffffffffffffffffffffffffffffffffffffffffffffc7634d81f4372ddf581a0db248b0a77aecec196accc52973"),
	},
	{
		ID: 6, Name: "brainpoolP384r1", Size: 48, aliases: []string{"brainpool384r1", "brainpoolP384r1"},
		oid: []int{1, 3, 36, 3, 3, 2, 8, 1, 1, 11},
		p:   number("8cb91e82a3386d280f5d6f7e50e641df152f7109ed5456b412b1da197fb71123acd3a729901d1a71874700133107ec53"),
		a:   number("7bc382c63d8c150c3c72080ace05afa0c2bea28e4fb22787139165efba91f90f8aa5814a503ad4eb04a8c7dd22ce2826"),
		b:   number("04a8c7dd22ce28268b39b55416f0447c2fb77de107dcd2a62e880ea53eeb62d57cb4390295dbc9943ab78696fa504c11"),
		gx:  number("1d1c64f068cf45ffa2a63a81b7c13f6b8847a3e77ef14fe3db7fcafe0cbd10e8e826e03436d646aaef87b2e247d4af1e"),
		gy:  number("8abe1d7520f9c2a45cb1eb8e95cfd55262b70b29feec5864e19c054ff99129280e4646217791811142820341263c5315"),
		n:   number("8cb91e82a3386d280f5d6f7e50e641df152f7109ed5456b31f166e6cac0425a7cf3ab6af6b7fc3103b883202e9046565"),
	},
}

// P256 is the curve of a record that names no algorithm.
var P256 = All[0]

func number(digits string) *big.Int {
	n, _ := new(big.Int).SetString(digits, 16)
	return n
}

// ByName returns the curve with the given name or alias, or nil. It ignores case.
func ByName(name string) *Curve {
	matches := func(alias string) bool { return strings.EqualFold(alias, name) }
	for _, c := range All {
		if matches(c.Name) || slices.ContainsFunc(c.aliases, matches) {
			return c
		}
	}
	return nil
}

// ByAlgorithm returns the curve that a record's field SA names, or nil if OCMF has no such algorithm. The empty name
// means P256.
func ByAlgorithm(algorithm string) *Curve {
	if algorithm == "" {
		return P256
	}
	name, isECDSA := strings.CutPrefix(strings.ToLower(algorithm), "ecdsa-")
	name, isSHA256 := strings.CutSuffix(name, "-sha256")
	if !isECDSA || !isSHA256 {
		return nil
	}
	return ByName(name)
}

// Algorithm returns the value of the field SA for signatures on c.
func (c *Curve) Algorithm() string { return "ECDSA-" + c.aliases[0] + "-SHA256" }

// Weak reports whether c is too weak for new approvals: it offers fewer than 112 bits of security.
func (c *Curve) Weak() bool { return c.n.BitLen() < 224 }

// Warning returns a sentence for users of a weak curve, and "" for the others.
func (c *Curve) Warning() string {
	if !c.Weak() {
		return ""
	}
	return "the curve " + c.Name + " offers about 96 bits of security, which is too weak for new approvals; " +
		"use it only for stations that are already in service"
}
