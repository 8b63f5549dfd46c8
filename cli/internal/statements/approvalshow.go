package statements

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// NewShow returns the command "lacre statement show".
func NewShow(a *base.App) *cobra.Command {
	c := newShow(a, new(Judging))
	connectsOnlyWith(c, "online")
	return c
}

func newShow(a *base.App, j *Judging) *cobra.Command {
	var alone, full bool
	var testReport string
	var compare comparing
	var chips enrolling.Trust
	c := a.Reading(&cobra.Command{
		Use:   "show FILE",
		Short: "Show the content and digest of a draft or signed statement",
		Long: `Prints what signing a statement does, its fields, and the digest that the
signatures cover. With --online, it also counts the meters and measurements that
are affected. Send the digest to the signers separately from the file, so that
they can detect a modified file. This command does not check signatures; use
"lacre approval verify" for that.

The fingerprint is a short form of the digest, for reading aloud. "lacre statement
sign" and "lacre office" accept it.

Changes are marked as OLD -> NEW. The old values come from the draft, from the
previous statement (--previous FILE), or from the ledger (--online).

For an approval, it also checks the test report, and compares the fuel limit with
the longest tested input. These findings go to stderr.

For a file with many statements, it prints their common fields, a table of the
differences, and one digest for the whole file. --full also prints each
statement.`,
		Example: `  lacre statement show approval.json
  lacre statement show half.dsse --digest`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := compare.read(args[0])
			if err != nil {
				return err
			}
			if chips != (enrolling.Trust{}) {
				if err := reviewReports(a, file, chips); err != nil {
					return err
				}
			}
			if !alone || testReport != "" {
				if err := warnOfTestReports(a, file, testReport); err != nil {
					return err
				}
			}
			desk := j.Desk(a, Answered{})
			schemas, known, err := desk.Compare(c.Context(), file)
			if err != nil {
				return err
			}
			b, summary := file.Batch, new(drafting.Summary)
			if !alone {
				summary = desk.SummaryOf(c.Context(), file)
			}
			if len(b) > 1 {
				return showMany(a, b, summary, schemas, known, alone, full)
			}
			v, err := showing(b, schemas, known)
			if err != nil {
				return err
			}
			if alone {
				return a.Print(v, v.Digest+"\n")
			}
			shown := v
			v.Summary = summary.String()
			shown.Text = summary.Before(v.Text)
			if full {
				shown.Text = v.Summary + "\n" + v.Text
			}
			return a.Print(v, foldSummary(screen.Of(a.Out), shown.String()))
		},
	})
	c.Flags().BoolVar(&full, "full", false, "print every field of a recovery, or of each statement in a file with many")
	c.Flags().BoolVar(&alone, "digest", false, "print only the digest")
	j.Target.Flags(c)
	c.Flags().BoolVar(&j.online, "online", false, "compare with the certified ledger (needs a connection)")
	compare.flags(c.Flags())
	EnrolmentFlags(c.Flags(), &chips)
	testReportFlag(c.Flags(), &testReport)
	base.IgnoredWith(c, "digest", "full")
	base.Rare(c, "makers", "challenge-secret", "accept-expired")
	return c
}

// shownStatement is what `statement show` prints of a statement.
type shownStatement struct {
	Digest      string   `json:"digest"`
	Fingerprint string   `json:"fingerprint"`
	PayloadType string   `json:"payload_type"`
	SignedBy    []string `json:"signed_by"` // key ids
	Text        string   `json:"text"`
	Summary     string   `json:"summary,omitempty"` // a batch has one for all its statements
}

// showing describes a batch that contains one statement.
func showing(b batch.Batch, schemas statement.Schemas, known *batch.Known) (shownStatement, error) {
	e := b[0]
	text, err := b.Text(schemas, known)
	v := shownStatement{Digest: e.Digest().String(), PayloadType: e.PayloadType, SignedBy: []string{}, Text: text,
		Fingerprint: fingerprint.Of(e.Digest())}
	for _, s := range e.Signatures {
		v.SignedBy = append(v.SignedBy, s.KeyID)
	}
	return v, err
}

func (v shownStatement) String() string {
	signed := "not signed yet"
	if n := len(v.SignedBy); n > 0 {
		signed = fmt.Sprintf("signed by %d keys %s", n, strings.Join(namedKeys(v.SignedBy), ", "))
		if n == 1 {
			signed = "signed by key " + namedKeys(v.SignedBy)[0]
		}
	}
	return escape.Sprintf("%s\nfingerprint %s\n%s\ndigest    %s\n",
		escape.Block(v.Text), v.Fingerprint, signed, v.Digest)
}

// showMany prints a batch.
func showMany(a *base.App, b batch.Batch, summary *drafting.Summary, schemas statement.Schemas, known *batch.Known,
	alone, full bool) error {
	list, err := b.List(schemas, known)
	if err != nil {
		return err
	}
	v := struct {
		Digest      string           `json:"digest"` // digest of all statements
		Fingerprint string           `json:"fingerprint"`
		Statements  []shownStatement `json:"statements"`
		Summary     string           `json:"summary,omitempty"`
	}{Digest: b.Digest().String(), Summary: summary.String(), Fingerprint: fingerprint.Of(b.Digest())}
	var text strings.Builder
	for i, e := range b {
		if !full && !a.JSON {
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
			escape.Fprintf(&text, "%d of %d: %s\n", i+1, len(b), escape.Block(shown.String()))
		}
	}
	if alone {
		return a.Print(v, v.Digest+"\n")
	}
	review := escape.Block(summary.String() + "\n" + text.String() + list)
	return a.Print(v, escape.Sprintf("%s\nfingerprint %s\ndigest of all %d statements  %s\n", review,
		v.Fingerprint, len(b), v.Digest))
}

// namedKeys labels signatures that have no key id, which other tools may omit.
func namedKeys(ids []string) []string {
	named := slices.Clone(ids)
	for i, id := range named {
		named[i] = cmp.Or(id, "(one without a key id)")
	}
	return named
}

// comparing holds --previous and --approval, the files with which a statement is displayed.
type comparing struct{ previous, approval string }

func (c *comparing) flags(f *pflag.FlagSet) {
	base.ApprovalFlag(f, &c.approval)
	f.StringVar(&c.previous, "previous", "",
		"`file` of the previous statement, for marking changes (default: the ledger "+
			"state recorded in the draft; --online reads the ledger itself)")
}

// read reads a draft or a signed file.
func (c *comparing) read(path string) (drafting.File, error) {
	b, notes, err := batch.ReadNoted(path)
	return drafting.File{Name: path, Batch: b, Notes: notes, Previous: c.previous, Approval: c.approval}, err
}
