package main

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
)

// GetNetwork fails, as at a gateway that withholds changes.
func (f *fixture) GetNetwork(context.Context, *ingestv1.GetNetworkRequest,
	...grpc.CallOption) (*ingestv1.GetNetworkResponse, error) {
	return nil, errors.New("no configurations")
}

// changing is a gateway to a ledger whose only replica can be replaced.
type changing struct {
	*fixture
	history recordv1.ConfigurationHistory
}

func (c *changing) GetNetwork(_ context.Context, request *ingestv1.GetNetworkRequest,
	_ ...grpc.CallOption) (*ingestv1.GetNetworkResponse, error) {
	response := &ingestv1.GetNetworkResponse{FromSequence: request.GetFromSequence()}
	if rest := c.history.Configurations[request.GetFromSequence()-1:]; len(rest) > 0 {
		response.Configurations = must(governance.Encode(&recordv1.ConfigurationHistory{Configurations: rest}))
	}
	return response, nil
}

// publish adds a configuration to the history, and serves a further block by the newest replica.
func (c *changing) publish(index uint64) {
	n := c.ledger
	c.history.Configurations = append(c.history.Configurations,
		&recordv1.CertifiedConfiguration{Configuration: n.Prove(index), Certificate: n.Newest().Text()})
	n.Apply(n.Begin())
	n.Replicas = n.Replicas[len(n.Replicas)-1:]
	c.head.Proof = c.prove(n.Store.Head().Size - 1)
}

func (c *changing) replaceReplica(id string) {
	n := c.ledger
	root := statetest.Root("org-00")
	joining := statetest.NewReplica(id, "org-00")
	n.Accept(n.Sign(n.Registration(joining.Node, 1, digest.Zero), root, joining.Key))
	config := proto.CloneOf(n.Config)
	config.Header = n.Header(record.SubjectNetwork)
	config.Replicas = []*recordv1.Replica{joining.Message()}
	index := n.Accept(n.Sign(config, root, joining.Cosigner, joining.Log))
	n.Replicas = append(n.Replicas, joining)
	c.publish(index)
}

// forge returns a receipt for the same record in an invented tree of two records.
func forge(receipt []byte, by statetest.Replica) []byte {
	p := must(tlog.ParseProof(receipt))
	tree := tlog.Checkpoint{Origin: p.Certificate.Checkpoint.Origin, Size: 2,
		Root: tlog.NodeHash(digest.Zero, tlog.LeafHash(p.Extra))}
	cosigned := must(tlog.Cosign(by.Cosigner, state.CosignerName(tree.Origin, by.ID), tree, statetest.GenesisUnix))
	certificate := must(tlog.NewCertificate(tree, must(tlog.SignLog(by.Log, tree)), []tlog.Cosignature{cosigned}))
	return must(tlog.NewProof(p.Extra, 1, []digest.Digest{digest.Zero}, certificate)).Text()
}

func TestB6_TheRelayLearnsOfAReplacementAndRemembersIt(t *testing.T) {
	f := newFixture(t)
	n := statetest.New(t, statetest.Options{Organisations: 1})
	f.ledger = &receipttest.Network{Network: n}
	gateway := &changing{fixture: f}
	gateway.publish(0)
	n.Approve()
	sensor := n.Register("m-1")
	retired := n.Replicas[0]
	config := meter.Config{Trust: f.ledger.Trust()}
	dir := t.TempDir()
	var log strings.Builder
	start := func(client ingestv1.IngestServiceClient) io.Closer {
		log.Reset()
		f.relay.log = &log
		f.relay.network.gateway = client
		f.relay.network.verifier = must(meter.OpenVerifier(dir, config))
		if err := f.relay.greet(t.Context()); err != nil {
			t.Fatal(err)
		}
		return f.relay.network.verifier
	}
	forward := func(c *statetest.Capture, receipt []byte, want ...string) {
		t.Helper()
		f.answer = receiptOf(receipt)
		f.heard = nil
		final := f.relay.forward(t.Context(), must(parseRequest(lineOf(c)))).settled
		if final != (len(want) > 0) || !slices.Equal(f.heard, want) {
			t.Fatalf("the meter got %q, want %q; the log is %s", f.heard, want, &log)
		}
	}

	running := start(gateway)
	early := sensor.Capture()
	original := f.ledger.Receipt(n.AcceptCaptures(early))
	gateway.replaceReplica("replica-01")
	if err := f.relay.tick(t.Context()); err != nil {
		t.Fatal(err)
	}
	late := sensor.Capture()
	genuine := f.ledger.Receipt(n.AcceptCaptures(late))
	forward(late, forge(genuine, retired))
	running.Close()

	f.head.Proof = f.prove(n.Store.Head().Size - 1) // newer than the block that the sample names
	defer start(f).Close()
	forward(late, forge(genuine, retired))
	if stored := must(os.ReadDir(f.relay.receipts)); len(stored) > 0 || !strings.Contains(log.String(), "forged") {
		t.Errorf("%d receipts are stored, and the log is %q", len(stored), &log)
	}
	forward(early, original, "receipt 1")
	forward(late, genuine, "receipt 2")

	f.relay.network.gateway = gateway
	pending := sensor.Capture()
	gateway.replaceReplica("replica-02")
	forward(pending, f.ledger.Receipt(n.AcceptCaptures(pending)), "receipt 3")
}
