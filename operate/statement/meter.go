package statement

import (
	"cmp"
	"crypto"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Meter holds the contents of a meter's registration. A zero field is omitted from the registration unless
// its comment gives a default.
type Meter struct {
	ID                   string
	Public               crypto.PublicKey // verifies its samples
	TLS                  identity.SPKI    // TLS key; zero if the meter does not connect with a key of its own
	Model                string           // the manufacturer's designation
	TypeApproval         string           // the model's certificate
	Site                 *recordv1.Site
	Seal                 string
	Channels             uint32 // number of channels; 0 means those of a built-in instrument, or else 2
	SampleRateMillihertz uint64
	Verification         *recordv1.Verification
	NationalTable        string // the table that applies to its values

	Module     digest.Digest // computes its results; zero selects the default built-in module
	Parameters []int64       // in schema order (see Parameters); nil selects a built-in module's typical values
	// SpacingMillimetres is the distance between adjacent loops, as the module defines it. It is used only if
	// Parameters is nil.
	SpacingMillimetres int64
}

// Computed returns m with defaults for a missing module and missing parameters. The default module is the newest
// version that takes m's number of parameters. Typical parameters describe a simulated meter, and make every
// [instrument.Assumption].
func (m Meter) Computed() Meter {
	if m.Module.IsZero() {
		of := instrument.Default()
		m.Module = cmp.Or(of.Taking(len(m.Parameters)), of.Current()).Digest
	}
	if _, known := instrument.ByModule(m.Module); m.Parameters == nil && known != nil {
		m.Parameters = slices.Clone(known.Typical)
		at := slices.IndexFunc(known.Parameters, func(f schema.Field) bool { return f.Name == Spacing && f.Unit == "um" })
		if at >= 0 && m.SpacingMillimetres > 0 {
			m.Parameters[at] = m.SpacingMillimetres * 1000
		}
	}
	return m
}

// Registration drafts a meter's registration.
func Registration(p Place, issuedAt time.Time, m Meter) (*recordv1.MeterRegistration, error) {
	kind, err := sample.KindOf(m.Public)
	if err != nil {
		return nil, err
	}
	key, err := signature.KeyOf(kind, m.Public)
	if err != nil {
		return nil, err
	}
	m = m.Computed()
	if of, _ := instrument.ByModule(m.Module); of != nil && m.Channels == 0 {
		m.Channels = uint32(of.Channels)
	}
	r := &recordv1.MeterRegistration{
		Header:  p.Header(record.SubjectMeter(m.ID), issuedAt),
		MeterId: m.ID, Key: key.Bytes(), Model: m.Model, TypeApproval: m.TypeApproval,
		Algorithm: m.Module.Bytes(), Channels: cmp.Or(m.Channels, 2), SampleRateMillihertz: m.SampleRateMillihertz,
		Parameters: m.Parameters,
		Site:       m.Site, Seal: m.Seal, Verification: m.Verification, FirstCounter: 1, NationalTable: m.NationalTable,
	}
	if m.TLS != (identity.SPKI{}) {
		r.TlsSpki = m.TLS[:]
	}
	return r, nil
}
