package meter

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// usedOutbox is the closed outbox of a meter that has a receipt for counter 1, a refusal for 2, and 3 to 5 in its
// queue. Its gateway certifies every further sample.
func usedOutbox(t *testing.T) (c Config, n *notary, tickets []Ticket) {
	t.Helper()
	n = newNotary(t)
	g := startGateway(t, n)
	g.answer = func(r *ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) {
		s, err := sample.Parse(r.GetHeader())
		if err != nil {
			return nil, err
		}
		if s.Counter == 2 {
			refusal := &ingestv1.Refusal{Reason: string(reason.BackDated), Permanent: true}
			return []*ingestv1.SubmitResponse{refusalAnswer(r, refusal)}, nil
		}
		a, err := honest(n, r)
		return []*ingestv1.SubmitResponse{a}, err
	}
	c = configOf(t, n, g)
	m := openMeter(t, c)
	for range 2 {
		tickets = append(tickets, recordAll(t, m, 1)...)
		must(t, m.Flush(t.Context()))
	}
	must(t, m.Close())

	offline := c
	offline.Endpoints = []string{deadAddress}
	m = openMeter(t, offline)
	tickets = append(tickets, recordAll(t, m, 3)...)
	must(t, m.Close())
	return c, n, tickets
}

// removeSecondCopy deletes the link's second copy, which an outbox from before release 0.7.0 lacks.
func removeSecondCopy(t *testing.T, dir string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "queue", "*.tmp"))
	must(t, err)
	for _, name := range names {
		must(t, os.Remove(name))
	}
}

var harms = map[string]func(path string, content []byte) error{
	"emptied":   func(path string, _ []byte) error { return os.WriteFile(path, nil, 0o600) },
	"truncated": func(path string, b []byte) error { return os.WriteFile(path, b[:len(b)/3], 0o600) },
	"missing":   func(path string, _ []byte) error { return os.Remove(path) },
	"flipped": func(path string, b []byte) error {
		if len(b) > 0 {
			b[len(b)/4] ^= 1
		}
		return os.WriteFile(path, b, 0o600)
	},
}

func TestOneDamagedFileNeverStopsAMeter(t *testing.T) {
	c, _, _ := usedOutbox(t)
	for i, path := range filesOf(t, c.Dir) {
		label, err := filepath.Rel(c.Dir, path)
		must(t, err)
		for how, harm := range harms {
			t.Run(fmt.Sprintf("%.40s %s", label, how), func(t *testing.T) { survive(t, i, harm) })
		}
	}
}

// filesOf returns the paths of all files below a directory, in lexical order.
func filesOf(t *testing.T, dir string) (paths []string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

// survive harms the file with the given index, and expects the meter to continue its chain.
func survive(t *testing.T, index int, harm func(string, []byte) error) {
	c, _, tickets := usedOutbox(t)
	path := filesOf(t, c.Dir)[index]
	content, err := os.ReadFile(path)
	must(t, err)
	must(t, harm(path, content))

	m := openMeter(t, c)
	next := recordAll(t, m, 1)[0]
	must(t, m.Flush(t.Context()))
	r, err := m.Wait(t.Context(), next)
	must(t, err)
	verified, err := m.verifier.measured(r.Text)
	must(t, err)
	if s := verified.Sample; s.Counter != 6 || s.Previous != tickets[4].Sample {
		t.Errorf("sample %d follows %s, want 6 after %s", s.Counter, s.Previous.Short(), tickets[4].Sample.Short())
	}
	for _, ticket := range slices.Concat(tickets[:1], tickets[2:]) {
		harmed := strings.HasPrefix(filepath.Base(path), fmt.Sprintf("%020d", ticket.Counter))
		if _, err := m.Wait(t.Context(), ticket); (err != nil) != harmed {
			t.Errorf("counter %d, harmed %v: %v", ticket.Counter, harmed, err)
		}
	}
	_, err = ReadBacklog(c.Dir)
	must(t, err)
}

func TestLostLinkStopsSigningUntilTheRemedy(t *testing.T) {
	c, n, tickets := usedOutbox(t)
	removeSecondCopy(t, c.Dir)
	newest := fmt.Sprintf("queue/%020d.sample", 5)
	must(t, os.WriteFile(filepath.Join(c.Dir, newest), nil, 0o600))
	raised := newAlarms()
	c.OnAlarm = raised.take

	for range 2 { // a restart changes nothing
		m := openMeter(t, c)
		must(t, m.Flush(t.Context()))
		if counters, _, _ := stored(t, m, n); !slices.Equal(counters, []uint64{1, 3, 4}) {
			t.Errorf("receipts of %v, want 1, 3 and 4", counters)
		}
		_, err := m.Record(t.Context(), capture(6))
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "move "+newest) {
			t.Fatalf("record: %v, want %v and the remedy", err, ErrDamaged)
		}
		if err := m.Heartbeat(t.Context()); !errors.Is(err, ErrDamaged) {
			t.Errorf("heartbeat: %v, want %v", err, ErrDamaged)
		}
		must(t, m.Close())
	}
	if got := raised.of(AlarmDamaged); len(got) == 0 || got[0].Counter != 5 {
		t.Errorf("alarms %+v, want one of counter 5 first", got)
	}

	must(t, os.Remove(filepath.Join(c.Dir, newest)))
	m := openMeter(t, c)
	recordAll(t, m, 1)
	must(t, m.Flush(t.Context()))
	if _, samples, _ := stored(t, m, n); len(samples) != 4 || samples[3].Previous != tickets[3].Sample {
		t.Errorf("the chain does not continue after counter 4: %+v", samples)
	}
}

