package meter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// A meter accepts another gateway of the organisation whose gateway it uses, once the ledger
// proves its registration; no other organisation's, and nothing that proves something else.
func TestN1_GatewaysAreLearntByProof(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	records := map[string]uint64{}
	for _, node := range []statetest.Node{
		{ID: "gateway-01", Organisation: n.Gateway.Organisation}, {ID: "gateway-02", Organisation: "org-01"},
	} {
		node.Role, node.Key = recordv1.Role_ROLE_GATEWAY, statetest.Key("node/"+node.ID)
		records[node.ID] = n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root(node.Organisation),
			node.Key))
	}
	for _, id := range []string{n.Gateway.ID, "replica-00"} {
		node, err := state.GetNode(n.Store, id)
		must(t, err)
		records[id] = node.GetRegistrationIndex()
	}
	head := n.Store.Head()
	certificate, err := tlog.ParseCertificate(n.Certificate(head.Height, n.Replicas[:3]...))
	must(t, err)
	proof := func(id string) []byte {
		index := records[id]
		p, err := tlog.NewProof(n.Store.Leaves[index], index, (&receipttest.Network{Network: n}).Path(index), certificate)
		must(t, err)
		return p.Text()
	}
	config, err := state.GetConfig(n.Store)
	must(t, err)
	policy, err := state.PolicyOf(config.Message, n.ID)
	must(t, err)
	bundle, err := trust.New(trust.Epoch{Policy: policy})
	must(t, err)
	dir, err := outbox.OpenDir(t.TempDir())
	must(t, err)
	defer dir.Close()
	learnt := newNetwork(dir, newVerifier(bundle))
	key := func(id string) identity.SPKI { return identity.SPKI(statetest.SPKI(id)) }
	teller := key(n.Gateway.ID)
	told := networkFile{
		Gateways: [][]byte{proof(n.Gateway.ID), proof("gateway-01"), proof("gateway-02")}}

	must(t, learnt.take(told, &teller))
	must(t, learnt.keep())
	for name, accepted := range map[string]*network{"learnt": learnt,
		"after a restart": newNetwork(dir, learnt.verifier)} {
		accepted.load()
		list := *accepted.gateways.Load()
		if len(list) != 2 || !slices.Contains(list, key("gateway-01")) || slices.Contains(list, key("gateway-02")) {
			t.Errorf("%s: %d gateways are accepted, want the two of %s", name, len(list), n.Gateway.Organisation)
		}
	}
	altered := slices.Clone(proof("gateway-01"))
	altered[len(altered)/2] ^= 1
	for name, bad := range map[string][]byte{"a replica": proof("replica-00"), "an altered proof": altered,
		"nothing": nil} {
		if learnt.take(networkFile{Gateways: [][]byte{bad}}, &teller) == nil {
			t.Errorf("%s is taken for a gateway", name)
		}
	}
	if len(*learnt.gateways.Load()) != 2 {
		t.Error("what was refused changed the gateways that are accepted")
	}
	if learnt.take(networkFile{Configurations: []byte("rubbish")}, &teller) == nil ||
		learnt.verifier.trust.Load() != bundle {
		t.Error("a history that proves nothing is taken")
	}
}

// changedNetwork returns what a gateway proves of a ledger with these changes of the configuration,
// and the trust bundle before and after each.
func changedNetwork(t *testing.T, changes int) (n *statetest.Network, histories [][]byte, bundles []*trust.Bundle) {
	t.Helper()
	n = statetest.New(t, statetest.Options{})
	history, index := &recordv1.ConfigurationHistory{}, uint64(0)
	for i := range changes + 1 {
		config, err := state.GetConfig(n.Store)
		must(t, err)
		if i > 0 {
			config.Message.Header = n.Header(record.SubjectNetwork)
			config.Message.Limits.MaxMissingRanges++
			index = n.Accept(n.Sign(config.Message, statetest.Root("org-00"), statetest.Root("org-01"),
				statetest.Root("org-02")))
		}
		head := n.Store.Head()
		history.Configurations = append(history.Configurations, &recordv1.CertifiedConfiguration{
			Configuration: (&receipttest.Network{Network: n}).Prove(index),
			Certificate:   n.Certificate(head.Height, n.Replicas[:3]...)})
		policy, err := state.PolicyOf(config.Message, n.ID)
		must(t, err)
		bundle, err := trust.New(trust.Epoch{Policy: policy})
		if i > 0 {
			bundle, err = bundles[i-1].Extend(head.Size, policy)
		}
		must(t, err)
		encoded, err := governance.Encode(history)
		must(t, err)
		histories, bundles = append(histories, encoded), append(bundles, bundle)
	}
	return n, histories, bundles
}

