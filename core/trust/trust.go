// Package trust implements the trust bundle, which is the only input that a verifier needs in advance. A bundle lists
// the epochs of a network, each with the policy that certified its trees.
//
// Source: docs/architecture.md, "What is on the ledger"; C2SP tlog-policy for
// the policies. The text form is:
//
//	lacre/trust/v1
//	epoch <last tree size, or 0 while it is open> <number of policy lines>
//	<policy lines>
//	epoch ...
//
// Invariants:
//   - All epochs have the same origin, their last sizes strictly ascend, and only the last epoch may be open. So at
//     most one epoch covers a tree size.
//   - A bundle has one canonical text: Parse re-encodes and compares. Users pin the digest of that text.
package trust

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Bounds of a bundle.
const (
	MaxEpochs = 1024
	// MaxSize bounds a bundle's text in bytes.
	MaxSize = 8 << 20
)

const header = "lacre/trust/v1"

// ErrMalformed means that the bytes are not in the canonical form that Bytes writes.
var ErrMalformed = errors.New("malformed trust bundle")

// Epoch is a span of tree sizes with one policy.
type Epoch struct {
	Policy   *tlog.Policy
	LastSize uint64 // the last tree size that the policy certifies; 0 if the epoch is still open
}

// Bundle is the list of epochs, oldest first. It is made by New or Parse and
// not changed afterwards, so it is safe for concurrent use.
type Bundle struct {
	epochs []Epoch
}

var _ tlog.Checker = (*Bundle)(nil)

// New checks the epochs and returns a bundle with a copy of the list. Errors match ErrMalformed.
func New(epochs ...Epoch) (*Bundle, error) {
	b := &Bundle{epochs: slices.Clone(epochs)}
	if err := b.check(); err != nil {
		return nil, err
	}
	if n := len(b.Bytes()); n > MaxSize {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrMalformed, n, MaxSize)
	}
	return b, nil
}

func (b *Bundle) check() error {
	if n := len(b.epochs); n == 0 || n > MaxEpochs {
		return fmt.Errorf("%w: %d epochs, want 1 to %d", ErrMalformed, n, MaxEpochs)
	}
	last := uint64(0)
	for i, e := range b.epochs {
		if e.Policy == nil {
			return fmt.Errorf("%w: epoch %d has no policy", ErrMalformed, i)
		}
		if e.Policy.Origin() != b.Origin() {
			return fmt.Errorf("%w: epoch %d is for %s, but epoch 0 is for %s", ErrMalformed, i, e.Policy.Origin(), b.Origin())
		}
		if open := e.LastSize == 0; open && i == len(b.epochs)-1 {
			continue
		}
		if e.LastSize <= last || e.LastSize > tlog.MaxTreeSize {
			return fmt.Errorf("%w: epoch %d ends at size %d, but the previous one ends at %d",
				ErrMalformed, i, e.LastSize, last)
		}
		last = e.LastSize
	}
	return nil
}

// Origin returns the origin of the network's log.
func (b *Bundle) Origin() string { return b.epochs[0].Policy.Origin() }

// Epochs returns a copy of the list, oldest first.
func (b *Bundle) Epochs() []Epoch { return slices.Clone(b.epochs) }

// Newest returns the last epoch.
func (b *Bundle) Newest() Epoch { return b.epochs[len(b.epochs)-1] }

// Policy returns the policy for a tree size, which is that of the first epoch that has not ended before that size.
func (b *Bundle) Policy(size uint64) (*tlog.Policy, error) {
	i, _ := slices.BinarySearchFunc(b.epochs, size, func(e Epoch, size uint64) int {
		if e.LastSize != 0 && e.LastSize < size {
			return -1
		}
		return 1 // never report equality, so the search finds the first epoch that does not end before size
	})
	if i == len(b.epochs) {
		return nil, &tlog.PolicyError{Origin: b.Origin(), Size: size,
			Reason: fmt.Sprintf("the trust bundle ends at size %d; update it (\"lacre trust update\")", b.Newest().LastSize)}
	}
	return b.epochs[i].Policy, nil
}

// Check implements tlog.Checker with the policy of the epoch that covers the certificate's tree size. It rejects a
// certificate from old replicas beyond their last size, or from new replicas below their first.
func (b *Bundle) Check(v signature.Verifier, c *tlog.Certificate) error {
	policy, err := b.Policy(c.Checkpoint.Size)
	if err != nil {
		return err
	}
	if err = policy.Check(v, c); err == nil {
		return nil
	}
	if why := b.BeyondEpoch(v, c); why != "" {
		return &tlog.PolicyError{Origin: c.Checkpoint.Origin, Size: c.Checkpoint.Size, Reason: why}
	}
	return err
}

