package bft

import (
	"bytes"
	"crypto/ed25519"
	"testing"

	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// FuzzMessage lets one replica of four sign and send arbitrary messages. They may end the library's session, but not
// the process.
func FuzzMessage(f *testing.F) {
	c := newCluster(f, "a", "b", "c", "d")
	c.start("a")
	e := c.nodes["a"].engine
	testwait.Until(f, "the library runs", e.running)
	place, err := proto.Marshal(&protos.ViewMetadata{LatestSequence: 1})
	if err != nil {
		f.Fatal(err)
	}
	proposal := &protos.Proposal{Payload: make([]byte, requestBytes), Metadata: place}
	data, err := proto.Marshal(&protos.ViewData{NextView: 1, LastDecision: new(protos.Proposal),
		InFlightProposal: proposal})
	if err != nil {
		f.Fatal(err)
	}
	view := &protos.SignedViewData{Signer: numberOf("b"), RawViewData: data}
	for _, m := range []*protos.Message{
		{Content: &protos.Message_PrePrepare{PrePrepare: &protos.PrePrepare{Seq: 1, Proposal: proposal}}},
		{Content: &protos.Message_PrePrepare{PrePrepare: &protos.PrePrepare{Seq: 1}}},
		{Content: &protos.Message_Prepare{Prepare: &protos.Prepare{Seq: 1, Digest: "digest"}}},
		{Content: &protos.Message_Commit{Commit: &protos.Commit{Seq: 1, Signature: &protos.Signature{Signer: 7}}}},
		{Content: &protos.Message_Commit{Commit: &protos.Commit{Seq: 1}}},
		{Content: &protos.Message_ViewChange{ViewChange: &protos.ViewChange{NextView: 1}}},
		{Content: &protos.Message_ViewData{ViewData: view}},
		{Content: &protos.Message_NewView{NewView: &protos.NewView{SignedViewData: []*protos.SignedViewData{view, view}}}},
		{Content: &protos.Message_HeartBeat{HeartBeat: &protos.HeartBeat{View: 9, Seq: 9}}},
		{Content: &protos.Message_HeartBeatResponse{HeartBeatResponse: &protos.HeartBeatResponse{View: 9}}},
		{Content: &protos.Message_StateTransferRequest{StateTransferRequest: new(protos.StateTransferRequest)}},
		{Content: &protos.Message_StateTransferResponse{StateTransferResponse: &protos.StateTransferResponse{ViewNum: 9}}},
		{},
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	sign := func(d *protos.SignedViewData) {
		for _, n := range c.nodes {
			if numberOf(n.id) == d.GetSigner() {
				d.Signature = ed25519.Sign(n.key, ordering.Vote(signed(n.config.Network, 0, forViewData, d.GetRawViewData())))
			}
		}
	}
	f.Fuzz(func(_ *testing.T, b []byte) {
		m := new(protos.Message)
		if proto.Unmarshal(b, m) != nil {
			return
		}
		sign(m.GetViewData())
		for _, d := range m.GetNewView().GetSignedViewData() {
			sign(d)
		}
		if s := e.sessions.present.Load(); s.leader() != 0 {
			s.take(numberOf("b"), m)
		}
	})
}

// FuzzForms parses data from peers and from disk. Whatever parses must encode to the same bytes.
func FuzzForms(f *testing.F) {
	c := newCluster(f, "a", "b", "c", "d")
	first, err := newMembers(7, c.replicas(c.ids...))
	if err != nil {
		f.Fatal(err)
	}
	request := newRequest([32]byte{1})
	f.Add(first.encode())
	f.Add(landmark{7, first.encode(), []byte("pointer")}.encode())
	f.Add(request[:])
	f.Add(append(request[:], make([]byte, requestBytes)...))
	f.Add([]byte{0, 0, 0, 1, partEntry, 7})
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, err := parseLandmark(b); err == nil && !bytes.Equal(l.encode(), b) {
			t.Errorf("landmark %x is written as %x", b, l.encode())
		}
		if m, err := parseMembers(b); err == nil {
			if again, err := parseMembers(m.encode()); err != nil || !bytes.Equal(again.encode(), m.encode()) {
				t.Errorf("members %x: %v", b, err)
			}
		}
		if list, err := parsePayload(b); err == nil && len(list)*requestBytes != len(b) {
			t.Errorf("payload %x has %d requests", b, len(list))
		}
		if p, err := readPart(bytes.NewReader(b)); err == nil {
			var again bytes.Buffer
			if err := writePart(&again, p); err != nil || !bytes.HasPrefix(b, again.Bytes()) {
				t.Errorf("part %x is written as %x, %v", b, again.Bytes(), err)
			}
		}
		_, _ = parseDecision(b)
		_, _ = votedFor(b)
	})
}
