package command

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

func newNetworkChange(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "change",
		Short: "Change a founded network: draft, show, sign offline, submit",
		Long: `A change is a file that travels. One organisation drafts it from the configuration in
force. A majority of the organisations signs it with their root keys, and so does
every key that is new in it, each where the key is kept. One submits it. "sign" and
"submit" also take the drafts of "lacre node" and "lacre recovery".`,
	}, newNetworkChangeDraft(a), newNetworkChangeShow(a), newNetworkChangeSign(a), newNetworkChangeSubmit(a))
}

// changeDraft is the command line of `network change draft`.
type changeDraft struct {
	from                target
	trust               trustFlags
	history, out        string
	order               change.Order
	addOrganisations    []string
	addReplicas, bodies []string
	keeping             change.Keeping
	keepOwn             bool
	readers             readersFlags
	signing
}

func newNetworkChangeDraft(a *app) *cobra.Command {
	var d changeDraft
	c := a.reading(&cobra.Command{
		Use:   "draft",
		Short: "Draft the next configuration from the one in force",
		Long: `Reads the configuration in force from a replica, or from a file that "lacre trust
update" kept, verifies it with the trust bundle, and writes the next one, unsigned.

An organisation joins in three steps: a change adds it, with its member file; it
registers its nodes ("lacre node register"); if it runs replicas, a second change adds
them. Without --quorum the quorum follows rule C6.

--root-key replaces the root key of an organisation that was lost or copied; the old key
need not sign. From record version 2 on this ends its nodes, except those that you keep:
the first run lists them, then choose with --keep-node, --keep-own, --keep-all or --keep-none.
Check each node that you keep: anyone who had the old key could have registered it.

With --key you sign what you draft at once, and --out is the signed file for the others.`,
		Example: `  lacre network change draft --network institute --add-organisation county.member --out add-county.json
  lacre network change draft --network institute --add-replica county.member --out add-replica.json
  lacre network change draft --network institute --remove-replica replica-operator --out remove.json
  lacre network change draft --network institute --root-key county=KEY --keep-node endorser-county --out key.json
  lacre network change draft --network institute --limit lateness=96h --limit max-missing-ranges=128 --out limits.json
  lacre network change draft --network institute --notified-body inspection=KEY,KEY,KEY:2 --out body.json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runChangeDraft(c.Context(), &d) },
	})
	d.from.flags(c)
	d.trust.flags(c)
	d.flags(c)
	f := c.Flags()
	f.StringVar(&d.history, "configurations", "",
		"file of configurations that \"lacre trust update\" kept, instead of asking a replica")
	f.StringArrayVar(&d.addOrganisations, "add-organisation", nil, "member file of an organisation to add (repeat)")
	f.StringArrayVar(&d.order.RemoveOrganisations, "remove-organisation", nil, "id of an organisation to remove (repeat)")
	f.StringArrayVar(&d.order.RootKeys, "root-key", nil,
		"ORGANISATION=KEY: its new root key, a public key as \"lacre key show\" prints it (repeat)")
	f.StringArrayVar(&d.addReplicas, "add-replica", nil,
		"member file whose replicas to add to the quorum; register them first (repeat)")
	f.StringArrayVar(&d.order.RemoveReplicas, "remove-replica", nil, "id of a replica to remove from the quorum (repeat)")
	f.StringArrayVar(&d.bodies, "notified-body", nil,
		"ID[@ORGANISATION]=KEYS[:M] as in \"lacre network draft\": added, or replaced if the id exists (repeat)")
	f.StringArrayVar(&d.order.RemoveBodies, "remove-notified-body", nil, "id of a notified body to remove (repeat)")
	f.StringArrayVar(&d.order.EvidenceKeys, "evidence-key", nil,
		"ORGANISATION=HEX, or ORGANISATION= to remove it (repeat)")
	f.StringArrayVar(&d.order.Limits, "limit", nil, "NAME=VALUE; names are "+strings.Join(change.LimitNames(),
		", ")+" (repeat)")
	f.Uint32Var(&d.order.Quorum, "quorum", 0, "cosignatures of a certificate")
	f.Uint32Var(&d.order.RecordVersion, "record-version", 0,
		"version of the record formats from the next block on; older programs that do not know it stop")
	d.keepFlags(f)
	f.StringVar(&d.out, "out", "", "new file to write")
	d.readers.flags(c)
	f.StringArrayVar(&d.order.RemoveObservers, "remove-observer", nil, "id of an observer to remove (repeat)")
	return c
}

func (a *app) runChangeDraft(ctx context.Context, d *changeDraft) error {
	if d.out == "" {
		return usage("give --out FILE")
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
	for _, text := range d.bodies {
		b, err := founding.ParseBody(text)
		if err != nil {
			return usage("--notified-body %.40s: %w", text, err)
		}
		d.order.Bodies = append(d.order.Bodies, b)
	}
	var err error
	if d.order.Readers, d.order.Observers, err = d.readers.parse(); err != nil {
		return err
	}
	_, history, err := d.from.verified(ctx, &d.trust, d.history)
	if err != nil {
		return err
	}
	config, err := change.Draft(history.InForce(), d.order, time.Now())
	if err != nil {
		return err
	}
	if err := d.keep(ctx, history, config); err != nil {
		return err
	}
	d.warnOfLoss(ctx, a, history.InForce(), config)
	basis := &signers.Basis{Config: history.InForce()}
	if len(d.keys)+len(d.programs) > 0 {
		return a.draftSigned(ctx, d, basis, config)
	}
	e, err := a.createDraft(d.out, config)
	if err != nil {
		return err
	}
	a.say("each key holder signs it: \"lacre network change sign %s --key KEY.pem --network DIR --out SIGNED\"", d.out)
	return a.printChange(e, basis)
}

// draftSigned writes a draft with the signatures of whoever drafts it.
func (a *app) draftSigned(ctx context.Context, d *changeDraft, basis *signers.Basis,
	config *recordv1.NetworkConfig) error {
	_, e, err := statement.NewDraft(config)
	if err != nil {
		return err
	}
	if err := d.each(ctx, a, func(name string, signer crypto.Signer) error {
		return signers.Sign(basis, e, name, signer)
	}); err != nil {
		return err
	}
	signed, err := e.Encode()
	if err != nil {
		return err
	}
	if err := a.createFile(d.out, signed); err != nil {
		return err
	}
	a.say("the others sign it: \"lacre network change sign %s --key KEY.pem --network DIR --out SIGNED\", the last one "+
		"with --submit instead of --out", d.out)
	return a.printChange(e, basis)
}

// verified is the history of a replica, or of a file, proven from the trust
// bundle of the flags or of the network's directory.
func (t *target) verified(ctx context.Context, f *trustFlags,
	file string) (*recordv1.ConfigurationHistory, *governance.History, error) {
	n, err := t.network()
	if err != nil {
		return nil, nil, err
	}
	pinned, err := f.read(n)
	if err == nil && pinned == nil {
		err = usage("a trust bundle is needed to verify the configuration: give --trust FILE, or --network DIR")
	}
	if err != nil {
		return nil, nil, err
	}
	var history *recordv1.ConfigurationHistory
	if file != "" {
		history, err = change.ReadHistory(file)
	} else {
		err = t.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
			history, err = change.Fetch(ctx, client)
			return err
		})
	}
	if err != nil {
		return nil, nil, err
	}
	verified, err := governance.Verify(history, pinned)
	if errors.Is(err, governance.ErrHistory) || errors.Is(err, governance.ErrFork) {
		err = &exitError{code: ExitRefuted, err: err}
	} else if errors.Is(err, governance.ErrGap) {
		err = &exitError{code: ExitUndecidable, err: err}
	}
	return history, verified, err
}

// shownParty is one whose signatures a statement takes.
type shownParty struct {
	Who     string `json:"who"`
	Signed  int    `json:"signed"`
	Missing int    `json:"missing"`
}

// printChange shows what a statement changes, its digest, and who has signed.
func (a *app) printChange(e *envelope.Envelope, known *signers.Basis) error {
	text, err := statement.Text(e)
	if err != nil {
		return err
	}
	v := struct {
		Digest     string       `json:"digest"`
		Type       string       `json:"payload_type"`
		Difference []string     `json:"difference"` // of a configuration, to the one in force
		Nodes      []string     `json:"nodes"`      // that stay or end, where a root key is new
		Parties    []shownParty `json:"parties"`
		Text       string       `json:"text"`
	}{Digest: e.Digest().String(), Type: e.PayloadType, Difference: []string{}, Nodes: []string{},
		Parties: []shownParty{}, Text: text}
	var b strings.Builder
	if m, err := configurationOf(e); err != nil {
		return err
	} else if m != nil && known != nil {
		before := known.Config.Message
		v.Difference = change.Difference(before, m)
		fmt.Fprintf(&b, "configuration %d of network %s, after %d in force\n  %s\n", m.GetHeader().GetSequence(),
			m.GetName(),
			before.GetHeader().GetSequence(), strings.Join(v.Difference, "\n  "))
		fate, err := known.Nodes(m)
		if err != nil {
			return err
		}
		for _, line := range fate {
			v.Nodes = append(v.Nodes, line)
			fmt.Fprintf(&b, "  %s\n", line)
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
			fmt.Fprintf(&b, "  %-44s %d signed, %d missing\n", p.Who, p.Signed, p.Missing)
		}
	}
	fmt.Fprintf(&b, "digest   %s\n", v.Digest)
	return a.print(v, b.String())
}

// configurationOf is the configuration that a statement is; nil for another kind.
func configurationOf(e *envelope.Envelope) (*recordv1.NetworkConfig, error) {
	if e.PayloadType != record.TypeNetworkConfig {
		return nil, nil
	}
	m := new(recordv1.NetworkConfig)
	return m, record.Decode(e.Payload, record.MaxBytes, m)
}

func newNetworkChangeShow(a *app) *cobra.Command {
	var j judging
	c := a.reading(&cobra.Command{
		Use:   "show FILE",
		Short: "Show what a change does, who has signed it, and who must still sign",
		Long: `Compares a configuration with the one in force and checks the signatures. The
configuration in force is the one that "lacre trust update" last kept in the --network
directory or, with --online, the one on the certified ledger: then you also see whether
the network can measure after the change.`,
		Example: `  lacre network change show add-county.json --network institute
  lacre network change show add-county.dsse --network institute --json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			e, err := readDraft(args[0])
			if err != nil {
				return err
			}
			known, err := j.judge(c.Context(), e)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			a.warnOfLossIn(c.Context(), &j.target, e, known)
			return a.printChange(e, known)
		},
	})
	j.flags(c)
	return c
}

