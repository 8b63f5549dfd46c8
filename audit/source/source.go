// Package source reads a ledger for the auditor, from a running replica over gRPC or from a
// replica's data directory. AuditReplica and AuditDirectory both read and audit.
//
// Source: proto/lacre/ledger/v1, the full view of StreamBlocks.
//
// Invariants:
//   - A source returns bytes unchanged and leaves validation to the auditor. It detects
//     only damage to stored files.
package source

import (
	"context"
	"iter"

	"github.com/lacre-metrology/lacre/audit"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// Replica returns a source that reads a running replica, up to the height that
// is certified when reading begins. A lost connection is an error, after which
// the audit can resume from its state.
func Replica(client ledgerv1.LedgerServiceClient) audit.Source {
	return replica{client, ledgerv1.StreamView_STREAM_VIEW_FULL}
}

// Records is like Replica but omits the raw vectors.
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

// Directory returns a source that reads a data directory. No replica may be
// writing to it.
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
