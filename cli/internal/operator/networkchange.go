package operator

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/shell"
)

func newNetworkChange(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "change",
		Short: "Draft and review changes to a running network",
		Long: `One organisation drafts a change from the configuration in force, and passes the
file to the others. A majority of the organisations must sign it with their root
keys. Every key that the change adds must also sign, on the machine that holds
it: root keys of new organisations, cosigner and log keys of new replicas, and
keys of new notified bodies. One organisation then submits it. Use
"lacre network sync", or "lacre statement sign" and "lacre statement submit".

A new configuration takes effect when the old and the new replicas have
certified it, each with their quorum (rule C6). Afterwards run
"lacre trust update" to extend the trust bundle.`,
	}, newNetworkChangeDraft(a), newNetworkChangeShow(a))
}

// changeDraft is the command line of `network change draft`.
type changeDraft struct {
	from                 base.Target
	answers              statements.Answered
	trust                base.TrustFlags
	history, out, folder string
	order                change.Order
	addOrganisations     []string
	addReplicas, bodies  []string
	keeping              change.Keeping
	keepOwn              bool
	readers              readersFlags
	base.Signing
}

func newNetworkChangeDraft(a *base.App) *cobra.Command {
	var d changeDraft
	c := a.Reading(&cobra.Command{
		Use:   "draft",
		Short: "Draft the next configuration from the one in force",
		Long: `Reads the configuration in force from a replica, or from a file saved by
"lacre trust update", verifies it with the trust bundle, and writes an unsigned
draft of the next one.

An organisation joins in three steps: a change adds it, with its member file; it
registers its nodes ("lacre node register"); if it runs replicas, a second
change adds them. Without --quorum the quorum follows rule C6.

--root-key replaces an organisation's lost or compromised root key; the old key
need not sign. From record version 2 on, this ends all of the organisation's
nodes except those that you keep. The first run lists the nodes; then choose
with --keep-node, --keep-own, --keep-all or --keep-none. Check each node that
you keep, because anyone with the old key could have registered it.

With --key, the draft is signed immediately, and --out is the signed file to
pass to the others.`,
		Example: `  lacre network change draft --network institute --add-organisation county.member --out add-county.json
  lacre network change draft --network institute --add-replica county.member --out add-replica.json
  lacre network change draft --network institute --remove-replica replica-operator --out remove.json
  lacre network change draft --network institute --root-key county=new.pub --keep-none --out key.json
  lacre network change draft --network institute --limit lateness=96h --limit max-missing-ranges=128 --out limits.json
  lacre network change draft --network institute --notified-body inspection=a.pub,b.pub,c.pub:2 --out body.json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runChangeDraft(c.Context(), a, &d) },
	})
	d.from.Flags(c)
	d.trust.Flags(c)
	d.answers.TextFlag(c)
	d.Flags(c)
	f := c.Flags()
	f.StringVar(&d.history, "configurations", "",
		"configurations `file` saved by \"lacre trust update\", instead of querying a replica")
	f.StringArrayVar(&d.addOrganisations, "add-organisation", nil, "member `file` of an organisation to add (repeat)")
	f.StringArrayVar(&d.order.RemoveOrganisations, "remove-organisation", nil,
		"`id` of an organisation to remove (repeat)")
	f.StringArrayVar(&d.order.RootKeys, "root-key", nil,
		"new root key as ORGANISATION=FILE, of which only the public key is used (repeat)")
	f.StringArrayVar(&d.addReplicas, "add-replica", nil,
		"member `file` of replicas to add to the quorum; register them first (repeat)")
	f.StringArrayVar(&d.order.RemoveReplicas, "remove-replica", nil,
		"`id` of a replica to remove from the quorum (repeat)")
	f.StringArrayVar(&d.bodies, "notified-body", nil,
		"ID[@ORGANISATION]=KEYS[:M] as in \"lacre network draft\": added, or replaced if the id exists (repeat)")
	f.StringArrayVar(&d.order.RemoveBodies, "remove-notified-body", nil, "`id` of a notified body to remove (repeat)")
	f.StringArrayVar(&d.order.EvidenceKeys, "evidence-key", nil,
		"ORGANISATION=FILE of its public key for evidence, or ORGANISATION= to remove it (repeat)")
	f.StringArrayVar(&d.order.Limits, "limit", nil, "NAME=VALUE; names are "+strings.Join(change.LimitNames(),
		", ")+" (repeat)")
	f.Uint32Var(&d.order.Quorum, "quorum", 0, "number of cosignatures that a certificate needs")
	f.Uint32Var(&d.order.RecordVersion, "record-version", 0,
		"record format version from the next block on; programs that do not support it stop")
	d.keepFlags(f)
	f.StringVarP(&d.out, "out", "o", "", "new `file` to write")
	f.StringVar(&d.folder, "folder", "", "instead of --out: shared `folder`, for signing with \"lacre network sync\"")
	d.readers.flags(c)
	f.StringArrayVar(&d.order.RemoveObservers, "remove-observer", nil, "`id` of an observer to remove (repeat)")
	base.Rare(c, "trust", "configurations", "passphrase-file", "signer", "root-key", "notified-body",
		"remove-notified-body", "evidence-key", "limit", "quorum", "record-version", "keep-own", "keep-node",
		"keep-all", "keep-none", "readers", "observer", "remove-observer")
	base.OnlyWith(c, "key", "passphrase-file")
	return c
}

func runChangeDraft(ctx context.Context, a *base.App, d *changeDraft) error {
	if (d.out == "") == (d.folder == "") || d.folder != "" && len(d.Keys)+len(d.Programs) > 0 {
		return base.Usage("give --out FILE, or --folder DIR without a key")
	}
	for _, list := range []struct {
		paths []string
		into  *[]*founding.Member
	}{{d.addOrganisations, &d.order.AddOrganisations}, {d.addReplicas, &d.order.AddReplicas}} {
		for _, path := range list.paths {
			m, _, err := founding.ReadMember(path)
			if err != nil {
				return err
			}
			*list.into = append(*list.into, m)
		}
	}
	if err := d.readKeys(a); err != nil {
		return err
	}
	_, history, err := d.from.VerifiedHistory(ctx, &d.trust, d.history)
	if err != nil {
		return err
	}
	if err := d.readReaders(ctx, a, history.InForce()); err != nil {
		return err
	}
	config, err := change.Draft(history.InForce(), d.order, time.Now())
	if err != nil {
		return err
	}
	if err := d.keep(ctx, history, config); err != nil {
		return err
	}
	causes, err := d.losses(ctx, history.InForce(), config)
	warnOfLoss(a, causes, err)
	d.warnOfBodies(ctx, a, history.InForce(), &state.Config{Message: config})
	basis := &signers.Basis{Config: history.InForce()}
	if len(d.Keys)+len(d.Programs) > 0 {
		e, err := draftSigned(ctx, a, &d.Signing, d.out, basis, config)
		if err != nil {
			return err
		}
		a.Say("the others sign it: \"lacre statement sign %s --key KEY.pem --network DIR --out SIGNED\", the last "+
			"one with --submit instead of --out",
			shell.Path(d.out))
		return printChange(ctx, a, e, basis)
	}
	if d.folder != "" {
		if err := foldersync.PrepareChange(diskFolder{a, d.folder}, a, d.from.Dir, basis); err != nil {
			return err
		}
	}
	e, err := d.answers.CreateDraft(a, cmp.Or(d.out, freeName(d.folder, "change.json")), config)
	if err != nil {
		return err
	}
	if d.folder != "" {
		foldersync.AnnounceFingerprint(a, e.Digest())
	} else {
		a.Say("each key holder signs it: \"lacre statement sign %s --key KEY.pem --network DIR --out SIGNED\"",
			shell.Path(d.out))
	}
	return printChange(ctx, a, e, basis)
}

// readKeys completes the order from the flags that name keys.
func (d *changeDraft) readKeys(a *base.App) (err error) {
	for _, text := range d.bodies {
		b, err := a.ParseBody(text)
		if err != nil {
			return base.Usage("--notified-body %.40s: %w", text, err)
		}
		d.order.Bodies = append(d.order.Bodies, b)
	}
	if d.order.RootKeys, err = a.ResolveNamedKeys("root-key", d.order.RootKeys, base.SigningKey); err != nil {
		return err
	}
	d.order.EvidenceKeys, err = a.ResolveNamedKeys("evidence-key", d.order.EvidenceKeys, base.EvidenceKey)
	return err
}

// readReaders completes the order from the flags that name readers. Offline, it knows only built-in instruments.
func (d *changeDraft) readReaders(ctx context.Context, a *base.App, inForce *state.Config) (err error) {
	var approved []string
	if d.history == "" && d.readers.namesInstrument() {
		if approved, err = approvedInstruments(ctx, &d.from, inForce.NetworkID); err != nil {
			return err
		}
	}
	d.order.Readers, d.order.Observers, err = d.readers.parse(a, approved)
	return err
}

// draftSigned writes a configuration to a new file, signed by the keys of its drafter.
func draftSigned(ctx context.Context, a *base.App, keys *base.Signing, out string, basis *signers.Basis,
	config *recordv1.NetworkConfig) (*envelope.Envelope, error) {
	_, e, err := statement.NewDraft(config)
	if err != nil {
		return nil, err
	}
	if err := keys.Sign(ctx, a, basis, e); err != nil {
		return nil, err
	}
	signed, err := e.Encode()
	if err != nil {
		return nil, err
	}
	return e, a.CreateFile(out, signed)
}

// shownParty is a party that must sign a statement.
type shownParty struct {
	Who     string `json:"who"`
	Signed  int    `json:"signed"`
	Missing int    `json:"missing"`
}

// printChange shows what a statement changes, its digest, and who has signed.
func printChange(ctx context.Context, a *base.App, e *envelope.Envelope, known *signers.Basis,
	notes ...*batch.Note) error {
	return showChange(ctx, a, e, known, "digest   "+e.Digest().String()+"\n", notes...)
}

// showChange is like printChange, but its text ends with the given footer instead of the digest.
func showChange(ctx context.Context, a *base.App, e *envelope.Envelope, known *signers.Basis, footer string,
	notes ...*batch.Note) error {
	text, err := statement.Text(e)
	if err != nil {
		return err
	}
	v := struct {
		Digest     string       `json:"digest"`
		Type       string       `json:"payload_type"`
		Difference []string     `json:"difference"` // how a configuration differs from the one in force
		Nodes      []string     `json:"nodes"`      // for a new root key: the nodes that stay or end
		Parties    []shownParty `json:"parties"`
		Text       string       `json:"text"`
		Summary    string       `json:"summary"`
	}{Digest: e.Digest().String(), Type: e.PayloadType, Difference: []string{}, Nodes: []string{},
		Parties: []shownParty{}, Text: text, Summary: drafting.Brief(ctx, e, known, notes...)}
	var b strings.Builder
	if m, err := configdiff.ConfigurationOf(e); err != nil {
		return err
	} else if m != nil && known != nil {
		before := known.Config.Message
		if limit := m.GetLimits().GetMaxMissingRanges(); limit != before.GetLimits().GetMaxMissingRanges() {
			warnOfGapLimit(a, limit)
		}
		v.Difference = change.Difference(before, m)
		escape.Fprintf(&b, "configuration %d of network %s, after %d in force\n  %s\n", m.GetHeader().GetSequence(),
			m.GetName(),
			before.GetHeader().GetSequence(), escape.Join(v.Difference, "\n  "))
		fate, err := known.Nodes(m)
		if err != nil {
			return err
		}
		for _, line := range fate {
			v.Nodes = append(v.Nodes, line)
			escape.Fprintf(&b, "  %s\n", line)
		}
	} else {
		b.WriteString(text)
	}
	if known != nil {
		parties, err := known.Parties(e)
		if err != nil {
			return err
		}
		b.WriteString("signatures\n")
		for _, p := range parties {
			v.Parties = append(v.Parties, shownParty{p.Who, p.Signed, p.Missing})
			escape.Fprintf(&b, "  %-44s %d signed, %d missing\n", p.Who, p.Signed, p.Missing)
		}
	}
	return a.Print(v, v.Summary+"\n"+b.String()+footer)
}

func newNetworkChangeShow(a *base.App) *cobra.Command {
	var j statements.Judging
	c := a.Reading(&cobra.Command{
		Use:   "show FILE",
		Short: "Show what a change does, who has signed it, and who must still sign",
		Long: `Compares a configuration with the one in force and checks the signatures. The
configuration in force is the one last saved in the --network directory by
"lacre trust update". With --online it is read from the certified ledger, and
the command also reports whether the network can measure after the change.`,
		Example: `  lacre network change show add-county.json --network institute
  lacre network change show add-county.dsse --network institute --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			e, err := statement.ReadDraft(args[0])
			if err != nil {
				return err
			}
			_, notes, err := batch.ReadNoted(args[0])
			if err != nil {
				return err
			}
			known, err := j.Judge(c.Context(), e)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			warnOfLossIn(c.Context(), a, &j.Target, e, known)
			return printChange(c.Context(), a, e, known, notes...)
		},
	})
	j.Flags(c)
	return c
}
