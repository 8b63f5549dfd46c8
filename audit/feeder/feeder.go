// Package feeder submits a network's checkpoints to witnesses for cosigning. A witness knows one key per log, but a
// network has one per replica. The network therefore names a feeder, which holds a single long-lived key.
//
// The package also has the entry points to time stamps, each of which an internal package implements:
//   - [Stamping] makes a feeder obtain time stamps, with or without witnesses (internal/stamper).
//   - [Timestamps] reads and copies the folder in which a feeder publishes them (internal/stampfolder).
//   - [Renewal] connects a receipt to them (internal/renewer).
//
// Source: C2SP tlog-witness (add-checkpoint), tlog-cosignature; RFC 3161; docs/operate/witnesses.md.
//
// Invariants:
//   - The feeder signs a checkpoint only if the keys in force certify it and it provably extends the previously
//     signed one. A dishonest replica therefore cannot get a checkpoint signed or witnessed. The only exception is a
//     verified recovery that dropped the previous checkpoint, which the feeder then keeps as evidence.
//   - A signed checkpoint is on disk before the signature leaves the process.
//   - The feeder is trusted only for liveness: verifiers check certificates against the trust bundle and cosignatures
//     against the witnesses' keys. A second feeder with the same key, or one started from an old copy of its
//     directory, signs the same ledger. This is logged but harmless.
//   - A failing, dishonest or slow witness does not prevent submission to the others, or time stamps.
//   - Each time stamp covers all earlier ones, and a published stamp never changes.
package feeder

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/replica"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamper"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/witness"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Files of the feeder's directory.
const (
	signedFile = "signed" // the last signed certificate, followed by the feeder's signature
	// PublicDir holds the public files. Any web server can serve it.
	PublicDir = "public"
	// CheckpointFile is the newest checkpoint that enough witnesses cosigned.
	CheckpointFile = "checkpoint"
	// PolicyFile lists the keys of the feeder and the witnesses (C2SP tlog-policy).
	PolicyFile = "witnesses"
)

// Replica is an untrusted replica that the feeder reads from.
type Replica struct {
	Name   string // for messages
	Client ledgerv1.LedgerServiceClient
}

// Config configures a Feeder.
type Config struct {
	Dir      string          // state directory; must exist
	Key      crypto.Signer   // Ed25519; the policy's log line has the public key
	Trust    *trust.Bundle   // extended with the configurations that replicas prove
	Policy   *witness.Policy // only witnesses with a URL are contacted; if nil, Key is not needed
	Stamping *Stamping       // nil for no time stamps
	Replicas []Replica
	HTTP     *http.Client // default: times out after answerTimeout, follows no redirects
	Log      *slog.Logger

	// Follower, if not nil, supplies Replicas for each round. The caller runs it.
	Follower *follower.Follower
}

// answerTimeout is the timeout of each request to a replica or a witness.
const answerTimeout = replica.Timeout

// Feeder signs checkpoints and submits them to witnesses. Create one with Open. Feed and Close must not
// be called concurrently; Handler and Problems are safe for concurrent use.
type Feeder struct {
	Config
	lock      *durable.Lock
	verifier  *signature.Cache
	signed    *signedCheckpoint // nil until a checkpoint is signed
	witnesses []*witnessState
	stamps    *stamper.Stamper // nil without Stamping
	network   *view.Network
	asOf      time.Time // of the newest checkpoint in the last round; zero if there was none

	mu        sync.Mutex
	published []byte   // guarded by mu
	problems  []string // of the last round of Run; guarded by mu
}

// signedCheckpoint is a checkpoint with the feeder's signature.
type signedCheckpoint struct {
	certificate *tlog.Certificate
	feeder      tlog.LogSignature
}

func (s *signedCheckpoint) text() []byte {
	return (&witness.Signatures{Feeder: s.feeder}).Behind(s.certificate.Text())
}

func (c *Config) check() error {
	if c.Policy == nil && c.Stamping == nil {
		return errors.New("the feeder needs witnesses, time-stamping authorities or both")
	}
	if c.Policy == nil {
		return nil
	}
	// A trial signature shows that the key works, and has the key's ID.
	trial, err := tlog.SignLog(c.Key, tlog.Checkpoint{Origin: c.Trust.Origin(), Root: tlog.EmptyRoot()})
	if err != nil {
		return fmt.Errorf("feeder's key: %w", err)
	}
	if c.Policy.Origin() != c.Trust.Origin() {
		return fmt.Errorf("the witness policy is for %s, but the trust bundle is for %s", c.Policy.Origin(),
			c.Trust.Origin())
	}
	if !slices.ContainsFunc(c.Policy.Logs, func(key tlog.VerifierKey) bool { return key.ID() == trial.KeyID }) {
		return fmt.Errorf("the witness policy does not list the feeder's log key, whose ID is %08x: add the line "+
			"that \"lacre witness key\" prints", trial.KeyID)
	}
	return nil
}

