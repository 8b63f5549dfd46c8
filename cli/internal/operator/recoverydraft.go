package operator

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/recovery"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// recoveryDraft is the command line of `recovery draft`.
type recoveryDraft struct {
	ledger, out string
	cold        string
	quorum      uint32
	leave       []string
	base.Signing
}

func newRecoveryDraft(a *base.App) *cobra.Command {
	var d recoveryDraft
	c := a.Reading(&cobra.Command{
		Use:   "draft LOCK... --ledger DIR",
		Short: "Draft the recovery from the surviving replicas' locks",
		Long: `Shows what is kept and what is lost if the ledger continues from the newest
block in this data directory, and drafts the configuration for it: the surviving
replicas with their new keys, and the quorum. Run it on the replica that has the
newest block.

It never discards a block that may have been certified. With l lost replicas and
d survivors that cosigned other blocks, such a block had at most l+d
cosignatures; if that reaches the quorum, the command refuses.

With --key, the draft is signed immediately, and --out is the signed file to
pass to the others. Review the output before you pass it on.`,
		Example: `  lacre recovery draft *.lock --ledger institute/nodes/replica-institute/data --out recovery.json
  lacre statement sign recovery.json --key institute.pem --key cosigner.next.pem --key log.next.pem --network institute --out recovery.dsse`,
		Args: base.AtLeastOne,
		RunE: func(c *cobra.Command, args []string) error { return runRecoveryDraft(c.Context(), a, &d, args) },
	})
	d.Flags(c)
	f := c.Flags()
	f.StringVar(&d.ledger, "ledger", "", "data `directory` of the stopped replica that has the newest block")
	f.StringVar(&d.cold, "cold", "", "cold `storage` of that replica, as its configuration names it")
	f.StringVarP(&d.out, "out", "o", "", "new `file` to write")
	f.Uint32Var(&d.quorum, "quorum", 0, "number of cosignatures that a certificate needs (default: the smallest that "+
		"rule C6 allows)")
	f.StringArrayVar(&d.leave, "leave-out", nil, "`id` of a surviving replica to leave out (repeat)")
	base.OnlyWith(c, "key", "passphrase-file")
	return c
}

func runRecoveryDraft(ctx context.Context, a *base.App, d *recoveryDraft, files []string) error {
	if d.ledger == "" || d.out == "" {
		return base.Usage("give --ledger DIR and --out FILE")
	}
	locks, err := recovery.ReadLocks(files...)
	if err != nil {
		return err
	}
	archive, err := datadir.OpenArchiveWith(d.ledger, datadir.ArchiveOptions{Cold: d.cold})
	if err != nil {
		return err
	}
	defer archive.Close() //nolint:errcheck // only read from.
	r, err := recovery.Draft(archive, locks, recovery.Order{Quorum: d.quorum, LeaveOut: d.leave}, time.Now())
	if refused := (*recovery.RefusedError)(nil); errors.As(err, &refused) {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	if reason.Of(err) == reason.NotReady && d.cold == "" {
		return remedy.With(err, "if the records are in cold storage, give --cold the value of cold.store in "+
			"the replica's configuration")
	}
	if err != nil {
		return err
	}
	notes, err := foldersync.NotesOfDraft(ctx, a, archive, r)
	if err != nil {
		return err
	}
	e, err := writeRecovery(ctx, a, d, r, notes)
	if err != nil {
		return err
	}
	a.Say("fingerprint to read out to the signers: %s", fingerprint.Of(e.Digest()))
	m := r.Configuration
	summary := drafting.Brief(ctx, e, &signers.Basis{Config: r.Before}, notes...)
	return a.Print(struct {
		Digest    string     `json:"digest"`
		Continues shownPoint `json:"continues"`
		Lost      []string   `json:"lost"`
		Replicas  int        `json:"replicas"`
		Quorum    uint32     `json:"quorum"`
	}{e.Digest().String(), shownPoint{r.Continues.Height, r.Continues.Header.String()}, append([]string{}, r.Lost...),
		len(m.Replicas), m.Quorum},
		escape.Sprintf("%s\n%sdigest  %s\n", escape.Block(summary), escape.Block(r.String()), e.Digest()))
}

// writeRecovery writes the draft, signed if the command line gives keys.
func writeRecovery(ctx context.Context, a *base.App, d *recoveryDraft, r *recovery.Recovery,
	notes []*batch.Note) (*envelope.Envelope, error) {
	file, b, err := batch.DraftWith([]proto.Message{r.Configuration}, notes)
	if err != nil {
		return nil, err
	}
	if len(d.Keys)+len(d.Programs) == 0 {
		return b[0], a.CreateFile(d.out, file)
	}
	kept, err := signers.FromDirectory(networkDirOf(d.ledger))
	if err != nil {
		return nil, err
	}
	if err := drafting.CheckNoFork(kept, b[0]); err != nil {
		return nil, err
	}
	basis := &signers.Basis{Config: r.Before}
	if err := d.Sign(ctx, a, basis, b[0]); err != nil {
		return nil, err
	}
	if file, err = b.EncodeWith(notes); err == nil {
		err = a.CreateFile(d.out, file)
	}
	if err != nil {
		return nil, err
	}
	return b[0], statements.NewDesk(a, &base.Target{}, statements.Answered{}).NoteMissing(basis, b[0])
}
