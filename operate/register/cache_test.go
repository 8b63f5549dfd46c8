package register

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// growing is a replica in memory, in which each block after the first changes one meter.
type growing struct {
	ledgerv1.LedgerServiceClient
	meters []*ledgerv1.ListedMeter // by id
	blocks []*ledgerv1.StreamBlocksResponse
	sent   int // meters
	// listing, if set, gets a value when the first page is requested.
	listing chan struct{}
}

func newGrowing(meters int) *growing {
	g := &growing{blocks: make([]*ledgerv1.StreamBlocksResponse, 1)}
	for i := range meters {
		g.meters = append(g.meters, &ledgerv1.ListedMeter{MeterId: fmt.Sprintf("br-%06d", i), Standing: "in service",
			InService: true, Model: "LX 2", Seal: fmt.Sprint("S-", i), Site: &recordv1.Site{Name: fmt.Sprint("BR-101 km ", i)},
			Verification: &recordv1.Verification{Certificate: fmt.Sprint("2026/", i),
				ValidUntilUnixNano: int64(i*7919%meters) * int64(365*24*time.Hour/time.Duration(meters))}})
	}
	return g
}

func byID(a, b *ledgerv1.ListedMeter) int { return strings.Compare(a.GetMeterId(), b.GetMeterId()) }

func (g *growing) suspend(t testing.TB, id string) {
	t.Helper()
	m := &ledgerv1.ListedMeter{MeterId: id, Standing: "suspended"}
	if i, found := slices.BinarySearchFunc(g.meters, m, byID); found {
		g.meters[i] = m
	} else {
		g.meters = slices.Insert(g.meters, i, m)
	}
	payload, err := wire.Encode(&recordv1.MeterStatus{MeterId: id,
		Header: &recordv1.StatementHeader{Subject: record.SubjectMeter(id), Sequence: 1,
			NetworkId: bytes.Repeat([]byte{1}, 32)}})
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := wire.Encode(&recordv1.Record{Body: &recordv1.Record_Statement{Statement: &recordv1.Envelope{
		PayloadType: record.TypeMeterStatus, Payload: payload}}})
	if err != nil {
		t.Fatal(err)
	}
	g.blocks = append(g.blocks, &ledgerv1.StreamBlocksResponse{Height: uint64(len(g.blocks)),
		Leaves: []*ledgerv1.Leaf{{Content: &ledgerv1.Leaf_Record{Record: leaf}}}})
}

func (g *growing) GetCheckpoint(context.Context, *ledgerv1.GetCheckpointRequest,
	...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	return &ledgerv1.GetCheckpointResponse{Height: uint64(len(g.blocks) - 1)}, nil
}

func (g *growing) ListMeters(_ context.Context, r *ledgerv1.ListMetersRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMetersResponse, error) {
	if g.listing != nil && g.sent == 0 {
		g.listing <- struct{}{}
	}
	page := new(ledgerv1.ListMetersResponse)
	for _, id := range r.GetMeterIds() {
		i, _ := slices.BinarySearchFunc(g.meters, &ledgerv1.ListedMeter{MeterId: id}, byID)
		page.Meters = append(page.Meters, g.meters[i])
	}
	if len(r.GetMeterIds()) == 0 {
		from, _ := strconv.Atoi(r.GetPageToken())
		if page.Meters = g.meters[from:min(from+pageSize, len(g.meters))]; from+pageSize < len(g.meters) {
			page.NextPageToken = strconv.Itoa(from + pageSize)
		}
	}
	g.sent += len(page.Meters)
	return page, nil
}

type someBlocks struct {
	grpc.ClientStream
	left []*ledgerv1.StreamBlocksResponse
}

func (s *someBlocks) Recv() (block *ledgerv1.StreamBlocksResponse, err error) {
	if len(s.left) == 0 {
		return nil, io.EOF
	}
	block, s.left = s.left[0], s.left[1:]
	return block, nil
}

func (g *growing) StreamBlocks(_ context.Context, r *ledgerv1.StreamBlocksRequest,
	_ ...grpc.CallOption) (grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	return &someBlocks{left: g.blocks[r.GetFromHeight():]}, nil
}

func TestCacheFetchesOnlyWhatChanged(t *testing.T) {
	g, now := newGrowing(2500), time.Unix(0, 0)
	var c Cache
	page := func(f Filter, skip, wantMatching int, want ...string) {
		t.Helper()
		got, matching, err := c.Page(t.Context(), g, f, now, skip, 2)
		if err != nil {
			t.Fatal(err)
		}
		var ids []string
		for _, m := range got.Meters {
			ids = append(ids, m.Meter)
		}
		if matching != wantMatching || !slices.Equal(ids, want) {
			t.Errorf("%+v: %d match, %q; want %d, %q", f, matching, ids, wantMatching, want)
		}
	}
	page(Filter{}, 2499, 2500, "br-002499")
	page(Filter{}, 3000, 2500)
	page(Filter{Search: "KM 249"}, 0, 11, "br-000249", "br-002490")
	page(Filter{Expiring: 8 * time.Hour}, 1, 3, "br-000179", "br-000358")
	g.sent = 0
	g.suspend(t, "br-000007")
	g.suspend(t, "a-new-one")
	page(Filter{Standing: "suspended"}, 0, 2, "a-new-one", "br-000007")
	if g.sent != 4 {
		t.Errorf("%d meters were fetched, want the two that changed and the page", g.sent)
	}
}

func TestFirstReloadAndQueriesShareOneList(t *testing.T) {
	g, now := newGrowing(2500), time.Unix(0, 0)
	g.listing = make(chan struct{})
	var c Cache
	reloaded := make(chan error)
	go func() { reloaded <- c.Reload(t.Context(), g, now) }()
	<-g.listing
	if _, _, err := c.Page(t.Context(), g, Filter{}, now, 0, 0); err != nil {
		t.Fatal(err)
	}
	if err := <-reloaded; err != nil || g.sent != 2500 {
		t.Errorf("%d meters were fetched, want 2500: %v", g.sent, err)
	}
}

// BenchmarkCache measures a page of 50 among 100,000 meters, without the replica's work and the network.
func BenchmarkCache(b *testing.B) {
	g, now := newGrowing(100_000), time.Unix(0, 0)
	var c Cache
	if err := c.Reload(b.Context(), g, now); err != nil {
		b.Fatal(err)
	}
	for name, f := range map[string]Filter{"all": {}, "search": {Search: "km 4711"}, "changed": {Standing: "suspended"},
		"expiring": {Expiring: 90 * 24 * time.Hour}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if name == "changed" {
					g.suspend(b, "br-000007")
				}
				if _, _, err := c.Page(b.Context(), g, f, now, 0, 50); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
