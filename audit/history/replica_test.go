package history

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// eventful is a ledger on which meter m-1 measured once, and then got every kind of statement.
type eventful struct {
	*ledgertest.Ledger
	id      digest.Digest
	bundle  *trust.Bundle
	module  string // subject
	receipt *receipt.Receipt
	records map[string]uint64 // indices of statements, by a description
}

func newEventful(t testing.TB, version uint32) *eventful {
	e := &eventful{Ledger: ledgertest.New(t, statetest.Options{RecordVersion: version}), receipt: &receipt.Receipt{},
		records: map[string]uint64{}}
	e.Do(func(n *statetest.Network) {
		n.Approve()
		e.id, e.module, e.bundle = n.ID, record.SubjectAlgorithm(n.Algorithm), (&receipttest.Network{Network: n}).Trust()
		m := n.Register("m-1")
		e.records["the registration"] = n.Store.Head().FirstIndex
		n.NowUnix += 5
		index := n.AcceptCaptures(m.Capture())
		var err error
		if e.receipt.Measurement, err = receipt.ParseMeasurement(n.Store.Leaves[index]); err != nil {
			t.Fatal(err)
		}
		certificate, err := tlog.ParseCertificate(n.Certificate(n.Store.Head().Height))
		if err != nil {
			t.Fatal(err)
		}
		e.receipt.Proof = &tlog.Proof{Index: index, Certificate: certificate}
		add := func(name string, m proto.Message) {
			n.NowUnix += 5
			e.records[name] = n.Accept(n.Sign(m, statetest.Body()))
		}
		span := &recordv1.CaptureSpan{FromUnixNano: 1}
		add("a statement in the middle", n.Parameters("m-1", (n.NowUnix+1)*statetest.Second))
		add("the newest statement", n.Parameters("m-1", n.NowUnix*statetest.Second))
		add("an earlier correction", n.Correction("m-1", e.records["the registration"]))
		add("the newest correction", n.Correction("m-1", e.records["the newest statement"]))
		add("an earlier doubt", n.Doubt("meter/m-1", span))
		add("the newest doubt", n.Doubt("meter/m-1", span))
		add("a doubt about a statement", n.Doubt(record.SubjectStatement(m.Registration), span))
		add("a doubt about the module", n.Doubt(e.module, span))
		add("a suspension of the module", &recordv1.AlgorithmStatus{Header: n.Header(e.module),
			Algorithm: n.Algorithm.Bytes(), Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND,
			EffectiveAtUnixNano: n.NowUnix * statetest.Second})
	})
	return e
}

// age adds two blocks for each of some other meters: its registration, and a doubt about that.
func (e *eventful) age(meters int) {
	e.Do(func(n *statetest.Network) {
		for range meters {
			m := n.Register(fmt.Sprint("other-", n.Store.Head().Height))
			n.Accept(n.Sign(n.Doubt(record.SubjectStatement(m.Registration), &recordv1.CaptureSpan{FromUnixNano: 1}),
				statetest.Body()))
		}
	})
}

// metered is a connection that counts, and that can change lists of statements.
type metered struct {
	grpc.ClientConnInterface
	mu                   sync.Mutex
	calls, bytes, blocks int
	lie                  func(*ledgerv1.ListStatementsResponse)
}

func (m *metered) Invoke(ctx context.Context, method string, request, reply any, o ...grpc.CallOption) error {
	err := m.ClientConnInterface.Invoke(ctx, method, request, reply, o...)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls, m.bytes = m.calls+1, m.bytes+proto.Size(reply.(proto.Message))
	if page, ok := reply.(*ledgerv1.ListStatementsResponse); ok && m.lie != nil {
		m.lie(page)
	}
	return err
}

func (e *eventful) connect(t testing.TB, configure ...func(*ledgertest.Replica)) (Replica, *metered) {
	m := new(metered)
	count := func(r *ledgertest.Replica) {
		r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.blocks++
			return nil
		}
	}
	replica := e.Serve(t, "replica", append([]func(*ledgertest.Replica){count}, configure...)...)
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
	m.ClientConnInterface = connection
	return Replica{Client: ledgerv1.NewLedgerServiceClient(m)}, m
}

