package intentions

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// A network serves a desk from the real state transition, without sockets, so that it can run on a simulated clock.
type network struct {
	*statetest.Network
	chain   *follower.Chain
	modules map[string]digest.Digest           // by name and version
	schemas map[digest.Digest][]approval.Field // the parameters of each module
	// budget is the number of statements that it records before the connection breaks.
	budget int
}

var errInterrupted = errors.New("the connection broke")

func (n *network) must(err error) {
	n.TB.Helper()
	if err != nil {
		n.TB.Fatal(err)
	}
}

// approve approves a module, and makes it the one with which meters are registered.
func (n *network) approve(name string, parameters []approval.Field) {
	n.Algorithm = digest.Plain([]byte(name))
	n.modules[name] = n.Algorithm
	n.schemas[n.Algorithm] = parameters
	terms := n.Terms()
	terms.ModuleName, terms.ModuleVersion, _ = strings.Cut(name, " ")
	terms.Schema.Parameters = parameters
	n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
}

func (n *network) meter() *statev1.Meter {
	meter, err := state.GetMeter(n.Store, meterID)
	n.must(err)
	return meter
}

func (n *network) moduleName(module digest.Digest) string {
	terms, err := typeapproval.Approved(n.Store, module)
	n.must(err)
	return terms.ModuleName + " " + terms.ModuleVersion
}

func (n *network) Unreached(err error) bool { return errors.Is(err, errInterrupted) }

func (n *network) Approver(ctx context.Context, f func(context.Context, approvalv1.ApprovalServiceClient) error) error {
	return f(ctx, approver{network: n})
}

func (n *network) Replica(ctx context.Context, f func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return f(ctx, replica{network: n})
}

func (n *network) Certified(_ context.Context, _ string, seen ...*history.Chronicle) (*follower.Snapshot, error) {
	for _, block := range n.Store.Blocks {
		var leaves []state.Leaf
		var numbered []follower.Leaf
		for i, leaf := range n.Store.BlockLeaves(block.Height) {
			leaves = append(leaves, state.Leaf{Record: leaf})
			numbered = append(numbered, follower.Leaf{Index: block.FirstIndex + uint64(i), Record: leaf})
		}
		if block.Height == n.chain.Next() {
			n.must(n.chain.Add(block.Height, leaves, n.Certificate(block.Height)))
		}
		for _, c := range seen {
			if block.Height > uint64(len(n.schemas)) { // no desk asks for the approvals, which are slow to parse
				c.See(block, numbered)
			}
		}
	}
	return n.chain.Certified(), nil
}

type approver struct {
	approvalv1.ApprovalServiceClient
	*network
}

func (a approver) GetSubject(_ context.Context, r *approvalv1.GetSubjectRequest,
	_ ...grpc.CallOption) (*approvalv1.GetSubjectResponse, error) {
	h := a.Header(r.GetSubject())
	return &approvalv1.GetSubjectResponse{NetworkId: h.GetNetworkId(), NextSequence: h.GetSequence(),
		Predecessor: h.GetPredecessor()}, nil
}

func (a approver) ListApprovals(context.Context, *approvalv1.ListApprovalsRequest,
	...grpc.CallOption) (*approvalv1.ListApprovalsResponse, error) {
	list := new(approvalv1.ListApprovalsResponse)
	for _, name := range slices.Sorted(maps.Keys(a.modules)) {
		module, err := state.GetAlgorithm(a.Store, a.modules[name])
		a.must(err)
		list.Approvals = append(list.Approvals, &approvalv1.Approval{Algorithm: a.modules[name].Bytes(),
			Payload: module.GetApprovalPayload(), Withdrawn: module.GetWithdrawn()})
	}
	return list, nil
}

