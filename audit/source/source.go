// Package source reads a ledger for the auditor: from a running replica over gRPC, or from
// the data directory of a replica. AuditReplica and AuditDirectory read and audit at once.
//
// Source: proto/lacre/ledger/v1, the full view of StreamBlocks.
//
// Invariants:
//   - A source passes bytes on as they come. Whatever is wrong with them is for the auditor
//     to find; only damage of stored files is found here.
package source

import (
	"context"
	"iter"

	"github.com/lacre-metrology/lacre/audit"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/blocks"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// Replica reads a running replica, up to the height that is certified when the
// reading begins. A lost connection is an error; the audit's state continues.
func Replica(client ledgerv1.LedgerServiceClient) audit.Source {
	return replica{client, ledgerv1.StreamView_STREAM_VIEW_FULL}
}

// Records is Replica without the raw vectors, for a reader that looks at none.
func Records(client ledgerv1.LedgerServiceClient) audit.Source {
	return replica{client, ledgerv1.StreamView_STREAM_VIEW_RECORDS}
}

type replica struct {
	client ledgerv1.LedgerServiceClient
	view   ledgerv1.StreamView
}

// Blocks implements audit.Source.
func (r replica) Blocks(ctx context.Context, from uint64) iter.Seq2[*audit.Block, error] {
	return func(yield func(*audit.Block, error) bool) {
		for response, err := range blocks.Stream(ctx, r.client, &ledgerv1.StreamBlocksRequest{FromHeight: from,
			View: r.view, StopAtHead: true}) {
			var b *audit.Block
			if err == nil {
				b, err = block(response)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(b, nil) {
				return
			}
		}
	}
}

func block(served *blocks.Served) (b *audit.Block, err error) {
	b = &audit.Block{Height: served.GetHeight(), Certificate: served.GetCertificate()}
	b.Leaves, b.Raw, err = blocks.Contents(served)
	return b, err
}

// Directory reads a data directory that no replica writes to.
func Directory(a *datadir.Archive) audit.Source { return directory{a} }

type directory struct {
	archive *datadir.Archive
}

// Blocks implements audit.Source.
func (d directory) Blocks(_ context.Context, from uint64) iter.Seq2[*audit.Block, error] {
	return func(yield func(*audit.Block, error) bool) {
		for height := from; height < d.archive.Blocks(); height++ {
			stored, err := d.archive.Block(height)
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(&audit.Block{Height: height, Leaves: stored.Leaves, Raw: stored.RawVectors,
				Certificate: stored.Certificate}, nil) {
				return
			}
		}
	}
}
