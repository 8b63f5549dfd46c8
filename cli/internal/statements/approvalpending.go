package statements

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// NewPending returns the command "lacre statement pending".
func NewPending(a *base.App) *cobra.Command {
	var j Judging
	c := a.Reading(&cobra.Command{
		Use:     "pending [FOLDER|STATEMENTS]..",
		Aliases: []string{"list"},
		Short:   "List statements awaiting signatures, with the next step for each",
		Long: `Reads drafts and partly signed statements, from a folder (by default this one)
or from files. For each statement it shows who has signed, who has not, and the
next step. Signatures of one statement in several files are counted together.

To show names instead of keys, put public key files in the folder. For example,
after "lacre key show inspector-1.age" is saved as maria.txt, the list shows
that key as maria.

--online checks the certified ledger for who may currently sign, and for another
statement on the same subject that was recorded first.`,
		Example: `  lacre statement pending
  lacre statement pending to-sign --network institute --online
  lacre statement pending to-sign --genesis genesis --json`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"."}
			}
			return runPending(c.Context(), a, &j, args)
		},
	})
	j.Flags(c)
	connectsOnlyWith(c, "online")
	base.IgnoredWith(c, "online", "genesis")
	return c
}

func runPending(ctx context.Context, a *base.App, j *Judging, paths []string) error {
	folder, err := batch.ReadFolder(paths...)
	if err != nil {
		return err
	}
	list, err := j.Desk(a, Answered{}).Pending(ctx, folder)
	if err != nil {
		return err
	}
	var text strings.Builder
	for _, p := range list {
		text.WriteString(escape.Fields(p).Text() + "\n")
	}
	escape.Fprintf(&text, "%s listed; %s no statement\n", plural.Count(len(list), "statement"),
		plural.Phrase(folder.Others, "other file contains", "other files contain"))
	if !j.online && len(list) > 0 {
		text.WriteString("not compared with the ledger, which may already have some of these statements; use --online to " +
			"check\n")
	}
	return a.PrintFolded(list, text.String())
}

// NewMerge returns the command "lacre statement merge".
func NewMerge(a *base.App) *cobra.Command {
	var out string
	c := &cobra.Command{
		Use:   "merge STATEMENTS..",
		Short: "Combine the signatures of several people in one file",
		Long: `Several people can sign copies of the same draft at the same time. This command
combines their signatures in one file. The draft may contain one statement or
many.`,
		Example: `  lacre statement merge maria.dsse pedro.dsse --out approval.dsse`,
		Args:    base.AtLeastOne,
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
			a.Say("statement %s has %s", merged.Digest(), plural.Count(len(merged[0].Signatures), "signature"))
			return a.WriteFile(out, signed)
		},
	}
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write (default: stdout)")
	return c
}