// MayBeOld explains why a certificate that the bundle rejects may still be valid: a newer configuration may have
// added signers or changed the number required. It returns "" if an outdated bundle cannot be the cause. An outdated
// bundle is ruled out if the certificate belongs to a closed epoch or another log, a known signature does not verify,
// a known key signed under another name, or one known replica signed alone. If BeyondEpoch has an explanation, that
// explanation takes precedence.
func (b *Bundle) MayBeOld(v signature.Verifier, c *tlog.Certificate) string {
	policy, err := b.Policy(c.Checkpoint.Size)
	if err != nil || c.Checkpoint.Origin != b.Origin() || policy != b.Newest().Policy || b.Newest().LastSize != 0 {
		return ""
	}
	var what string
	switch unknown, sound := unknownSigners(policy, v, c); {
	case !sound:
		return ""
	case len(unknown) > 0:
		what = fmt.Sprintf("signed by %s, unknown to the trust bundle", strings.Join(unknown, ", "))
	case len(c.Cosignatures) > 1 && policy.Check(v, c) != nil:
		what = fmt.Sprintf("signed by %d replicas that the trust bundle knows, but it requires a different number",
			len(c.Cosignatures))
	default:
		return ""
	}
	if why := b.BeyondEpoch(v, c); why != "" {
		return why
	}
	return what + ": it may be older than the configuration in force; update it (\"lacre trust update\") and verify again; " +
		"if that changes nothing, the certificate is forged, or a recovery has abandoned its signers"
}

// unknownSigners returns the signers that the policy does not know. The second result is false if a known signer's
// signature does not verify or appears under another name.
func unknownSigners(policy *tlog.Policy, v signature.Verifier, c *tlog.Certificate) (unknown []string, sound bool) {
	known := false
	for _, key := range policy.Logs {
		same := c.Log
		same.KeyID = key.ID() // if the signature verifies under the known ID, its key ID was altered
		switch good := same.Verify(v, key, c.Checkpoint) == nil; {
		case good && c.Log.KeyID == key.ID():
			known = true
		case good || c.Log.KeyID == key.ID():
			return nil, false
		}
	}
	if !known {
		unknown = append(unknown, "a log key")
	}
	for _, s := range c.Cosignatures {
		// A recovery gives replicas new keys under their old names, so both name and key ID must match.
		if w, ok := policy.Witness(s.Name); ok && s.KeyID == w.Key.ID() {
			if s.Verify(v, w.Key, c.Checkpoint) != nil {
				return nil, false
			}
			continue
		}
		for _, w := range policy.Witnesses {
			renamed := s
			renamed.Name, renamed.KeyID = w.Key.Name, w.Key.ID()
			if renamed.Verify(v, w.Key, c.Checkpoint) == nil {
				return nil, false
			}
		}
		unknown = append(unknown, s.Name)
	}
	return unknown, true
}

// Digest returns the bundle's digest, which tools print and users pin.
func (b *Bundle) Digest() digest.Digest { return digest.Of(digest.TrustBundle, b.Bytes()) }

// Bytes returns the canonical text.
func (b *Bundle) Bytes() []byte {
	var s strings.Builder
	s.WriteString(header + "\n")
	for _, e := range b.epochs {
		text := string(e.Policy.Text())
		fmt.Fprintf(&s, "epoch %d %d\n%s", e.LastSize, strings.Count(text, "\n"), text)
	}
	return []byte(s.String())
}

// Parse parses the output of Bytes, and returns an error wrapping ErrMalformed for any other input.
func Parse(text []byte) (*Bundle, error) {
	if len(text) > MaxSize {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrMalformed, len(text), MaxSize)
	}
	rest, ok := strings.CutPrefix(string(text), header+"\n")
	if !ok {
		return nil, fmt.Errorf("%w: it does not start with the line %q", ErrMalformed, header)
	}
	var epochs []Epoch
	for rest != "" && len(epochs) <= MaxEpochs {
		var e Epoch
		var err error
		if e, rest, err = parseEpoch(rest); err != nil {
			return nil, fmt.Errorf("%w: epoch %d: %w", ErrMalformed, len(epochs), err)
		}
		epochs = append(epochs, e)
	}
	b, err := New(epochs...)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(b.Bytes(), text) {
		return nil, fmt.Errorf("%w: not the canonical form", ErrMalformed)
	}
	return b, nil
}

// parseEpoch parses the first epoch in text. The comparison in Parse rejects non-canonical numbers.
func parseEpoch(text string) (e Epoch, rest string, err error) {
	line, rest, _ := strings.Cut(text, "\n")
	words := strings.Split(line, " ")
	if len(words) != 3 || words[0] != "epoch" {
		return e, "", fmt.Errorf("%.60q is not \"epoch\", last size and number of lines", line)
	}
	if e.LastSize, err = strconv.ParseUint(words[1], 10, 63); err != nil {
		return e, "", fmt.Errorf("last size: %w", err)
	}
	lines, err := strconv.ParseUint(words[2], 10, 16)
	if err != nil {
		return e, "", fmt.Errorf("number of lines: %w", err)
	}
	end := 0
	for range lines {
		n := strings.IndexByte(rest[end:], '\n')
		if n < 0 {
			return e, "", fmt.Errorf("the text ends before its %d policy lines", lines)
		}
		end += n + 1
	}
	e.Policy, err = tlog.ParsePolicy([]byte(rest[:end]))
	return e, rest[end:], err
}
