package operator

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// networkDraft is the command line of `network draft`.
type networkDraft struct {
	name, out                string
	quorum, recordVersion    uint32
	bodies                   []string
	lateness, future         time.Duration
	maxMissing, maxUncertain uint32
	readers                  readersFlags
	ordering                 notation.Engine
}

func newNetworkDraft(a *base.App) *cobra.Command {
	var d networkDraft
	c := a.Reading(&cobra.Command{
		Use:   "draft MEMBER...",
		Short: "Draft a network from the organisations' member files",
		Long: `Writes the draft that every organisation will sign: the member files, and the
terms of the network.

Give the public keys of a notified body as the files that --public-out of
"lacre key new" writes, or in hexadecimal. If the body has several keys,
append :M to require M signatures on each statement. If an organisation's
approval nodes act for the body, append @ORGANISATION to its id; only those
nodes distribute the modules that the body withholds.

By default a measurement can be read by its meter, by anyone who has the code on
its notice, by authorities, and by observers (--observer). --readers changes
that. Everybody can read the rest of the ledger.

The quorum q must satisfy rule C6: with n replicas, of which F = floor((n-1)/3)
may be Byzantine, 2q-n > F and q <= n-F. The default is the smallest such q,
which is 2F+1 for n = 3F+1.

--ordering selects the ordering engine and cannot be changed later. With raft, a
Byzantine replica can halt the ledger but cannot falsify it. With bft it can do
neither. bft costs more and needs at least four replicas.`,
		Example: `  lacre network draft */*.member --name roads.example --notified-body inspection=body.pub --out draft
  lacre network draft */*.member --name roads.example --notified-body inspection@authority=a.pub,b.pub:2 --out draft
  lacre network draft */*.member --name roads.example --notified-body inspection=body.pub --ordering bft --out draft`,
		Args: base.AtLeastOne,
		RunE: func(_ *cobra.Command, args []string) error { return runNetworkDraft(a, &d, args) },
	})
	d.flags(c)
	c.Flags().StringVarP(&d.out, "out", "o", "", "new `file` to write")
	return c
}

// flags declares the flags that set the terms.
func (d *networkDraft) flags(c *cobra.Command) {
	f, limits := c.Flags(), founding.DefaultLimits()
	f.StringVar(&d.name, "name", "",
		"permanent `name` of the network, such as roads.example; the first part of the log's origin")
	f.Uint32Var(&d.quorum, "quorum", 0, "number of cosignatures that a certificate needs (default: the smallest that "+
		"rule C6 allows)")
	f.StringArrayVar(&d.bodies, "notified-body", nil, "notified body as ID=FILE of its public key; ID=FILE,FILE,..:M "+
		"if M of several keys must sign; ID@ORGANISATION=.. if that organisation's approval nodes act for it (repeat)")
	base.DurationVar(f, &d.lateness, "lateness", time.Duration(limits.LatenessBoundNano),
		"age after which a sample is recorded as late")
	base.DurationVar(f, &d.future, "future-bound", time.Duration(limits.FutureBoundNano),
		"how far the capture time may be ahead of its block; at least 10s")
	f.Uint32Var(&d.maxMissing, "max-missing-ranges", limits.MaxMissingRanges,
		"how many gaps a meter may have at a time; less than the default can lose late samples")
	f.Uint32Var(&d.maxUncertain, "max-uncertified-blocks", limits.MaxUncertifiedBlocks,
		"how many blocks the ledger may be ahead of its certificates")
	f.Uint32Var(&d.recordVersion, "record-version", 0, "record version of the genesis, 6 or later, which every "+
		"meter must know; a later change can raise it (default: the newest)")
	d.readers.flags(c, founding.Concerned)
	base.OrderingVar(c, &d.ordering)
	base.Rare(c, limitFlags...)
}

// limitFlags and choiceFlags name the optional flags of networkDraft.
var (
	limitFlags = []string{
		"lateness", "future-bound", "max-missing-ranges", "max-uncertified-blocks", "record-version",
	}
	choiceFlags = []string{"quorum", "readers", "observer", "ordering"}
)

// terms returns the terms that the flags set. The quorum is 0 if it was not given.
func (d *networkDraft) terms(a *base.App) (terms founding.Terms, err error) {
	if err := founding.CheckName(d.name); err != nil {
		return terms, base.Usage("--name: %w", err)
	}
	terms = founding.Terms{Name: d.name, Quorum: d.quorum, IssuedAtUnixNano: time.Now().UnixNano(),
		Limits: founding.Limits{
			LatenessBoundNano: int64(d.lateness), FutureBoundNano: int64(d.future), MaxMissingRanges: d.maxMissing,
			MaxUncertifiedBlocks: d.maxUncertain,
		}, Ordering: d.ordering, RecordVersion: d.recordVersion}
	for _, text := range d.bodies {
		body, err := a.ParseBody(text)
		if err != nil {
			return terms, base.Usage("--notified-body %.40s: %w", text, err)
		}
		terms.NotifiedBodies = append(terms.NotifiedBodies, body)
	}
	terms.Readers, terms.Observers, err = d.readers.parse(a, nil)
	// The flag's first value replaces its default, and the ledger lets everybody read what no entry covers.
	if !slices.ContainsFunc(terms.Readers, func(r founding.Readers) bool { return r.Instrument == "" }) {
		terms.Readers = slices.Insert(terms.Readers, 0, founding.Readers{Audience: founding.Concerned})
	}
	return terms, err
}

func runNetworkDraft(a *base.App, d *networkDraft, members []string) error {
	if d.name == "" || len(d.bodies) == 0 || d.out == "" {
		return base.Usage("give --name, --notified-body and --out")
	}
	terms, err := d.terms(a)
	if err != nil {
		return err
	}
	files := make([][]byte, len(members))
	replicas := 0
	var failures []error
	for i, path := range members {
		m, text, err := founding.ReadMember(path)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		replicas += m.Replicas()
		files[i] = text
	}
	if err := errors.Join(failures...); err != nil {
		return err
	}
	if terms.Quorum == 0 {
		terms.Quorum = founding.DefaultQuorum(replicas)
	}
	draft, err := founding.NewDraft(terms, files...)
	if err != nil {
		return err
	}
	if err := a.CreateFile(d.out, draft.Bytes()); err != nil {
		return err
	}
	a.Say("next, every organisation signs it: \"lacre network sign %s --key ROOT.pem "+
		"--member ORGANISATION.member --out ORGANISATION.sig\"", shell.Path(d.out))
	return printDraft(a, draft)
}

// printDraft shows a draft.
func printDraft(a *base.App, d *founding.Draft) error {
	warnOfGapLimit(a, d.Terms.Limits.MaxMissingRanges)
	return a.Print(struct {
		NetworkID string             `json:"network_id"`
		Terms     founding.Terms     `json:"terms"`
		Members   []*founding.Member `json:"members"`
	}{d.NetworkID().String(), d.Terms, d.Members},
		drafting.Founding(d.Terms.Name, d.Terms.Quorum).String()+"\n\n"+d.Text())
}

func readNetworkDraft(path string) (*founding.Draft, error) {
	text, err := founding.ReadFile(path)
	if err != nil {
		return nil, err
	}
	d, err := founding.ParseDraft(text)
	if err == nil {
		err = founding.CheckName(d.Terms.Name)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return d, nil
}
