package metering

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/meter"
)

// NewMeterSend returns the command "lacre meter send".
func NewMeterSend(a *base.App) *cobra.Command {
	var m MeterFlags
	var r base.RecordingFlags
	var beside Attached
	var timeout time.Duration
	c := a.Reading(&cobra.Command{
		Use:   "send METER --recording FILE --rate HZ",
		Short: "Sign recordings from CSV files, send them, and wait for the receipts",
		Long: base.RecordingForms + `

Values are scaled and rounded to 16 bits. --rate must be the meter's registered
rate, because recordings are not resampled. meter/testdata/example.csv is an
example.

Each recording is dated when it is signed. For a meter that measures without a
pause, such as a heat meter, give --consecutive. The built-in energy meter does
not need that flag.

A table of intervals is split into samples of at most 24 intervals. Intervals
that are already signed are skipped, so a longer export adds only what is new.
Rows that the module will refuse go into separate samples.

Each sample stays in the outbox until its receipt is verified. If there is no
answer within --timeout, the next "lacre meter send" or "lacre meter simulate"
sends the sample again.`,
		Example: `  lacre meter send my-meter --recording meter/testdata/example.csv --rate 1000
  lacre meter send my-meter --recording a.csv --recording b.csv --rate 1000 --scale 5000 --json
  lacre meter send my-meter --recording c.txt --rate 2000 --separator tab
  lacre meter send my-home --recording counts.csv
  lacre meter send my-home --recording p1.csv --energy readings --zone Europe/Amsterdam
  lacre meter send my-home --recording utility.csv --import-column 'Volume where Type=Offtake*'`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			recordings, sources, err := m.recordings(c.Context(), a, &r, args[0])
			if err != nil {
				return err
			}
			rate := r.Options.RateHz
			return SendBeside(c.Context(), a, &m, &beside, args[0], timeout, len(recordings),
				func(s *meter.Registration, i int) (SentSample, [][]int16, error) {
					if s.SampleRateMillihertz != base.Millihertz(rate) {
						return SentSample{}, nil, fmt.Errorf("--rate is %g Hz, but meter %s is registered for %g Hz: "+
							"register it for the recording's rate", rate, s.MeterID, float64(s.SampleRateMillihertz)/1000)
					}
					return SentSample{Source: sources[i]}, recordings[i], nil
				})
		},
	})
	m.Flags(c)
	m.Trust.Flags(c)
	beside.Flags(c)
	declareRecordingFlags(a, &r, c.Flags())
	c.Flags().BoolVar(&m.consecutive, "consecutive", false,
		"begin each recording where the previous one ends, and send them in real time")
	base.DurationVar(c.Flags(), &timeout, "timeout", time.Minute, "how long to wait for the receipts")
	return c
}

// declareRecordingFlags declares the flags that name and describe the files.
func declareRecordingFlags(a *base.App, r *base.RecordingFlags, flags *pflag.FlagSet) {
	r.Flags(flags, "file of one recording (repeat)", "rows per second, in Hz")
	r.TableFlags(flags)
	a.Zone.Register(flags, base.ZoneOfTables)
}

// recordings reads the raw vectors that a meter is to sign, and names the source of each.
func (m *MeterFlags) recordings(ctx context.Context, a *base.App, r *base.RecordingFlags, id string) (
	vectors [][][]int16, sources []string, err error) {
	to, err := m.registration(ctx, id)
	if err == nil {
		r.ScaledFor(to) // sets the rate of an interval meter
	}
	if len(r.Files) == 0 || err == nil && !(r.Options.RateHz > 0) {
		return nil, nil, base.Usage("give --recording FILE and --rate HZ")
	}
	if err != nil {
		return nil, nil, err
	}
	if !hasIntervals(to) {
		r.Valued = true
		vectors, err = r.Read(a)
		return vectors, r.Files, err
	}
	if m.consecutive {
		return nil, nil, base.Usage("a table of intervals has its own times: leave out --consecutive")
	}
	tables, err := r.ReadCounts(a)
	if err != nil {
		return nil, nil, err
	}
	signed, err := m.journalOf(to)
	if err != nil {
		return nil, nil, err
	}
	for i, table := range tables {
		samples, err := signed.plan(a, r.Files[i], table, time.Now())
		if err != nil {
			return nil, nil, err
		}
		for _, s := range samples {
			vectors, sources = append(vectors, s.Channels()), append(sources, r.Files[i]+" from "+notation.Time(s.Start()))
		}
	}
	return vectors, sources, nil
}
