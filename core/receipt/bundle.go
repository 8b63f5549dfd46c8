package receipt

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/internal/proven"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Bundle versions. Version 2 adds the standing part, and version 3 adds corrections to that part. Nothing else
// differs.
const (
	BundleVersion            = 1
	BundleStandingVersion    = 2
	BundleCorrectionsVersion = 3
)

// Bounds of a bundle.
const (
	MaxNodes       = 64 // endorsers in one set; the most that a policy can name
	MaxRollovers   = state.MaxRollovers
	MaxHistory     = 1024     // other statements on one meter; the ledger accepts fewer
	MaxModuleBytes = 64 << 10 // the sandbox profile's bound on a module
	MaxBundleBytes = 10 << 20 // larger than a bundle in which every item has its maximum size

	MaxAlgorithm = 256 // statements on the module, except the approval
	MaxBlocks    = 512 // block headers
	MaxOthers    = 256 // other statements since the measurement's block

	MaxCorrections = 512 // corrections and doubts
)

// BuildBundle sets the bundle's version and returns its canonical encoding. Errors are *reason.Error: TooLarge,
// Malformed or NotCanonical.
func BuildBundle(b *recordv1.Bundle) ([]byte, error) {
	b.Version = versionOf(b)
	if err := checkBundle(b); err != nil {
		return nil, err
	}
	if b.GetRegistration() != nil && slices.ContainsFunc(b.GetHistory(), isReverification) {
		// Older verifiers do not support re-verifications and would refute a history that contains one. If the
		// bundle's registration field is empty, they examine neither the history nor the meter's signature, and
		// answer "undecidable".
		b = proto.CloneOf(b)
		b.Registration, b.History = nil, slices.Insert(b.History, 0, b.Registration)
	}
	encoded, err := wire.Encode(b)
	if err != nil {
		return nil, reason.New(reason.NotCanonical, "%v", err)
	}
	return encoded, nil
}

// ParseBundle parses the output of BuildBundle and rejects any other input. It checks only the format, and undoes
// BuildBundle's move of the registration. Errors are *reason.Error: TooLarge, NotCanonical or Malformed.
func ParseBundle(encoded []byte) (*recordv1.Bundle, error) {
	b := new(recordv1.Bundle)
	if err := record.Decode(encoded, MaxBundleBytes, b); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(b.GetHistory(), isReverification) {
		if b.GetRegistration() != nil {
			return nil, reason.New(reason.NotCanonical,
				"bundle has a re-verification, so its registration must be the first item of its history")
		}
		restoreRegistration(b)
	}
	if err := checkBundle(b); err != nil {
		return nil, err
	}
	return b, nil
}

// restoreRegistration returns a registration to its field, if the bundle has it as the first item of the history.
func restoreRegistration(b *recordv1.Bundle) {
	if h := b.GetHistory(); b.GetRegistration() == nil && len(h) > 0 && payloadType(h[0]) == record.TypeMeterRegistration {
		b.Registration, b.History = h[0], h[1:]
	}
}

// payloadType returns the type of the statement in an item, or "" for another record. It verifies nothing.
func payloadType(p *recordv1.ProvenRecord) string {
	r, err := record.Parse(p.GetRecord())
	if err != nil {
		return ""
	}
	return r.GetStatement().GetPayloadType()
}

func isReverification(p *recordv1.ProvenRecord) bool {
	return payloadType(p) == record.TypeMeterReverification
}

func versionOf(b *recordv1.Bundle) uint32 {
	switch {
	case len(b.GetStanding().GetCorrections()) > 0:
		return BundleCorrectionsVersion
	case b.GetStanding() != nil:
		return BundleStandingVersion
	}
	return BundleVersion
}

func checkBundle(b *recordv1.Bundle) error {
	if want := versionOf(b); b.GetVersion() != want {
		return reason.New(reason.Malformed, "bundle has version %d, want %d", b.GetVersion(), want)
	}
	standing := b.GetStanding()
	for _, part := range []struct {
		name       string
		got, limit int
	}{
		{"bytes of receipt", len(b.GetReceipt()), tlog.MaxProofSize},
		{"node registrations", len(b.GetNodes()), MaxNodes},
		{"key rollovers", len(b.GetRollovers()), MaxRollovers},
		{"other statements on the meter", len(b.GetHistory()), MaxHistory},
		{"statements on the module", len(standing.GetAlgorithm()), MaxAlgorithm},
		{"block headers", len(standing.GetBlocks()), MaxBlocks},
		{"statements on other subjects", len(standing.GetOthers()), MaxOthers},
		{"corrections and doubts", len(standing.GetCorrections()), MaxCorrections},
		{"bytes of raw vector", len(b.GetRawVector()), record.MaxRawVectorBytes},
		{"bytes of module", len(b.GetModule()), MaxModuleBytes},
	} {
		if part.got > part.limit {
			return reason.New(reason.TooLarge, "bundle has %d %s, the limit is %d", part.got, part.name, part.limit)
		}
	}
	if len(b.GetReceipt()) == 0 {
		return reason.New(reason.Malformed, "bundle has no receipt")
	}
	single := []*recordv1.ProvenRecord{b.GetEndorsementSet(), b.GetRegistration(), b.GetApproval(), b.GetConfig(),
		b.GetParameters(), b.GetNationalTable()}
	for _, list := range [][]*recordv1.ProvenRecord{
		single, b.GetNodes(), b.GetRollovers(), b.GetHistory(), standing.GetAlgorithm(), standing.GetBlocks(),
		standing.GetOthers(), standing.GetCorrections(),
	} {
		for _, p := range list {
			if p == nil {
				continue // the item is absent, so its step will be undecidable
			}
			if err := proven.Check(p, "bundle"); err != nil {
				return err
			}
		}
	}
	return nil
}
