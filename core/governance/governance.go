// Package governance verifies a network's configuration history, from the first configuration to the one in force.
// The history determines whose signatures count and which replicas certify. Verifying the history extends a pinned
// trust bundle with the newer configurations.
//
// Source: architecture, rules C6 and C8; lacre/record/v1/configurations.proto.
//
// Invariants:
//   - Only the pinned bundle is trusted. A configuration is accepted if it is in a tree certified by the quorum of
//     its own block. That takes both a quorum of the old replicas and a quorum of the new ones. A recovery needs only
//     the latter. A recovery may directly follow a change that was never certified. The recovery's certificate then
//     proves both, but only to a verifier whose bundle does not have the epoch of that change.
//   - A configuration names its predecessor. It is signed by a majority of the predecessor's root keys and by every
//     key that it introduces.
//   - A configuration is alone in its block, so the last tree of the old replicas ends with the configuration and
//     its block header: its size is the configuration's index plus two. For a recovery, that tree ends just before
//     the configuration.
//   - If a recovery directly follows a configuration, that configuration's epoch is empty, and the bundle omits it.
//   - The pinned bundle must be a prefix of the bundle that the history yields, except that its open epoch may be an
//     empty one. Otherwise the history is refused with an error that shows both.
package governance

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// MaxBytes bounds the size of a history. It leaves room for one configuration for each epoch that a trust bundle can
// have, provided that few configurations are large.
const MaxBytes = 64 << 20

// Errors of Verify.
var (
	// ErrHistory indicates that an item of the history is invalid.
	ErrHistory = errors.New("the history of configurations is invalid")
	// ErrFork indicates that the history is proven but contradicts the pinned bundle.
	ErrFork = errors.New("the history of configurations contradicts the pinned trust bundle")
	// ErrGap indicates that the pinned bundle has configurations that are missing from the history.
	ErrGap = errors.New("the history of configurations is older than the pinned trust bundle")
)

// Configuration is one configuration in a network's history.
type Configuration struct {
	Message  *recordv1.NetworkConfig
	Envelope *envelope.Envelope
	Digest   digest.Digest
	Index    uint64 // log index of the configuration's leaf

	uncertified bool // only the certificate of the recovery in the next block proves it
}

// History is a verified configuration history. Create one with Verify, and do not modify it.
type History struct {
	NetworkID      digest.Digest
	Configurations []Configuration // in sequence order; the first founded the network
	Trust          *trust.Bundle   // the pinned bundle, extended by the history
}

// Parse reads a history's exact bytes. The error is a *reason.Error.
func Parse(b []byte) (*recordv1.ConfigurationHistory, error) {
	h := new(recordv1.ConfigurationHistory)
	return h, record.Decode(b, MaxBytes, h)
}

// Encode is the inverse of Parse.
func Encode(h *recordv1.ConfigurationHistory) ([]byte, error) { return wire.Encode(h) }

// Verify verifies a history against a pinned trust bundle. The result contains the extended bundle.
func Verify(h *recordv1.ConfigurationHistory, pinned *trust.Bundle) (*History, error) {
	list := h.GetConfigurations()
	if len(list) == 0 || len(list) > trust.MaxEpochs {
		return nil, fmt.Errorf("%w: %d configurations, want 1 to %d", ErrHistory, len(list), trust.MaxEpochs)
	}
	v := &History{}
	var epochs []trust.Epoch
	for i, c := range list {
		uncertified := i > 0 && i+1 < len(list) && bytes.Equal(c.GetCertificate(), list[i+1].GetCertificate())
		if err := v.take(c, pinned, uncertified); err != nil {
			return nil, refused(i, err)
		}
		policy, err := state.PolicyOf(v.Configurations[i].Message, v.NetworkID)
		if err != nil {
			return nil, fmt.Errorf("%w: configuration %d: %w", ErrHistory, i+1, err)
		}
		if i > 0 {
			epochs[i-1].LastSize = v.Configurations[i].lastSizeBefore()
		}
		epochs = append(epochs, trust.Epoch{Policy: policy})
	}
	if err := v.compare(pinned.Epochs(), epochs); err != nil {
		return nil, err
	}
	var err error
	v.Trust, err = trust.New(trust.OmitEmpty(epochs)...)
	return v, err
}

// refused returns the error for an invalid configuration. A configuration that needs a newer build of this program is
// not invalid. In that case err already names the required version and is returned unchanged.
func refused(i int, err error) error {
	if reason.Of(err) == reason.UnsupportedVersion {
		return err
	}
	return fmt.Errorf("%w: configuration %d: %w", ErrHistory, i+1, err)
}

// InForce returns the newest configuration in the form that state.Parties takes.
func (h *History) InForce() *state.Config {
	newest := h.Configurations[len(h.Configurations)-1]
	c := &state.Config{NetworkID: h.NetworkID, Digest: newest.Digest, Message: newest.Message, Index: newest.Index}
	if n := len(h.Configurations); n > 1 {
		c.Previous = h.Configurations[n-2].Message
	}
	return c
}

