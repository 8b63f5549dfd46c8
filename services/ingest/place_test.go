package ingest_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Where a meter stands is told with its newest measurement, signed. Replicas show it to a
// gateway; through the gateway nobody reads what the replicas would refuse to show.
func TestPlaceIsForWhoMayReadTheMeter(t *testing.T) {
	b := newBench(t)
	b.register("another")
	for id, role := range map[string]recordv1.Role{"relay": recordv1.Role_ROLE_GATEWAY,
		"checker": recordv1.Role_ROLE_ENDORSER} {
		b.ledger.TLS(t, statetest.Node{ID: id, Organisation: "org-00", Role: role, Key: statetest.Key("node/" + id)})
	}
	expect := func(when string, told map[string]bool) {
		t.Helper()
		for who, want := range told {
			head, err := ingestv1.NewIngestServiceClient(b.dial(who)).GetHead(b.ctx,
				&ingestv1.GetHeadRequest{MeterId: b.meter.ID})
			if err != nil || (len(head.GetPlace().GetConfig()) > 0) != want {
				t.Errorf("%s %q asks: %d bytes of proofs and configuration (%v), want an answer: %v", when, who,
					proto.Size(head.GetPlace()), err, want)
			}
		}
	}
	b.follows(t)
	expect("on an open network",
		map[string]bool{"": false, b.meter.ID: true, "relay": true, "another": true, "checker": true})
	b.do(func(n *statetest.Network) {
		n.Config.Header = n.Header(record.SubjectNetwork)
		n.Config.Visibility = []*recordv1.Visibility{{Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
		n.Accept(n.Sign(n.Config, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
		n.Apply(n.Begin()) // certified by both quorums, which are one
	})
	b.follows(t)
	expect("on a closed network",
		map[string]bool{"": false, b.meter.ID: true, "relay": true, "another": false, "checker": false})
}