// today is what `receipt verify --today` shows.
type today struct {
	*Today
	standing *receipt.Standing
	recorded int64
}

func (e *eventful) today(ctx context.Context, r Replica) (today, error) {
	c := ForReceipt(e.receipt)
	ledger, err := r.Current(ctx, e.id, c)
	if err != nil {
		return today{}, err
	}
	shown, standing, err := Since(ledger, c, e.receipt, 1)
	return today{shown, standing, c.Recorded()}, err
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func same(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s is\n%+v\nwant\n%+v", what, got, want)
	}
}

func TestAReplicaAnswersAsAReplayDoes(t *testing.T) {
	for _, version := range []uint32{4, 5} {
		e := newEventful(t, version)
		e.age(2)
		r, m := e.connect(t)
		ctx := t.Context()
		reference, _ := e.connect(t)
		replay := func(subjects ...string) (*follower.Snapshot, *Chronicle) {
			c := NewChronicle(NoRecord, subjects...)
			return must(reference.replay(ctx, e.id, []*Chronicle{c}))(t), c
		}
		for _, subject := range []string{e.module, "meter/m-1", "network", "node/gateway", "meter/nobody", "nothing"} {
			ledger, c := replay(subject, record.SubjectNetwork)
			same(t, subject, must(r.History(ctx, e.bundle, subject))(t), must(historyOf(ledger, c, subject))(t))
		}
		ledger, c := replay(record.SubjectNetwork, AllNodes)
		nodes := must(nodesOf(ledger, c.history(ledger.Head()), ledger.Head().Size))(t)
		same(t, "the nodes", must(r.Nodes(ctx, e.bundle))(t), nodes)
		ledger, c = replay(allMeters, record.SubjectCorrection(""), AllModules)
		register := must(registerOf(c, ledger, e.bundle))(t)
		same(t, "the register", must(r.Register(ctx, e.bundle))(t), register)
		same(t, "one meter", must(r.Register(ctx, e.bundle, "m-1"))(t).Meters,
			map[string][]receipt.Stated{"m-1": register.Meters["m-1"]})

		c = ForReceipt(e.receipt)
		replayed := must(Replica{Client: r.Client}.replay(ctx, e.id, []*Chronicle{c}))(t)
		shown, standing, err := Since(replayed, c, e.receipt, 1)
		if err != nil || len(shown.Later) != 7 || c.Recorded() == 0 {
			t.Fatalf("%v, recorded at %d: %v", shown, c.Recorded(), err)
		}
		got := must(e.today(ctx, r))(t)
		same(t, "today", got.Today, shown)
		same(t, "the standing", got.standing, standing)
		same(t, "the time of recording", got.recorded, c.Recorded())
		if version == 5 && m.blocks != int(e.Height())+1 {
			t.Errorf("%d blocks were streamed, want only the %d of the replay", m.blocks, e.Height()+1)
		}

		other := newEventful(t, 9-version)
		if _, err := r.Nodes(ctx, other.bundle); !errors.Is(err, ErrRefuted) {
			t.Errorf("by another network's trust bundle: %v", err)
		}
		if _, err := r.Current(ctx, other.id); !errors.Is(err, ErrRefuted) {
			t.Errorf("by another network's id: %v", err)
		}
	}
}

func TestProofsCostTheSameAtAHundredTimesTheSize(t *testing.T) {
	e := newEventful(t, 5)
	cost := func() *metered {
		r, m := e.connect(t)
		must(e.today(t.Context(), r))(t)
		return m
	}
	e.age(6)
	young := cost()
	e.age(600)
	old := cost()
	t.Logf("%d calls and %d bytes, then %d calls and %d bytes", young.calls, young.bytes, old.calls, old.bytes)
	if old.blocks > 0 || old.calls != young.calls || old.calls > 6 || old.bytes > young.bytes*3/2 {
		t.Errorf("%d blocks, %d calls and %d bytes, after %d calls and %d bytes", old.blocks, old.calls, old.bytes,
			young.calls, young.bytes)
	}
}

