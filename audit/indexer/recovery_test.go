package indexer

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// A fork is a ledger that has closed 2026-01-01 and 2026-01-02, and a backup from before the second day was closed.
type fork struct {
	original, backup *ledgertest.Ledger
	pinned           *trust.Bundle
}

func newFork(t *testing.T) fork {
	l := ledgertest.New(t, statetest.Options{RecordVersion: 5})
	l.Do(func(n *statetest.Network) { n.Approve() })
	grow(l, 2*secondsOfDay, "kept", 2)
	backup := l.Backup(t)
	grow(l, secondsOfDay, "dropped", 6)
	return fork{original: l, backup: backup, pinned: trustOf(t, l)}
}

// grow waits for some seconds and then adds blocks, each of which registers a meter.
func grow(l *ledgertest.Ledger, seconds int64, prefix string, blocks int) {
	l.Do(func(n *statetest.Network) {
		n.NowUnix += seconds
		for i := range blocks {
			n.NowUnix++
			n.Register(fmt.Sprintf("%s-%d", prefix, i))
		}
	})
}

// recovered returns the backup after a recovery and some further blocks, which are later than all original ones.
func (f fork) recovered(t *testing.T, blocks int) *ledgertest.Ledger {
	l := f.backup.Backup(t)
	l.Do(func(n *statetest.Network) { n.Recover() })
	grow(l, secondsOfDay+60, "new", blocks)
	return l
}

