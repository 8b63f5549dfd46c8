package events_test

import (
	"context"
	"crypto"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/audittest"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// reported returns a ledger with three reports a day apart, the second with signed samples, and a new node.
func reported(t *testing.T, version uint32, change func(*statetest.Network)) (*ledgertest.Ledger,
	*receipttest.Network) {
	l := ledgertest.New(t, statetest.Options{RecordVersion: version})
	var network *receipttest.Network
	l.Do(func(n *statetest.Network) {
		network = &receipttest.Network{Network: n}
		n.Approve()
		m := n.Register("m-1")
		for day := range 3 {
			n.NowUnix += 86_400
			report := &recordv1.EventReport{NetworkId: n.ID.Bytes(), Reporter: n.Gateway.ID, Subject: "meter/m-1",
				Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE, Counter: uint64(day)}
			if day == 1 {
				report.Kind = recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION
				for _, c := range []*statetest.Capture{m.Peek(), m.Peek(func(h *sample.Header) { h.StatusFlags = 1 })} {
					report.Evidence = append(report.Evidence,
						wire.MustEncode(&recordv1.SignedSample{Header: c.Sample.Bytes, Signature: c.Signature}))
				}
			}
			leaf, err := record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, report)
			if err != nil {
				t.Fatal(err)
			}
			n.Accept(leaf)
		}
		node := statetest.Node{ID: "new", Organisation: "org-01", Role: recordv1.Role_ROLE_ENDORSER,
			Key: statetest.Key("new")}
		n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root("org-01"), node.Key))
		if change != nil {
			change(n)
		}
	})
	return l, network
}

// lister is a client that counts streams and listed events, and that can change the lists.
type lister struct {
	ledgerv1.LedgerServiceClient
	streams, events int
	lie             func(*ledgerv1.ListEventsResponse)
}

func (c *lister) StreamBlocks(ctx context.Context, q *ledgerv1.StreamBlocksRequest,
	o ...grpc.CallOption) (ledgerv1.LedgerService_StreamBlocksClient, error) {
	c.streams++
	return c.LedgerServiceClient.StreamBlocks(ctx, q, o...)
}

func (c *lister) ListEvents(ctx context.Context, q *ledgerv1.ListEventsRequest,
	o ...grpc.CallOption) (*ledgerv1.ListEventsResponse, error) {
	page, err := c.LedgerServiceClient.ListEvents(ctx, q, o...)
	if c.events += len(page.GetEvents()); err == nil && c.lie != nil {
		c.lie(page)
	}
	return page, err
}

