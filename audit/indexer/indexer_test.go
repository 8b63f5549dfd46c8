package indexer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

const secondsOfDay = 86_400

// found is a network whose lateness bound is a day; it begins at midnight.
func found(t *testing.T) *receipttest.Network { return foundUnder(t, state.RecordVersion) }

func foundUnder(t *testing.T, recordVersion uint32) *receipttest.Network {
	speed := receipttest.Height(20)
	speed.Schema.Values[0].Scale = -1
	n := receipttest.FoundUnder(t, speed, recordVersion)
	n.Register("m-1")
	n.Register("m-2")
	return n
}

func pulses(meter string, heights ...int16) (list []receipttest.Capture) {
	for _, h := range heights {
		list = append(list, receipttest.Capture{Meter: meter, Samples: receipttest.Pulse(h, 5)})
	}
	return list
}

// ledger has measurements on four days; of the first, one comes a day and a half late, and one never.
func ledger(t *testing.T) *receipttest.Network {
	return ledgerUnder(t, state.RecordVersion)
}

func ledgerUnder(t *testing.T, recordVersion uint32) *receipttest.Network {
	n := foundUnder(t, recordVersion)
	begin := n.NowUnix
	n.NowUnix = begin + 3600
	n.Measure([]int{0, 1}, append(pulses("m-1", 500, 500, 500, 500, 500, 500, 15), pulses("m-2", 800)...)...)
	n.NowUnix = begin + 5*3600
	lost := pulses("m-1", 501)[0]
	lost.Header = func(h *sample.Header) { h.Counter++ } // one before it stays at the meter
	n.Measure([]int{0, 2}, lost)
	n.NowUnix = begin + secondsOfDay + 3600
	n.Measure([]int{1, 2}, pulses("m-1", 600)...)
	late := pulses("m-2", 810)[0]
	late.Late = true
	late.Header = func(h *sample.Header) {
		h.CapturedAtUnixNano, h.KnownHeight, h.KnownBlock = (begin+7200)*1e9, 0, n.Store.Blocks[0].Header
	}
	n.NowUnix = begin + 2*secondsOfDay + 3*3600 // the first day is closed by the block before: its time is older
	n.Measure([]int{1, 2}, pulses("m-1", 610)...)
	n.NowUnix += 60
	n.Measure([]int{1, 2}, late)
	n.NowUnix = begin + 4*secondsOfDay
	n.Measure([]int{1, 2}, pulses("m-1", 620)...)
	n.NowUnix += 60
	n.Measure([]int{1, 2}, pulses("m-1", 630)...)
	return n
}

// client serves a ledger as a replica does.
type client struct {
	ledgerv1.LedgerServiceClient
	mu     sync.Mutex // guards the embedded client, because a proof's requests are concurrent
	n      *receipttest.Network
	tamper func(*ledgerv1.StreamBlocksResponse)
	bodies atomic.Int64 // measurements that were sent in full; a stream reads ahead until it hears that its reader left
}

// ListConfigurations is the first call of each reading. It makes the embedded client serve the newest blocks.
func (c *client) ListConfigurations(ctx context.Context, q *ledgerv1.ListConfigurationsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListConfigurationsResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.LedgerServiceClient = periodtest.New(c.n.Network)
	return c.LedgerServiceClient.ListConfigurations(ctx, q)
}

func (c *client) GetRegisterProof(ctx context.Context, q *ledgerv1.GetRegisterProofRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRegisterProofResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.LedgerServiceClient.GetRegisterProof(ctx, q)
}

// GetCheckpoint withholds the newest certificate if the streams do.
func (c *client) GetCheckpoint(ctx context.Context, q *ledgerv1.GetCheckpointRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	response, err := c.LedgerServiceClient.GetCheckpoint(ctx, q)
	if err != nil || c.tamper == nil {
		return response, err
	}
	b := &ledgerv1.StreamBlocksResponse{Height: response.GetHeight(), Certificate: response.GetCertificate()}
	c.tamper(b)
	if b.Certificate == nil {
		response.Certificate = nil
	}
	return response, nil
}

type stream struct {
	grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse]
	client *client
	next   uint64
	view   ledgerv1.StreamView
}

func (c *client) StreamBlocks(_ context.Context, q *ledgerv1.StreamBlocksRequest,
	_ ...grpc.CallOption) (grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	return &stream{client: c, next: q.GetFromHeight(), view: q.GetView()}, nil
}

