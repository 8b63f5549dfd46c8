package noticecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/cli/internal/evidencecmd"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	"github.com/lacre-metrology/lacre/internal/notified/sitelink"
	"github.com/lacre-metrology/lacre/internal/view"
)

// noticeRun holds the flags of "notice".
type noticeRun struct {
	base.Target
	trust    base.TrustFlags
	reader   evidencecmd.ReaderFlags
	zone     base.ZoneFlag
	language string
	out, url string
	withdraw bool
	reissue  bool

	timestamps, authorities string
	modules                 []string
}

// NewNotice returns the command "lacre notice".
func NewNotice(a *base.App) *cobra.Command {
	var r noticeRun
	c := a.Reading(&cobra.Command{
		Use:   "notice METER COUNTER | notice FILE",
		Short: "Prepare the code, QR code, report and picture for a ticket or a bill",
		Long: `Fetches and verifies one measurement, or each measurement in a list, and writes
a folder with everything needed to send a notice about it. It prints an index
with the status of each notice.

Each folder has these files:

  code.txt, link.txt  the notice code, and the link that checks it on the web site
  qr.svg, qr.png      the link as a QR code
  report.html         the printable report
  bundle, bundle.*    the bundle, its later statements and its proofs
  case.zip            one file for a court: the bundle's files, module and report
  evidence-1.jpg      with --key: the decrypted evidence (mode 0600)

A public module is fetched from the network's endorsers. A withheld module is
never added to a case file, even if you give it with --module.

FILE is a table with the columns "meter" and "counter", as written by psql,
sqlite3 or a spreadsheet. Other columns are ignored. Use "-" for standard input.

The command prints an index as CSV, or with --json as one object per line. Each
row has the assessment, the value to use and one of these statuses:

  ready      the measurement is verified and unchallenged: send the notice
  reissued   it is corrected, and the notice has the recalculated value, which is
             not endorsed; it replaces any earlier notice
  withheld   it is contested, corrected, late, refused or a test signal, has
             error flags, or its tolerance cannot be deducted or is smaller than
             its uncertainty: no folder is written
  withdrawn  like withheld, or a recovery dropped it, and an earlier run wrote a
             notice, whose folder is renamed to NAME.withdrawn; that is final
  failed     it could not be verified, or the notice could not be completed

A row that fails does not stop the others. Run the command again to resume, or to
recheck notices, even after their raw signals have expired. Every download of
evidence is recorded on the ledger with --purpose, so files that are already
there are not downloaded again.

With --reissue, a corrected measurement gets a notice in NAME.reissued-RECORD,
where RECORD is the correction. The withdrawn notice keeps all its files.
--withdraw withdraws all listed notices, prevents their reissue, and needs only
--out. See docs/reference/measurements.md.

Exit code: 0 if every notice is ready or reissued, or was withdrawn with
--withdraw. Otherwise the highest of: 1 if one is withheld, withdrawn or not
genuine; 2 if one could not be checked or its result was not recomputed; 3 if
one failed for another reason.`,
		Example: `  lacre notice my-meter 41 --url https://radar.example --out notices
  lacre notice tickets.csv --url https://radar.example --out notices >index.csv
  lacre notice - --url https://radar.example --out notices --key authority.pem --purpose "batch 17" --json
  lacre notice corrected.csv --url https://radar.example --out notices --reissue
  lacre notice cancelled.csv --out notices --withdraw`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) != 1 && len(args) != 2 {
				return base.Usage("give METER COUNTER, or a FILE that lists measurements; usage: %s", c.UseLine())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error { return runNotice(c.Context(), a, &r, args) },
	})
	r.Flags(c)
	r.trust.Flags(c)
	f := c.Flags()
	f.StringVar(&r.url, "url", "", "`address` of the network's public web site, such as https://radar.example")
	f.StringVarP(&r.out, "out", "o", "", "`directory` for the notices; created if it does not exist")
	f.BoolVar(&r.withdraw, "withdraw", false, "withdraw the listed notices, whatever their assessment")
	f.BoolVar(&r.reissue, "reissue", false,
		"write a notice with the recalculated value for each corrected measurement")
	f.StringArrayVar(&r.modules, "module", nil,
		"`file` of a module that is withheld or cannot be fetched; may be repeated")
	base.TimestampsFlag(f, &r.timestamps)
	base.AuthoritiesFlag(f, &r.authorities)
	r.reader.Register(f)
	casefile.LanguageFlag(c, &r.language)
	r.zone.Register(f, "for the times in the reports (default: this computer's)")
	r.StaleFlag(c, view.DefaultLimit)
	a.StrictFlag(c)
	base.Rare(c, "module", "timestamps", "authorities", "reader", "passphrase-file")
	base.OnlyWith(c, "key", "reader", "passphrase-file")
	base.IgnoredWith(c, "withdraw", "url", "module", "timestamps", "authorities", "key", "purpose", "reader",
		"passphrase-file", "lang", "zone", "stale", "trust", "pin", "network", "server", "as", "timeout", "strict")
	return c
}

