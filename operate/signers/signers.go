// Package signers determines who must sign a statement and who has signed it, and reports the configuration
// that it used.
//
// Source: docs/architecture.md, rule S4.
//
// Invariants:
//   - Signatures are checked by the ledger's own rules (core/state) against one configuration, which
//     Basis.String names.
//   - Offline, that configuration may be outdated. Errors then mention this, because a newer configuration
//     may allow what this one refuses.
package signers

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// Basis is the configuration that determines who may sign.
type Basis struct {
	Config *state.Config
	// Certified is the ledger that Config came from, or nil if Config was read from files.
	Certified *follower.Snapshot
	// AsOf is when the configuration was in force according to a statement's file, or "".
	AsOf string
	// Hints, if not nil, is used in the absence of Certified. Its Doubters are always used.
	Hints *Hints

	history *governance.History // that ends with Config, if it came from a file of configurations
}

// FromHistory returns the basis from a file of all configurations, which "lacre trust update" writes and
// drafts carry. No trust bundle is needed, because the first configuration must match the network id.
func FromHistory(file []byte, network digest.Digest) (*Basis, error) {
	h, err := governance.Parse(file)
	if err != nil {
		return nil, err
	}
	if len(h.GetConfigurations()) == 0 {
		return nil, errors.New("there is no configuration")
	}
	first, err := record.Parse(h.GetConfigurations()[0].GetConfiguration().GetRecord())
	if err != nil {
		return nil, err
	}
	e := record.ToEnvelope(first.GetStatement())
	if e.Digest() != network {
		return nil, fmt.Errorf("the configurations are for network %s, but the statement is for %s",
			e.Digest().Short(), network.Short())
	}
	verified, err := governance.VerifyFrom(h, network)
	if err != nil {
		return nil, err
	}
	return &Basis{Config: verified.InForce(), history: verified}, nil
}

// Supersedes reports whether b is for the same network as the given basis and at least as new.
func (b *Basis) Supersedes(other *Basis) bool {
	return b.Config.NetworkID == other.Config.NetworkID &&
		b.Config.Message.GetHeader().GetSequence() >= other.Config.Message.GetHeader().GetSequence()
}

// Abandoned returns the recoveries in b's file of configurations that the given recovery would fork from, because it
// continues a ledger from before them. It returns nil if e is not a recovery of b's network. b may be nil.
func (b *Basis) Abandoned(e *envelope.Envelope) (abandoned []governance.Configuration) {
	next, err := configdiff.ConfigurationOf(e)
	if err != nil || next.GetRecovery() == nil || b == nil || b.history == nil {
		return nil
	}
	isOfNetwork := bytes.Equal(next.GetHeader().GetNetworkId(), b.Config.NetworkID.Bytes())
	if !isOfNetwork || recoveries.Has(b.history, e.Digest()) {
		return nil
	}
	for _, c := range b.history.Configurations {
		if c.Message.GetRecovery() != nil && c.Message.GetHeader().GetSequence() >= next.GetHeader().GetSequence() {
			abandoned = append(abandoned, c)
		}
	}
	return abandoned
}

// MayBeOld reports whether another configuration may have been in force when the statement was drafted.
func (b *Basis) MayBeOld() bool { return b.Certified == nil && b.AsOf == "" }

// InForce returns the basis for the configuration in force on a followed ledger.
func InForce(ledger *follower.Snapshot) *Basis {
	return &Basis{Config: ledger.Config(), Certified: ledger}
}

// FromGenesis returns the basis for the founding configuration in a genesis file.
func FromGenesis(path string) (*Basis, error) {
	genesis, err := datadir.ReadGenesis(path)
	if err != nil {
		return nil, fmt.Errorf("genesis: %w", err)
	}
	config, err := state.GenesisConfig(genesis)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &Basis{Config: config}, nil
}

