package metering

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/simulate"
)

// NewMeterSend returns the command "lacre meter send".
func NewMeterSend(a *base.App) *cobra.Command {
	m := MeterFlags{summarises: true}
	var r base.RecordingFlags
	var beside Attached
	var timeout time.Duration
	var dryRun, yes, again bool
	c := a.Reading(&cobra.Command{
		Use:   "send METER --recording FILE --rate HZ",
		Short: "Sign recordings from files, send them, and wait for the receipts",
		Long: `Signs recordings with the meter's key, sends them to a gateway, and prints each
result. A recording is a text file with one column per channel or, for an
interval meter, a table of intervals. If a recording was too long for a public
module, the result gives both sizes.

` + base.RecordingForms + `

Values are scaled and rounded to 16 bits. --rate must be the meter's registered
rate, because recordings are not resampled. meter/testdata/example.csv is an
example.

Each recording is dated when it is signed. For a meter that measures without a
pause, such as a heat meter, give --consecutive. The built-in energy meter does
not need that flag.

A table of intervals is split into samples of at most 24 intervals. Intervals
that are already signed are skipped, so a longer export adds only what is new.
Rows that the module will refuse go into separate samples. The meter's directory
remembers the tables' meter numbers, and a table with another number is refused.
If only the number has changed, give --renumbered once.

If import and export are in separate files, give both in one command. A
missing direction needs --one-direction, because it is signed as zero and cannot
be added later. The meter's directory remembers that answer, and those about
unknown marks and columns.

A signed interval cannot be replaced. --dry-run shows how a table is understood,
with its period, total and gaps. It uses the registration in the meter's
directory, and needs no network. At a terminal, the command shows the same and
asks before it signs, unless you give --yes.

Each sample stays in the outbox until its receipt is verified. If there is no
answer within --timeout, repeat the command: it delivers the pending sample, and
does not sign its recording again. One of the last 1,000 recordings that is
already recorded needs --again. This does not apply to a meter that measures
without a pause.

Exit code:
` + strictHelp,
		Example: `  lacre meter send my-meter --recording meter/testdata/example.csv --rate 1000
  lacre meter send my-meter --recording a.csv --recording b.csv --rate 1000 --scale 5000 --json
  lacre meter send my-meter --recording c.txt --rate 2000 --separator tab
  lacre meter send my-home --recording counts.csv
  lacre meter send my-home --recording import.csv --recording export.csv
  lacre meter send my-home --recording load.csv --energy power --skip-estimates --dry-run
  lacre meter send my-home --recording p1.csv --energy readings --zone Europe/Amsterdam
  lacre meter send my-home --recording utility.csv --import-column 'Volume where Type=Offtake*'`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if len(r.Files) == 0 {
				return base.Usage(giveRecording)
			}
			lookUp := m.registration
			if dryRun {
				lookUp = m.storedRegistration
			}
			registered, err := lookUp(c.Context(), args[0])
			if err != nil {
				return err
			}
			if !hasIntervals(registered) {
				a.NoEffect(c, "unless the meter is an interval meter", "yes", "zone", "one-direction", "uncorrected")
			} else if dryRun {
				a.NoEffect(c, "with --dry-run", "yes")
			}
			planned, err := m.planSending(a, &r, registered)
			if err != nil {
				return err
			}
			if dryRun {
				text := previewText(planned.previews) + "This is a dry run: nothing was signed.\n"
				return a.Print(planned.previews, text)
			}
			if hasIntervals(registered) && len(planned.vectors) > 0 && a.OnTerminal() && !yes {
				if err := m.confirm(a, registered, planned); err != nil {
					return err
				}
			}
			if hasIntervals(registered) || m.consecutive || simulate.NewPace(registered).IsJoined() {
				a.NoEffect(c, "for a table of intervals, or a meter that measures without a pause", "again")
			} else if err := m.screenRecordings(args[0], planned, again); err != nil {
				return err
			}
			return m.send(c.Context(), a, &beside, args[0], timeout, planned)
		},
	})
	m.Flags(c)
	m.receiptsFlag(c)
	m.Trust.Flags(c)
	beside.Flags(c)
	declareRecordingFlags(a, &r, c.Flags())
	m.confirmed.declareFlags(c.Flags())
	c.Flags().BoolVar(&m.consecutive, "consecutive", false,
		"begin each recording where the previous one ends, and send them in real time")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show how the files are understood, and sign nothing")
	c.Flags().BoolVar(&yes, "yes", false, "sign a table of intervals without asking at a terminal")
	c.Flags().BoolVar(&again, "again", false, "sign a recording even if this meter has already sent the same signal")
	base.DurationVar(c.Flags(), &timeout, "timeout", time.Minute, "how long to wait for the receipts")
	m.JudgeDelivery(a, a.StrictFlag(c))
	a.Summarising(c)
	base.IgnoredWith(c, "dry-run", "details", "timeout", "consecutive", "server", "spki", "as", "trust", "pin",
		"evidence", "evidence-key", "media-type", "strict", "again")
	base.Rare(c, "again", "consecutive", "yes", "timeout", "evidence", "evidence-key", "offset", "wide", "separator",
		"whole", "time-column", "decimal-comma", "zone", "import-column", "export-column", "energy-unit", "energy",
		"decimal-point", "thousands", "net", "add-columns", "times", "midnight", "date-order", "skip-estimates",
		"meter-number", "renumbered", "ignore-column", "ignore-line", "empty-cells", "one-direction",
		"measured-mark", "skip-mark", "clock", "numbered-minutes", "length-column", "round", "uncorrected")
	return c
}