// Open locks the directory, and loads the previously signed checkpoint and the time stamps.
func Open(c Config) (_ *Feeder, err error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	lock, err := durable.LockDir(c.Dir, "lacre witness feed")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, lock.Unlock())
		}
	}()
	if err := durable.Claim(c.Dir, "feeder of "+c.Trust.Origin()); err != nil {
		return nil, err
	}
	if c.HTTP == nil {
		c.HTTP = &http.Client{Timeout: answerTimeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	}
	f := &Feeder{Config: c, lock: lock, verifier: signature.NewCache(1 << 10)}
	// The follower's state, unlike the trust bundle, survives a restart.
	f.network = view.New(view.Config{Trust: c.Trust, Known: func() digest.Digest { return view.KnownTo(f.Follower) }})
	f.problems = []string{"the first round has not ended yet"}
	if c.Stamping != nil {
		f.stamps, err = stamper.Open(f.stampsPath(), f.stamperConfig())
		if err != nil {
			return nil, err
		}
	}
	if c.Policy == nil {
		return f, nil
	}
	for _, w := range c.Policy.Witnesses {
		if url := c.Policy.URLs[w.Name]; url != "" {
			f.witnesses = append(f.witnesses, &witnessState{Witness: w, url: url})
		}
	}
	if len(f.witnesses) == 0 {
		return nil, errors.New("no witness of the policy has a URL: add the URL after the witness's key")
	}
	if err := f.restore(); err != nil {
		return nil, err
	}
	return f, nil
}

// restore loads the state from disk. A damaged state is an error, because ignoring it would skip
// the consistency check.
func (f *Feeder) restore() error {
	public := filepath.Join(f.Dir, PublicDir)
	if err := os.MkdirAll(public, 0o755); err != nil { //nolint:gosec // a web server reads it.
		return err
	}
	if err := durable.WriteFile(filepath.Join(public, PolicyFile), f.Policy.Text(), 0o644); err != nil {
		return err
	}
	var err error
	f.published, err = os.ReadFile(filepath.Join(public, CheckpointFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	path := filepath.Join(f.Dir, signedFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	certificate, _, err := parseSignedCheckpoint(text)
	if err != nil {
		return remedy.With(fmt.Errorf("%s is damaged: %w", path, err),
			"move the file away; the witnesses still have what they cosigned")
	}
	logSignature, err := tlog.SignLog(f.Key, certificate.Checkpoint) // the key may have changed
	if err != nil {
		return err
	}
	f.signed = &signedCheckpoint{certificate: certificate, feeder: logSignature}
	for _, w := range f.witnesses {
		w.size = certificate.Checkpoint.Size // the witness corrects a wrong size
	}
	return nil
}

// parseSignedCheckpoint parses a certificate that is followed by the feeder's signature and any witnesses'
// cosignatures. It verifies none of them.
func parseSignedCheckpoint(text []byte) (*tlog.Certificate, *witness.Signatures, error) {
	certificateText, signatures, err := witness.Cut(text)
	if err != nil {
		return nil, nil, err
	}
	if signatures == nil {
		return nil, nil, errors.New("it has no feeder or witness signatures")
	}
	certificate, err := tlog.ParseCertificate(certificateText)
	if err != nil {
		return nil, nil, err
	}
	return certificate, signatures, nil
}

// Close unlocks the directory.
func (f *Feeder) Close() error { return f.lock.Unlock() }

// sign signs a certified checkpoint if it extends the previous one, and writes it to disk before
// returning.
func (f *Feeder) sign(ctx context.Context, c *tlog.Certificate) error {
	if f.signed != nil {
		if f.signed.certificate.Checkpoint.Size == c.Checkpoint.Size { // same size, different root
			return &ForkError{A: f.signed.certificate, B: c}
		}
		if err := f.checkExtends(ctx, f.signed.certificate.Checkpoint, c.Checkpoint); err != nil {
			return err
		}
	}
	signature, err := tlog.SignLog(f.Key, c.Checkpoint)
	if err != nil {
		return fmt.Errorf("feeder's key: %w", err)
	}
	next := &signedCheckpoint{certificate: c, feeder: signature}
	if err := durable.WriteFile(filepath.Join(f.Dir, signedFile), next.text(), 0o600); err != nil {
		return err
	}
	f.signed = next
	for _, w := range f.witnesses {
		w.cosignature = nil
	}
	return nil
}

// checkExtends returns an error unless some replica proves that the tree after begins with the tree before.
func (f *Feeder) checkExtends(ctx context.Context, before, after tlog.Checkpoint) error {
	err := new(failover.Ring).Try(ctx, len(f.Replicas), func(i int) (string, error) {
		proof, err := f.Replicas[i].proof(ctx, before.Size, after.Size)
		if err == nil {
			err = tlog.VerifyConsistency(before.Size, after.Size, proof, before.Root, after.Root)
		}
		return f.Replicas[i].Name, err
	})
	if err != nil {
		return fmt.Errorf("no replica proves that the %d certified records extend the %d that were signed before, "+
			"so nothing was signed: %w", after.Size, before.Size, err)
	}
	return nil
}

func (r Replica) proof(ctx context.Context, from, to uint64) ([]digest.Digest, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	return Proof(ctx, r.Client, from, to)
}

// Proof fetches a consistency proof between two tree sizes from a replica (RFC 6962, section 2.1.2). It does
// not verify the proof.
func Proof(ctx context.Context, client ledgerv1.LedgerServiceClient, from, to uint64) ([]digest.Digest, error) {
	return replica.Proof(ctx, client, from, to)
}