// proveNode proves the registration of a node by the newest block.
func proveNode(t *testing.T, n *statetest.Network, id string) []byte {
	t.Helper()
	node, err := state.GetNode(n.Store, id)
	must(t, err)
	certificate, err := tlog.ParseCertificate(n.Certificate(n.Store.Head().Height, n.Replicas[:3]...))
	must(t, err)
	index := node.GetRegistrationIndex()
	p, err := tlog.NewProof(n.Store.Leaves[index], index, (&receipttest.Network{Network: n}).Path(index), certificate)
	must(t, err)
	return p.Text()
}

// A meter with gateways of two organisations accepts those of both, whoever told last, also
// when the one that it used has ended. A proof that is bad hides nothing else.
func TestN1_GatewaysOfAllUsedOrganisationsStay(t *testing.T) {
	n, histories, bundles := changedNetwork(t, 1)
	proofs := map[string][]byte{}
	for id, organisation := range map[string]string{"a-1": "org-01", "a-2": "org-01", "b-1": "org-02", "c-1": "org-03"} {
		node := statetest.Node{ID: id, Organisation: organisation, Role: recordv1.Role_ROLE_GATEWAY,
			Key: statetest.Key("node/" + id)}
		n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root(organisation), node.Key))
		proofs[id] = proveNode(t, n, id)
	}
	dir, err := outbox.OpenDir(t.TempDir())
	must(t, err)
	defer dir.Close()
	learnt := newNetwork(dir, newVerifier(bundles[0]))
	tell := func(by string, configurations []byte, gateways ...string) error {
		key := identity.SPKI(statetest.SPKI(by))
		told := networkFile{Configurations: configurations, Used: learnt.known.Used}
		for _, id := range gateways {
			told.Gateways = append(told.Gateways, proofs[id])
		}
		return learnt.take(told, &key)
	}
	accepts := func(when string, n *network, want ...string) {
		t.Helper()
		list := *n.gateways.Load()
		for _, id := range want {
			if !slices.Contains(list, identity.SPKI(statetest.SPKI(id))) {
				t.Errorf("%s: %s is not accepted", when, id)
			}
		}
		if len(list) != len(want) {
			t.Errorf("%s: %d gateways are accepted, want %v", when, len(list), want)
		}
	}
	if tell("a-1", histories[1], "no proof", "a-1", "a-2", "b-1", "c-1") == nil {
		t.Error("a bad proof is not reported")
	}
	accepts("with a bad proof", learnt, "a-1", "a-2")
	if learnt.verifier.trust.Load().Digest() != bundles[1].Digest() {
		t.Error("a bad proof of a gateway hides the new configuration")
	}
	must(t, tell("b-1", nil, "a-2", "b-1", "c-1"))
	accepts("the other organisation's tells, and a-1 has ended", learnt, "a-2", "b-1")
	must(t, tell("c-1", nil, "a-2"))
	accepts("told by one that does not prove itself", learnt, "a-2", "b-1")
	must(t, learnt.keep())
	again := newNetwork(dir, newVerifier(bundles[0]))
	again.load()
	accepts("after a restart", again, "a-2", "b-1")
}

// A trust bundle that is newer than what the meter kept takes nothing from it but the
// configurations.
func TestANewerTrustFileKeepsTheGateways(t *testing.T) {
	n, histories, bundles := changedNetwork(t, 1)
	dir, err := outbox.OpenDir(t.TempDir())
	must(t, err)
	defer dir.Close()
	learnt, teller := newNetwork(dir, newVerifier(bundles[0])), identity.SPKI(statetest.SPKI(n.Gateway.ID))
	must(t, learnt.take(networkFile{Configurations: histories[0]}, &teller))
	learnt.verifier.trust.Store(bundles[1]) // the gateway's proof is of a newer block
	must(t, learnt.take(networkFile{Gateways: [][]byte{proveNode(t, n, n.Gateway.ID)}}, &teller))
	must(t, learnt.keep())
	again := newNetwork(dir, newVerifier(bundles[1]))
	again.load()
	if !slices.Contains(*again.gateways.Load(), teller) {
		t.Error("the gateway that was learnt is forgotten")
	}
	if again.verifier.trust.Load() != bundles[1] || !again.known.Config.IsZero() {
		t.Error("the older configurations count")
	}
}

