package gateway

import (
	"context"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/benchtest"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
)

// recorded is an endorser that says again what it said.
type recorded struct {
	Endorser
	response *computev1.EndorseResponse
}

func (r recorded) Endorse(context.Context, *computev1.EndorseRequest) (*computev1.EndorseResponse, error) {
	return r.response, nil
}

// BenchmarkBallot judges what two endorsers say alike on a batch.
func BenchmarkBallot(b *testing.B) {
	const samples = 256
	n := statetest.New(b, statetest.Options{})
	n.Approve()
	m := n.Register("meter-01")
	var batch []*Sample
	request := &computev1.EndorseRequest{}
	for range samples {
		s := m.Capture().Sample
		batch = append(batch, &Sample{Parsed: s})
		request.Samples = append(request.Samples, &computev1.SignedSample{Header: s.Bytes})
	}
	var contacts []*contact
	for _, node := range n.Endorsers[:2] {
		s := &signer{node: node, network: n, batch: batch, says: func(int) (int64, bool) { return 80, true }}
		response, err := s.Endorse(b.Context(), request)
		if err != nil {
			b.Fatal(err)
		}
		contacts = append(contacts, &contact{Endorser: recorded{s, response}})
	}
	p, err := newPanel(n.Store, n.ID, n.Algorithm,
		policy.OutOf(2, policy.Organisation("org-00"), policy.Organisation("org-01")), contacts, newWorkload())
	if err != nil {
		b.Fatal(err)
	}
	benchtest.Loop(b, samples, func() {
		ballot := p.poll(b.Context(), batch, time.Hour)
		for i := range batch {
			ballot.disagreement(i, n.ID, "gateway")
		}
		if groups := ballot.agreed(); len(groups) != 1 || ballot.signatures(groups[0]) == nil {
			b.Fatal("they do not agree")
		}
	})
}
