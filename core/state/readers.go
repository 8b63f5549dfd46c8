package state

import (
	"bytes"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// MaxObservers is the maximum number of observers in a network. It is also the maximum number of instruments with a
// visibility entry.
const MaxObservers = 64

// orderingSince is the first record version whose configurations name an ordering engine.
const orderingSince = 4

// since implements laterForm. Record version 1 has neither read-access settings nor a list of kept nodes.
func (c networkConfig) since() uint32 {
	if c.GetOrdering() != recordv1.Ordering_ORDERING_UNSPECIFIED {
		return orderingSince
	}
	if len(c.GetVisibility()) > 0 || len(c.GetObservers()) > 0 || len(c.GetKeptNodes()) > 0 {
		return 2
	}
	return 1
}

// checkReaders validates the settings that determine who may read measurements.
func (c networkConfig) checkReaders() error {
	if len(c.GetVisibility()) > MaxObservers || len(c.GetObservers()) > MaxObservers {
		return invalid("%d instruments and %d observers, want at most %d of each", len(c.GetVisibility()),
			len(c.GetObservers()), MaxObservers)
	}
	for i, v := range c.GetVisibility() {
		switch {
		case i > 0 && v.GetInstrument() <= c.GetVisibility()[i-1].GetInstrument():
			return invalid("visibility of %q after that of %q, want ascending distinct instruments", v.GetInstrument(),
				c.GetVisibility()[i-1].GetInstrument())
		case v.GetAudience() == recordv1.Audience_AUDIENCE_UNSPECIFIED:
			return invalid("the visibility of instrument %q names no audience", v.GetInstrument())
		}
		if err := checkText("instrument", v.GetInstrument(), approval.MaxText); err != nil {
			return err
		}
	}
	var ids ascending
	var keys distinct
	for _, o := range c.GetObservers() {
		if err := ids.take(o.GetId()); err != nil {
			return invalid("observers: %v", err)
		}
		if err := checkSPKI(o.GetTlsSpki()); err != nil {
			return err
		}
		if err := keys.take(o.GetTlsSpki()); err != nil {
			return invalid("observers: %v", err)
		}
	}
	return nil
}

// checkKeptNodes checks the form of the list of kept nodes. The succeed method checks the list against the state.
func (c networkConfig) checkKeptNodes() error {
	var ids ascending
	for _, n := range c.GetKeptNodes() {
		if err := ids.take(n.GetNodeId()); err != nil {
			return reason.New(reason.InvalidStatement, "kept nodes: %v", err)
		}
		if _, err := record.Digest32("kept node's registration", n.GetRegistration()); err != nil {
			return err
		}
	}
	return nil
}

// observerOf refuses a TLS key for a node or a meter if an observer has that key. Knowing a key's digest does not
// prove possession, and anyone can read an observer's digest in the configuration. Registering it for another party
// would stop the observer from being recognised.
func (b *Block) observerOf(spki []byte, subject string) error {
	if o := b.config.Observer(spki); o != nil {
		return reason.New(reason.KeyInUse, "the TLS key of %s is already used by observer %s", subject, o.GetId())
	}
	return nil
}

// checkObserverKeys refuses an observer whose key belongs to a node or a meter, because the key would still
// identify that node or meter.
func (c networkConfig) checkObserverKeys(b *Block) error {
	for _, o := range c.GetObservers() {
		if err := b.takeKey(tlsKey(o.GetTlsSpki()), "the TLS key of observer "+o.GetId(), ""); err != nil {
			return err
		}
	}
	return nil
}

// Audience returns who may read the measurements of an instrument. The instrument's name is the module name in its
// approvals. Audience uses the instrument's own entry, or else the default entry. If neither exists, any caller is
// allowed to read.
func (c *Config) Audience(instrument string) recordv1.Audience {
	audience := recordv1.Audience_AUDIENCE_EVERYBODY
	for _, v := range c.Message.GetVisibility() {
		switch v.GetInstrument() {
		case instrument:
			return v.GetAudience()
		case "":
			audience = v.GetAudience()
		}
	}
	return audience
}

// Restricted reports whether access to the measurements of any instrument is restricted.
func (c *Config) Restricted() bool {
	return slices.ContainsFunc(c.Message.GetVisibility(), func(v *recordv1.Visibility) bool {
		return v.GetAudience() != recordv1.Audience_AUDIENCE_EVERYBODY
	})
}

// CertifiedConfig returns the configuration that controls read access while the certified tree has the given size.
// A configuration neither grants nor revokes access until it is certified. The result is nil before genesis.
func CertifiedConfig(view View, size uint64) (*Config, error) {
	config, err := GetConfig(view)
	if err != nil || config == nil {
		return nil, err
	}
	return config.CertifiedAt(size), nil
}

// Instrument returns the name of a module in its approval, or "" if the module was never approved.
func Instrument(view View, module digest.Digest) (string, error) {
	a, err := newReader(view).algorithm(module)
	if err != nil || a == nil {
		return "", err
	}
	return a.terms.ModuleName, nil
}

// Observer returns the observer whose TLS key has the given SubjectPublicKeyInfo digest, or nil if there is none.
func (c *Config) Observer(spki []byte) *recordv1.Observer {
	for _, o := range c.Message.GetObservers() {
		if bytes.Equal(o.GetTlsSpki(), spki) {
			return o
		}
	}
	return nil
}
