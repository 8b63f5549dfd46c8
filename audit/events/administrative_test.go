package events_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/audittest"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Whoever gets in or out after the founding shows, and the founding does not.
func TestWhoMayActIsListed(t *testing.T) {
	n := ledgerUnder(t, 1) // a new root key ends no node
	node := statetest.Node{ID: "unseen", Organisation: "org-01", Role: recordv1.Role_ROLE_ENDORSER,
		Key: statetest.Key("unseen")}
	n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root("org-01"), node.Key))
	n.Accept(n.Sign(&recordv1.NodeRevocation{Header: n.Header("node/unseen"), NodeId: "unseen",
		Reason: "nobody knows it"}, statetest.Root("org-01")))
	config, err := state.GetConfig(n.Store)
	if err != nil {
		t.Fatal(err)
	}
	config.Message.Header = n.Header("network")
	config.Message.Organisations[1].RootKey = statetest.Tagged(signature.Ed25519, statetest.Key("another"))
	n.Accept(n.Sign(config.Message, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"),
		statetest.Key("another")))
	l, _ := of(t, n, audittest.Copy(n.Network, all, nil),
		events.Options{Kinds: []string{events.NodeRegistered, events.NodeRevoked,
			events.Configuration}})
	text := l.String()
	for _, want := range []string{"node/unseen, endorser of org-01\n", "node/unseen, of org-01: nobody knows it\n",
		"network, number 2; the root key of org-01 is new\n", "\n3 events up to"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}

	// Whoever may not read the records sees the same from the statements alone.
	var statements []events.Statement
	for _, ref := range n.Store.Blocks {
		for i, leaf := range n.Store.BlockLeaves(ref.Height) {
			if r, err := record.Parse(leaf); err != nil {
				t.Fatal(err)
			} else if r.GetStatement() != nil {
				at := receipt.Stated{Index: ref.FirstIndex + uint64(i), BlockTimeUnixNano: ref.BlockTimeUnixNano,
					Envelope: record.ToEnvelope(r.GetStatement())}
				statements = append(statements, events.Statement{Stated: at, Height: ref.Height})
			}
		}
	}
	for _, o := range []events.Options{{Kinds: []string{events.NodeRegistered, events.NodeRevoked, events.Configuration}},
		{Subject: "node"}, {UntilUnixNano: 1}} {
		replayed, _ := of(t, n, audittest.Copy(n.Network, all, nil), o)
		followed := &events.List{}
		if err := followed.Administrative(statements, n.Store, o); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(followed.Events, replayed.Events) {
			t.Errorf("%+v: followed\n%+v\nreplayed\n%+v", o, followed.Events, replayed.Events)
		}
	}

	// A later configuration does not change what an earlier one changed, also where blocks are read again.
	if config, err = state.GetConfig(n.Store); err != nil {
		t.Fatal(err)
	}
	config.Message.Header = n.Header("network")
	n.Accept(n.Sign(config.Message, statetest.Root("org-00"), statetest.Root("org-02"), statetest.Root("org-03")))
	before, err := audit.Run(t.Context(), audittest.Copy(n.Network, all, nil),
		audit.Options{Trust: n.Trust(), LedgerOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	if l, _ = of(t, n, audittest.Copy(n.Network, all, nil),
		events.Options{Resume: before.State}); !strings.Contains(l.String(),
		"network, number 2; the root key of org-01 is new\n") {
		t.Errorf("resumed: %s", l)
	}
}

// Whoever may read everything from a configuration on is named, and who may not any more.
func TestObserversAreNamed(t *testing.T) {
	press := &recordv1.Observer{Id: "press", TlsSpki: []byte{1, 2, 3}}
	var statements []events.Statement
	for i, observers := range [][]*recordv1.Observer{nil, {press}, {press}, nil} {
		payload, err := proto.MarshalOptions{Deterministic: true}.Marshal(&recordv1.NetworkConfig{Header: &recordv1.StatementHeader{Sequence: uint64(i + 1)}, Observers: observers})
		if err != nil {
			t.Fatal(err)
		}
		at := receipt.Stated{Index: uint64(i), BlockTimeUnixNano: 1,
			Envelope: &envelope.Envelope{PayloadType: record.TypeNetworkConfig, Payload: payload}}
		statements = append(statements, events.Statement{Stated: at, Height: uint64(i)})
	}
	l := &events.List{}
	if err := l.Administrative(statements, nil, events.Options{}); err != nil {
		t.Fatal(err)
	}
	var said []string
	for _, e := range l.Events {
		said = append(said, e.Detail)
	}
	want := []string{"number 2; press (TLS key 010203) may read every measurement", "number 3",
		"number 4; press (TLS key 010203) is no longer an observer"}
	if !slices.Equal(said, want) {
		t.Errorf("%q, want %q", said, want)
	}
}