// serve returns a client of a new replica of a ledger.
func serve(t *testing.T, l *ledgertest.Ledger) ledgerv1.LedgerServiceClient {
	t.Helper()
	replica := l.Serve(t, "replica")
	spki, err := hex.DecodeString(replica.SPKI)
	if err != nil {
		t.Fatal(err)
	}
	connection, err := rpcclient.Dial(replica.Address, rpcclient.Options{Server: identity.Pin(identity.SPKI(spki)),
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	return ledgerv1.NewLedgerServiceClient(connection)
}

// trustOf returns the newest trust bundle of a ledger.
func trustOf(t *testing.T, l *ledgertest.Ledger) *trust.Bundle {
	t.Helper()
	network := view.New(view.Config{})
	if err := network.Learn(t.Context(), serve(t, l)); err != nil {
		t.Fatal(err)
	}
	return network.Trust()
}

// update does what "daily write" does. afterDay, if not nil, is called after each day is written.
func update(ctx context.Context, dir string, c ledgerv1.LedgerServiceClient, o Options, afterDay func(*Day)) error {
	d, err := OpenDirectory(dir, true)
	if err != nil {
		return err
	}
	defer d.Close()
	if o.From, o.Kept, err = d.Next(); err != nil {
		return err
	}
	return Read(ctx, c, o, func(day *Day) error {
		err := d.Write(day)
		if afterDay != nil {
			afterDay(day)
		}
		return err
	})
}

func (f fork) mustUpdate(t *testing.T, dir string, n *ledgertest.Ledger) {
	t.Helper()
	if err := update(t.Context(), dir, serve(t, n), Options{Trust: f.pinned}, nil); err != nil {
		t.Fatal(err)
	}
}

func wantDropped(t *testing.T, err error) {
	t.Helper()
	other, ok := errors.AsType[*OtherFileError](err)
	if !ok || other.File != "days/2026-01-02/summary.json" || !strings.Contains(err.Error(), "a recovery dropped") {
		t.Errorf("got %v, want an error about the dropped block of 2026-01-02", err)
	}
}

func TestC8_NothingIsAddedToDroppedDays(t *testing.T) {
	f := newFork(t)
	dir := t.TempDir()
	f.mustUpdate(t, dir, f.original)
	before := tree(t, dir)

	for _, blocks := range []int{2, 20} {
		n := f.recovered(t, blocks)
		for _, o := range []Options{
			{Trust: f.pinned},
			{Trust: trustOf(t, n)},
			{Trust: trustOf(t, n), Until: date("2026-01-02")},
			{Trust: trustOf(t, n), Every: time.Hour, Failed: func(err error) { t.Fatalf("it would retry: %v", err) }},
		} {
			wantDropped(t, update(t.Context(), dir, serve(t, n), o, nil))
		}
	}
	if !maps.Equal(tree(t, dir), before) {
		t.Error("the directory has changed")
	}
}

// An earlier release added the days of the recovered ledger to the dropped one.
func TestC8_ADroppedDayIsFoundBeforeSoundOnes(t *testing.T) {
	f := newFork(t)
	n := f.recovered(t, 2)
	grow(n, 2*secondsOfDay, "later", 2)
	dropped, mixed := t.TempDir(), t.TempDir()
	f.mustUpdate(t, dropped, f.original)
	f.mustUpdate(t, mixed, n)
	name := summaryPath("2026-01-02")
	if err := os.Rename(filepath.Join(dropped, name), filepath.Join(mixed, name)); err != nil {
		t.Fatal(err)
	}

	wantDropped(t, update(t.Context(), mixed, serve(t, n), Options{Trust: f.pinned}, nil))
}

func TestNothingIsWrittenFromALedgerThatEndsBeforeAClosedDay(t *testing.T) {
	f := newFork(t)
	dir := t.TempDir()
	f.mustUpdate(t, dir, f.original)
	before := tree(t, dir)

	err := update(t.Context(), dir, serve(t, f.backup), Options{Trust: f.pinned}, nil)
	if !errors.Is(err, history.ErrUndecided) || !maps.Equal(tree(t, dir), before) {
		t.Errorf("got %v, want an undecided error and no change", err)
	}
}

func TestC8_NoDayIsWrittenFromBlocksThatARecoveryDropped(t *testing.T) {
	f := newFork(t)
	dir := t.TempDir()
	o := Options{Trust: trustOf(t, f.recovered(t, 2))}
	err := update(t.Context(), dir, serve(t, f.original), o, nil)
	_, statErr := os.Stat(filepath.Join(dir, daily.IndexPath))
	if !errors.Is(err, history.ErrUndecided) || statErr == nil {
		t.Errorf("got %v and %d files, want an undecided error and no index", err, len(tree(t, dir)))
	}
}

func TestADamagedSummaryIsReported(t *testing.T) {
	f := newFork(t)
	dir := t.TempDir()
	f.mustUpdate(t, dir, f.original)
	for _, content := range []string{"", "[]", "{}", `{"checkpoint":{}}`, `{"checkpoint":`} {
		if err := os.WriteFile(filepath.Join(dir, summaryPath("2026-01-01")), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		err := update(t.Context(), dir, serve(t, f.original), Options{Trust: f.pinned}, nil)
		if _, ok := errors.AsType[*OtherFileError](err); !ok {
			t.Errorf("%q: got %v", content, err)
		}
	}
}

// followAcross follows the original ledger until its newest day is written, and then a recovered one likewise.
func (f fork) followAcross(t *testing.T, dir string, recovered *ledgertest.Ledger) error {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	served := f.original.Backup(t)
	hasRecovered := false
	o := Options{Trust: f.pinned, Every: time.Millisecond, Failed: func(err error) {
		t.Errorf("it would retry: %v", err)
		stop()
	}}
	return update(ctx, dir, serve(t, served), o, func(d *Day) {
		var newest int64
		served.Do(func(n *statetest.Network) { newest = n.Store.Head().BlockTimeUnixNano })
		if d.Summary.Day != dayText(dayOf(newest)) {
			return
		}
		if hasRecovered {
			stop()
			return
		}
		served.Become(t, recovered)
		hasRecovered = true
	})
}

func TestC8_AFollowerStopsIfAClosedDayIsDropped(t *testing.T) {
	f := newFork(t)
	for _, blocks := range []int{2, 20} {
		wantDropped(t, f.followAcross(t, t.TempDir(), f.recovered(t, blocks)))
	}
}

func TestC8_AFollowerRewritesDroppedProvisionalDays(t *testing.T) {
	f := newFork(t)
	f.backup = f.original.Backup(t)
	grow(f.original, 0, "provisional", 6)
	for _, blocks := range []int{2, 20} {
		n := f.recovered(t, blocks)
		followed, fresh := t.TempDir(), t.TempDir()
		if err := f.followAcross(t, followed, n); err != nil {
			t.Fatal(err)
		}
		f.mustUpdate(t, fresh, n)
		if !maps.Equal(tree(t, followed), tree(t, fresh)) {
			t.Errorf("%d blocks after the recovery, the files differ from those of a new directory", blocks)
		}
	}
}

// The replica that the follower reads misses the recovery, and keeps the longer ledger.
func TestC8_AFollowerLearnsOfARecoveryFromAnotherReplica(t *testing.T) {
	f := newFork(t)
	other := f.original.Backup(t)
	opened, err := view.New(view.Config{Trust: f.pinned}).Open(t.Context(), view.History(),
		view.Replica{Name: "cut off", Client: serve(t, f.original)},
		view.Replica{Name: "sound", Client: serve(t, other)})
	if err != nil {
		t.Fatal(err)
	}

	recovered := f.recovered(t, 2)
	o := Options{Trust: f.pinned, Every: time.Millisecond}
	o.Failed = func(err error) { t.Fatalf("it would retry: %v", err) }
	hasRecovered := false
	wantDropped(t, update(t.Context(), t.TempDir(), opened, o, func(d *Day) {
		if d.Summary.Provisional && !hasRecovered {
			other.Become(t, recovered)
			hasRecovered = true
		}
	}))
}
