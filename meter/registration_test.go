package meter

import (
	"context"
	"crypto"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// registrar is a gateway that gives a prepared answer, and a meter's directory that has only keys.
type registrar struct {
	ingestv1.UnimplementedIngestServiceServer
	t       *testing.T
	ledger  *receipttest.Network
	answer  atomic.Pointer[ingestv1.GetRegistrationResponse] // nil below record version 5
	gateway Gateway
	dir     string
	key     crypto.Signer
	tls     identity.SPKI
}

func newRegistrar(t *testing.T) *registrar {
	t.Helper()
	p := &registrar{t: t, dir: t.TempDir(), key: statetest.Key("pump"),
		ledger: receipttest.FoundUnder(t, receipttest.Height(1), state.RegisterSince)}
	own, err := identity.Generate(filepath.Join(p.dir, TLSKeyFile))
	must(t, err)
	p.tls = own.SPKI()
	must(t, os.WriteFile(filepath.Join(p.dir, "trust"), p.ledger.Trust().Bytes(), 0o600))
	node, err := identity.NewNode(statetest.Key("gateway"))
	must(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p.gateway = Gateway{Address: listener.Addr().String(), Keys: []string{digest.Digest(node.SPKI()).String()}}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(node.ServerTLS())))
	ingestv1.RegisterIngestServiceServer(server, p)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return p
}

func (p *registrar) GetRegistration(context.Context,
	*ingestv1.GetRegistrationRequest) (*ingestv1.GetRegistrationResponse, error) {
	if answer := p.answer.Load(); answer != nil {
		return answer, nil
	}
	return nil, rpcerror.ToStatus(reason.New(reason.UnsupportedVersion, "the ledger has no register"))
}

func (p *registrar) register(id string, key crypto.Signer, tls identity.SPKI) {
	r := p.ledger.MeterRegistration(id, key)
	r.TlsSpki = tls[:]
	r.Parameters = receipttest.Height(1).Parameters
	p.ledger.Accept(p.ledger.Sign(r, statetest.Body()))
}

func (p *registrar) prove(id string) *ingestv1.GetRegistrationResponse {
	n := p.ledger
	last := n.Store.Head().Size - 1
	head, err := tlog.NewProof(n.Store.Leaves[last], last, n.Path(last), n.Newest())
	must(p.t, err)
	proof, err := state.ProveRegister(n.Store, n.Store.Head().Height,
		[]state.KeyRange{state.WithPrefix(state.PrefixAlgorithm), state.OneKey(state.MeterKey(id))}, 1<<20)
	must(p.t, err)
	return &ingestv1.GetRegistrationResponse{MeterId: id, Head: head.Text(), RegisterProof: proof, Admitted: true}
}

// load starts the meter. Its first gateway is down, and the second gives the answer.
func (p *registrar) load(answer *ingestv1.GetRegistrationResponse) (Config, error) {
	p.answer.Store(answer)
	return LoadCurrent(p.t.Context(), p.dir, filepath.Join(p.dir, "trust"), p.key, Gateway{Address: deadAddress},
		p.gateway)
}

func TestAMeterLearnsOnlyAProvenRegistrationWithItsOwnKeys(t *testing.T) {
	p := newRegistrar(t)
	earlier := p.prove("pump")
	p.register("pump", p.key, identity.SPKI{2})
	p.register("stranger", statetest.Key("stranger"), identity.SPKI{1})
	refused := p.prove("pump")
	refused.Admitted = false
	mixed := p.prove("pump")
	mixed.Head = earlier.GetHead()
	uncertified := p.prove("pump")
	uncertified.Head = nil
	for want, answer := range map[string]*ingestv1.GetRegistrationResponse{
		"not registered on the ledger":         earlier,
		"not registered with this signing key": p.prove("stranger"),
		"not registered with this TLS key":     refused,
		"the proof of the register gives":      mixed,
		"cannot verify the answer":             uncertified,
		"cannot prove registrations":           nil,
	} {
		_, err := p.load(answer)
		if err == nil || !strings.Contains(err.Error(), want) ||
			errors.Is(err, ErrNotRegistered) != strings.HasPrefix(want, "not registered") {
			t.Errorf("got %v, want %q", err, want)
		}
		if _, err := ReadRegistration(p.dir); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("%s: a registration was stored (%v)", want, err)
		}
	}
	c, err := p.load(p.prove("pump")) // admitted, as with a site controller's key
	must(t, err)
	if _, err := c.withDefaults(); err != nil || c.MeterID != "pump" {
		t.Errorf("meter %q: %v", c.MeterID, err)
	}
}

func TestAGatewayCannotUndoAChangeOfTheRegistration(t *testing.T) {
	p := newRegistrar(t)
	absent := p.prove("pump")
	p.register("pump", p.key, p.tls)
	first := p.prove("pump")
	_, err := p.load(first)
	must(t, err)
	change := p.ledger.Parameters("pump", p.ledger.NowUnix*statetest.Second)
	change.SampleRateMillihertz = 7000
	change.Parameters = receipttest.Height(1).Parameters
	p.ledger.Accept(p.ledger.Sign(change, statetest.Body()))
	for i, answer := range []*ingestv1.GetRegistrationResponse{p.prove("pump"), first, absent, nil} {
		c, err := p.load(answer)
		if err != nil || c.SampleRateMillihertz != 7000 {
			t.Errorf("answer %d: the rate is %d mHz (%v), want 7000", i, c.SampleRateMillihertz, err)
		}
		r, err := UpdateRegistration(t.Context(), p.dir, c)
		must(t, err)
		if r.Unconfirmed != (i > 0) {
			t.Errorf("answer %d: Unconfirmed is %t", i, r.Unconfirmed)
		}
	}
}

func TestAMeterTakesTheParametersThatAreInForce(t *testing.T) {
	p := newRegistrar(t)
	p.register("pump", p.key, p.tls)
	now := time.Now()
	for i, from := range []time.Time{now.Add(-time.Hour), now.Add(time.Hour)} {
		change := p.ledger.Parameters("pump", from.UnixNano())
		change.SampleRateMillihertz = 7000 + uint64(i)
		change.Parameters = []int64{20 + int64(i)}
		p.ledger.Accept(p.ledger.Sign(change, statetest.Body()))
	}

	c, err := p.load(p.prove("pump"))
	must(t, err)
	stored, err := ReadRegistration(p.dir)
	must(t, err)
	if c.SampleRateMillihertz != 7000 || !slices.Equal(stored.Parameters, []int64{20}) {
		t.Errorf("got %d mHz and the parameters %v, want 7000 mHz and [20]", c.SampleRateMillihertz, stored.Parameters)
	}
}
