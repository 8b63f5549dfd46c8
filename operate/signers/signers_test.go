package signers_test

import (
	"context"
	"crypto"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// failingReplica proves the register until err is set.
type failingReplica struct {
	*blockstest.Replica
	register *ledgertest.Replica
	err      error
}

func (r *failingReplica) GetRegisterProof(ctx context.Context, q *ledgerv1.GetRegisterProofRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRegisterProofResponse, error) {
	if r.err != nil {
		return nil, r.err
	}
	return r.register.GetRegisterProof(ctx, q)
}

func (r *failingReplica) ListConfigurations(ctx context.Context, q *ledgerv1.ListConfigurationsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListConfigurationsResponse, error) {
	return r.register.ListConfigurations(ctx, q)
}

func TestAFailedLookupOfSubstitutesIsNoRefusal(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: 6})
	n.Approve()
	n.Register("m-1")
	roots := []crypto.Signer{statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")}
	config := proto.CloneOf(n.Config)
	config.Header = n.Header(record.SubjectNetwork)
	n.Accept(n.Sign(config, roots...))
	key := statetest.Key("market")
	n.Accept(n.Sign(&recordv1.Surveillance{Header: n.Header(record.SubjectSurveillance("market")), AuthorityId: "market",
		Keys: [][]byte{statetest.Tagged(signature.Ed25519, key)}, Threshold: 1, NotifiedBodies: []string{"nb"}},
		append(roots, key)...))
	_, suspension, err := statement.NewDraft(&recordv1.MeterStatus{Header: n.Header("meter/m-1"), MeterId: "m-1",
		Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: n.NowUnix * statetest.Second})
	if err != nil {
		t.Fatal(err)
	}
	replica := &failingReplica{Replica: &blockstest.Replica{Network: n}, register: ledgertest.ReplicaOf(n)}
	ledger, err := follower.Prove(t.Context(), replica, n.ID)
	if err != nil {
		t.Fatal(err)
	}

	replica.err = errors.New("connection lost")
	_, err = signers.InForce(ledger).Knows(suspension)
	if err == nil || errors.As(err, new(*signers.RefusedError)) || !strings.Contains(err.Error(), "cannot check") {
		t.Errorf("got %T: %v; want a failure that is no refusal", err, err)
	}
}