// A bundle that UpdateTrust brings while a gateway's older history is verified stays.
func TestAnUpdateOfTheTrustBundleIsNotUndone(t *testing.T) {
	_, histories, bundles := changedNetwork(t, 2)
	for range 50 {
		learnt := newNetwork(nil, newVerifier(bundles[0]))
		m := &Meter{verifier: learnt.verifier, network: learnt}
		var taking sync.WaitGroup
		began := make(chan struct{})
		taking.Go(func() {
			close(began)
			if _, err := learnt.extend(histories[1]); err != nil {
				t.Error(err)
			}
		})
		<-began
		must(t, m.UpdateTrust(bundles[2]))
		taking.Wait()
		if learnt.verifier.trust.Load() != bundles[2] {
			t.Fatal("an older bundle replaced the one that the caller gave")
		}
	}
}

// A gateway whose answer is too large is asked once in a session, however often the
// meter sees that its trust bundle is old.
func TestATooLargeNetworkIsRequestedOnce(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	g.network = func() (*ingestv1.GetNetworkResponse, error) {
		return nil, status.Error(codes.ResourceExhausted, "the message is too large")
	}
	var heads atomic.Int32
	enough := make(chan struct{})
	g.head = func() (*ingestv1.GetHeadResponse, error) {
		if g.asked.Load() > 0 && heads.Add(1) == 6 {
			close(enough)
		}
		return n.head()
	}
	c := configOf(t, n, g)
	old, err := trust.New(trust.Epoch{Policy: n.policy, LastSize: 1})
	must(t, err)
	c.Trust = old
	c.KnownBlock = KnownBlock{Height: 1, Header: blockOf(1), CertifiedAt: time.Unix(1, 0)}
	m := openMeter(t, c)
	recordAll(t, m, 1) // its receipt is of a newer tree
	<-enough
	if asked, sessions := g.asked.Load(), m.Stats().Sessions; uint64(asked) > sessions {
		t.Errorf("it was asked %d times in %d sessions", asked, sessions)
	}
}

// prover is a gateway that proves these registrations, each once.
type prover struct {
	ingestv1.IngestServiceClient
	proofs map[uint64][]byte
	sent   int // proofs
}

func (p *prover) GetNetwork(_ context.Context, r *ingestv1.GetNetworkRequest,
	_ ...grpc.CallOption) (*ingestv1.GetNetworkResponse, error) {
	response := &ingestv1.GetNetworkResponse{}
	for index, proof := range p.proofs {
		response.InForce = append(response.InForce, index)
		if !slices.Contains(r.GetGateways(), index) {
			response.Gateways = append(response.Gateways, proof)
			p.sent++
		}
	}
	return response, nil
}

// Each statement on the ledger has every meter ask: what it knows is not sent again, and a gateway
// that ended is accepted no more.
func TestGatewaysAreProvenOnce(t *testing.T) {
	n, _, bundles := changedNetwork(t, 0)
	gateways := &prover{proofs: map[uint64][]byte{}}
	ids := []string{"a-1", "a-2", "a-3"}
	for _, id := range ids {
		node := statetest.Node{ID: id, Organisation: "org-01", Role: recordv1.Role_ROLE_GATEWAY,
			Key: statetest.Key("node/" + id)}
		n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root("org-01"), node.Key))
	}
	index := map[string]uint64{}
	for _, id := range ids {
		node, err := state.GetNode(n.Store, id)
		must(t, err)
		index[id] = node.GetRegistrationIndex()
		gateways.proofs[index[id]] = proveNode(t, n, id)
	}
	dir, err := outbox.OpenDir(t.TempDir())
	must(t, err)
	defer dir.Close()
	learnt := newNetwork(dir, newVerifier(bundles[0]))
	teller := identity.SPKI(statetest.SPKI("a-1"))
	for ask, want := range []struct{ sent, accepted int }{{3, 3}, {3, 3}, {3, 2}} {
		if ask == 2 {
			delete(gateways.proofs, index["a-2"])
		}
		must(t, learnt.ask(t.Context(), gateways, &teller, digest.Plain([]byte{byte(ask)}), true))
		if got := len(*learnt.gateways.Load()); gateways.sent != want.sent || got != want.accepted {
			t.Errorf("question %d: %d proofs were sent so far, %d gateways are accepted; want %+v", ask+1, gateways.sent, got,
				want)
		}
	}
}

