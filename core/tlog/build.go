package tlog

import (
	"crypto"
	"crypto/ed25519"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
)

// SignLog signs the checkpoint with signer as the log key. The key's name is the origin.
func SignLog(signer crypto.Signer, checkpoint Checkpoint) (LogSignature, error) {
	key, err := signerKey(signer, checkpoint.Origin, LogKey)
	if err != nil {
		return LogSignature{}, err
	}
	if err := checkpoint.Check(); err != nil {
		return LogSignature{}, err
	}
	s := LogSignature{Name: key.Name, KeyID: key.ID()}
	sig, err := signature.Sign(signer, signature.Ed25519, checkpoint.Body())
	if err != nil {
		return LogSignature{}, err
	}
	copy(s.Bytes[:], sig)
	return s, nil
}

// Cosign signs the checkpoint as the named cosigner, with a time stamp in seconds since the Epoch. The caller must
// enforce rule C1: never sign two roots for one size, or an inconsistent tree.
func Cosign(signer crypto.Signer, name string, checkpoint Checkpoint, timestampUnix uint64) (Cosignature, error) {
	key, err := signerKey(signer, name, CosignerKey)
	if err != nil {
		return Cosignature{}, err
	}
	if err := checkpoint.Check(); err != nil {
		return Cosignature{}, err
	}
	if timestampUnix == 0 || timestampUnix > maxTimestamp {
		return Cosignature{}, malformed("cosignature", 0, "time stamp %d is outside 1..%d", timestampUnix,
			uint64(maxTimestamp))
	}
	s := Cosignature{Name: key.Name, KeyID: key.ID(), TimestampUnix: timestampUnix}
	sig, err := signature.Sign(signer, signature.Ed25519, cosignedMessage(checkpoint, timestampUnix))
	if err != nil {
		return Cosignature{}, err
	}
	copy(s.Bytes[:], sig)
	return s, nil
}

// signerKey returns the signer's verifier key. It skips the expensive Check, which is meant for other parties'
// keys; a policy cannot contain a bad key anyway.
func signerKey(signer crypto.Signer, name string, keyType KeyType) (VerifierKey, error) {
	public, ok := signer.Public().(ed25519.PublicKey)
	if !ok || len(public) != ed25519.PublicKeySize {
		return VerifierKey{}, malformed("verifier key", 0, "a %T of the signer cannot be a %v, want Ed25519",
			signer.Public(), keyType)
	}
	if !validName(name) {
		return VerifierKey{}, malformed("verifier key", 0,
			"name %q is not 1 to %d printable ASCII characters without space and plus", name, MaxNameSize)
	}
	return VerifierKey{Name: name, Type: keyType, Public: [ed25519.PublicKeySize]byte(public)}, nil
}

// QuorumGroup is the name of the group in a policy of NewQuorumPolicy.
const QuorumGroup = "replicas"

// NewQuorumPolicy returns the usual policy of an epoch, which requires any one of the logs and q of the replicas.
// Each replica takes the name of its key.
func NewQuorumPolicy(logs, replicas []VerifierKey, q int) (*Policy, error) {
	group := Group{Name: QuorumGroup, Threshold: strconv.Itoa(q)}
	var witnesses []Witness
	for _, key := range replicas {
		witnesses = append(witnesses, Witness{Name: key.Name, Key: key})
		group.Members = append(group.Members, key.Name)
	}
	slices.Sort(group.Members)
	return NewPolicy(logs, witnesses, []Group{group}, QuorumGroup)
}

// NewPolicy copies its arguments, sorts the logs and witnesses, and validates the resulting policy. The error is a
// *FormatError or a *signature.KeyError.
func NewPolicy(logs []VerifierKey, witnesses []Witness, groups []Group, quorum string) (*Policy, error) {
	return newPolicy(logs, witnesses, groups, quorum, false)
}

