package source

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// Audited is an audit report together with the results of reading the storage.
type Audited struct {
	*audit.Report                        // nil if no block could be read
	Storage       *datadir.ArchiveReport `json:"storage,omitempty"` // check of every stored byte; only for a directory
	Damage        string                 `json:"damage,omitempty"`  // why reading ended early
	Ended         string                 `json:"ended,omitempty"`   // why the audit could not continue
}

// AuditDirectory re-hashes every byte in a replica's data directory, and then audits the ledger in it. Damage is
// reported as a finding, not as an error. The second path (cold) is the cold storage of raw vectors, if any. Each of
// the two callbacks receives the progress of one phase, in blocks.
func AuditDirectory(ctx context.Context, dir, cold string, o audit.Options, rehashed, audited func(done,
	of uint64)) (outcome *Audited, err error) {
	outcome = new(Audited)
	archive, err := datadir.OpenArchiveWith(dir, datadir.ArchiveOptions{Cold: cold})
	if reason.Of(err) == reason.DataLoss {
		outcome.Damage = err.Error()
		return outcome, nil
	}
	if err != nil {
		return outcome, remedy.With(err, "give the data directory of a replica, and stop the replica or "+
			"copy the directory first")
	}
	defer func() { err = errors.Join(err, archive.Close()) }()
	if outcome.Storage, err = archive.Verify(ctx, rehashed); err != nil {
		return outcome, err
	}
	outcome.Report, err = run(ctx, Directory(archive), archive.Blocks(), o, audited)
	if reason.Of(err) == reason.DataLoss {
		outcome.Damage, err = err.Error(), nil
	}
	return outcome, err
}

// AuditReplica audits the ledger of a running replica, up to the height that is certified
// when it begins.
func AuditReplica(ctx context.Context, client ledgerv1.LedgerServiceClient, o audit.Options, audited func(done,
	of uint64)) (*Audited, error) {
	status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return new(Audited), err
	}
	report, err := run(ctx, Replica(client), status.GetCertifiedHeight()+1, o, audited)
	return &Audited{Report: report}, err
}

// run audits a source that has the given number of blocks.
func run(ctx context.Context, s audit.Source, blocks uint64, o audit.Options, audited func(done,
	of uint64)) (*audit.Report, error) {
	o.Blocks = blocks
	if audited != nil {
		o.Progress = func(p audit.Progress) { audited(min(p.Height+1, blocks), blocks) }
	}
	return audit.Run(ctx, s, o)
}

// Judgement returns the overall verdict, which is Refuted if any stored data is
// damaged.
func (o *Audited) Judgement() receipt.Verdict {
	if o.Damage != "" || o.Storage != nil && len(o.Storage.Problems) > 0 {
		return receipt.Refuted
	}
	if o.Report == nil {
		return receipt.Undecidable
	}
	return o.Verdict
}

// String formats the outcome as human-readable lines.
func (o *Audited) String() string {
	var b strings.Builder
	if s := o.Storage; s != nil {
		fmt.Fprintf(&b, "stored        %s, %s, %s: %d bytes and %d values re-hashed, %s\n",
			plural.Count(s.Blocks, "block"), plural.Count(s.Records, "record"),
			plural.Count(s.RawVectors, "raw vector"), s.Bytes, s.Values, plural.Count(len(s.Problems), "problem"))
		if s.Expired > 0 {
			fmt.Fprintf(&b, "              %s of blocks %d to %d expired\n",
				plural.Count(s.Expired, "raw vector"), s.ExpiredFrom, s.ExpiredTo)
		}
		for _, p := range s.Problems {
			fmt.Fprintf(&b, "finding       %s (%s)\n", p, receipt.Refuted)
		}
	}
	if o.Damage != "" {
		fmt.Fprintf(&b, "finding       %s (%s)\n", o.Damage, receipt.Refuted)
	}
	if o.Report != nil {
		b.WriteString(o.Report.String())
	}
	if o.Ended != "" {
		fmt.Fprintf(&b, "ended early   %s\n", o.Ended)
	}
	if o.Judgement() == receipt.Refuted && (o.Report == nil || o.Verdict != receipt.Refuted) {
		fmt.Fprintf(&b, "%s: stored data is damaged\n", receipt.Refuted)
	}
	return b.String()
}
