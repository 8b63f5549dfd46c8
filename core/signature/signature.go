// Package signature implements the ledger's three signature predicates (rules that decide whether a signature is
// valid), one for each kind of key. It contains nothing else that could differ between two verifiers.
//
// Sources: RFC 8032 as crypto/ed25519 implements it; ZIP-215 (Zcash
// Improvement Proposal 215: explicitly defined Ed25519 validity rules, the
// same for single and batch verification); FIPS 186-5 and SEC 1 for ECDSA over
// P-256 with SHA-256. Rule B3: one predicate for each kind; rule B4: only pure
// checks may be cached.
//
// Invariants:
//   - A key includes its kind, and verifying under any other kind fails. One key is therefore never used with two
//     predicates.
//   - Verify is a pure function: the same arguments give the same answer on
//     every machine, alone, in a batch or from the cache.
//   - A signature is 64 bytes, whatever the kind. For P-256 it is r || s, both big-endian, with s at most half the
//     group order, so only the signer can derive a second valid signature from a first.
package signature

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"fmt"
	"math/big"

	voi "github.com/oasisprotocol/curve25519-voi/primitives/ed25519"
)

// Size is the length of every signature in bytes.
const Size = 64

// Kind selects the predicate. Its value is the tag byte of a key.
type Kind uint8

const (
	// Ed25519 is the predicate of crypto/ed25519. It is used for checkpoints, cosignatures and DSSE statements, which
	// third-party tools also verify.
	Ed25519 Kind = 1
	// Ed25519ZIP215 is Ed25519 with the rules of ZIP-215. It is used for the signatures of meters and endorsers,
	// which are verified in batches.
	Ed25519ZIP215 Kind = 2
	// P256 is ECDSA over P-256 with SHA-256. Signatures have exactly 64 bytes and a low S. Secure elements and TPMs
	// offer this algorithm.
	P256 Kind = 3
)

// String returns the kind's name for messages.
func (k Kind) String() string {
	switch k {
	case Ed25519:
		return "ed25519"
	case Ed25519ZIP215:
		return "ed25519-zip215"
	case P256:
		return "p256"
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Verifier checks one signature. Implementations must be safe for concurrent use, and their results must depend
// only on the arguments. Verify returns false, and never panics, if sig is not Size bytes or key is of another
// kind.
type Verifier interface {
	Verify(kind Kind, key Key, message, sig []byte) bool
}

// Direct is the Verifier that computes every check.
type Direct struct{}

// Verify implements Verifier.
func (Direct) Verify(kind Kind, key Key, message, sig []byte) bool {
	return Verify(kind, key, message, sig)
}

// Verify reports whether sig is a signature of message under key by the
// predicate of kind.
func Verify(kind Kind, key Key, message, sig []byte) bool {
	if len(sig) != Size || key.Kind() != kind {
		return false
	}
	switch kind {
	case Ed25519:
		// crypto/ed25519 defines the predicate. An expanded key confirms a valid signature in a third of the time,
		// because both implementations encode S*B - k*A and compare the bytes with R. If the fast path rejects a
		// signature, crypto/ed25519 decides.
		point, ok := expanded(key)
		return ok && voi.VerifyExpandedWithOptions(point, message, sig, standard) || ed25519.Verify(key.Raw(), message, sig)
	case Ed25519ZIP215:
		point, ok := expanded(key)
		return ok && voi.VerifyExpandedWithOptions(point, message, sig, zip215)
	case P256:
		return verifyP256(key, message, sig)
	}
	return false
}

// Both values are read-only. Single checks and batch checks share zip215.
var (
	standard = &voi.Options{Verify: voi.VerifyOptionsStdLib}
	zip215   = &voi.Options{Verify: voi.VerifyOptionsZIP_215}
)

func verifyP256(key Key, message, sig []byte) bool {
	if !isLowS(sig[32:]) {
		return false
	}
	public, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), key.Raw())
	if err != nil {
		return false
	}
	hash := sha256.Sum256(message)
	return ecdsa.VerifyASN1(public, hash[:], ToDER(sig))
}

// p256Order is n, the order of the base point of P-256 (FIPS 186-5 by way of
// SP 800-186, section 3.2.1.3), big-endian; p256HalfOrder is floor(n/2).
var (
	p256Order = [32]byte{
		0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
		0xbc, 0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84, 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63, 0x25, 0x51,
	}
	p256HalfOrder = func() (half [32]byte) {
		n := new(big.Int).SetBytes(p256Order[:])
		n.Rsh(n, 1).FillBytes(half[:])
		return half
	}()
)

// isLowS reports whether s <= floor(n/2) for a big-endian s of 32 bytes.
func isLowS(s []byte) bool { return bytes.Compare(s, p256HalfOrder[:]) <= 0 }

// ToDER writes r || s, of Size bytes, as the ASN.1 DER that crypto/ecdsa and most other libraries read (SEC 1
// appendix C.8). It does not reject zero or oversized values. Signature verification rejects those.
func ToDER(sig []byte) []byte {
	out := make([]byte, 2, 2+2*(2+33))
	out = appendDERInteger(out, sig[:32])
	out = appendDERInteger(out, sig[32:])
	out[0], out[1] = 0x30, byte(len(out)-2)
	return out
}

func appendDERInteger(out, bigEndian []byte) []byte {
	for len(bigEndian) > 1 && bigEndian[0] == 0 {
		bigEndian = bigEndian[1:]
	}
	if bigEndian[0]&0x80 != 0 { // a leading zero keeps the integer positive
		out = append(out, 0x02, byte(len(bigEndian)+1), 0)
	} else {
		out = append(out, 0x02, byte(len(bigEndian)))
	}
	return append(out, bigEndian...)
}
