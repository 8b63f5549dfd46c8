package api

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
)

// record makes one block of statements.
func (r *replicated) record(leaves ...[]byte) {
	var submissions []*replicav1.Submission
	for _, leaf := range leaves {
		submissions = append(submissions, &replicav1.Submission{Records: [][]byte{leaf}})
	}
	r.apply(submissions...)
}

// state makes one block of statements by the notified body.
func (r *replicated) state(statements ...proto.Message) {
	var leaves [][]byte
	for _, m := range statements {
		leaves = append(leaves, r.Sign(m, statetest.Body()))
	}
	r.record(leaves...)
}

// doubts makes one block with several consecutive doubts about one thing.
func (r *replicated) doubts(about string, count int) {
	draft := r.Clone(r.TB)
	var leaves [][]byte
	for range count {
		leaf := draft.Sign(draft.Doubt(about, &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body())
		draft.Accept(leaf)
		leaves = append(leaves, leaf)
	}
	r.record(leaves...)
}

func (r *replicated) approve() {
	r.record(r.SignApproval(r.Terms(), statetest.Body(), statetest.Maker()))
}

func (r *replicated) configure(change func(*recordv1.NetworkConfig)) {
	next := proto.CloneOf(r.Config)
	next.Header = r.Header(record.SubjectNetwork)
	change(next)
	r.record(r.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
}

func (r *replicated) registration(id string) *recordv1.MeterRegistration {
	return r.MeterRegistration(id, statetest.Key(id))
}

// checkListed compares the answers at every height with the records of the ledger.
func checkListed(t *testing.T, r *replicated, s *Server, subjects ...string) {
	t.Helper()
	for _, end := range r.Store.Blocks {
		var got, want []uint64
		for i, leaf := range r.Store.Leaves[:end.Size] {
			if parsed, _ := record.Parse(leaf); parsed.GetStatement() != nil {
				if of, _ := state.SubjectOf(record.ToEnvelope(parsed.GetStatement())); slices.Contains(subjects, of) {
					want = append(want, uint64(i))
				}
			}
		}
		tree := blocks.At(nil, end)
		request := &ledgerv1.ListStatementsRequest{Height: &end.Height, Subjects: subjects, PageSize: 4}
		for more := true; more; more = request.GetPageToken() != "" {
			page, err := s.ListStatements(t.Context(), request)
			if err != nil {
				t.Fatal(err)
			}
			headers, err := tree.Headers(page.GetHeaders())
			if err != nil {
				t.Fatal(err)
			}
			for _, listed := range page.GetStatements() {
				index := listed.GetRecord().GetIndex()
				if block, err := headers.Of(index); err != nil || block != r.Store.Blocks[listed.GetHeight()] {
					t.Fatalf("record %d is in block %+v: %v", index, block, err)
				}
				if err := tree.Verify(listed.GetRecord()); err != nil {
					t.Fatal(err)
				}
				got = append(got, index)
			}
			request.PageToken = page.GetNextPageToken()
		}
		if !slices.Equal(got, want) {
			t.Errorf("up to block %d: records %v, want %v", end.Height, got, want)
		}
	}
}

// At record version 5 a replica finds every chain without its index of statements, which reads all of them.
func TestStatementsAreFoundWithoutAScan(t *testing.T) {
	r := replicate(t, statetest.Options{RecordVersion: 5})
	r.approve()
	r.state(r.registration("m-1"), r.registration("m-2"))
	for i := range int64(2) {
		wrong := r.Parameters("m-1", r.NowUnix*statetest.Second+i)
		wrong.Version = 2 + uint32(i)
		r.state(wrong)
		r.state(r.Correction("m-1", r.Store.Head().FirstIndex))
		r.doubts("meter/m-1", 3)
		r.doubts("meter/m-2", 1)
		r.doubts("meter/m-1", 1)
	}
	s := r.serve()
	checkListed(t, r, s, "network", "node/"+r.Gateway.ID, record.SubjectAlgorithm(r.Algorithm), "meter/m-1",
		"correction/m-1", "doubt/meter/m-1", "meter/nobody")
	if s.statements.next != 0 {
		t.Errorf("the index has read %d blocks", s.statements.next)
	}

	head, size := r.Store.Head().Height, r.Store.Head().Size
	r.doubts("meter/m-1", 2) // applied, but not certified (rule C3)
	page, err := s.ListStatements(t.Context(), &ledgerv1.ListStatementsRequest{Height: &head,
		Subjects: []string{"doubt/meter/m-1"}})
	if err != nil || len(page.GetStatements()) != 8 {
		t.Errorf("%d certified doubts, want 8: %v", len(page.GetStatements()), err)
	}
	for request, want := range map[*ledgerv1.ListStatementsRequest]reason.Reason{
		{Height: new(head + 1)}:                         reason.NotCertified,
		{Height: &head, HeaderOf: &size}:                reason.NotFound,
		{Height: &head, Subject: "network"}:             reason.Malformed,
		{Height: &head, Subjects: []string{"meter/"}}:   reason.Malformed,
		{Height: &head, Subjects: make([]string, 1001)}: reason.Malformed,
		{Subjects: []string{"network"}}:                 reason.Malformed,
	} {
		if _, err := s.ListStatements(t.Context(), request); reason.Of(err) != want {
			t.Errorf("%.80v: %v, want %s", request, err, want)
		}
	}
}

func TestChainsContinueAcrossTheUpgrade(t *testing.T) {
	r := replicate(t, statetest.Options{RecordVersion: 4})
	r.approve()
	r.state(r.registration("m-1"))
	r.doubts("meter/m-1", 2)
	r.doubts("meter/m-1", 1)
	r.configure(func(c *recordv1.NetworkConfig) { c.RecordVersion = 5 })
	r.doubts("meter/m-1", 2)
	r.doubts("meter/m-1", 1)
	checkListed(t, r, r.serve(), "network", "doubt/meter/m-1")
}

// certifyAll tells a server that the newest block is certified.
func (r *replicated) certifyAll(s *Server) {
	head := r.Store.Head()
	s.Collector = certify.NewCollector("", certify.Certified{Block: head, Text: r.Certificate(head.Height)}, nil, nil,
		nil, certify.Alarms{})
}

func TestMetersAreCountedAsCertified(t *testing.T) {
	r := replicate(t, statetest.Options{RecordVersion: 5})
	r.approve()
	other := *r.Network
	other.Algorithm = tlog.LeafHash([]byte("another module"))
	r.record(other.SignApproval(other.Terms(), statetest.Body(), statetest.Maker()))
	for _, ids := range [][2]int{{0, 600}, {600, maxPage + 10}} { // more than one transaction of countAll
		var registrations []proto.Message
		for i := ids[0]; i < ids[1]; i++ {
			registrations = append(registrations, r.registration(fmt.Sprint("m-", i)))
		}
		r.state(registrations...)
	}
	now := r.NowUnix * statetest.Second
	status := func(id string, action recordv1.MeterAction, at int64) proto.Message {
		return &recordv1.MeterStatus{Header: r.Header(record.SubjectMeter(id)), MeterId: id, Action: action,
			EffectiveAtUnixNano: at}
	}
	check := func(s *Server, at int64, first, second uint64) {
		t.Helper()
		response, err := s.countMeters(t.Context(), at)
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]uint64{}
		for _, m := range response.GetCounts().GetModules() {
			got[hex.EncodeToString(m.GetAlgorithm())] = m.GetMeters()
		}
		want := map[string]uint64{r.Algorithm.String(): first, other.Algorithm.String(): second}
		if maps.DeleteFunc(want, func(_ string, n uint64) bool { return n == 0 }); !maps.Equal(got, want) {
			t.Errorf("counts %v, want %v", got, want)
		}
	}
	running, started := r.serve(), r.serve()
	check(running, now, 1010, 0)

	moved := r.Parameters("m-1", now+10)
	moved.Algorithm = other.Algorithm.Bytes()
	r.state(moved, r.registration("new"), status("m-2", recordv1.MeterAction_METER_ACTION_DECOMMISSION, now+20),
		status("m-3", recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0),
		status("m-4", recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0))
	for _, s := range []*Server{running, started} {
		check(s, now, 1010, 0) // the block waits for its certificate (rule C3)
		r.certifyAll(s)
		check(s, now, 1009, 0)
		// A meter that no statement names is not read again: it would be counted twice now.
		delete(s.census.module, "m-5")
		check(s, now+10, 1008, 1)
		check(s, now+20, 1007, 1)
	}
	old := replicate(t, statetest.Options{RecordVersion: 4}).serve()
	if _, err := old.countMeters(t.Context(), now); reason.Of(err) != reason.UnsupportedVersion {
		t.Errorf("at record version 4: %v", err)
	}
}

// The public gets no signed sample from a closed network, and no other record in the place of an event.
func TestEventsAtAHeightKeepSignedSamplesFromThePublic(t *testing.T) {
	r := replicate(t, statetest.Options{RecordVersion: 5})
	r.approve()
	r.state(r.registration("m-1"))
	m := &statetest.Meter{Network: r.Network, ID: "m-1", Key: statetest.Key("m-1"), Counter: 1}
	both := []*statetest.Capture{m.Peek(), m.Peek(func(h *sample.Header) { h.StatusFlags = 1 })}
	var indices []uint64
	for _, kind := range []recordv1.EventKind{recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION,
		recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE} {
		report := &recordv1.EventReport{NetworkId: r.ID.Bytes(), Reporter: r.Gateway.ID, Subject: "meter/m-1", Kind: kind,
			Counter: 1}
		for _, c := range both {
			if len(indices) == 0 {
				report.Evidence = append(report.Evidence,
					wire.MustEncode(&recordv1.SignedSample{Header: c.Sample.Bytes, Signature: c.Signature}))
			}
		}
		leaf, err := record.SignEvent(r.Gateway.Key, signature.Ed25519ZIP215, report)
		if err != nil {
			t.Fatal(err)
		}
		r.record(leaf)
		indices = append(indices, r.Store.Head().FirstIndex)
	}
	r.configure(func(c *recordv1.NetworkConfig) {
		c.Visibility = []*recordv1.Visibility{{Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
	})
	s, head := r.serve(), r.Store.Head()
	request := &ledgerv1.ListEventsRequest{Height: &head.Height, Indices: indices}
	for role, reads := range map[identity.Role]bool{identity.RolePublic: false, identity.RoleObserver: true} {
		page, err := s.ListEvents(rpcserver.WithPeer(t.Context(), identity.Peer{Role: role}), request)
		if err != nil || len(page.GetEvents()) != 2 {
			t.Fatalf("%s gets %v: %v", role, page, err)
		}
		if shown := bytes.Contains(wire.MustEncode(page), both[0].Sample.Bytes); shown != reads {
			t.Errorf("%s is shown a signed sample: %t", role, shown)
		}
		if headers, err := blocks.At(nil, head).Headers(page.GetHeaders()); err != nil || len(headers) != 2 ||
			!bytes.Equal(page.GetEvents()[1].GetRecord(), r.Store.Leaves[indices[1]]) {
			t.Errorf("%s gets %v: %v", role, page, err)
		}
	}
	for _, index := range []uint64{0, head.Size} {
		request.Indices = []uint64{index}
		if _, err := s.ListEvents(t.Context(), request); reason.Of(err) != reason.NotFound {
			t.Errorf("record %d: %v", index, err)
		}
	}
}