// The link has no second copy, and the owner has archived the receipts. Only the ledger knows the link.
func TestLostLinkIsFoundOnTheLedger(t *testing.T) {
	c, _, tickets := usedOutbox(t)
	m := openMeter(t, c)
	must(t, m.Flush(t.Context()))
	must(t, m.Close())
	removeSecondCopy(t, c.Dir)
	must(t, os.RemoveAll(filepath.Join(c.Dir, "receipts")))
	must(t, os.WriteFile(filepath.Join(c.Dir, "head"), nil, 0o600))

	offline := c
	offline.Endpoints = []string{deadAddress}
	m = openMeter(t, offline)
	if _, err := m.Record(t.Context(), capture(6)); !errors.Is(err, ErrDamaged) {
		t.Fatalf("record without a gateway: %v, want %v", err, ErrDamaged)
	}
	must(t, m.Close())

	m = openMeter(t, c)
	_, err := m.Record(t.Context(), capture(6))
	must(t, err)
	must(t, m.Flush(t.Context()))
	r, err := m.load(6)
	must(t, err)
	verified, err := m.verifier.measured(r.Text)
	must(t, err)
	if got := verified.Sample.Previous; got != tickets[4].Sample {
		t.Errorf("sample 6 follows %s, want %s", got.Short(), tickets[4].Sample.Short())
	}
	if _, err := os.Stat(filepath.Join(c.Dir, "damaged", "head")); err != nil {
		t.Errorf("the damaged head was not set aside: %v", err)
	}
}

func TestNoChangedBitYieldsAnotherKnownBlock(t *testing.T) {
	c, _, _ := usedOutbox(t)
	dir := outbox.Unlocked(c.Dir)
	intact, err := loadKnown(dir)
	must(t, err)
	intact.blocks = intact.blocks[:1]
	must(t, intact.keep(0))
	content, err := dir.Read(knownName)
	must(t, err)
	for i := range content {
		changed := slices.Clone(content)
		changed[i] ^= 1
		must(t, os.WriteFile(dir.Path(knownName), changed, 0o600))
		k, err := loadKnown(dir)
		must(t, err)
		if len(k.blocks) > 0 && k.blocks[0].checksum() != intact.blocks[0].checksum() {
			t.Fatalf("a changed bit in byte %d yields %+v", i, k.blocks[0])
		}
	}
}

// fullDisk creates files, but has no space for their content.
type fullDisk struct{ *outbox.Dir }

func (d fullDisk) Write(name string, _ ...[]byte) error {
	return errors.Join(d.Dir.Write(name), syscall.ENOSPC)
}

func TestL8_FullDiskRefusesAndAlarms(t *testing.T) {
	c, _, _ := usedOutbox(t)
	raised := newAlarms()
	c.OnAlarm = raised.take
	c.Endpoints = []string{deadAddress}
	m := openMeter(t, c)
	m.stop()
	m.stopped.Wait()
	options := outbox.Options{NetworkID: c.NetworkID, MeterID: c.MeterID, MaxBytes: 1 << 20}
	var err error
	m.box, err = outbox.Open(fullDisk{m.dir}, options)
	must(t, err)
	if _, err := m.Record(t.Context(), capture(6)); !errors.Is(err, ErrOutboxFull) {
		t.Errorf("record: %v, want %v", err, ErrOutboxFull)
	}
	if got := raised.of(AlarmOutboxFull); len(got) != 1 || m.Stats().OutboxFull != 1 || m.Stats().NextCounter != 6 {
		t.Errorf("alarms %+v, stats %+v; want one refused capture", got, m.Stats())
	}
}

func TestFullDiskDoesNotEmptyTheSavedNetwork(t *testing.T) {
	dir := outbox.Unlocked(t.TempDir())
	saved := []byte("{}")
	must(t, dir.Write(networkName, saved))
	if err := newNetwork(fullDisk{dir}, nil).keep(); err == nil {
		t.Error("the write did not fail")
	}
	if got, err := dir.Read(networkName); err != nil || !bytes.Equal(got, saved) {
		t.Errorf("%s has %q, %v; want %q", networkName, got, err, saved)
	}
}
