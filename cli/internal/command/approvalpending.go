package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
)

func newApprovalPending(a *app) *cobra.Command {
	var j judging
	c := a.reading(&cobra.Command{
		Use:   "pending [FOLDER|STATEMENTS]..",
		Short: "List the statements that wait for signatures, and what to do next",
		Long: `Reads drafts and partly signed statements, from a folder (by default this one) or from
files. For each statement it shows who has signed, who has not, and the next step.
Signatures of one statement in several files are counted together.

A file with a public key names its holder: after "lacre key show inspector-1.age >
maria.txt" in that folder, the list calls its holder maria.

--online reads from the certified ledger who may sign now, and whether another statement
on the same subject was recorded first.`,
		Example: `  lacre approval pending
  lacre approval pending to-sign --network institute --online
  lacre approval pending to-sign --genesis genesis --json`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"."}
			}
			return a.runPending(c.Context(), &j, args)
		},
	})
	j.flags(c)
	return c
}

func (a *app) runPending(ctx context.Context, j *judging, paths []string) error {
	folder, err := batch.ReadFolder(paths...)
	if err != nil {
		return err
	}
	var on *ledgerPlaces
	if j.online && len(folder.Files) > 0 {
		if on, err = j.places(ctx, folder); err != nil {
			return err
		}
	}
	list, err := folder.Pending(func(f batch.Found) (*batch.Judge, error) { return j.judgeFile(ctx, a, f, on) })
	if err != nil {
		return err
	}
	var text strings.Builder
	for _, p := range list {
		text.WriteString(p.Text() + "\n")
	}
	fmt.Fprintf(&text, "%d in the list; %d other files contain no statement\n", len(list), folder.Others)
	if on == nil && len(list) > 0 {
		text.WriteString("not compared with the ledger, which may already have some of them; --online compares them\n")
	}
	return a.print(list, text.String())
}

// ledgerPlaces is a followed ledger with all statements on some subjects.
type ledgerPlaces struct {
	basis     *signers.Basis
	chronicle *history.Chronicle
	height    uint64
}

// places follows the ledger for the subjects of all files.
func (j *judging) places(ctx context.Context, folder *batch.Folder) (*ledgerPlaces, error) {
	var subjects []string
	for _, f := range folder.Files {
		for _, e := range f.Batch {
			subject, err := state.SubjectOf(e)
			if err != nil {
				return nil, err
			}
			subjects = append(subjects, subject)
		}
	}
	network, err := batch.NetworkOf(folder.Files[0].Batch[0])
	if err != nil {
		return nil, err
	}
	chronicle := history.NewChronicle(history.NoRecord, subjects...)
	ledger, err := j.certified(ctx, network.String(), chronicle)
	if err != nil {
		return nil, err
	}
	for _, f := range folder.Files {
		if err := loadFor(ctx, ledger, f.Batch.Messages()); err != nil {
			return nil, err
		}
	}
	return &ledgerPlaces{signers.InForce(ledger), chronicle, ledger.Head().Height}, nil
}

// place is a statement's in its subject's chain.
func (p *ledgerPlaces) place(e *envelope.Envelope) (string, error) {
	if p == nil {
		return batch.PlaceUnknown, nil
	}
	on := func(subject string) []receipt.Stated { return p.chronicle.On(subject, p.height) }
	return batch.PlaceOn(p.basis.Certified, on, e)
}

// judgeFile says who must sign the statements of a file: by the ledger, by what the command line
// gives, or by what the file itself proves.
func (j *judging) judgeFile(ctx context.Context, a *app, f batch.Found, on *ledgerPlaces) (*batch.Judge, error) {
	var basis *signers.Basis
	if on != nil {
		basis = on.basis
	} else {
		own := *j
		own.takeNotes(a, f.Batch, f.Notes)
		var err error
		if basis, err = own.judge(ctx, f.Batch...); err != nil {
			a.say("%s: %v", f.Path, err)
			basis = nil
		}
	}
	return &batch.Judge{Place: on.place, Parties: func(e *envelope.Envelope) ([]state.Party, error) {
		if basis == nil {
			return nil, nil
		}
		parties, err := basis.Parties(e)
		if err != nil { // such as a signature by a key that may not sign
			a.say("%s: %v", f.Path, err)
			return nil, nil
		}
		return parties, nil
	}}, nil
}

func newApprovalMerge(a *app) *cobra.Command {
	var out string
	c := &cobra.Command{
		Use:   "merge STATEMENTS..",
		Short: "Combine the signatures of several people in one file",
		Long: `Several people can sign copies of the same draft at the same time. This command combines
their signatures in one file. The draft may contain one statement or many.`,
		Example: `  lacre approval merge maria.dsse pedro.dsse --out approval.dsse`,
		Args:    atLeastOne,
		RunE: func(_ *cobra.Command, args []string) error {
			files := make([]batch.Batch, len(args))
			var notes []*batch.Note
			for i, path := range args {
				b, n, err := batch.ReadNoted(path)
				if err != nil {
					return err
				}
				if files[i] = b; i == 0 {
					notes = n
				}
			}
			merged, err := batch.Merge(files...)
			if err != nil {
				return err
			}
			signed, err := merged.EncodeWith(notes)
			if err != nil {
				return err
			}
			a.say("statement %s has %d signatures", merged.Digest(), len(merged[0].Signatures))
			return a.writeFile(out, signed)
		},
	}
	c.Flags().StringVar(&out, "out", "", "file to write (default: stdout)")
	return c
}