// declareRecordingFlags declares the flags that name and describe the files.
func declareRecordingFlags(a *base.App, r *base.RecordingFlags, flags *pflag.FlagSet) {
	r.Flags(flags, "`file` of one recording (repeat)", "rows per second, in `Hz`")
	r.TableFlags(flags)
	a.Zone.Register(flags, base.ZoneOfTables)
}

const giveRecording = "give --recording FILE and --rate HZ"

// storedRegistration returns the registration in the meter's directory. It contacts no gateway and writes nothing.
func (m *MeterFlags) storedRegistration(_ context.Context, id string) (*meter.Registration, error) {
	dir, err := m.At(id)
	if err != nil {
		return nil, err
	}
	stored, err := meter.ReadRegistration(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, remedy.With(fmt.Errorf("a dry run needs the registration of meter %s, but %s has none", id, dir),
			`check the meter's id and --dir; for a registered meter, "lacre meter heartbeat `+id+`" fetches it`)
	}
	if err != nil {
		return nil, err
	}
	if stored.MeterID != id {
		return nil, base.Usage("%s belongs to meter %s, not to %s: check --dir", dir, stored.MeterID, id)
	}
	return stored, nil
}

// A sendPlan is what one run of the command is to sign.
type sendPlan struct {
	vectors       [][][]int16
	sources       []string  // one for each vector
	previews      []preview // one for each file, or for all that are joined
	journalLength int64     // when the plan was made

	// tickets is nil, or has one element for each vector. It is zero unless an earlier run left the vector pending.
	tickets       []meter.Ticket
	sentBeforeErr error // names the recordings that are recorded already
}

// keepPending removes the vectors that have no ticket.
func (p *sendPlan) keepPending() {
	all := *p
	*p = sendPlan{}
	for i, ticket := range all.tickets {
		if ticket.Counter != 0 {
			p.vectors = append(p.vectors, all.vectors[i])
			p.sources = append(p.sources, all.sources[i])
			p.tickets = append(p.tickets, ticket)
		}
	}
}

// screenRecordings calls recordingStore.screen for a meter.
func (m *MeterFlags) screenRecordings(id string, planned *sendPlan, again bool) error {
	dir, err := m.At(id)
	if err != nil {
		return err
	}
	if m.recordings, err = readRecordings(dir); err != nil {
		return err
	}
	return m.recordings.screen(planned, again)
}

// send signs and delivers what is planned.
func (m *MeterFlags) send(ctx context.Context, a *base.App, beside *Attached, id string, timeout time.Duration,
	planned *sendPlan) error {
	if planned.sentBeforeErr != nil && len(planned.vectors) == 0 {
		return planned.sentBeforeErr
	}
	err := SendBeside(ctx, a, m, beside, id, timeout, len(planned.vectors),
		func(_ *meter.Registration, i int) (SentSample, [][]int16, error) {
			one := SentSample{Source: planned.sources[i]}
			if planned.tickets != nil {
				one.ticket = planned.tickets[i]
			}
			return one, planned.vectors[i], nil
		})
	return errors.Join(err, planned.sentBeforeErr)
}

