package metering

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/internal/intake/importer"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
)

// importDir holds an importer's state, in the directory of the network or of a single meter.
const importDir = "import"

type ocmfImport struct {
	MeterFlags
	evidenceKey             string
	timeout                 time.Duration
	state                   string
	all, follow, dry, retry bool
	forget, renumbered      bool
	meterNumber             string
}

// NewOCMFImport returns the command "lacre ocmf import".
func NewOCMFImport(a *base.App) *cobra.Command {
	var o ocmfImport
	c := a.Reading(&cobra.Command{
		Use:   "import METER|--all FILE|FOLDER|-...",
		Short: "Put charging records on the ledger as certified measurements",
		Long: `Verifies each record with its station's registered key, and submits a
measurement for each session that is not yet on the ledger. It is safe to repeat
the command with the same records or after it was killed. "-" reads standard
input.

With METER, all records must come from that station. The output lists the
records that were left out and the missing pages. The meter's directory
remembers the serial number of the first import, and records with another
number are left out. If several meters share the key, the first import needs
--meter-number, unless the id names the number (dual-a or cs-dual-a for DUAL-A).

With --all, each record is assigned to the station whose key signed it, among
the stations whose meter keys are in the network directory. The command
remembers its position in each file. It keeps incomplete sessions until their
remaining pages arrive, and records of unknown stations until the stations are
registered. not-imported.csv in the --state folder lists these records with the
cause. The folder contains complete records, which may identify drivers.

The ledger is shared with other organisations. For a record that may identify a
driver, only the page numbers, times and register readings go on the ledger.
Such records are left out unless you give --evidence-key: the full record is
then encrypted for that authority and stored by the gateway. In that case only
the importer has checked the station's signature, and the receipt states this.

A station that uses the module ocmf 1.0.0 takes no new records. Move it to
2.0.0 first, as docs/charging-records.md describes.

Exit code: 0 no record was left out; 3 some were left out, or the import failed.
With --strict, also 1 if an imported session has no energy value, and 2 if pages
are missing or records are still waiting.`,
		Example: `  lacre ocmf import my-station records/
  lacre ocmf import my-station records/ --dry-run
  lacre ocmf import my-station january.xml february.xml --evidence-key evidence.pub --json
  lacre ocmf import --all /var/log/backend --follow --evidence-key evidence.pub
  lacre ocmf import --all --requeue --evidence-key evidence.pub`,
		Args: func(c *cobra.Command, args []string) error {
			switch {
			case !o.all && len(args) < 2:
				return base.Usage("name the meter, and a file or a folder with its records, or give --all for the records of "+
					"many stations; usage: %s", c.UseLine())
			case len(args) == 0 && !o.retry && !o.forget:
				return base.Usage("name a file or a folder with records, or \"-\" for standard input")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error { return runOCMFImport(c.Context(), a, &o, args) },
	})
	o.Flags(c)
	o.Trust.Flags(c)
	o.StaleFlag(c, view.DefaultLimit)
	f := c.Flags()
	base.PublicKeyVar(f, &o.evidenceKey, "evidence-key",
		"public key of the authority that may open records that name a driver: a file, or hexadecimal")
	base.DurationVar(f, &o.timeout, "timeout", 10*time.Minute, "how long to wait for a station's receipts")
	f.BoolVar(&o.dry, "dry-run", false, "show what would be imported, without importing it")
	f.BoolVar(&o.all, "all", false, "import the records of all stations, instead of one METER's")
	f.BoolVar(&o.follow, "follow", false, "keep watching for new files, lines and stations until Ctrl-C")
	f.BoolVar(&o.retry, "requeue", false, "first retry the records in not-imported.csv")
	f.BoolVar(&o.forget, "forget", false, "first discard the records in not-imported.csv")
	f.StringVar(&o.state, "state", "", "`folder` for the importer's private state (default: "+importDir+
		" in the directory of the network, or of METER)")
	f.StringVar(&o.meterNumber, "meter-number", "", "import only the records of the meter with this serial `NUMBER`")
	f.BoolVar(&o.renumbered, "renumbered", false,
		"the records are of the same meter as the earlier ones, although they have another serial number")
	base.Rare(c, "requeue", "forget", "state", "timeout", "meter-number", "renumbered")
	a.StrictOnRequest(c)
	return a.Summarising(c)
}

func (o *ocmfImport) check() error {
	switch {
	case o.all && (o.dir != "" || o.Server != ""):
		return base.Usage("--all finds meters and nodes in the network's directory: leave out --dir and --server")
	case o.all && (o.meterNumber != "" || o.renumbered):
		return base.Usage("--meter-number and --renumbered concern one station: name its METER instead of --all")
	case o.follow && o.renumbered:
		return base.Usage("--renumbered confirms one change of the number: give it once, without --follow")
	case o.dry && (o.follow || o.retry || o.forget):
		return base.Usage("--dry-run changes nothing: leave out --follow, --requeue and --forget")
	case o.retry && o.forget:
		return base.Usage("give --requeue or --forget, not both")
	case (o.retry || o.forget) && !o.all && !o.follow:
		return base.Usage("--requeue and --forget need --all or --follow, because other imports keep no records between " +
			"runs")
	}
	return nil
}

// configure returns the import that the command line asks for.
func (o *ocmfImport) configure(ctx context.Context, a *base.App,
	args []string) (c importer.Config, network *stationNetwork, err error) {
	if err := o.check(); err != nil {
		return c, nil, err
	}
	network = &stationNetwork{MeterFlags: o.MeterFlags, app: a, timeout: o.timeout}
	if network.evidenceKey, err = hex.DecodeString(o.evidenceKey); err != nil {
		return c, nil, base.Usage("--evidence-key: %w", err)
	}
	c = importer.Config{Network: network, Dir: o.state, Paths: args, Stdin: a.In, Single: !o.all, Follow: o.follow,
		Retry: o.retry, Forget: o.forget, DryRun: o.dry, Seal: o.evidenceKey != "", Timeout: o.timeout,
		Warn: network.warn, MeterNumber: o.meterNumber, Renumbered: o.renumbered}
	var home string
	if o.all {
		home, err = network.useAll()
	} else {
		c.Paths = args[1:]
		home, err = network.useOne(ctx, args[0])
	}
	if c.Dir == "" {
		c.Dir = filepath.Join(home, importDir)
	}
	c.NetworkID, c.Skip = network.id, []string{home}
	if i := slices.Index(c.Paths, "-"); i >= 0 && slices.Contains(c.Paths[i+1:], "-") {
		return c, nil, base.Usage("standard input can be read once: give \"-\" once")
	}
	return c, network, err
}

func runOCMFImport(ctx context.Context, a *base.App, o *ocmfImport, args []string) error {
	if o.follow {
		a.QueueErr()
	}
	c, network, err := o.configure(ctx, a, args)
	if err != nil {
		return err
	}
	bar := progress.New(a.Err, "stations")
	defer bar.Stop()
	c.Progress = func(done, total int) {
		network.saying.Lock()
		defer network.saying.Unlock()
		if total > 1 && !o.follow {
			bar.Set(done, total)
		}
	}
	last := ""
	c.Round = func(s *importer.Summary) {
		if text := fleetLine(s, false); text != last {
			network.warn("%s %s", time.Now().UTC().Format(time.RFC3339), text)
			last = text
		}
	}
	s, err := importer.Run(ctx, c)
	bar.Stop()
	if s == nil || err != nil && s.Imported+s.Known+s.Left+s.Waiting == 0 {
		return err
	}
	left := s.Left
	summary := summariseImport(s, o.dry, err)
	if c.Single && !o.follow {
		out := oneStation(args[0], s, o.dry)
		left = len(out.Left)
		summary.Add("Meter", out.Meter)
		err = errors.Join(err, a.Answer(out, escape.Fields(out).text(s), summary))
	} else {
		summary.Add("Fleet", plural.Count(s.Stations, "station"))
		err = errors.Join(err, a.Answer(s, fleetText(s, o.dry), summary))
	}
	if err != nil {
		return err
	}
	if left > 0 && ctx.Err() == nil {
		return base.Exit(base.ExitFailed)
	}
	return a.Judge(resultOfImport(s), base.ExitOK)
}

// resultOfImport returns what --strict judges. An import shows no value, so only a bill assesses its sessions.
func resultOfImport(s *importer.Summary) *base.Result {
	result := new(base.Result)
	if s.Refused > 0 {
		result.Unusable = plural.Phrase(s.Refused, "session has", "sessions have") + " no energy value"
	}
	switch {
	case s.Left+s.Waiting+s.Queued > 0:
		result.Incomplete = "some records are not on the ledger yet"
	case len(s.Gaps) > 0:
		result.Incomplete = "pages are missing"
	}
	return result
}

// imported is the result of importing the records of one station.
type imported struct {
	Meter    string   `json:"meter"`
	Imported int      `json:"imported"` // imported sessions
	Sealed   int      `json:"sealed"`   // imported sessions that are extracts
	Refused  int      `json:"refused"`  // imported sessions without an energy value
	Known    int      `json:"known"`    // sessions that were already on the ledger
	Left     []string `json:"left,omitempty"`
	Gaps     []string `json:"missingPages,omitempty"`
	DryRun   bool     `json:"dryRun,omitempty"`
}

func oneStation(id string, s *importer.Summary, dry bool) *imported {
	out := &imported{Meter: id, Imported: s.Imported, Sealed: s.Sealed, Refused: s.Refused, Known: s.Known, Gaps: s.Gaps,
		DryRun: dry}
	for _, e := range s.Entries {
		out.Left = append(out.Left, e.Place+": "+e.Cause)
	}
	if more := s.Left + s.Waiting - len(s.Entries); more > 0 {
		out.Left = append(out.Left, plural.Count(more, "more record"))
	}
	return out
}

func (i *imported) text(s *importer.Summary) string {
	var b strings.Builder
	escape.Fprintf(&b, "meter %s: sessions %s %d, already on the ledger %d\n",
		i.Meter, importedVerb(i.DryRun), i.Imported, i.Known)
	writeKinds(&b, s, i.Meter)
	for _, left := range i.Left {
		escape.Fprintf(&b, "left out: %s\n", left)
	}
	if len(i.Gaps) > 0 {
		escape.Fprintf(&b, "missing pages: %s\n", strings.Join(i.Gaps, ", "))
	}
	return b.String()
}

func importedVerb(dry bool) string {
	if dry {
		return "to be imported"
	}
	return "imported"
}

func writeKinds(b *strings.Builder, s *importer.Summary, meter string) {
	const sealed = "only their readings are on the ledger; the full records are sealed as evidence"
	if s.Named > 0 {
		escape.Fprintf(b, "%d of them name their driver: %s\n", s.Named, sealed)
	}
	if others := s.Sealed - s.Named; others > 0 {
		escape.Fprintf(b, "%d of them cannot be checked by the meter's module: %s\n", others, sealed)
	}
	if s.Refused > 0 {
		escape.Fprintf(b, "%d of them have no energy value; \"lacre meter measurements %s\" shows why\n",
			s.Refused, meter)
	}
	if s.Other > 0 {
		escape.Fprintf(b, "%s for pages outside whole sessions\n",
			plural.Phrase(s.Other, "other measurement accounts", "other measurements account"))
	}
}

func fleetLine(s *importer.Summary, dry bool) string {
	return fmt.Sprintf("%s: sessions %s %d, already on the ledger %d; records waiting %d, left out %d",
		plural.Count(s.Stations, "station"), importedVerb(dry), s.Imported, s.Known, s.Waiting, s.Left)
}

// shownEntries is how many entries a dry run of many stations prints.
const shownEntries = 20

func fleetText(s *importer.Summary, dry bool) string {
	var b strings.Builder
	b.WriteString(fleetLine(s, dry) + "\n")
	writeKinds(&b, s, "METER")
	if s.Queued > 0 {
		escape.Fprintf(&b, "%s records in the queue; the next import continues with them\n",
			plural.Phrase(s.Queued, "station has", "stations have"))
	}
	for _, e := range s.Entries[:min(len(s.Entries), shownEntries)] {
		escape.Fprintf(&b, "%s: %s: %s\n", e.Status, e.Place, e.Cause)
	}
	if s.List != "" && s.Left+s.Waiting > 0 {
		escape.Fprintf(&b, "%s lists them with their causes; --requeue tries them again, and --forget discards them\n",
			s.List)
	}
	return b.String()
}
