package metering

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/meter"
)

// shownOutbox is the output of `meter outbox`.
type shownOutbox struct {
	Meter         string         `json:"meter"`
	NextCounter   uint64         `json:"next_counter"`
	Pending       int            `json:"pending"` // samples without an answer
	PendingBytes  int64          `json:"pending_bytes"`
	MaxBytes      int64          `json:"max_bytes"`
	Receipts      int            `json:"receipts"`
	Refused       []shownRefusal `json:"refused"`
	Evidence      int            `json:"evidence"` // pieces that no gateway has stored yet
	EvidenceBytes int64          `json:"evidence_bytes"`
	// another program has the outbox open; max_bytes is then unknown and reported as 0
	Running bool `json:"running"`
}

type shownRefusal struct {
	Counter   uint64    `json:"counter"`
	Reason    string    `json:"reason"`
	Detail    string    `json:"detail"`
	RefusedAt time.Time `json:"refused_at"`
	Path      string    `json:"path"`
}

// NewMeterOutbox returns the command "lacre meter outbox".
func NewMeterOutbox(a *base.App) *cobra.Command {
	var m MeterFlags
	var retry []uint
	var setAside bool
	c := a.Reading(&cobra.Command{
		Use:   "outbox METER",
		Short: "Show a meter's pending and refused samples",
		Long: `Shows a meter's outbox without sending anything. The meter may be running,
except with --retry and --set-aside. Refused samples stay in the outbox with the
reason. --retry requeues one for the next "lacre meter send".

--set-aside recovers a meter whose clock ran ahead. Once the clock is corrected,
every new sample is refused as TIME_NOT_MONOTONIC, because the previous sample
has a later time. Correct the clock, then use --set-aside to mark the samples
dated in the future as refused. The meter continues with the next counter and
the same key. The skipped counters remain missing on the ledger.`,
		Example: `  lacre meter outbox my-meter
  lacre meter outbox my-meter --retry 7
  lacre meter outbox my-meter --set-aside`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			return runOutbox(c.Context(), a, &m, args[0], retry, setAside)
		},
	})
	m.Flags(c)
	m.Trust.Flags(c)
	c.Flags().UintSliceVar(&retry, "retry", nil, "`counter` of a refused sample to send again (repeat)")
	c.Flags().BoolVar(&setAside, "set-aside", false,
		"mark samples dated in the future as refused, after correcting the clock")
	return c
}

func runOutbox(ctx context.Context, a *base.App, m *MeterFlags, id string, retry []uint, setAside bool) (err error) {
	quiet, stop := context.WithCancel(ctx)
	stop() // nothing is sent
	opened, _, err := m.Open(quiet, id, meter.Config{OnAlarm: sayDamage(a)})
	if errors.Is(err, meter.ErrLocked) && !setAside && len(retry) == 0 {
		return showOutbox(a, m, id, nil)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	if setAside {
		n, err := opened.SetAside()
		if err != nil {
			return fmt.Errorf("--set-aside: %w", err)
		}
		a.Say("moved %s with a future time to the refused list", plural.Count(n, "sample"))
	}
	for _, counter := range retry {
		err := opened.RetryRefused(uint64(counter))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("--retry %d: no refused sample has this counter; \"lacre meter outbox %s\" lists them",
				counter, id)
		}
		if err != nil {
			return fmt.Errorf("--retry %d: %w", counter, err)
		}
	}
	return showOutbox(a, m, id, opened)
}

// showOutbox prints an outbox. The meter is nil if another program has the outbox open.
func showOutbox(a *base.App, m *MeterFlags, id string, opened *meter.Meter) error {
	dir, err := m.At(id)
	if err != nil {
		return err
	}
	b, err := meter.ReadBacklog(filepath.Join(dir, meter.OutboxDir))
	if err != nil {
		return err
	}
	s := shownOutbox{Meter: id, NextCounter: b.NextCounter, Pending: b.Pending, PendingBytes: b.PendingBytes,
		Receipts: b.Receipts, Refused: []shownRefusal{}, Evidence: b.Evidence, EvidenceBytes: b.EvidenceBytes,
		Running: opened == nil}
	state, limit := ", running", ""
	if opened != nil {
		stats := opened.Stats()
		s.MaxBytes, s.Receipts = stats.MaxBytes, stats.Receipts
		state, limit = "", fmt.Sprintf(" of %d", s.MaxBytes)
	}
	text := escape.Sprintf("meter     %s, next counter %d%s\npending   %s, %d%s bytes\n",
		id, s.NextCounter, state, plural.Count(s.Pending, "sample"), s.PendingBytes, limit)
	if s.Evidence > 0 {
		text += escape.Sprintf("evidence  %s, %d bytes\n", plural.Count(s.Evidence, "piece"), s.EvidenceBytes)
	}
	text += fmt.Sprintf("receipts  %d\nrefused   %d\n", s.Receipts, len(b.Refused))
	for _, r := range b.Refused {
		s.Refused = append(s.Refused, shownRefusal{r.Counter, string(r.Reason), r.Detail, r.RefusedAt, r.Path})
		text += escape.Sprintf("  %d  %s: %s\n      %s\n", r.Counter, r.Reason, r.Detail, r.Path)
	}
	return a.Print(s, text)
}