// NewWitnessPolicy is like NewPolicy, but also accepts witnesses with an MLDSAKey. It is for package witness, and
// never defines who certifies a ledger.
func NewWitnessPolicy(logs []VerifierKey, witnesses []Witness, groups []Group, quorum string) (*Policy, error) {
	return newPolicy(logs, witnesses, groups, quorum, true)
}

func newPolicy(logs []VerifierKey, witnesses []Witness, groups []Group, quorum string, mldsa bool) (*Policy, error) {
	p := &Policy{Logs: slices.Clone(logs), Witnesses: slices.Clone(witnesses), Quorum: quorum}
	slices.SortFunc(p.Logs, func(a, b VerifierKey) int { return strings.Compare(a.String(), b.String()) })
	slices.SortFunc(p.Witnesses, func(a, b Witness) int { return strings.Compare(a.Name, b.Name) })
	for _, g := range groups {
		g.Members = slices.Clone(g.Members)
		p.Groups = append(p.Groups, g)
	}
	if err := p.check(mldsa); err != nil {
		return nil, err
	}
	return p, nil
}

// Assemble builds a certificate from signatures that the caller has already verified. It drops cosignatures of
// unknown witnesses and those that the quorum does not need, starting with the last by name. It returns a
// *PolicyError if the quorum is not reached.
func (p *Policy) Assemble(checkpoint Checkpoint, log LogSignature, collected []Cosignature) (*Certificate, error) {
	byName := make(map[string]Cosignature)
	cosigned := make(map[string]bool)
	for _, s := range collected {
		if w, ok := p.Witness(s.Name); ok {
			byName[w.Name], cosigned[w.Name] = s, true
		}
	}
	if !p.Reached(cosigned) {
		return nil, &PolicyError{Origin: checkpoint.Origin, Size: checkpoint.Size,
			Reason: strconv.Itoa(len(cosigned)) + " cosignatures do not reach quorum " + p.Quorum + p.quorumText()}
	}
	var kept []Cosignature
	for _, w := range slices.Backward(p.Witnesses) {
		if !cosigned[w.Name] {
			continue
		}
		cosigned[w.Name] = false
		if !p.Reached(cosigned) {
			cosigned[w.Name] = true
			kept = append(kept, byName[w.Name])
		}
	}
	return NewCertificate(checkpoint, log, kept)
}

// NewCertificate sorts the cosignatures and checks the form (*FormatError). It does not retain the caller's slices.
// To select exactly the q cosignatures that a policy requires, use Policy.Assemble.
func NewCertificate(checkpoint Checkpoint, log LogSignature, cosignatures []Cosignature) (*Certificate, error) {
	c := &Certificate{Checkpoint: checkpoint, Log: log, Cosignatures: slices.Clone(cosignatures)}
	slices.SortFunc(c.Cosignatures, func(a, b Cosignature) int { return strings.Compare(a.Name, b.Name) })
	if err := c.check(); err != nil {
		return nil, err
	}
	if n := len(c.Text()); n > MaxCertificateSize {
		return nil, malformed("certificate", 0, "%d bytes, at most %d", n, MaxCertificateSize)
	}
	return c, nil
}

// NewProof returns a proof after checking that the index is within the tree and that the limits are respected. It
// retains the caller's slices.
func NewProof(extra []byte, index uint64, path []digest.Digest, certificate *Certificate) (*Proof, error) {
	p := &Proof{Extra: extra, Index: index, Path: path, Certificate: certificate}
	if err := p.check(); err != nil {
		return nil, err
	}
	return p, nil
}

// NewVerifierKey returns the verifier key for a signer's public key, which must be an Ed25519 key that passes
// signature.CheckKey.
func NewVerifierKey(name string, keyType KeyType, public ed25519.PublicKey) (VerifierKey, error) {
	if len(public) != ed25519.PublicKeySize {
		return VerifierKey{}, malformed("verifier key", 0, "%d bytes of key, want %d", len(public), ed25519.PublicKeySize)
	}
	k := VerifierKey{Name: name, Type: keyType}
	copy(k.Public[:], public)
	return k, k.Check()
}
