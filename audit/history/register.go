package history

import (
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Register holds every statement on every meter and module up to a certified block, in
// order.
type Register struct {
	Meters            map[string][]receipt.Stated // by id, including corrections
	Modules           map[digest.Digest][]receipt.Stated
	CertifiedHeight   uint64
	BlockTimeUnixNano int64 // time of the certified block
	// Unconfirmed is a notice that only replaced keys certify that block (rule B6).
	Unconfirmed string
}

// registerOf groups statements on meters and modules by subject.
func registerOf(c *Chronicle, ledger *follower.Snapshot, bundle *trust.Bundle) (*Register, error) {
	h := c.history(ledger.Head())
	r := &Register{Meters: map[string][]receipt.Stated{}, Modules: map[digest.Digest][]receipt.Stated{},
		CertifiedHeight: h.CertifiedHeight, BlockTimeUnixNano: h.BlockTimeUnixNano}
	if !blocks.Current(bundle, ledger.Certificate()) {
		r.Unconfirmed = blocks.Unconfirmed
	}

	for _, e := range h.Entries {
		subject, err := state.SubjectOf(e.Envelope)
		if err != nil {
			return nil, err
		}
		stated := receipt.Stated{Index: e.Index, BlockTimeUnixNano: e.BlockTimeUnixNano, Envelope: e.Envelope}
		if !strings.HasPrefix(subject, AllModules) {
			_, id, _ := strings.Cut(subject, "/")
			r.Meters[id] = append(r.Meters[id], stated)
			continue
		}
		id, err := digest.Parse(strings.TrimPrefix(subject, AllModules))
		if err != nil {
			return nil, err
		}
		r.Modules[id] = append(r.Modules[id], stated)
	}
	return r, nil
}
