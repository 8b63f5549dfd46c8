package history

import (
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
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

// Counted returns an iterator over blocks that calls the callback with the height of each block.
func Counted(blocks Blocks, tell func(height uint64)) Blocks {
	return func(yield func(*ledgerv1.StreamBlocksResponse, error) bool) {
		for b, err := range blocks {
			if err == nil {
				tell(b.GetHeight())
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

// ReadRegister replays a ledger's statements. No statement can be missing (rule S6), so the result includes every
// meter.
func ReadRegister(blocks Blocks, bundle *trust.Bundle) (*Register, error) {
	c := NewChronicle(NoRecord, allMeters, record.SubjectCorrection(""), AllModules)
	ledger, err := replayAll(blocks, bundle, c)
	if err != nil {
		return nil, err
	}
	return registerOf(c, ledger, bundle)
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