// FromDirectory returns the basis from a network directory: the configuration saved by the last update of
// its trust bundle, or else the genesis. It returns nil, nil if the directory has neither.
func FromDirectory(dir string) (*Basis, error) {
	kept, err := change.Kept(dir)
	if err != nil {
		return nil, err
	}
	if kept != nil {
		return &Basis{Config: kept.InForce(), history: kept}, nil
	}
	b, err := FromGenesis(filepath.Join(dir, founding.GenesisFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// String names the configuration.
func (b *Basis) String() string {
	c := b.Config
	if b.AsOf != "" {
		return fmt.Sprintf("configuration %d, %s, in force when the statement was drafted "+
			"(%s)", c.Message.GetHeader().GetSequence(),
			c.Digest.Short(), b.AsOf)
	}
	if n := c.Message.GetHeader().GetSequence(); b.Certified == nil && n > 1 {
		return fmt.Sprintf("configuration %d, %s, which \"lacre trust update\" saved; the ledger uses the configuration "+
			"in force: add --online to check against it", n, c.Digest.Short())
	}
	if b.Certified == nil {
		return fmt.Sprintf("the founding configuration %s; the ledger uses the configuration in force: add --online to "+
			"check against it",
			c.Digest.Short())
	}
	head := b.Certified.Head()
	return fmt.Sprintf("configuration %d, %s, in force at the certified block %d of %s",
		c.Message.GetHeader().GetSequence(), c.Digest.Short(), head.Height,
		time.Unix(0, head.BlockTimeUnixNano).UTC().Format(time.RFC3339))
}

// Recognise calls signedfile.Recognise with the keys that may sign e, to identify signatures from
// third-party tools.
func (b *Basis) Recognise(e *envelope.Envelope) {
	signedfile.Recognise(e, b.Keys(e))
}

// Keys returns the keys that may sign a statement, or nil if the basis cannot determine them.
func (b *Basis) Keys(e *envelope.Envelope) []signature.Key {
	parties, err := b.Parties(&envelope.Envelope{PayloadType: e.PayloadType, Payload: e.Payload})
	if err != nil {
		return nil // Knows reports the error
	}
	var keys []signature.Key
	for _, p := range parties {
		keys = append(keys, p.Keys...)
	}
	return keys
}

// KeysEver returns the keys that may sign a statement under any of a ledger's configurations. A statement
// signed under an old configuration stays valid.
func KeysEver(ledger *follower.Snapshot, configurations []receipt.Stated,
	e *envelope.Envelope) ([]signature.Key, error) {
	var keys []signature.Key
	for _, s := range configurations {
		m := new(recordv1.NetworkConfig)
		if err := wire.Decode(s.Envelope.Payload, m); err != nil {
			return nil, err
		}
		then := Basis{Config: &state.Config{NetworkID: ledger.Config().NetworkID, Message: m}}
		keys = append(keys, then.Keys(e)...)
	}
	return keys, nil
}

// Parties returns the parties that must sign a statement, with the state of their signatures.
func (b *Basis) Parties(e *envelope.Envelope) ([]state.Party, error) {
	parties, err := b.ledgerParties(e)
	if err != nil || len(b.Doubters(e)) == 0 {
		return parties, err
	}
	return b.doubterParties(e)
}

// ledgerParties returns the parties that the ledger's rules require, and verifies every signature.
func (b *Basis) ledgerParties(e *envelope.Envelope) ([]state.Party, error) {
	if b.Certified == nil && b.Hints != nil {
		return (*b.Hints)[e.Digest()].parties(b.Config, e)
	} else if b.Certified == nil {
		return state.Parties(b.Config, e)
	}
	return state.PartiesIn(b.Certified, e)
}

// RefusedError reports that the ledger would refuse a statement regardless of who signs it.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

// OldBasisError is a refusal based on a configuration read from files. The configuration in force may allow
// the statement.
type OldBasisError struct{ Err error }

func (e *OldBasisError) Error() string { return e.Err.Error() }
func (e *OldBasisError) Unwrap() error { return e.Err }

// Remedy returns advice for the case that the configuration is outdated. The error's text leaves it out, because
// reports quote that text and give other advice.
func (*OldBasisError) Remedy() string {
	return "If the network has changed since, run \"lacre trust update --network DIR\" or add --online, and sign " +
		"again. Otherwise sign with an authorised key."
}

// Knows reports whether the basis can determine who must sign a statement. Some signers are recorded only
// on the ledger: the old key in a meter's key rollover, and the organisation of a node that is being
// revoked. The error is a *RefusedError, unless the ledger could not be read.
func (b *Basis) Knows(e *envelope.Envelope) (bool, error) {
	// Default for modules, meters, canaries, retention, oversight, NetworkConfig, NodeRegistration, NationalTable,
	// Correction, Doubt: the code of the error shows whether their signers are recorded only on the ledger.
	_, err := b.Parties(e)
	why := reason.Of(err)
	switch {
	case err == nil:
		return true, nil
	case b.Certified != nil:
		if len(e.Signatures) > 0 {
			return false, &RefusedError{err}
		}
		others, othersErr := state.Substitutes(b.Certified, b.Config, e)
		if len(others) > 0 { // othersErr then concerns only authorities that oversee particular bodies
			return true, nil // the responsible body has left, but an authority can still suspend
		}
		if othersErr != nil && reason.Of(othersErr) == "" { // a failure, and not a refusal by the ledger's rules
			return false, fmt.Errorf("%w; cannot check whether another party may sign: %w", err, othersErr)
		}
		return false, &RefusedError{err}
	case why == reason.UnknownMeter, why == reason.InvalidStatement && e.PayloadType == record.TypeNodeRevocation:
		return false, nil
	}
	return false, &RefusedError{&OldBasisError{fmt.Errorf("%w; checked against %s", err, b)}}
}