func TestS6_AWithheldOrAlteredStatementIsCaught(t *testing.T) {
	e := newEventful(t, 5)
	e.age(1)
	var foreign *recordv1.ProvenRecord // a proven statement about another meter
	e.Do(func(n *statetest.Network) {
		foreign = (&receipttest.Network{Network: n}).Prove(n.Store.Head().FirstIndex)
	})
	type page = ledgerv1.ListStatementsResponse
	header := func(p *page, at int) int {
		return slices.IndexFunc(p.Headers, func(h *recordv1.ProvenRecord) bool {
			return h.GetIndex() == p.Statements[at].GetRecord().GetIndex()+1
		})
	}
	r, m := e.connect(t)
	for how, lie := range map[string]func(p *page, at int){
		"withheld": func(p *page, at int) { p.Statements = slices.Delete(p.Statements, at, at+1) },
		"with another signature": func(p *page, at int) {
			leaf := p.Statements[at].Record.Record
			leaf[len(leaf)-1] ^= 1
		},
		"moved":                       func(p *page, at int) { p.Statements[at].Record.Index++ },
		"replaced by another meter's": func(p *page, at int) { p.Statements[at].Record = foreign },
		"replaced by a copy of another": func(p *page, at int) {
			if len(p.Statements) == 1 {
				p.Statements = append(p.Statements, p.Statements[0])
			} else {
				p.Statements[at] = p.Statements[max(at-1, 1-at)]
			}
		},
		"without its header": func(p *page, at int) {
			p.Headers = slices.Delete(p.Headers, header(p, at), header(p, at)+1)
		},
		"with another block time": func(p *page, at int) {
			h := p.Headers[header(p, at)]
			parsed := must(record.Parse(h.GetRecord()))(t)
			parsed.GetBlockHeader().BlockTimeUnixNano++
			h.Record = must(proto.Marshal(parsed))(t)
		},
		"behind endless pages": func(p *page, _ int) { p.Statements, p.NextPageToken = nil, "0" },
	} {
		for what, index := range e.records {
			m.lie = func(p *page) {
				if at := slices.IndexFunc(p.Statements, func(s *ledgerv1.ListedStatement) bool {
					return s.GetRecord().GetIndex() == index
				}); at >= 0 {
					lie(p, at)
				}
			}
			if _, err := e.today(t.Context(), r); !errors.Is(err, ErrRefuted) {
				t.Errorf("%s, %s: %v", what, how, err)
			}
		}
	}
	m.lie = func(p *page) { p.Headers = p.Headers[1:] }
	if _, err := e.today(t.Context(), r); !errors.Is(err, ErrRefuted) {
		t.Errorf("without the header of the measurement's block: %v", err)
	}
}

func TestLongListsTakeSeveralCalls(t *testing.T) {
	e := newEventful(t, 5)
	e.Do(func(n *statetest.Network) {
		b := n.Begin()
		for i := range blocks.MaxListed + 1 {
			id := fmt.Sprint("many-", i)
			leaf := n.Sign(n.MeterRegistration(id, statetest.Key(id)), statetest.Body())
			must(b.Submit(statetest.Parse([][]byte{leaf}, nil)))(t)
		}
		n.Apply(b)
		if m := must(state.GetMeter(n.Store, "many-1000"))(t); m == nil {
			t.Fatal("the meters are not registered")
		}
	})
	r, m := e.connect(t)
	register := must(r.Register(t.Context(), e.bundle))(t)
	if len(register.Meters) != blocks.MaxListed+2 || len(register.Meters["m-1"]) != 5 || m.calls > 8 {
		t.Errorf("%d meters, %d statements on m-1, %d calls", len(register.Meters), len(register.Meters["m-1"]), m.calls)
	}
}