// teller is a gateway that tells a history in parts of several configurations.
type teller struct {
	ingestv1.IngestServiceClient
	history *recordv1.ConfigurationHistory
	part    int  // configurations in one answer
	breaks  int  // the answer, from 1, that never comes; 0 for none
	circles bool // it never comes to an end
	asked   int
}

func (g *teller) GetNetwork(_ context.Context, r *ingestv1.GetNetworkRequest,
	_ ...grpc.CallOption) (*ingestv1.GetNetworkResponse, error) {
	if g.asked++; g.asked == g.breaks {
		return nil, status.Error(codes.Unavailable, "the connection is gone")
	}
	from, all := int(r.GetFromSequence()), g.history.GetConfigurations()
	until := min(from-1+g.part, len(all))
	part, err := governance.Encode(&recordv1.ConfigurationHistory{Configurations: all[from-1 : until]})
	response := &ingestv1.GetNetworkResponse{Configurations: part, FromSequence: r.GetFromSequence()}
	if until < len(all) {
		response.NextSequence = uint64(until) + 1
	}
	if g.circles {
		response.NextSequence = 1
	}
	return response, err
}

// A network that changed for decades has a history that fits no message.
func TestALongHistoryIsLearntInParts(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: 2})
	founding, err := state.GetConfig(n.Store)
	must(t, err)
	policy, err := state.PolicyOf(founding.Message, n.ID)
	must(t, err)
	pinned, err := trust.New(trust.Epoch{Policy: policy})
	must(t, err)
	c := proto.CloneOf(founding.Message)
	for i := range state.MaxObservers {
		spki := statetest.SPKI(fmt.Sprintf("observer-%d", i))
		c.Visibility = append(c.Visibility, &recordv1.Visibility{Instrument: fmt.Sprintf("%0128d", i),
			Audience: recordv1.Audience_AUDIENCE_EVERYBODY})
		c.Observers = append(c.Observers, &recordv1.Observer{Id: fmt.Sprintf("%064d", i),
			TlsSpki: spki[:]})
	}
	g := &teller{history: &recordv1.ConfigurationHistory{}, part: 16}
	index := uint64(0)
	for i := range 200 {
		if i > 0 {
			c.Header = n.Header(record.SubjectNetwork)
			index = n.Accept(n.Sign(c, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
		}
		g.history.Configurations = append(g.history.Configurations, &recordv1.CertifiedConfiguration{
			Configuration: (&receipttest.Network{Network: n}).Prove(index),
			Certificate:   n.Certificate(n.Store.Head().Height, n.Replicas[:3]...)})
	}
	whole, err := governance.Encode(g.history)
	must(t, err)
	if len(whole) < 3<<20 {
		t.Fatalf("the history has %d bytes, want several MiB", len(whole))
	}
	inForce, err := state.GetConfig(n.Store)
	must(t, err)

	dir, err := outbox.OpenDir(t.TempDir())
	must(t, err)
	defer dir.Close()
	learnt := newNetwork(dir, newVerifier(pinned))
	g.breaks = 4
	must(t, learnt.ask(t.Context(), g, nil, digest.Zero, true))
	if kept, err := governance.Parse(learnt.known.Configurations); err != nil ||
		len(kept.GetConfigurations()) != 3*g.part {
		t.Fatalf("a broken connection left %d configurations, want %d (%v)", len(kept.GetConfigurations()), 3*g.part, err)
	}
	must(t, learnt.ask(t.Context(), g, nil, digest.Zero, true))
	if learnt.known.Config != inForce.Digest || !bytes.Equal(learnt.known.Configurations, whole) || g.asked != 4+10 {
		t.Errorf("after %d answers the meter has configuration %s and %d bytes, want %s and %d", g.asked,
			learnt.known.Config.Short(), len(learnt.known.Configurations), inForce.Digest.Short(), len(whole))
	}

	g.circles = true
	if err := newNetwork(dir, newVerifier(pinned)).ask(t.Context(), g, nil, digest.Zero, true); !errors.Is(err,
		errParts) {
		t.Errorf("a gateway that begins again and again: %v", err)
	}
}