func (s *stream) Recv() (*ledgerv1.StreamBlocksResponse, error) {
	n := s.client.n
	if s.next > n.Store.Head().Height {
		return nil, io.EOF
	}
	b := &ledgerv1.StreamBlocksResponse{Height: s.next, Certificate: n.Certificate(s.next)}
	leaves := n.Store.BlockLeaves(s.next)
	for i, content := range leaves {
		leaf := &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Record{Record: bytes.Clone(content)}}
		if s.view == ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE && !blocks.IsStatement(content) &&
			i < len(leaves)-1 {
			hash := tlog.LeafHash(content)
			leaf.Content = &ledgerv1.Leaf_Hash{Hash: hash[:]}
		} else if record.Kind(content) == record.KindMeasurement {
			s.client.bodies.Add(1)
		}
		b.Leaves = append(b.Leaves, leaf)
	}
	if s.client.tamper != nil {
		s.client.tamper(b)
	}
	s.next++
	return b, nil
}

func read(t *testing.T, c *client, o Options) (days []*Day) {
	t.Helper()
	o.Trust = c.n.Trust()
	if err := Read(t.Context(), c, o, func(d *Day) error { days = append(days, d); return nil }); err != nil {
		t.Fatal(err)
	}
	return days
}

func date(text string) time.Time {
	at, err := daily.ParseDay(text)
	if err != nil {
		panic(err)
	}
	return at
}

func TestS3_DayIsWrittenOnceNothingCanBeAdded(t *testing.T) {
	days := read(t, &client{n: ledger(t)}, Options{})
	var got []string
	for _, d := range days {
		text := d.Summary.Day
		if d.Summary.Provisional {
			text += "?"
		}
		got = append(got, text)
	}
	if want := []string{"2026-01-01", "2026-01-02", "2026-01-03", "2026-01-04?", "2026-01-05?"}; !reflect.DeepEqual(got,
		want) {
		t.Fatalf("days %v, want %v", got, want)
	}
	m := days[0].Meters[0]
	if m.Meter != "m-1" || m.Measured != 7 || m.Refused != 1 || m.Late != 0 || m.FirstCounter != 1 ||
		m.LastCounter != 9 ||
		m.Missing != 1 || !reflect.DeepEqual(m.MissingCounters, []daily.CounterSpan{{First: 8, Last: 8}}) {
		t.Errorf("m-1 on the first day: %+v", m)
	}
	if want := []daily.Refusal{{Code: 8, Name: "LOW_SNR", Count: 1}}; !reflect.DeepEqual(m.Refusals, want) {
		t.Errorf("refusals %+v", m.Refusals)
	}
	// The module is on the ledger alone: parts hold what begins with the same two digits.
	if v := m.Values; v.Count != 7 || !reflect.DeepEqual(v.Edges, []string{"50", "51"}) || v.Counts[0] != 7 ||
		v.Width != "" {
		t.Errorf("values %+v", v)
	}
	if want := []daily.Computed{{Organisation: "org-00", Measurements: 8}, {Organisation: "org-01", Measurements: 7},
		{Organisation: "org-02", Measurements: 1}}; !reflect.DeepEqual(m.Computed, want) {
		t.Errorf("computed %+v", m.Computed)
	}
	if want := (daily.Gap{From: "2026-01-01T01:01:00Z", Until: "2026-01-01T05:00:00Z",
		SilentMinutes: 239}); len(m.Gaps) != 3 || m.Gaps[1] != want {
		t.Errorf("gaps %+v", m.Gaps)
	}
	if alone := days[0].Meters[1]; alone.Measured != 1 || len(alone.Values.Counts) != 0 || alone.Quantiles != nil {
		t.Errorf("one vehicle shows: %+v", alone.Values)
	}
	total := uint64(0)
	for _, d := range days {
		total += d.Summary.Totals.AfterClose
	}
	if total != 1 || days[2].Summary.Totals.AfterClose != 1 {
		t.Errorf("%d measurements came after their day was closed, want the late one on the third day", total)
	}
}

// Wherever the reading begins, a day is the same, and what lies before it is not read.
func TestDayIsTheSameFromWhereverItIsRead(t *testing.T) {
	n := ledger(t)
	whole := &client{n: n}
	days := read(t, whole, Options{})
	for i, d := range days[:3] {
		from := date(d.Summary.Day)
		later := &client{n: n}
		for name, o := range map[string]Options{
			"from the genesis block": {From: from, Until: from.AddDate(0, 0, 1)},
			"from what was kept":     {From: from, Until: from.AddDate(0, 0, 1), Kept: days[max(0, i-1)].Kept},
		} {
			got := read(t, later, o)
			if len(got) != 1 || !reflect.DeepEqual(got[0].Meters, d.Meters) || !reflect.DeepEqual(got[0].Summary, d.Summary) {
				t.Errorf("%s, %s: %+v\nwant %+v", d.Summary.Day, name, got[0].Summary, d.Summary)
			}
		}
		if i == 2 && later.bodies.Load() >= 2*whole.bodies.Load() {
			t.Errorf("%d measurements were read for one day twice, all are %d", later.bodies.Load(), whole.bodies.Load())
		}
	}
}

