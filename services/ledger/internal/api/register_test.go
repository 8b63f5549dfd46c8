package api

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
)

// FuzzGetRegisterProof checks that every request is refused with a documented reason or gets a proof that verifies.
func FuzzGetRegisterProof(f *testing.F) {
	r := replicate(f, statetest.Options{RecordVersion: state.RegisterSince})
	r.apply(&replicav1.Submission{Records: [][]byte{r.SignApproval(r.Terms(), statetest.Body(), statetest.Maker())}})
	s := r.serve()
	for _, request := range []*ledgerv1.GetRegisterProofRequest{
		{Ranges: []*ledgerv1.KeyRange{{From: []byte("n/"), Until: []byte("n0")}, {From: []byte("x")}}},
		{Height: new(uint64(0)), Ranges: []*ledgerv1.KeyRange{{}}, ProofOnly: true},
		{Height: new(uint64(2))},
		{Ranges: []*ledgerv1.KeyRange{{From: []byte(strings.Repeat("m", maxBoundBytes+1))}}},
	} {
		f.Add(wire.MustEncode(request))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		request := new(ledgerv1.GetRegisterProofRequest)
		if proto.Unmarshal(body, request) != nil {
			return
		}
		ranges, tooLarge := keyRanges(request.GetRanges())
		response, err := s.GetRegisterProof(t.Context(), request)
		if tooLarge != nil || request.GetHeight() > 1 {
			if why := reason.Of(err); why != reason.TooLarge && why != reason.NotCertified {
				t.Fatalf("%v: %v", request, err)
			}
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		header, err := record.Parse(r.Store.Leaves[r.Store.Blocks[response.GetHeight()].Size-1])
		if err != nil {
			t.Fatal(err)
		}
		register, err := state.OpenRegister(header.GetBlockHeader(), response.GetProof())
		if err != nil {
			t.Fatal(err)
		}
		for _, keys := range ranges {
			if rest, missing := register.Missing(keys); missing {
				t.Fatalf("the proof of %q lacks %q", keys, rest)
			}
		}
	})
}
