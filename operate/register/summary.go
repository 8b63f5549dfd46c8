package register

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"
	"time"
	"unique"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// A summary is the part of a listed meter that filters and sorting need. A Cache has one for every meter, so a summary
// must stay small and must not point into the replica's message.
type summary struct {
	id, site, seal, certificate string
	validUntilUnixNano          int64
	traits                      unique.Handle[traits]
}

// traits are the properties that many meters have in common.
type traits struct {
	inService bool
	standing  string // a state.MeterStanding, or Unapproved
	model     string
	module    string // name and version, in lower case
	algorithm string // in hexadecimal
}

func summarise(m *ledgerv1.ListedMeter) *summary {
	m = objections.RowAsCorrected(m)
	return &summary{
		id:                 m.GetMeterId(),
		site:               m.GetSite().GetName(),
		seal:               m.GetSeal(),
		certificate:        m.GetVerification().GetCertificate(),
		validUntilUnixNano: m.GetVerification().GetValidUntilUnixNano(),
		traits: unique.Make(traits{
			inService: m.GetInService(),
			standing:  standing(m.GetStanding(), m.GetModuleStanding()),
			model:     m.GetModel(),
			module:    strings.ToLower(m.GetModule()),
			algorithm: hex.EncodeToString(m.GetAlgorithm()),
		}),
	}
}

func (f *Filter) takes(m *summary, at time.Time) bool {
	within := func(text, part string) bool { return strings.Contains(strings.ToLower(text), strings.ToLower(part)) }
	module := strings.ToLower(strings.Join(strings.Fields(f.Module), " "))
	t := m.traits.Value()
	return (f.Expiring == 0 || t.inService && m.validUntilUnixNano <= at.Add(f.Expiring).UnixNano()) &&
		(f.Standing == "" || strings.EqualFold(f.Standing, t.standing)) &&
		(module == "" || t.module == module || strings.HasPrefix(t.module, module+" ") ||
			len(module) >= 8 && strings.HasPrefix(t.algorithm, module)) &&
		(f.Site == "" || within(m.site, f.Site)) &&
		(f.Search == "" || slices.ContainsFunc([]string{m.id, m.site, m.seal, m.certificate, t.model},
			func(text string) bool { return within(text, f.Search) }))
}

func compareIDs(a, b *summary) int { return strings.Compare(a.id, b.id) }

func compareExpiries(a, b *summary) int {
	if a.validUntilUnixNano != b.validUntilUnixNano {
		return cmp.Compare(a.validUntilUnixNano, b.validUntilUnixNano)
	}
	return compareIDs(a, b)
}
