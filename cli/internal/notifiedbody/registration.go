package notifiedbody

import (
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// meterKey returns the public key that verifies the meter's samples.
func (r *registration) meterKey(a *base.App, dir, id string) (crypto.PublicKey, error) {
	if r.public != "" {
		return a.PublicHalf(r.public, r.passphraseFile)
	}
	if r.enrolled.file != nil {
		return r.enrolled.public()
	}
	key, err := base.MeterKey(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("meter %s has no key in %s: run \"lacre meter keygen %s\" first, or give the public one with "+
			"--public-key", id, dir, id)
	}
	if err != nil {
		return nil, fmt.Errorf("the meter's key: %w", err)
	}
	return key.Public(), nil
}

// tlsKey returns the digest of the meter's TLS key, or zero if it has none.
func (r *registration) tlsKey(dir string) (spki identity.SPKI, err error) {
	switch r.tls {
	case noTLSKey:
		return spki, nil
	case "":
		if r.enrolled.file != nil {
			return identity.SPKI(r.enrolled.file.TLSSPKI), nil
		}
		key, err := identity.Load(filepath.Join(dir, meter.TLSKeyFile))
		if errors.Is(err, fs.ErrNotExist) {
			return spki, base.Usage("%s has no %s: give the digest of the meter's TLS key with --tls-spki, or \"--tls-spki none\" if "+
				"it sends through a site controller", dir, meter.TLSKeyFile)
		}
		if err != nil {
			return spki, err
		}
		return key.SPKI(), nil
	}
	d, err := digest.ParseTyped(r.tls)
	if err != nil {
		return spki, base.Usage("--tls-spki: %w", err)
	}
	return identity.SPKI(d), nil
}

// checkTLSKey looks for signs that the meter does not have the TLS key that is about to be registered.
func (r *registration) checkTLSKey(a *base.App, dir string, m statement.Meter) error {
	if r.enrolled.file != nil || r.tls == noTLSKey {
		return nil
	}
	signing, err := base.DescribeKey("", m.Public)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, meter.TLSKeyFile)
	local, _ := identity.Load(path) // nil if the meter's keys are elsewhere
	switch isLocal := local != nil && local.SPKI() == m.TLS; {
	case !isLocal && signing.SPKI == digest.Digest(m.TLS).String():
		return base.Usage("--tls-spki is the digest of the meter's signing key, not of its TLS key: give the digest "+
			"that \"lacre key show %s\" prints on the meter, or use --enrolment", meter.TLSKeyFile)
	case !isLocal && local != nil:
		a.Say(warn.Refusal+"--tls-spki is not the digest of %s, so the meter cannot connect with that file", path)
	case r.public != "" && r.tls == "":
		a.Say(warn.Refusal+"--public-key is given without --tls-spki, so the meter must connect with %s", path)
	}
	return nil
}

// meter returns the meter as the command line describes it, without the fields that need the ledger.
func (r *registration) meter(a *base.App, dir, id string) (m statement.Meter, err error) {
	if m.Public, err = r.meterKey(a, dir, id); err != nil {
		return m, err
	}
	if m.TLS, err = r.tlsKey(dir); err != nil {
		return m, err
	}
	if err := r.checkTLSKey(a, dir, m); err != nil {
		return m, err
	}
	m.ID = id
	m.Model = r.model
	m.TypeApproval = r.typeApproval
	m.Seal = r.seal
	m.NationalTable = r.table
	m.Site = &recordv1.Site{Name: r.site, LatitudeE7: base.DegreesE7(r.latitude),
		LongitudeE7: base.DegreesE7(r.longitude),
		Lane:        r.lane}
	m.Channels, m.SampleRateMillihertz = r.channels, base.Millihertz(r.rate)
	return m, nil
}

// meterFile returns the registration data that a meter stores locally.
func meterFile(r *recordv1.MeterRegistration, schemas statement.Schemas) (*meter.Registration, error) {
	network, err := record.Digest32("network_id", r.GetHeader().GetNetworkId())
	if err != nil {
		return nil, err
	}
	s := &meter.Registration{MeterID: r.GetMeterId(), NetworkID: network, Channels: r.GetChannels(),
		SampleRateMillihertz: r.GetSampleRateMillihertz()}
	if module, err := digest.FromBytes(r.GetAlgorithm()); err == nil {
		if schema, _ := schemas(module); schema != nil {
			s.SpacingMillimetres = statement.SpacingMillimetres(schema, r.GetParameters())
			s.Module = module
			s.Parameters = r.GetParameters()
			s.Schema = schema
		}
	}
	return s, nil
}
