// Package history lists every statement on a meter, a module or a node: who signed what, and in which block.
//
// Source: docs/architecture.md, rules S4 (the chain of a subject) and S6 (a status is shown by all administrative
// records up to a checkpoint).
//
// Invariants:
//   - The replica is not trusted. From record version 5 the certified register proves how many statements a subject
//     has, and each statement and the header of its block are proven to be in the certified tree. Below that version
//     the ledger's transition replays all statements. Either way, a statement that is forged, omitted or moved is an
//     error.
//   - Nothing is reported about blocks after the certified one.
//
// Known hole: a replica may serve an older certified ledger. The height and the time of its newest block are reported.
package history

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Entry is one statement.
type Entry struct {
	Index             uint64
	Height            uint64
	BlockTimeUnixNano int64
	Envelope          *envelope.Envelope
	Signers           []Signer // in the order of the envelope
}

// Signer identifies a signer according to the configuration in force at the
// time.
type Signer struct {
	KeyID string
	Who   string // empty if the key is known only from the state, such as a meter's old key
}

// History is the complete chain of a subject's statements up to a certified
// block.
type History struct {
	Subject           string
	Entries           []Entry // ascending; the first has sequence 1
	CertifiedHeight   uint64
	BlockTimeUnixNano int64 // time of the certified block
}

// ErrRefuted indicates that the replica did not serve the trust bundle's ledger.
var ErrRefuted = errors.New("not the certified ledger")

// ErrUndecided indicates that the trust bundle or this program is too old to
// verify the ledger.
var ErrUndecided = errors.New("it is unknown whether this is the certified ledger")

// historyOf lists the statements on a subject with their signers. The chronicle must have the statements on that
// subject and on the network.
func historyOf(ledger *follower.Snapshot, c *Chronicle, subject string) (*History, error) {
	h := &History{Subject: subject, CertifiedHeight: ledger.Head().Height,
		BlockTimeUnixNano: ledger.Head().BlockTimeUnixNano}
	owners, err := ownersOf(ledger, nil)
	if err != nil {
		return nil, err
	}
	var config *state.Config
	for _, e := range c.history(ledger.Head()).Entries {
		of, err := state.SubjectOf(e.Envelope)
		if err != nil {
			return nil, err
		}
		if of == subject {
			if e.Height == 0 { // no configuration is in force before the genesis block
				e.Signers = signers(nil, nil, e.Envelope)
			} else {
				e.Signers = signers(config, owners, e.Envelope)
			}
			h.Entries = append(h.Entries, e)
		}
		if of == record.SubjectNetwork {
			if config, err = configOf(ledger.Config().NetworkID, e); err != nil {
				return nil, err
			}
		}
	}
	return h, nil
}

// signers identifies the signers of a statement under config, which is nil for the genesis block. A
// configuration does not list market surveillance authorities, so their names come from owners.
func signers(config *state.Config, owners map[string]Hand, e *envelope.Envelope) []Signer {
	who := make(map[string]string)
	if config != nil {
		if parties, err := state.Parties(config, e); err == nil {
			for _, p := range parties {
				for _, key := range p.Keys {
					who[key.ID()] = p.Who
				}
			}
		}
	}
	list := make([]Signer, len(e.Signatures))
	for i, s := range e.Signatures {
		list[i] = Signer{KeyID: s.KeyID, Who: cmp.Or(who[s.KeyID], owners[s.KeyID].Substitute)}
	}
	return list
}

// configOf decodes a statement on the network, for state.Parties.
func configOf(networkID digest.Digest, e Entry) (*state.Config, error) {
	c := &state.Config{NetworkID: networkID, Digest: e.Envelope.Digest(), Message: new(recordv1.NetworkConfig)}
	return c, record.Decode(e.Envelope.Payload, record.MaxBytes, c.Message)
}

// accepts checks that the trust bundle accepts the certificate of a snapshot, and that it matches the newest block.
func accepts(bundle *trust.Bundle, ledger *follower.Snapshot) error {
	v, ref := signature.NewCache(1<<6), ledger.Head()
	certificate, err := tlog.ParseCertificate(ledger.Certificate())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefuted, err)
	}
	if err := outgrown(bundle, ledger, v, ref.Height, certificate); err != nil {
		return fmt.Errorf("%w: block %d: %w", ErrUndecided, ref.Height, err)
	}
	quorum, err := state.QuorumAt(ledger, ref.Height)
	if err == nil {
		err = governance.Certified(v, bundle, quorum, certificate)
	}
	if err != nil {
		return fmt.Errorf("%w: block %d: %w", ErrRefuted, ref.Height, err)
	}
	if got := certificate.Checkpoint; got.Size != ref.Size || got.Root != ref.Root {
		return fmt.Errorf("%w: the certificate covers %d records with root %s, but block %d ends at %d with root %s",
			ErrRefuted, got.Size, got.Root.Short(), ref.Height, ref.Size, ref.Root.Short())
	}
	return nil
}

// outgrown returns an error if the trust bundle refuses a certificate because the bundle is older than the
// configuration in force.
func outgrown(bundle *trust.Bundle, view state.View, v signature.Verifier, height uint64,
	certificate *tlog.Certificate) error {
	if certificate.Checkpoint.Origin != bundle.Origin() {
		return nil // another network
	}
	if _, err := bundle.Policy(certificate.Checkpoint.Size); err != nil {
		return err
	}
	config, err := state.GetConfig(view)
	if err != nil || config == nil {
		return err
	}
	if !governance.Predates(bundle, config) {
		return nil
	}
	quorum, err := state.QuorumAt(view, height)
	if err != nil || bundle.Check(v, certificate) == nil || quorum.Check(v, certificate) != nil {
		return err
	}
	return fmt.Errorf("configuration %d is in force, but the trust bundle is older: "+
		"update it (\"lacre trust update\")", config.Message.GetHeader().GetSequence())
}