// check validates the flags, and returns the address of the page that checks a notice code.
func (r *noticeRun) check() (page string, err error) {
	switch {
	case r.out == "" || r.out == "-":
		return "", base.Usage("give --out DIR: the directory for the notices")
	case r.Stale() <= 0:
		return "", base.Usage("--stale is %s, want more than 0", r.Stale())
	case (r.reader.KeyFile == "") != (r.reader.Purpose == ""):
		return "", base.Usage("give --key and --purpose together: the ledger records why evidence is read")
	case r.withdraw && r.reissue:
		return "", base.Usage("give either --withdraw or --reissue, which withdraws the notices that it replaces")
	case r.withdraw:
		return "", nil
	}
	site, err := sitelink.Parse(r.url)
	if err != nil {
		return "", base.Usage("%w", err)
	}
	if path.Base(site.Path) == "check" {
		return site.JoinPath("/").String(), nil
	}
	return site.JoinPath("check/").String(), nil
}

// noticeList returns the measurements that the arguments name.
func noticeList(a *base.App, args []string) ([]listRow, error) {
	if len(args) == 2 {
		one := parseListRow(args[0], args[1])
		if one.err != nil {
			return nil, base.Usage("%w", one.err)
		}
		return []listRow{one}, nil
	}
	list, err := readList(args[0], a.In)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, base.Usage("there is no file %s; give a list of measurements, or METER COUNTER", args[0])
	}
	if err == nil && len(list) == 0 { // not an error, because sqlite3 prints nothing on a day without tickets
		a.Say("warning: the list is empty; if you expected measurements, check the query or export that produced it")
	}
	return list, err
}

