package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/platform/durable"
)

const (
	interval  = 15 * time.Minute
	tolerance = 30 * time.Second // the longest delay of a reading after its boundary, and the largest clock step
	maxSkew   = 5 * time.Minute  // the largest difference between the meter's clock and the host's
)

// A bridge turns readings into quarter hours. Its exported fields are the state that survives a restart.
type bridge struct {
	Opening  reading      // the reading at the latest boundary
	Spoilt   bool         // the quarter hour that Opening begins must not be signed
	Unsigned [][2]reading // the opening and closing readings of finished quarter hours

	path    string
	replay  bool
	record  func(channels [][]int16) error
	logf    func(format string, args ...any)
	last    reading // the latest reading that this run accepted
	ignored string  // the kind of fault of the previous telegram, if any
}

func (b *bridge) load() error {
	text, err := os.ReadFile(b.path)
	if err == nil {
		err = json.Unmarshal(text, b)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot read the state in %s: %w", b.path, err)
	}
	return durable.Sweep(b.path)
}

func (b *bridge) save() error {
	text, err := json.Marshal(b)
	if err != nil {
		return err
	}
	return durable.WriteFile(b.path, text, 0o600)
}

// ignore reports an unusable telegram, unless the previous one had the same kind of fault (the text before a colon).
func (b *bridge) ignore(why error) {
	if kind, _, _ := strings.Cut(why.Error(), ":"); kind != b.ignored {
		b.ignored = kind
		b.logf("ignoring a telegram because %v", why)
	}
}

// spoil gives up the current quarter hour.
func (b *bridge) spoil(format string, args ...any) error {
	if b.Spoilt || b.Opening.At.IsZero() {
		return nil
	}
	b.Spoilt = true
	b.logf("gap from %s: %s", utc(b.Opening.At.Truncate(interval)), fmt.Sprintf(format, args...))
	return b.save()
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// accept processes one reading. After an error, the bridge must stop.
func (b *bridge) accept(r reading) error {
	previous := cmp.Or(b.last, b.Opening)
	if !previous.At.IsZero() && r.Equipment != previous.Equipment {
		return errors.Join(fmt.Errorf("the equipment id changed from %q to %q: register the new meter separately",
			previous.Equipment, r.Equipment), b.spoil("another meter is connected"))
	}
	if skew := r.At.Sub(r.Received); skew > maxSkew || skew < -maxSkew && !b.replay {
		b.ignore(fmt.Errorf("the clocks differ by more than %v: the meter has %s and the host %s; check the host's "+
			"clock and -utc-offset, or use -replay for a recording", maxSkew, utc(r.At), utc(r.Received)))
		return nil
	}
	// A recording has no times of arrival, so a pause in it cannot be distinguished from a jump of the clock.
	if b.replay && !b.last.At.IsZero() && r.At.Sub(b.last.At).Abs() > tolerance {
		if err := b.spoil("the meter's time jumped from %s to %s", utc(b.last.At), utc(r.At)); err != nil {
			return err
		}
	}
	if r.At.Before(b.Opening.At) {
		b.ignore(fmt.Errorf("its quarter hour is already closed: %s is before %s", utc(r.At), utc(b.Opening.At)))
		return nil
	}
	if r.Wh[0] < previous.Wh[0] || r.Wh[1] < previous.Wh[1] {
		return errors.Join(fmt.Errorf("the registers (import, export) ran backwards from %d to %d Wh: have the meter "+
			"checked, or register a new one separately", previous.Wh, r.Wh), b.spoil("a register ran backwards"))
	}
	b.last, b.ignored = r, ""

	start, end := b.Opening.At.Truncate(interval), r.At.Truncate(interval)
	if !end.After(start) || r.At.Sub(end) > tolerance {
		return nil // r is not the first reading at a boundary
	}
	byMeter, byHost := r.At.Sub(b.Opening.At), r.Received.Sub(b.Opening.Received)
	gap := func(why string) { b.logf("gap from %s until %s: %s", utc(start), utc(end), why) }
	switch {
	case b.Opening.At.IsZero():
		b.logf("the first quarter hour begins at %s", utc(end))
	case end.Sub(start) > interval:
		gap(fmt.Sprintf("no usable telegram within %v after %s", tolerance, utc(start.Add(interval))))
	case b.Spoilt: // already reported
	case !b.replay && (byMeter-byHost).Abs() > tolerance:
		gap(fmt.Sprintf("a clock jumped: the meter's advanced by %v and the host's by %v", byMeter, byHost))
	case max(r.Wh[0]-b.Opening.Wh[0], r.Wh[1]-b.Opening.Wh[1]) > math.MaxUint32:
		gap(fmt.Sprintf("the registers jumped from %d to %d Wh", b.Opening.Wh, r.Wh))
	default:
		b.Unsigned = append(b.Unsigned, [2]reading{b.Opening, r})
	}
	b.Opening, b.Spoilt = r, false
	return b.save()
}

// sign signs the quarter hours that have ended by the host's clock. It must not sign earlier if the meter's clock is
// ahead, because a bill counts an interval only until its capture time.
func (b *bridge) sign(now time.Time) error {
	for len(b.Unsigned) > 0 && !now.Before(b.Unsigned[0][1].At.Truncate(interval)) {
		opening, closing := b.Unsigned[0][0], b.Unsigned[0][1]
		start := opening.At.Truncate(interval)
		imported, exported := closing.Wh[0]-opening.Wh[0], closing.Wh[1]-opening.Wh[1]
		// The layout of the module "interval": two rows with the registers and the start, then the interval's row.
		minute, channels := uint64(start.Unix()/60), make([][]int16, 5)
		for _, row := range [][3]uint64{
			{opening.Wh[0], opening.Wh[1], minute},
			{opening.Wh[0] >> 32, opening.Wh[1] >> 32, minute >> 16},
			{imported, exported, 0},
		} {
			for c, word := range []uint64{row[0], row[0] >> 16, row[1], row[1] >> 16, row[2]} {
				channels[c] = append(channels[c], int16(word))
			}
		}
		if err := b.record(channels); err != nil {
			return fmt.Errorf("the quarter hour from %s is saved, but cannot be signed: %w", utc(start), err)
		}
		// After a crash at this point, the next run signs the same raw vector again.
		b.Unsigned = b.Unsigned[1:]
		if err := b.save(); err != nil {
			return err
		}
		b.logf("signed the quarter hour from %s: %d Wh imported, %d Wh exported", utc(start), imported, exported)
	}
	return nil
}
