package ledger

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// stated pages through the statements on a subject, checks each proof, and gives their places.
func stated(t *testing.T, c *cluster, client ledgerv1.LedgerServiceClient, request *ledgerv1.ListStatementsRequest) (
	places []uint64) {
	t.Helper()
	for {
		page, err := client.ListStatements(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		certificate, err := tlog.ParseCertificate(page.GetCertificate())
		if err != nil {
			t.Fatal(err)
		}
		top := certificate.Checkpoint
		for _, s := range page.GetStatements() {
			r, block := s.GetRecord(), c.mirror.Store.Blocks[s.GetHeight()]
			if err := tlog.VerifyInclusion(tlog.LeafHash(r.GetRecord()), r.GetIndex(), top.Size, path(r.GetProof()),
				top.Root); err != nil || r.GetIndex() < block.FirstIndex || r.GetIndex() >= block.Size ||
				s.GetBlockTimeUnixNano() != block.BlockTimeUnixNano {
				t.Errorf("record %d, said to be in block %d: %v", r.GetIndex(), s.GetHeight(), err)
			}
			places = append(places, r.GetIndex())
		}
		if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
			return places
		}
	}
}

// What a replica says of a meter is what holds today, and whoever asks gets the statements that made it so, also from
// a
// replica that has just started and from a stopped one's directory.
func TestWhatHoldsTodayAndWhy(t *testing.T) { simulate(t, testWhatHoldsTodayAndWhy) }

func testWhatHoldsTodayAndWhy(t *testing.T) {
	c := newCluster(t, statetest.Options{RecordVersion: 3})
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	approved := c.mirror.Store.Head().FirstIndex
	m, n := c.register(via, "meter-1"), c.mirror
	other := c.register(via, "meter-2")
	accept := func(leaf []byte) uint64 {
		c.accept(via, [][]byte{leaf}, nil)
		return uint64(slices.IndexFunc(n.Store.Leaves, func(l []byte) bool { return bytes.Equal(l, leaf) }))
	}
	registered := uint64(slices.IndexFunc(n.Store.Leaves, func(l []byte) bool {
		r, err := record.Parse(l)
		return err == nil && r.GetStatement() != nil && record.ToEnvelope(r.GetStatement()).Digest() == m.Registration
	}))

	c.tick()
	moved := n.Parameters(m.ID, n.NowUnix*statetest.Second)
	moved.Site, moved.Parameters = &recordv1.Site{Name: "km <b>42</b>", Lane: 2}, []int64{2_500_000, 250}
	second := accept(n.Sign(moved, statetest.Body()))
	wrong := n.Parameters(m.ID, n.NowUnix*statetest.Second+1)
	wrong.Seal = "never there"
	third := accept(n.Sign(wrong, statetest.Body()))
	listed := func() *ledgerv1.ListedMeter {
		t.Helper()
		got, err := c.public(via).GetMeter(t.Context(), &ledgerv1.GetMeterRequest{MeterId: m.ID})
		if err != nil {
			t.Fatal(err)
		}
		return got.GetCurrent()
	}
	if got := listed(); got.GetSeal() != "never there" || got.GetParametersVersion() != 3 {
		t.Errorf("before the correction: %v", got)
	}
	fixed := accept(n.Sign(n.Correction(m.ID, third), statetest.Body()))
	got := listed()
	if got.GetSite().GetName() != "km <b>42</b>" || got.GetSite().GetLane() != 2 || got.GetSeal() != "seal again" ||
		got.GetParametersVersion() != 2 || got.GetDoubted() || len(got.GetParameters()) != 2 ||
		got.GetParameters()[0].GetNumber() != 2_500_000 || got.GetParameters()[0].GetName() == "" {
		t.Errorf("today the meter is %v", got)
	}
	// Of another meter, so it is none of this one's.
	accept(n.Sign(n.Doubt(record.SubjectMeter(other.ID), &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
	about := record.SubjectStatement(digest.Digest(got.GetParametersStatement()))
	doubt := accept(n.Sign(n.Doubt(about, &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
	again := accept(n.Sign(n.Doubt(about, &recordv1.CaptureSpan{FromUnixNano: 2}), statetest.Body()))
	if !listed().GetDoubted() {
		t.Error("the parameters are in doubt, and nobody is told")
	}

	ask := func(subject string, marks bool) *ledgerv1.ListStatementsRequest {
		return &ledgerv1.ListStatementsRequest{Subject: subject, WithMarks: marks, PageSize: 2}
	}
	check := func(client ledgerv1.LedgerServiceClient) {
		t.Helper()
		for name, q := range map[string]struct {
			request *ledgerv1.ListStatementsRequest
			want    []uint64
		}{
			"a meter":                {ask("meter/meter-1", false), []uint64{registered, second, third}},
			"a meter, with marks":    {ask("meter/meter-1", true), []uint64{registered, second, third, fixed, doubt, again}},
			"a module":               {ask(record.SubjectAlgorithm(n.Algorithm), true), []uint64{approved}},
			"corrections of a meter": {ask("correction/meter-1", false), []uint64{fixed}},
			"the network":            {ask(record.SubjectNetwork, true), []uint64{0}},
		} {
			if got := stated(t, c, client, q.request); !slices.Equal(got, q.want) {
				t.Errorf("%s: records %v, want %v", name, got, q.want)
			}
		}
		for request, want := range map[*ledgerv1.ListStatementsRequest]reason.Reason{
			ask("meter/nobody", true): reason.NotFound, ask("meter/No Body", false): reason.Malformed,
			ask("", false): reason.Malformed,
			{Subject: "meter/meter-1", PageSize: 1001}:     reason.Malformed,
			{Subject: "meter/meter-1", PageToken: "a b c"}: reason.Malformed,
		} {
			if _, err := client.ListStatements(t.Context(), request); reason.Of(err) != want {
				t.Errorf("%v: %v, want %s", request, err, want)
			}
		}
		if last, err := client.ListStatements(t.Context(), &ledgerv1.ListStatementsRequest{Subject: "meter/meter-1",
			PageToken: "__________8"}); err != nil || len(last.GetStatements()) > 0 { // of record math.MaxUint64
			t.Errorf("behind record %d: %v, %v", uint64(math.MaxUint64), last, err)
		}
	}
	check(c.public(via))
	c.same(four...)
	c.halt(four...)
	stopped := mustArchive(t, c.nodes[via].config.DataDir)
	client, err := stopped.Client()
	c.must(err)
	check(client)
	c.must(stopped.Close())
}
