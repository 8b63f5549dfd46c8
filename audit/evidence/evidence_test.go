package evidence_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/evidence"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// replica lists a meter's measurements, one a page. One that is older does not tell what was stated since.
type replica struct {
	ledgerv1.LedgerServiceClient
	network *receipttest.Network
	at      []uint64 // indices of the measurements
	older   bool
}

func (r *replica) ListMeasurements(_ context.Context, request *ledgerv1.ListMeasurementsRequest, _ ...grpc.CallOption,
) (*ledgerv1.ListMeasurementsResponse, error) {
	page, _ := strconv.Atoi(request.GetPageToken()) // the first has none
	response := &ledgerv1.ListMeasurementsResponse{Measurements: []*ledgerv1.ListedMeasurement{
		{Index: r.at[page], Record: r.network.Store.Leaves[r.at[page]]},
	}}
	if page+1 < len(r.at) {
		response.NextPageToken = strconv.Itoa(page + 1)
	}
	return response, nil
}

func (r *replica) GetMeter(context.Context, *ledgerv1.GetMeterRequest, ...grpc.CallOption) (*ledgerv1.GetMeterResponse,
	error) {
	return new(ledgerv1.GetMeterResponse), nil
}

func (r *replica) GetBundle(_ context.Context, request *ledgerv1.GetBundleRequest, _ ...grpc.CallOption,
) (*ledgerv1.GetBundleResponse, error) {
	for _, index := range r.at {
		m, err := receipt.ParseMeasurement(r.network.Store.Leaves[index])
		if err != nil || m.Sample.Counter != request.GetMeasurement().GetCounter() {
			continue
		}
		b := r.network.BundleWithStanding(index)
		b.RawVector = nil
		if r.older {
			b.Standing = nil
		}
		text, err := receipt.BuildBundle(b)
		return &ledgerv1.GetBundleResponse{Bundle: text}, err
	}
	return nil, reason.New(reason.NotReady, "no such measurement")
}

func measured(t *testing.T) *replica {
	t.Helper()
	n := receipttest.FoundUnder(t, receipttest.Algorithm{
		Module: []byte("a module"), Parameters: []int64{1},
		Schema: approval.Schema{Parameters: []approval.Field{{Name: "p", Unit: "1"}},
			Values: []approval.Field{{Name: "speed", Unit: "km/h"}}},
		Run: func([]byte, uint64) ([]byte, uint64) { return statetest.Result(abi.CodeValid, 1), 1 },
	}, state.RegisterSince-1) // the replica proves no register
	n.Register("m-1")
	capture := func(change func(*sample.Header)) receipttest.Capture {
		return receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(100, 4), Header: change}
	}
	return &replica{network: n, at: slices.Concat(
		n.Measure([]int{0, 1}, capture(nil)),
		n.Measure([]int{0, 1}, capture(func(h *sample.Header) { h.Evidence = nil })),
		n.Measure([]int{0, 1}, capture(func(h *sample.Header) {
			h.Evidence = append(h.Evidence, sample.Evidence{Digest: digest.Of(digest.Evidence, []byte("video")), Size: 7,
				MediaType: "video/mp4"})
		})),
	)}
}

// Every page counts, a measurement without evidence names none, and a withdrawn module speaks against all.
func TestNamedListsWhatMeasurementsName(t *testing.T) {
	r := measured(t)
	list, unknown, err := evidence.Named(t.Context(), r, "m-1")
	if err != nil || unknown || len(list) != 3 {
		t.Fatalf("%+v, unknown %v, %v; want 3 pieces", list, unknown, err)
	}
	if p := list[2]; p.Counter != list[0].Counter+2 || p.Size != 7 || p.MediaType != "video/mp4" || p.Against != nil {
		t.Errorf("%+v after %+v", p, list[0])
	}

	n := r.network
	n.Accept(n.Sign(&recordv1.AlgorithmStatus{Header: n.Header(record.SubjectAlgorithm(n.Algorithm)),
		Algorithm: n.Algorithm.Bytes(), Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW, Reason: "a fault",
	}, statetest.Body()))
	list, unknown, err = evidence.Named(t.Context(), r, "m-1")
	if err != nil || unknown {
		t.Fatalf("unknown %v, %v", unknown, err)
	}
	for _, p := range list {
		if !strings.Contains(strings.Join(p.Against, "; "), "withdrawn") {
			t.Errorf("the module is withdrawn, and against the value of counter %d stands %q", p.Counter, p.Against)
		}
	}

	r.older = true
	if list, unknown, err := evidence.Named(t.Context(), r, "m-1"); err != nil || !unknown || len(list) != 3 {
		t.Errorf("an older replica: %d pieces, unknown %v, %v", len(list), unknown, err)
	}
}

// gateway keeps what its map says; the rest is absent.
type gateway struct {
	evidencev1.EvidenceServiceClient
	standings map[digest.Digest]evidencev1.Standing
	largest   int  // question
	short     bool // leaves out the last answer
}

func (g *gateway) Stat(_ context.Context, request *evidencev1.StatRequest, _ ...grpc.CallOption,
) (*evidencev1.StatResponse, error) {
	g.largest = max(g.largest, len(request.GetDigests()))
	response := new(evidencev1.StatResponse)
	for _, d := range request.GetDigests() {
		standing, known := g.standings[digest.Digest(d)]
		if !known {
			standing = evidencev1.Standing_STANDING_ABSENT
		}
		response.Standings = append(response.Standings, standing)
	}
	if g.short {
		response.Standings = response.Standings[1:]
	}
	return response, nil
}

// What is kept or erased by order is not absent; a long list takes several questions.
func TestAbsentIsWhatIsNeitherKeptNorErased(t *testing.T) {
	list := make([]evidence.Piece, 600)
	g := &gateway{standings: map[digest.Digest]evidencev1.Standing{}}
	for i := range list {
		list[i].Digest = digest.Plain([]byte(strconv.Itoa(i)))
		switch i % 3 {
		case 0:
			g.standings[list[i].Digest] = evidencev1.Standing_STANDING_KEPT
		case 1:
			g.standings[list[i].Digest] = evidencev1.Standing_STANDING_ERASED
		}
	}
	if err := evidence.Ask(t.Context(), g, list); err != nil {
		t.Fatal(err)
	}
	for i, p := range list {
		if want := []string{"kept", "erased", "absent"}[i%3]; p.Standing != want {
			t.Fatalf("piece %d is %s, want %s", i, p.Standing, want)
		}
	}
	if absent := evidence.Absent(list); absent != 200 || g.largest != 256 {
		t.Errorf("%d absent, want 200; the largest question had %d pieces, want 256", absent, g.largest)
	}
	g.short = true
	if err := evidence.Ask(t.Context(), g, list); err == nil {
		t.Error("an answer for fewer pieces than were asked for is taken")
	}
}