func (a approver) SubmitStatement(ctx context.Context, r *approvalv1.SubmitStatementRequest,
	_ ...grpc.CallOption) (*approvalv1.SubmitStatementResponse, error) {
	response, err := a.SubmitStatements(ctx, &approvalv1.SubmitStatementsRequest{Envelopes: [][]byte{r.GetEnvelope()}})
	if err != nil {
		return nil, err
	}
	o := response.GetOutcomes()[0]
	if o.GetReason() != "" {
		return nil, &reason.Error{Reason: reason.Reason(o.GetReason()), Detail: o.GetDetail()}
	}
	return &approvalv1.SubmitStatementResponse{Index: o.GetIndex()}, nil
}

// SubmitStatements records each statement in a separate block. Its dry run refuses nothing.
func (a approver) SubmitStatements(_ context.Context, r *approvalv1.SubmitStatementsRequest,
	_ ...grpc.CallOption) (*approvalv1.SubmitStatementsResponse, error) {
	response := new(approvalv1.SubmitStatementsResponse)
	for _, file := range r.GetEnvelopes() {
		answer := new(approvalv1.StatementOutcome)
		response.Outcomes = append(response.Outcomes, answer)
		if r.GetDryRun() {
			continue
		}
		if a.budget == 0 {
			return nil, errInterrupted
		}
		e, err := envelope.Parse(file)
		a.must(err)
		leaf, err := record.FromEnvelope(e)
		a.must(err)
		o := a.Submit([][]byte{leaf}, nil)[0]
		answer.Index = o.Index
		if o.Accepted {
			a.budget--
		} else if o.Reason != reason.Duplicate {
			answer.Reason = string(o.Reason)
			answer.Detail = o.Detail
		}
	}
	return response, nil
}

type replica struct {
	ledgerv1.LedgerServiceClient
	*network
}

func (r replica) GetCheckpoint(context.Context, *ledgerv1.GetCheckpointRequest,
	...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	certified := r.chain.Certified()
	return &ledgerv1.GetCheckpointResponse{Height: certified.Head().Height, Certificate: certified.Certificate()}, nil
}

func (r replica) GetRecord(_ context.Context, request *ledgerv1.GetRecordRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRecordResponse, error) {
	proven := (&receipttest.Network{Network: r.Network}).Prove(request.GetIndex())
	return &ledgerv1.GetRecordResponse{Record: proven.GetRecord(), Proof: proven.GetProof(),
		Certificate: r.chain.Certified().Certificate()}, nil
}

func (replica) ListConfigurations(context.Context, *ledgerv1.ListConfigurationsRequest,
	...grpc.CallOption) (*ledgerv1.ListConfigurationsResponse, error) {
	return nil, errors.ErrUnsupported // a draft then lacks the list of its signers
}

func (replica) ListMeasurements(context.Context, *ledgerv1.ListMeasurementsRequest,
	...grpc.CallOption) (*ledgerv1.ListMeasurementsResponse, error) {
	return nil, errors.ErrUnsupported // a review then counts no measurements
}

func (r replica) ListMeters(_ context.Context, request *ledgerv1.ListMetersRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMetersResponse, error) {
	list := new(ledgerv1.ListMetersResponse)
	for _, id := range []string{meterID, bystanderID} {
		meter, err := state.GetMeter(r.Store, id)
		r.must(err)
		chain, err := state.GetMeterChain(r.Store, id)
		r.must(err)
		p, err := state.ParametersAt(meter, request.GetAtUnixNano())
		r.must(err)
		var values []*ledgerv1.MeasuredValue
		for i, f := range r.schemas[p.Algorithm] {
			values = append(values, &ledgerv1.MeasuredValue{Name: f.Name, Unit: f.Unit, Scale: int32(f.Scale),
				Number: p.Values[i]})
		}
		list.Meters = append(list.Meters, &ledgerv1.ListedMeter{MeterId: id, Site: p.Site, Seal: p.Seal,
			Standing:      string(state.MeterStandingAt(meter, request.GetAtUnixNano())),
			NewestCounter: chain.GetNewestCounter(), NewestCapturedAtUnixNano: chain.GetNewestCapturedAtUnixNano(),
			Algorithm: p.Algorithm.Bytes(), Module: r.moduleName(p.Algorithm), Parameters: values})
	}
	return list, nil
}
