package gateway

import (
	"bytes"
	"context"
	"log/slog"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// proving is a replica that proves records; any other call panics.
type proving struct {
	ledgerv1.LedgerServiceClient
	network *receipttest.Network
	alters  bool   // each record
	lacks   uint64 // it fails from this record on; 0 for never
	asked   int
}

func (p *proving) GetRecord(_ context.Context, r *ledgerv1.GetRecordRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRecordResponse, error) {
	p.asked++
	if p.lacks > 0 && r.GetIndex() >= p.lacks {
		return nil, reason.New(reason.NotReady, "it is slow today")
	}
	proven := p.network.Prove(r.GetIndex())
	leaf := bytes.Clone(proven.GetRecord())
	if p.alters {
		leaf[len(leaf)/2] ^= 1
	}
	return &ledgerv1.GetRecordResponse{Record: leaf, Proof: proven.GetProof(), Certificate: p.network.Newest().Text()},
		nil
}

// A proof is kept once it is verified, and then for good: a replica that lies leaves nothing
// behind, and one that fails in the middle leaves the rest to the next.
func TestProofsOfGatewaysAreVerifiedAndKept(t *testing.T) {
	ledger := &receipttest.Network{Network: statetest.New(t, statetest.Options{})}
	n := &network{trust: ledger.Trust()}
	records := []uint64{1, 2, 3}
	if n.prove(t.Context(), &proving{network: ledger, alters: true}, records) == nil || len(n.proofs) != 0 {
		t.Fatalf("%d altered records are kept", len(n.proofs))
	}
	if n.prove(t.Context(), &proving{network: ledger, lacks: 3}, records) == nil || len(n.proofs) != 2 {
		t.Fatalf("%d proofs are kept of a replica that gave 2", len(n.proofs))
	}
	honest := &proving{network: ledger}
	if err := n.prove(t.Context(), honest, records); err != nil || honest.asked != 1 {
		t.Errorf("the next replica was asked %d times, want once (%v)", honest.asked, err)
	}
	for _, index := range records {
		if proof, err := tlog.ParseProof(n.proofs[index]); err != nil || proof.Index != index {
			t.Errorf("the proof of record %d: %v", index, err)
		}
	}
}

// A history that fits no message goes to whoever asks for parts; others get all in one answer, as ever.
func TestALongHistoryIsToldInParts(t *testing.T) {
	history := &recordv1.ConfigurationHistory{}
	for i := range 100 { // 5 MiB
		history.Configurations = append(history.Configurations, &recordv1.CertifiedConfiguration{
			Configuration: &recordv1.ProvenRecord{Record: bytes.Repeat([]byte{byte(i + 1)}, 50_000+i), Index: uint64(i)},
		})
	}
	whole, err := governance.Encode(history)
	if err != nil {
		t.Fatal(err)
	}
	n := &network{config: digest.Plain(whole), proofs: map[uint64][]byte{7: {7}, 8: {8}}, order: []uint64{7, 8}}
	if n.history, n.ends, err = encodeHistory(history); err != nil || !bytes.Equal(n.history, whole) {
		t.Fatalf("%d bytes, want the %d of the whole history (%v)", len(n.history), len(whole), err)
	}
	for _, from := range []int{1, 2, 99, 100, 101} {
		var told []byte
		request := &ingestv1.GetNetworkRequest{FromSequence: uint64(from), Gateways: []uint64{7}}
		for request.GetFromSequence() != 0 {
			answer := n.answer(request)
			last := answer.GetNextSequence() == 0
			if size := proto.Size(answer); size > maxPartBytes+100 || answer.GetFromSequence() != request.GetFromSequence() ||
				last != (len(answer.GetGateways()) == 1) || last != (len(answer.GetInForce()) == 2) {
				t.Fatalf("from %d: %d bytes from %d, then %d, with %d gateways", from, size, answer.GetFromSequence(),
					answer.GetNextSequence(), len(answer.GetGateways()))
			}
			told = append(told, answer.GetConfigurations()...)
			request.FromSequence = answer.GetNextSequence()
		}
		rest, err := governance.Encode(&recordv1.ConfigurationHistory{Configurations: history.GetConfigurations()[from-1:]})
		if err != nil || !bytes.Equal(told, rest) {
			t.Errorf("from %d: %d bytes in parts, want %d (%v)", from, len(told), len(rest), err)
		}
	}
	if all := n.answer(&ingestv1.GetNetworkRequest{}); !bytes.Equal(all.GetConfigurations(), whole) ||
		all.GetFromSequence()+all.GetNextSequence() != 0 || len(all.GetGateways()) != 2 {
		t.Error("a caller that knows no parts did not get everything")
	}
	known := n.answer(&ingestv1.GetNetworkRequest{Config: n.config.Bytes(), FromSequence: 101})
	if len(known.GetConfigurations()) != 0 || len(known.GetGateways()) != 2 {
		t.Errorf("who knows the configuration in force was told %d bytes", len(known.GetConfigurations()))
	}
}

// An old history verifies, but the gateway must not give it to meters while another replica has the newer one.
func TestAReplicaThatIsBehindDoesNotHideAConfiguration(t *testing.T) {
	options := statetest.Options{RecordVersion: state.RegisterSince}
	behind, current := ledgertest.New(t, options), ledgertest.New(t, options)
	var config follower.Config
	current.Do(func(n *statetest.Network) {
		config.NetworkID, n.Config.Header = n.ID.String(), n.Header(record.SubjectNetwork)
		n.Accept(n.Sign(n.Config, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
	})
	for _, r := range []*ledgertest.Replica{behind.Serve(t, "behind"), current.Serve(t, "current")} {
		config.Replicas = append(config.Replicas, follower.Endpoint{Address: r.Address, SPKI: r.SPKI})
	}
	f, err := follower.New(config, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	snapshot, err := follower.Prove(t.Context(), f.Replicas()[1], f.NetworkID())
	if err != nil {
		t.Fatal(err)
	}
	var n network
	if err := n.renew(t.Context(), snapshot, f.NetworkID(), f.Replicas()); err != nil {
		t.Fatal(err)
	}
	if want := snapshot.Config().Digest; n.config != want {
		t.Errorf("the gateway has configuration %s, want %s", n.config.Short(), want.Short())
	}
}