// planSending reads the raw vectors that a meter is to sign.
func (m *MeterFlags) planSending(a *base.App, r *base.RecordingFlags, to *meter.Registration) (*sendPlan, error) {
	r.ScaledFor(to) // sets the rate of an interval meter
	r.ExpectRate(to.SampleRateMillihertz)
	rate := r.Options.RateHz
	if !(rate > 0) {
		return nil, base.Usage(giveRecording)
	}
	var planned *sendPlan
	var err error
	if hasIntervals(to) {
		planned, err = m.readTables(a, r, to)
	} else {
		planned, err = readWaveforms(a, r)
	}
	if err != nil {
		return nil, err
	}
	if to.SampleRateMillihertz != base.Millihertz(rate) {
		return nil, fmt.Errorf("--rate is %g Hz, but meter %s is registered for %g Hz: register it for the "+
			"recording's rate", rate, to.MeterID, float64(to.SampleRateMillihertz)/1000)
	}
	return planned, nil
}

func readWaveforms(a *base.App, r *base.RecordingFlags) (*sendPlan, error) {
	r.Valued = true
	vectors, err := r.Read(a)
	if err != nil {
		return nil, err
	}
	planned := &sendPlan{vectors: vectors, sources: r.Files}
	for i, channels := range vectors {
		shape := &waveformPreview{Channels: len(channels), Rows: len(channels[0]), RateHz: r.Options.RateHz}
		planned.previews = append(planned.previews, preview{File: r.Files[i], Samples: 1, Waveform: shape})
	}
	return planned, nil
}

func (m *MeterFlags) readTables(a *base.App, r *base.RecordingFlags, to *meter.Registration) (*sendPlan, error) {
	if m.consecutive {
		return nil, base.Usage("a table of intervals has its own times: leave out --consecutive")
	}
	dir, err := m.At(to.MeterID)
	if err != nil {
		return nil, err
	}
	if m.numbers, err = readNumbers(dir); err != nil {
		return nil, err
	}
	if m.answers, err = readAnswers(dir); err != nil {
		return nil, err
	}
	r.MeterNumbers = m.numbers.numbers
	r.Remembered = m.answers.remembered.Columns
	tables, err := r.ReadCounts(a)
	if err != nil {
		return nil, err
	}
	m.numbers.numbers = r.MeterNumbers

	signed, err := m.journalOf(to)
	if err != nil {
		return nil, err
	}
	planned := &sendPlan{journalLength: signed.length}
	signed.confirmed = m.confirmed
	signed.noEnergy = m.answers.remembered.NoEnergy
	for _, table := range tables {
		file := table.Name
		samples, err := signed.plan(a, file, table, time.Now())
		if err != nil {
			return nil, err
		}
		for _, s := range samples {
			planned.vectors = append(planned.vectors, s.Channels())
			planned.sources = append(planned.sources, file+" from "+notation.Time(s.Start()))
		}
		planned.previews = append(planned.previews,
			preview{File: file, Samples: len(samples), Table: previewTable(table, samples, signed.parameters)})
	}
	m.answers.given = tableAnswers{Columns: r.Answered, NoEnergy: signed.noEnergy}
	return planned, nil
}

// confirm shows how the tables were understood, and fails unless the user agrees to sign them.
func (m *MeterFlags) confirm(a *base.App, to *meter.Registration, planned *sendPlan) error {
	a.Say("%s", escape.Block(previewText(planned.previews)))
	yes, err := a.AskYes("A signed interval cannot be replaced. Type yes to sign as meter " + to.MeterID + ": ")
	if err != nil {
		return err
	}
	if !yes {
		return base.Usage("nothing was signed: correct the flags, or answer yes")
	}
	signed, err := m.journalOf(to)
	if err != nil {
		return err
	}
	if signed.length != planned.journalLength {
		return remedy.With(
			errors.New("nothing was signed, because another command has signed intervals in the meantime"),
			"run the command again")
	}
	return nil
}
