package intentions

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	doubts "github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// A network serves a desk from the real state transition, without sockets, so that it can run on a simulated clock.
type network struct {
	*statetest.Network
	chain   *follower.Chain
	leaves  [][]follower.Leaf                  // the statements in each block of the chain
	modules map[string]digest.Digest           // by name and version
	schemas map[digest.Digest][]approval.Field // the parameters of each module
	// budget is the number of statements that it records before the connection breaks.
	budget int
	// accepted is called with each statement that the approval service records.
	accepted func(*envelope.Envelope)
	// worker is the one of two colleagues whose turn it is, or nil.
	worker *colleague
	// fault, if not nil, returns the error of the replicas. stale, if not nil, is the newest state that they have.
	fault func() error
	stale *follower.Snapshot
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

// admitOtherBody adds a second notified body to the configuration.
func (n *network) admitOtherBody() {
	config := proto.CloneOf(n.Config)
	config.Header = n.Header(record.SubjectNetwork)
	config.NotifiedBodies = append(config.NotifiedBodies, &recordv1.NotifiedBody{Id: bodyIDs[otherBody], Threshold: 1,
		Keys: [][]byte{statetest.Tagged(signature.Ed25519, keys[otherBody])}, Organisation: statetest.OrganisationID(0)})
	n.Accept(n.Sign(config, statetest.Root(statetest.OrganisationID(0)), keys[otherBody]))
	n.Config = config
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

// pause lets the other examiner, if there is one, act before a call.
func (n *network) pause() {
	if n.worker != nil {
		n.worker.pause()
	}
}

func (n *network) Unreached(err error) bool { return errors.Is(err, errInterrupted) }

func (n *network) Approver(ctx context.Context, f func(context.Context, approvalv1.ApprovalServiceClient) error) error {
	n.pause()
	return f(ctx, approver{network: n})
}

func (n *network) Replica(ctx context.Context, f func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return f(ctx, replica{network: n})
}

// follow adds the new blocks to the chain, and returns its certified state.
func (n *network) follow() *follower.Snapshot {
	for _, block := range n.Store.Blocks[len(n.leaves):] {
		var leaves []state.Leaf
		var numbered []follower.Leaf
		for i, leaf := range n.Store.BlockLeaves(block.Height) {
			leaves = append(leaves, state.Leaf{Record: leaf})
			if r, err := record.Parse(leaf); err == nil && wanted(r.GetStatement()) {
				numbered = append(numbered, follower.Leaf{Index: block.FirstIndex + uint64(i), Record: leaf})
			}
		}
		n.must(n.chain.Add(block.Height, leaves, n.Certificate(block.Height)))
		n.leaves = append(n.leaves, numbered)
	}
	return n.chain.Certified()
}

// wanted reports whether a desk may ask for a statement. None asks for the approvals, which are slow to parse.
func wanted(e *recordv1.Envelope) bool {
	return e != nil && e.GetPayloadType() != record.TypeApproval
}

func (n *network) Certified(_ context.Context, _ string, seen ...*history.Chronicle) (*follower.Snapshot, error) {
	n.pause()
	if n.fault != nil && n.fault() != nil {
		return nil, n.fault()
	}
	certified := cmp.Or(n.stale, n.follow())
	for _, c := range seen {
		n.fill(c)
	}
	return certified, nil
}

func (n *network) fill(c *history.Chronicle) {
	for i, leaves := range n.leaves {
		c.See(n.Store.Blocks[i], leaves)
	}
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

func (approver) ListMeters(context.Context, *approvalv1.ListMetersRequest,
	...grpc.CallOption) (*approvalv1.ListMetersResponse, error) {
	return &approvalv1.ListMetersResponse{Meters: []*approvalv1.Meter{{MeterId: meterID}}}, nil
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
	return &approvalv1.SubmitStatementResponse{Index: o.GetIndex(), CertifiedHeight: response.GetCertifiedHeight()}, nil
}

// guard returns what the approval service refuses of the statements of one call.
func (a approver) guard(ctx context.Context, pending []*envelope.Envelope) map[digest.Digest]*reason.Error {
	certified := a.follow()
	read := func(_ context.Context, subjects []string) ([]receipt.Stated, error) {
		c := history.NewChronicle(history.NoRecord, subjects...)
		a.fill(c)
		return c.OnAny(certified.Head().Height, subjects...), nil
	}
	refusals, err := doubts.Guard(ctx, certified, read, pending)
	a.must(err)
	return refusals
}

// SubmitStatements records each statement in a separate block. Only the guard refuses anything in a dry run.
func (a approver) SubmitStatements(ctx context.Context, r *approvalv1.SubmitStatementsRequest,
	_ ...grpc.CallOption) (*approvalv1.SubmitStatementsResponse, error) {
	var pending []*envelope.Envelope
	for _, file := range r.GetEnvelopes() {
		e, err := envelope.Parse(file)
		a.must(err)
		pending = append(pending, e)
	}
	refusals := a.guard(ctx, pending)

	response := new(approvalv1.SubmitStatementsResponse)
	for _, e := range pending {
		answer := new(approvalv1.StatementOutcome)
		response.Outcomes = append(response.Outcomes, answer)
		if refusal := refusals[e.Digest()]; refusal != nil {
			answer.Reason = string(refusal.Reason)
			answer.Detail = refusal.Detail
			continue
		}
		if r.GetDryRun() {
			continue
		}
		if a.budget == 0 {
			return nil, errInterrupted
		}
		leaf, err := record.FromEnvelope(e)
		a.must(err)
		if a.worker != nil {
			a.worker.wait(time.Second) // a draft states only the second in which it was made
		}
		o := a.Submit([][]byte{leaf}, nil)[0]
		answer.Index = o.Index
		if o.Accepted {
			a.budget--
			a.accepted(e)
			if a.worker != nil {
				a.worker.own.recorded++
			}
		} else if o.Reason != reason.Duplicate {
			answer.Reason = string(o.Reason)
			answer.Detail = o.Detail
		}
	}
	response.CertifiedHeight = a.Store.Head().Height
	return response, nil
}

type replica struct {
	ledgerv1.LedgerServiceClient
	*network
}

func (r replica) GetCheckpoint(context.Context, *ledgerv1.GetCheckpointRequest,
	...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	certified := r.follow()
	return &ledgerv1.GetCheckpointResponse{Height: certified.Head().Height, Certificate: certified.Certificate()}, nil
}

func (r replica) GetRecord(_ context.Context, request *ledgerv1.GetRecordRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRecordResponse, error) {
	proven := (&receipttest.Network{Network: r.Network}).Prove(request.GetIndex())
	return &ledgerv1.GetRecordResponse{Record: proven.GetRecord(), Proof: proven.GetProof(),
		Certificate: r.follow().Certificate()}, nil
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
		p, err := state.ParametersAt(meter, request.GetAtUnixNano())
		r.must(err)
		row := r.row(id, p)
		row.Standing = string(state.MeterStandingAt(meter, request.GetAtUnixNano()))
		if right, corrected := r.asCorrected(id, meter, p); corrected {
			row.Corrected = &ledgerv1.CorrectedParameters{Site: right.Site, Seal: right.Seal,
				Parameters: r.row(id, right).GetParameters()}
		}
		list.Meters = append(list.Meters, row)
	}
	return list, nil
}

func (r replica) row(id string, p *claim.Parameters) *ledgerv1.ListedMeter {
	chain, err := state.GetMeterChain(r.Store, id)
	r.must(err)
	var values []*ledgerv1.MeasuredValue
	for i, f := range r.schemas[p.Algorithm] {
		values = append(values, &ledgerv1.MeasuredValue{Name: f.Name, Unit: f.Unit, Scale: int32(f.Scale),
			Number: p.Values[i]})
	}
	return &ledgerv1.ListedMeter{MeterId: id, Site: p.Site, Seal: p.Seal,
		NewestCounter: chain.GetNewestCounter(), NewestCapturedAtUnixNano: chain.GetNewestCapturedAtUnixNano(),
		Algorithm: p.Algorithm.Bytes(), Module: r.moduleName(p.Algorithm), Parameters: values}
}

func (r replica) asCorrected(id string, meter *statev1.Meter, p *claim.Parameters) (*claim.Parameters, bool) {
	if meter.GetLastCorrection() == nil {
		return p, false
	}
	c := history.NewChronicle(history.NoRecord, record.SubjectMeter(id), record.SubjectCorrection(id))
	height := r.follow().Head().Height
	r.fill(c)
	right, corrected, err := objections.AsCorrected(p, c.About(id, height))
	r.must(err)
	return right, corrected
}
