package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

func newApprovalShow(a *app) *cobra.Command {
	var alone, full bool
	var approved string
	var j judging
	var compare comparing
	c := a.reading(&cobra.Command{
		Use:   "show FILE",
		Short: "Show what a draft or a signed statement says, and its digest",
		Long: `Prints every field of a statement, and its digest. The signatures cover this
digest. Send it to the signers over a different channel than the file, so that
they notice a file that was changed on the way. This command does not check
signatures; "lacre approval verify" does.

Changes are marked as OLD -> NEW. The old version comes from the draft, from the file of
the previous statement (--previous FILE), or from the ledger (--online, which needs a
connection).

For a file with many statements it prints what they have in common, a table of the
differences, and one digest of all; --full prints each statement too.`,
		Example: `  lacre approval show approval.json
  lacre approval show half.dsse --digest`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			b, notes, err := batch.ReadNoted(args[0])
			if err != nil {
				return err
			}
			var ledger *follower.Snapshot
			if j.online {
				network, err := batch.NetworkOf(b[0])
				if err != nil {
					return err
				}
				if ledger, err = j.certified(c.Context(), network.String()); err != nil {
					return err
				}
			}
			known, err := compare.known(c.Context(), a, &j, ledger, b, notes)
			if err != nil {
				return err
			}
			schemas, err := schemasOf(approved, ledger)
			if err != nil {
				return err
			}
			if len(b) > 1 {
				return a.showMany(b, schemas, known, alone, full)
			}
			v, err := showing(b, schemas, known)
			if err != nil {
				return err
			}
			if alone {
				return a.print(v, v.Digest+"\n")
			}
			return a.print(v, v.String())
		},
	})
	c.Flags().BoolVar(&full, "full", false, "for a file with many statements: print each with all its fields")
	c.Flags().BoolVar(&alone, "digest", false, "print only the digest")
	approvalFlag(c.Flags(), &approved)
	j.target.flags(c)
	c.Flags().BoolVar(&j.online, "online", false, "compare with the certified ledger, over a connection")
	alias(c.Flags(), "online", "follow")
	compare.flags(c.Flags())
	return c
}

// approvalFlag declares --approval of commands that show numbers.
func approvalFlag(f *pflag.FlagSet, file *string) {
	f.StringVar(file, "approval", "", "file of the module's approval, which names the numbers and their units; "+
		"not needed for the built-in module")
}

// shownStatement is what `approval show` prints of a statement.
type shownStatement struct {
	Digest      string   `json:"digest"`
	PayloadType string   `json:"payload_type"`
	SignedBy    []string `json:"signed_by"` // key ids
	Text        string   `json:"text"`
}

// showing describes a batch of one.
func showing(b batch.Batch, schemas statement.Schemas, known *batch.Known) (shownStatement, error) {
	e := b[0]
	text, err := b.Text(schemas, known)
	v := shownStatement{Digest: e.Digest().String(), PayloadType: e.PayloadType, SignedBy: []string{}, Text: text}
	for _, s := range e.Signatures {
		v.SignedBy = append(v.SignedBy, s.KeyID)
	}
	return v, err
}

func (v shownStatement) String() string {
	signed := "signed by nobody yet"
	if n := len(v.SignedBy); n > 0 {
		signed = fmt.Sprintf("signed by %d keys %s", n, strings.Join(namedKeys(v.SignedBy), ", "))
		if n == 1 {
			signed = "signed by key " + namedKeys(v.SignedBy)[0]
		}
	}
	return fmt.Sprintf("%s\n%s\ndigest    %s\n", v.Text, signed, v.Digest)
}

// showMany prints a batch.
func (a *app) showMany(b batch.Batch, schemas statement.Schemas, known *batch.Known, alone, full bool) error {
	list, err := b.List(schemas, known)
	if err != nil {
		return err
	}
	v := struct {
		Digest     string           `json:"digest"` // over all
		Statements []shownStatement `json:"statements"`
	}{Digest: b.Digest().String()}
	var text strings.Builder
	for i, e := range b {
		if !full && !a.json {
			break // only the list is printed
		}
		own := *known
		if own.Notes = nil; i < len(known.Notes) {
			own.Notes = known.Notes[i : i+1]
		}
		shown, err := showing(batch.Batch{e}, schemas, &own)
		if err != nil {
			return err
		}
		v.Statements = append(v.Statements, shown)
		if full {
			fmt.Fprintf(&text, "%d of %d: %s\n", i+1, len(b), shown)
		}
	}
	if alone {
		return a.print(v, v.Digest+"\n")
	}
	return a.print(v, fmt.Sprintf("%s%s\ndigest of all %d statements  %s\n", &text, list, len(b), v.Digest))
}

// namedKeys says which signatures have no key id: other projects' tools need none.
func namedKeys(ids []string) []string {
	named := slices.Clone(ids)
	for i, id := range named {
		named[i] = cmp.Or(id, "(one without a key id)")
	}
	return named
}
