package batch

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/outcome"
)

func TestADoubtStaysWithItsParameters(t *testing.T) {
	sign := func(m proto.Message) *envelope.Envelope {
		e, err := record.NewStatement(m, statetest.Body())
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	parameters := sign(&recordv1.MeterParameters{MeterId: "a"})
	doubt := sign(&recordv1.Doubt{About: record.SubjectStatement(parameters.Digest())})
	unrelated := sign(&recordv1.Doubt{About: record.SubjectMeter("a")})
	const limit = outcome.MaxStatements
	for name, c := range map[string]struct {
		before int
		doubt  *envelope.Envelope
		want   int
	}{
		"both fit":            {limit - 2, doubt, limit},
		"only the doubt fits": {limit - 1, doubt, limit - 1},
		"another doubt":       {limit - 1, unrelated, limit},
	} {
		b := append(slices.Repeat(Batch{unrelated}, c.before), c.doubt, parameters)
		if envelopes, err := b.firstCall(); err != nil || len(envelopes) != c.want {
			t.Errorf("%s: %d statements, %v; want %d", name, len(envelopes), err, c.want)
		}
	}
}

// unready cannot check the first statement of its first submission.
type unready struct{ *ledger }

func (u unready) SubmitStatements(ctx context.Context, r *approvalv1.SubmitStatementsRequest, _ ...grpc.CallOption) (
	*approvalv1.SubmitStatementsResponse, error) {
	response, err := u.ledger.SubmitStatements(ctx, r)
	if len(u.calls) == 1 {
		response.Outcomes[0] = &approvalv1.StatementOutcome{Reason: string(reason.NotReady)}
	}
	return response, err
}

func TestAStatementThatCouldNotBeCheckedIsSubmittedAgain(t *testing.T) {
	service := unready{new(ledger)}
	placed, err := signedSuspensions(t, "a", "b").Submit(t.Context(), service)
	if err != nil || len(placed) != 2 || len(service.calls) != 2 {
		t.Errorf("%v, %v; calls: %v", placed, err, service.calls)
	}
}