func newNetworkChangeSign(a *app) *cobra.Command {
	s := new(approvalSign)
	c := newSign(a, s)
	c.Short = "Sign a change, a registration or a revocation, offline"
	c.Long = `Shows everything that a draft says, asks for its digest, and adds signatures. You can
sign a signed file again, so that it travels from organisation to organisation. With
--network, keys that may not sign are refused, and missing signatures are listed.
Whoever signs last can submit it at once, with --submit instead of --out.

A configuration needs a majority of the root keys in force, and every key that is new
in it: root keys of new organisations, cosigner and log keys of new replicas, keys of
new notified bodies. A registration needs the organisation's root key and the node's
own key. Repeat --key to sign with several keys at once.`
	c.Example = `  lacre network change sign add-county.json --key institute/keys/institute.pem --network institute --out 1.dsse
  lacre network change sign 1.dsse --key county/keys/county.pem --network institute --digest HEX --out 2.dsse
  lacre network change sign 2.dsse --key operator.pem --network operator --submit`
	c.Flags().BoolVar(&s.submitNow, "submit", false, "submit the signed change and wait until it is certified")
	return c
}

func newNetworkChangeSubmit(a *app) *cobra.Command {
	c := newSubmit(a, "lacre network change sign")
	c.Short = "Submit a signed change and wait until it is certified"
	c.Long = `Sends the change to an approval service, which checks it and submits it to the ledger.
A new configuration takes effect when the old and the new replicas have certified it,
each with their quorum (rule C6). Afterwards run "lacre trust update" to extend the
trust bundle.

--dry-run checks it against the certified state and submits nothing.`
	c.Example = `  lacre network change submit 3.dsse --network institute --dry-run
  lacre network change submit 3.dsse --network institute`
	return c
}