// lastSizeBefore returns the last tree size that the previous configuration certifies.
func (c *Configuration) lastSizeBefore() uint64 {
	if c.Message.GetRecovery() != nil {
		return c.Index
	}
	return c.Index + 2 // the block has only the configuration and the header
}

// take verifies the next configuration and appends it to the history. An uncertified configuration has the same
// certificate as the next one, and the next call checks its signatures.
func (h *History) take(item *recordv1.CertifiedConfiguration, pinned *trust.Bundle, uncertified bool) error {
	leaf := item.GetConfiguration()
	c, err := open(leaf)
	if err != nil {
		return err
	}
	var before *recordv1.NetworkConfig
	if n := len(h.Configurations); n > 0 {
		before = h.Configurations[n-1].Message
	} else {
		h.NetworkID = c.Digest
	}
	if err := h.follows(c); err != nil {
		return err
	}
	certificate, err := tlog.ParseCertificate(item.GetCertificate())
	if err != nil {
		return fmt.Errorf("certificate: %w", err)
	}
	if err := included(leaf, certificate.Checkpoint); err != nil {
		return err
	}
	quorum, err := state.ChangeQuorum(h.NetworkID, before, c.Message)
	if err != nil {
		return err
	}
	if quorum.Origin() != pinned.Origin() {
		return fmt.Errorf("it is for %s, but the trust bundle is for %s", quorum.Origin(), pinned.Origin())
	}
	switch size := certificate.Checkpoint.Size; {
	case before == nil:
		err = pinned.Check(signature.Direct{}, certificate) // the pinned policy, not the one from the history
	case uncertified && c.Message.GetRecovery() == nil:
		c.uncertified = true
	case size != c.Index+2:
		err = fmt.Errorf("its certificate is for a tree of size %d, but its block ends at %d", size, c.Index+2)
	default:
		err = quorum.Check(signature.Direct{}, certificate)
	}
	if err != nil {
		return err
	}
	h.Configurations = append(h.Configurations, *c)
	return nil
}

func open(p *recordv1.ProvenRecord) (*Configuration, error) {
	r, err := record.Parse(p.GetRecord())
	if err != nil {
		return nil, err
	}
	e := record.ToEnvelope(r.GetStatement())
	if err := e.Check(); err != nil {
		return nil, err
	}
	if e.PayloadType != record.TypeNetworkConfig {
		return nil, fmt.Errorf("it is of type %.80q, want %q", e.PayloadType, record.TypeNetworkConfig)
	}
	c := &Configuration{Message: new(recordv1.NetworkConfig), Envelope: e, Digest: e.Digest(), Index: p.GetIndex()}
	if err := record.Decode(e.Payload, record.MaxBytes, c.Message); err != nil {
		return nil, cmp.Or(state.CheckNamedVersion(e.Payload), err)
	}
	return c, state.CheckStatement(c.Message)
}

// follows checks that the configuration is the next in sequence and has the required signatures.
func (h *History) follows(c *Configuration) error {
	header, n := c.Message.GetHeader(), len(h.Configurations)
	if got, want := header.GetSequence(), uint64(n)+1; got != want {
		return fmt.Errorf("its sequence is %d, want %d: a configuration is missing", got, want)
	}
	if n == 0 {
		if c.Index != 0 {
			return fmt.Errorf("it is record %d, but a ledger begins with its configuration", c.Index)
		}
		return nil
	}
	before := h.Configurations[n-1]
	if !bytes.Equal(header.GetNetworkId(), h.NetworkID[:]) {
		return fmt.Errorf("it belongs to network %x, want %s", header.GetNetworkId(), h.NetworkID)
	}
	if !bytes.Equal(header.GetPredecessor(), before.Digest[:]) {
		return fmt.Errorf("it follows configuration %x, but the previous one is %s", header.GetPredecessor(), before.Digest)
	}
	if c.Index <= before.Index {
		return fmt.Errorf("it is record %d, but the previous one is record %d", c.Index, before.Index)
	}
	if before.uncertified && (c.Message.GetRecovery() == nil || c.Index != before.Index+2) {
		return errors.New("the previous one has the same certificate, but this one is not a recovery in the next block")
	}
	parties, err := state.Parties(&state.Config{NetworkID: h.NetworkID, Digest: before.Digest, Message: before.Message},
		c.Envelope)
	if err != nil {
		return err
	}
	for _, p := range parties {
		if p.Missing > 0 {
			return fmt.Errorf("%d signatures of %s are missing", p.Missing, p.Who)
		}
	}
	if r := c.Message.GetRecovery(); r != nil && r.GetSize() != c.Index {
		return fmt.Errorf("it continues a tree of size %d, but it is record %d", r.GetSize(), c.Index)
	}
	return nil
}

func included(p *recordv1.ProvenRecord, checkpoint tlog.Checkpoint) error {
	path := make([]digest.Digest, len(p.GetProof()))
	for i, hash := range p.GetProof() {
		var err error
		if path[i], err = digest.FromBytes(hash); err != nil {
			return fmt.Errorf("proof, hash %d: %w", i, err)
		}
	}
	return tlog.VerifyInclusion(tlog.LeafHash(p.GetRecord()), p.GetIndex(), checkpoint.Size, path, checkpoint.Root)
}