func connect(t *testing.T, l *ledgertest.Ledger, closed bool, configure ...func(*ledgertest.Replica)) *lister {
	replica := l.Serve(t, "replica", append(configure, func(r *ledgertest.Replica) { r.Closed = closed })...)
	spki, err := digest.Parse(replica.SPKI)
	if err != nil {
		t.Fatal(err)
	}
	connection, err := rpcclient.Dial(replica.Address, rpcclient.Options{Server: identity.Pin(identity.SPKI(spki)),
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	return &lister{LedgerServiceClient: ledgerv1.NewLedgerServiceClient(connection)}
}

func TestProvenEventsAreThoseOfAReplay(t *testing.T) {
	const many = 120
	few, small := reported(t, 5, nil)
	l, n := reported(t, 5, func(n *statetest.Network) {
		n.NowUnix += 86_400
		for i := range uint64(many) {
			leaf, err := record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, &recordv1.EventReport{Counter: i,
				NetworkId: n.ID.Bytes(), Reporter: n.Gateway.ID, Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE})
			if err != nil {
				t.Fatal(err)
			}
			n.Accept(leaf)
		}
	})
	day := func(d int64) int64 { return (statetest.GenesisUnix + d*86_400) * statetest.Second }
	for name, c := range map[string]struct {
		options         events.Options
		listed, fetched int
	}{
		"all":       {events.Options{}, 4 + many, 3 + many},
		"one kind":  {events.Options{Kinds: []string{"METER_EQUIVOCATION"}}, 1, 3 + many},
		"nodes":     {events.Options{Subject: "node"}, 1, 3 + many},
		"one day":   {events.Options{FromUnixNano: day(2), UntilUnixNano: day(3)}, 1, 1},
		"the start": {events.Options{UntilUnixNano: day(1)}, 0, 0},
		"later":     {events.Options{FromUnixNano: day(9)}, 0, 0},
	} {
		want, _ := of(t, n, audittest.Copy(n.Network, all, nil), c.options)
		client := connect(t, l, false)
		c.options.Trust = n.Trust()
		got, err := events.Proven(t.Context(), client, c.options)
		if err != nil || !reflect.DeepEqual(got, want) || len(got.Events) != c.listed || client.events != c.fetched {
			t.Errorf("%s: %d events were fetched: %v\n%v\nwant\n%v", name, client.events, err, got, want)
		}
		if period := c.options.FromUnixNano+c.options.UntilUnixNano > 0; !period && client.streams > 0 {
			t.Errorf("%s: blocks were streamed", name)
		}
	}
	client := connect(t, few, false)
	got, err := events.Proven(t.Context(), client, events.Options{Trust: small.Trust(), FromUnixNano: day(2),
		UntilUnixNano: day(3)})
	if err != nil || len(got.Events) != 1 || client.streams > 0 {
		t.Errorf("one day of few events took %d streams: %v, %v", client.streams, got, err)
	}
	l, n = reported(t, 4, nil)
	_, err = events.Proven(t.Context(), connect(t, l, false), events.Options{Trust: n.Trust()})
	if !errors.Is(err, follower.ErrNoRegister) {
		t.Errorf("at record version 4: %v", err)
	}
}

func TestAWithheldOrAlteredEventIsCaught(t *testing.T) {
	l, n := reported(t, 5, nil)
	client := connect(t, l, false)
	for name, lie := range map[string]func(*ledgerv1.ListEventsResponse){
		"the first is withheld":  func(p *ledgerv1.ListEventsResponse) { p.Events = p.Events[1:] },
		"the newest is withheld": func(p *ledgerv1.ListEventsResponse) { p.Events = p.Events[:len(p.Events)-1] },
		"one is altered":         func(p *ledgerv1.ListEventsResponse) { p.Events[0].Record[20] ^= 1 },
		"one is added":           func(p *ledgerv1.ListEventsResponse) { p.Events = append(p.Events, p.Events[0]) },
		"a record is withheld":   func(p *ledgerv1.ListEventsResponse) { p.Events[1].Record = nil },
		"a header is withheld":   func(p *ledgerv1.ListEventsResponse) { p.Headers = p.Headers[1:] },
		"a header is altered":    func(p *ledgerv1.ListEventsResponse) { p.Headers[0].Record[20] ^= 1 },
	} {
		client.lie = lie
		if _, err := events.Proven(t.Context(), client, events.Options{Trust: n.Trust()}); !errors.Is(err,
			history.ErrRefuted) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// On a closed network the public gets every event, but no signed sample, and the list says that it is not verified.
func TestAClosedNetworkProvesWhichEventsThereAre(t *testing.T) {
	var o events.Options
	l, _ := reported(t, 5, func(n *statetest.Network) {
		o.Trust = (&receipttest.Network{Network: n}).Trust()
		next := proto.CloneOf(n.Config)
		next.Header = n.Header(record.SubjectNetwork)
		next.Visibility = []*recordv1.Visibility{{Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
		n.Accept(n.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
	})
	observed, err := events.Proven(t.Context(), connect(t, l, false), o)
	if err != nil || observed.Unverified || len(observed.Events) != 5 || observed.Events[1].Evidence != 2 {
		t.Fatalf("an observer gets %v: %v", observed, err)
	}
	client := connect(t, l, true)
	public, err := events.Proven(t.Context(), client, o)
	if err != nil || !public.Unverified || !reflect.DeepEqual(public.Events, observed.Events) {
		t.Errorf("the public gets %v: %v", public, err)
	}
	client.lie = func(p *ledgerv1.ListEventsResponse) { p.Events = append(p.Events[:1], p.Events[2:]...) }
	if _, err := events.Proven(t.Context(), client, o); !errors.Is(err, history.ErrRefuted) {
		t.Errorf("the event with signed samples is withheld: %v", err)
	}
}

func TestEveryStatementOnWhoMayActIsAnEvent(t *testing.T) {
	roots := []crypto.Signer{statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")}
	l, n := reported(t, 6, func(n *statetest.Network) {
		n.Accept(n.Sign(&recordv1.NodeRevocation{Header: n.Header("node/new"), NodeId: "new"}, roots[1]))
		config := proto.CloneOf(n.Config)
		config.Header = n.Header(record.SubjectNetwork)
		n.Accept(n.Sign(config, roots...))
		for _, about := range []string{"meter/m-1", "table/br", record.SubjectUnassigned} {
			n.Accept(n.Sign(&recordv1.Responsibility{Header: n.Header(record.SubjectResponsibility(about)), About: about,
				NotifiedBody: "nb"}, roots...))
		}
		key := statetest.Key("market")
		n.Accept(n.Sign(&recordv1.Surveillance{Header: n.Header(record.SubjectSurveillance("market")),
			AuthorityId: "market", Keys: [][]byte{statetest.Tagged(signature.Ed25519, key)}, Threshold: 1},
			append(roots, key)...))
		n.Register("m-2")
	})
	replayed, _ := of(t, n, audittest.Copy(n.Network, all, nil), events.Options{})
	proven, err := events.Proven(t.Context(), connect(t, l, false), events.Options{Trust: n.Trust()})
	if err != nil || !reflect.DeepEqual(proven, replayed) {
		t.Errorf("proven, with the error %v:\n%v\nreplayed:\n%v", err, proven, replayed)
	}

	listed := map[string]bool{}
	for _, e := range replayed.Events {
		r, err := record.Parse(n.Store.Leaves[e.Index])
		if err != nil {
			t.Fatal(err)
		}
		listed[r.GetStatement().GetPayloadType()] = true
	}
	unrelated := []string{record.TypeAlgorithmStatus, record.TypeMeterRegistration, record.TypeMeterStatus,
		record.TypeMeterParameters, record.TypeMeterKeyRollover, record.TypeMeterReverification, record.TypeCorrection,
		record.TypeDoubt, record.TypeNationalTable, record.TypeCanaryCommitment, record.TypeCanaryReveal,
		record.TypeEvidenceErasure, record.TypeRawVectorExpiry}
	for _, kind := range record.MessageTypes() {
		if want := !slices.Contains(unrelated, kind); listed[kind] != want {
			t.Errorf("%s is listed: %t, want %t", kind, listed[kind], want)
		}
	}
}