func TestLedgerThatDoesNotHoldGivesNoDay(t *testing.T) {
	for name, tamper := range map[string]func(*ledgerv1.StreamBlocksResponse){
		"a measurement left out": func(b *ledgerv1.StreamBlocksResponse) {
			if len(b.Leaves) == 10 {
				b.Leaves = append(b.Leaves[:3], b.Leaves[4:]...)
			}
		},
		"a bit of a measurement": func(b *ledgerv1.StreamBlocksResponse) {
			if len(b.Leaves) == 10 {
				content := b.Leaves[3].GetRecord()
				if i := bytes.Index(content, []byte("m-1")); i >= 0 {
					content[i+2] = '2'
				}
			}
		},
		"a measurement as its hash": func(b *ledgerv1.StreamBlocksResponse) {
			if len(b.Leaves) == 10 && b.Leaves[3].GetRecord() != nil {
				b.Leaves[3].Content = &ledgerv1.Leaf_Hash{Hash: tlog.LeafHash(b.Leaves[3].GetRecord()).Bytes()}
			}
		},
		"no certificate": func(b *ledgerv1.StreamBlocksResponse) {
			if b.Height > 0 {
				b.Certificate = nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := &client{n: ledger(t), tamper: tamper}
			days := 0
			err := Read(t.Context(), c, Options{Trust: c.n.Trust()}, func(*Day) error { days++; return nil })
			if days > 0 || err == nil && name != "no certificate" {
				t.Errorf("%d days, error %v", days, err)
			}
		})
	}
	other := found(t)
	other.NowUnix++
	c := &client{n: ledger(t), tamper: func(b *ledgerv1.StreamBlocksResponse) { b.Certificate = other.Certificate(0) }}
	if err := Read(t.Context(), c, Options{Trust: c.n.Trust()}, func(*Day) error { return nil }); err == nil {
		t.Error("a certificate of another tree was taken")
	}
}

func write(t *testing.T, dir string, c *client, o Options) error {
	t.Helper()
	d, err := OpenDirectory(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	o.Trust = c.n.Trust()
	if o.From, o.Kept, err = d.Next(); err != nil {
		t.Fatal(err)
	}
	return Read(t.Context(), c, o, d.Write)
}

func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			return err
		}
		b, err := os.ReadFile(path)
		files[strings.TrimPrefix(path, dir)] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestDirectoryInPiecesIsThatInOne(t *testing.T) {
	n := ledger(t)
	whole, pieces := t.TempDir(), t.TempDir()
	if err := write(t, whole, &client{n: n}, Options{}); err != nil {
		t.Fatal(err)
	}
	for _, until := range []string{"2026-01-02", "2026-01-04", "2027-01-01"} {
		if err := write(t, pieces, &client{n: n}, Options{Until: date(until)}); err != nil {
			t.Fatal(err)
		}
	}
	want := tree(t, whole)
	if got := tree(t, pieces); !reflect.DeepEqual(got, want) || len(want) < 12 {
		t.Errorf("%v\nwant %v", got, want)
	}
	index, err := daily.Open(os.DirFS(pieces)).Index()
	if err != nil || !reflect.DeepEqual(index.Spans, []daily.DaySpan{{First: "2026-01-01", Last: "2026-01-03"}}) ||
		!reflect.DeepEqual(index.Provisional, []string{"2026-01-04", "2026-01-05"}) {
		t.Errorf("index %+v, %v", index, err)
	}

	// What somebody changed is found, and never written over.
	changed := filepath.Join(whole, "days", "2026-01-02", "meters", "m-1.json")
	if err := os.WriteFile(changed, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := OpenDirectory(whole, false)
	if err != nil {
		t.Fatal(err)
	}
	var different []string
	for _, day := range read(t, &client{n: n}, Options{}) {
		names, err := d.Compare(day)
		if err != nil {
			t.Fatal(err)
		}
		different = append(different, names...)
	}
	if !reflect.DeepEqual(different, []string{"days/2026-01-02/meters/m-1.json"}) {
		t.Errorf("different: %v", different)
	}
	d, err = OpenDirectory(whole, true)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	err = Read(t.Context(), &client{n: n}, Options{Trust: n.Trust()}, d.Write)
	if other := (*OtherFileError)(nil); !errors.As(err, &other) || other.File != "days/2026-01-02/meters/m-1.json" {
		t.Errorf("written over a changed day: %v", err)
	}
}