func runNotice(ctx context.Context, a *base.App, r *noticeRun, args []string) error {
	list, err := noticeList(a, args)
	if err != nil {
		return err
	}
	w := &noticeWriter{dir: r.out, zone: r.zone.Display(), language: r.language, stale: r.Stale(),
		withdraw: r.withdraw, reissue: r.reissue}
	if w.page, err = r.check(); err != nil {
		return err
	}
	if r.withdraw {
		if _, err := os.Stat(r.out); err != nil { // a mistyped directory would leave the notices ready
			return base.Usage("--out: %w; give the directory that has the notices", err)
		}
		return writeNotices(ctx, a, w, list)
	}
	if w.trust, err = r.trust.Required(&r.Target); err != nil {
		return err
	}
	a.SayTrust(&r.trust)
	if err := r.prepareCases(ctx, w); err != nil {
		return err
	}
	if r.reader.KeyFile != "" {
		network, err := r.Required()
		if err != nil {
			return err
		}
		if w.reader, err = r.reader.Open(a, network); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(r.out, noticeDirMode); err != nil {
		return err
	}
	engine, err := runner.New(ctx)
	if err != nil {
		return err
	}
	defer engine.Close() //nolint:errcheck // its results have already been used.
	w.runner = engine
	w.fetchModule = r.PublicModules(a)

	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	if err := r.openLedger(ctx, w); err != nil {
		return err
	}
	if w.reader == nil {
		return writeNotices(ctx, a, w, list)
	}
	gateways := &base.Target{Dir: r.Dir, Patience: r.Patience} // --server names the replica
	return evidencecmd.CallGateway(ctx, gateways, w.reader.Identity,
		func(ctx context.Context, gateway evidencev1.EvidenceServiceClient) error {
			w.gateway = gateway
			return writeNotices(ctx, a, w, list)
		})
}

// openLedger gives w its replica. The index accounts for every row, so a replica that is unreachable, old or forged
// fails the rows and not the command.
func (r *noticeRun) openLedger(ctx context.Context, w *noticeWriter) error {
	open, err := r.Audit().Trusting(w.trust).Connect(ctx)
	if err != nil {
		return err
	}
	v, err := open()
	if err != nil {
		w.replicaErr = err
		return ctx.Err()
	}
	w.replica = v
	w.fetchReveals = v.Reveals
	w.fetchEquivocations = v.EquivocationsFor
	w.trust = v.Trust
	w.replicaErr = r.Present().CheckAge(v)
	return nil
}

// prepareCases reads what the case files need besides the replica's answers.
func (r *noticeRun) prepareCases(ctx context.Context, w *noticeWriter) (err error) {
	w.authorities = r.authorities
	if w.modules, err = base.ReadModules(r.modules); err != nil {
		return err
	}
	if w.stamps, err = r.Timestamps(ctx, r.timestamps); err != nil {
		return err
	}
	return casefile.TrustAuthorities(&w.options, r.authorities)
}

// writeNotices processes the list in order, prints the index, and returns the exit status.
func writeNotices(ctx context.Context, a *base.App, w *noticeWriter, list []listRow) (err error) {
	if w.reissued, err = findReissued(w.dir); err != nil {
		return err
	}
	index, err := newIndex(a)
	if err != nil {
		return err
	}
	result := base.Result{Binding: true} // a row has its own exit code unless its notice may be sent
	exit := base.ExitOK
	counts := map[string]int{}
	seen := map[string]int{} // line number, by folder name
	var unreachedErr error   // the last failure to reach a node, which is reported with its remedy
	for _, l := range list {
		if l.err == nil {
			if first, ok := seen[l.folder()]; ok { // a second row could become a second ticket
				a.Say("%s: skipped, because line %d lists the same measurement", l, first)
				continue
			}
			seen[l.folder()] = l.line
		}
		row := w.process(ctx, l)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := index(row); err != nil {
			return err
		}
		if row.exit != base.ExitOK {
			a.Say("%s: %s: %s", l, row.Status, row.Reason)
		}
		if row.err != nil && base.Unreached(row.err) {
			unreachedErr = row.err
		}
		if row.Status == statusReady || row.Status == statusReissued {
			result.NoteCaveats(row.Assessment)
		}
		if row.notRecomputed != "" {
			result.NotRecomputed = fmt.Sprintf("%s: %s", l, row.notRecomputed)
		}
		exit = max(exit, row.exit)
		counts[row.Status]++
	}
	total := fmt.Sprintf("%d ready, %d withheld, %d withdrawn, %d failed", counts[statusReady],
		counts[statusWithheld], counts[statusWithdrawn], counts[statusFailed])
	if w.reissue || counts[statusReissued] > 0 {
		total += fmt.Sprintf(", %d reissued", counts[statusReissued])
	}
	if w.exposed > 0 {
		a.Say("warning: case files from an earlier run contain a module that is now withheld (%d in all): "+
			"write notices that you have not sent yet to a new folder", w.exposed)
	}
	a.Say("notices in %s: %s", w.dir, total)
	if unreachedErr != nil {
		return &base.ExitError{Code: exit, Err: unreachedErr}
	}
	return a.Judge(&result, exit)
}
