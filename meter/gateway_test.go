package meter

import (
	"context"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// gateway is an ingest service over real TLS sockets that does what a test says.
type gateway struct {
	ingestv1.UnimplementedIngestServiceServer
	notary      *notary
	address     string
	certificate []byte // DER; who trusts it reaches the gateway

	// answer gives the answers that follow one request, in order; an error ends the
	// stream. Calls are serialised.
	answer func(request *ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error)
	head   func() (*ingestv1.GetHeadResponse, error)
	place  func(*ingestv1.GetHeadRequest) (*ingestv1.MeterPlace, error)
	clock  func() time.Time // the ledger's
	secret bool             // the caller may not read the meter's position
	vault  *vault           // of evidence
	admit  func() error     // judges each stream; nil admits all
	asked  atomic.Int32     // for the network, which it does not know without network

	network func() (*ingestv1.GetNetworkResponse, error) // returns the whole history

	mu   sync.Mutex
	seen map[uint64]int // requests by counter

	heartbeats     [][]byte // that came
	heartbeatError error    // the answer to the next
}

// startGateway serves until the test ends. It is honest unless changed before
// the meter opens.
func startGateway(t testing.TB, n *notary) *gateway {
	t.Helper()
	g := &gateway{notary: n, head: n.head, place: n.place, clock: time.Now, seen: map[uint64]int{}, vault: newVault()}
	g.answer = func(r *ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) {
		a, err := honest(n, r)
		return []*ingestv1.SubmitResponse{a}, err
	}
	key := testrand.ECDSA(t, elliptic.P256())
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	must(t, err)
	g.certificate = der
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	g.address = listener.Addr().String()
	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&tls.Certificate{Certificate: [][]byte{der},
		PrivateKey: key})))
	ingestv1.RegisterIngestServiceServer(server, g)
	evidencev1.RegisterEvidenceServiceServer(server, g.vault)
	go server.Serve(listener) // ends with Stop
	t.Cleanup(server.Stop)
	return g
}

// deadAddress is one where nobody listens, and that this process has reserved.
var deadAddress = func() string {
	addresses, err := loopback.Addresses(1)
	if err != nil {
		panic(err)
	}
	return addresses[0]
}()

func digestOf(r *ingestv1.SubmitRequest) []byte {
	s, err := sample.Parse(r.GetHeader())
	if err != nil {
		return nil
	}
	return s.Digest[:]
}

// honest is the receipt, after the checks of which a meter must pass every one.
func honest(n *notary, r *ingestv1.SubmitRequest) (*ingestv1.SubmitResponse, error) {
	text, err := n.receipt(r)
	return receiptAnswer(r, text), err
}

func receiptAnswer(r *ingestv1.SubmitRequest, text []byte) *ingestv1.SubmitResponse {
	return &ingestv1.SubmitResponse{Sample: digestOf(r),
		Answer: &ingestv1.SubmitResponse_Receipt{Receipt: &ingestv1.Receipt{Receipt: text}}}
}

func refusalAnswer(r *ingestv1.SubmitRequest, refusal *ingestv1.Refusal) *ingestv1.SubmitResponse {
	return &ingestv1.SubmitResponse{Sample: digestOf(r), Answer: &ingestv1.SubmitResponse_Refusal{Refusal: refusal}}
}

func pendingAnswer(r *ingestv1.SubmitRequest) *ingestv1.SubmitResponse {
	return &ingestv1.SubmitResponse{Sample: digestOf(r),
		Answer: &ingestv1.SubmitResponse_Pending{Pending: &ingestv1.Pending{}}}
}

func (g *gateway) GetHead(_ context.Context, r *ingestv1.GetHeadRequest) (*ingestv1.GetHeadResponse, error) {
	head, err := g.head()
	if err != nil || g.secret || r.GetMeterId() == "" {
		return head, err
	}
	if head.Place, err = g.place(r); err != nil || g.clock == nil {
		return head, err
	}
	head.Place.Checkpoint, err = g.notary.now(g.clock())
	return head, err
}

func (g *gateway) GetNetwork(_ context.Context,
	r *ingestv1.GetNetworkRequest) (*ingestv1.GetNetworkResponse, error) {
	g.asked.Add(1)
	if g.network == nil {
		return nil, status.Error(codes.Unavailable, "the network is unknown")
	}
	response, err := g.network()
	if err != nil {
		return nil, err
	}
	history, err := governance.Parse(response.GetConfigurations())
	if err != nil {
		return nil, err
	}
	known := min(max(int(r.GetFromSequence())-1, 0), len(history.Configurations))
	history.Configurations = history.Configurations[known:]
	part, err := proto.Marshal(history)
	return &ingestv1.GetNetworkResponse{Configurations: part, FromSequence: r.GetFromSequence()}, err
}

func (g *gateway) SubmitHeartbeat(_ context.Context,
	r *ingestv1.SubmitHeartbeatRequest) (*ingestv1.SubmitHeartbeatResponse, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.heartbeats = append(g.heartbeats, r.GetRecord())
	return &ingestv1.SubmitHeartbeatResponse{}, g.heartbeatError
}

func (g *gateway) SubmitStream(stream ingestv1.IngestService_SubmitStreamServer) error {
	if g.admit != nil {
		if err := g.admit(); err != nil {
			return rpcerror.ToStatus(err)
		}
	}
	for {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		s, err := sample.Parse(request.GetSubmit().GetHeader())
		if err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		g.mu.Lock()
		g.seen[s.Counter]++
		answers, failure := g.answer(request.GetSubmit())
		g.mu.Unlock()
		for _, a := range answers {
			if a == nil {
				continue
			}
			if err := stream.Send(&ingestv1.SubmitStreamResponse{Submit: a}); err != nil {
				return err
			}
		}
		if failure != nil {
			return failure
		}
	}
}

// requests counts how often a counter came.
func (g *gateway) requests(counter uint64) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.seen[counter]
}

// checkChain verifies what any verifier would of a meter's samples.
func checkChain(t *testing.T, key signature.Key, samples []*sample.Sample, signatures [][]byte) {
	t.Helper()
	for i, s := range samples {
		if !signature.Verify(key.Kind(), key, s.Signed(), signatures[i]) {
			t.Errorf("counter %d: its signature does not verify", s.Counter)
		}
		if i > 0 && (s.Counter != samples[i-1].Counter+1 || s.Previous != samples[i-1].Digest) {
			t.Errorf("counter %d does not follow counter %d", s.Counter, samples[i-1].Counter)
		}
	}
}
