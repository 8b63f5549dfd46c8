package feeder

import (
	"context"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/renewer"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// ErrForged indicates that the keys in force have certified a ledger that begins differently from a file's tree.
var ErrForged = renewer.ErrForged

// Renewal describes the renewal of one receipt or bundle. Its renewal file connects it to today's ledger and to time
// stamps, so that it outlives the keys that signed it (docs/formats.md, "Renewal files").
type Renewal struct {
	Trust   *trust.Bundle     // must include the newest epoch
	Index   uint64            // of the record
	Trees   []tlog.Checkpoint // the file's own, and then that of its standing file if it differs
	Earlier []byte            // the existing renewal file, or nil
	Stamps  *Timestamps       // if nil, the stamps of Earlier are kept
	// Copies has other copies of the renewal file, which may be damaged or belong to another record. One of them takes
	// the place of Earlier if it has all of Earlier's stamps, and an earlier one or more.
	Copies [][]byte
}

// Fetch returns a renewal file with a replica's proofs, and the number of stamps in it. It verifies the proofs, but
// leaves the authorities to the verifier.
func (r Renewal) Fetch(ctx context.Context, client ledgerv1.LedgerServiceClient) (file []byte, stamps int, err error) {
	request := renewer.Request{Trust: r.Trust, Index: r.Index, Trees: r.Trees, Earlier: r.Earlier, Copies: r.Copies}
	if r.Stamps != nil {
		request.Stamps = &r.Stamps.folder
	}
	return renewer.Renew(ctx, client, request)
}
