// Package statement drafts the statements that notified bodies and manufacturers sign, such as type
// approvals and meter registrations. Signing is a separate, offline step.
//
// Source: architecture, rule S4 (a statement names its predecessor).
package statement

import (
	"context"
	"time"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/signature"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Place is the position of the next statement in a subject's chain.
type Place struct {
	NetworkID   digest.Digest
	Sequence    uint64
	Predecessor digest.Digest // zero for the first statement on a subject
}

// PlaceOf asks the approval service for the position of the next statement on a subject.
func PlaceOf(ctx context.Context, client approvalv1.ApprovalServiceClient, subject string) (Place, error) {
	response, err := client.GetSubject(ctx, &approvalv1.GetSubjectRequest{Subject: subject})
	if err != nil {
		return Place{}, err
	}
	p := Place{Sequence: response.GetNextSequence()}
	if p.NetworkID, err = digest.FromBytes(response.GetNetworkId()); err != nil {
		return Place{}, err
	}
	if len(response.GetPredecessor()) > 0 {
		p.Predecessor, err = digest.FromBytes(response.GetPredecessor())
	}
	return p, err
}

// Header returns the header of a protobuf statement. The issue time is informational and is truncated to
// seconds.
func (p Place) Header(subject string, issuedAt time.Time) *recordv1.StatementHeader {
	h := &recordv1.StatementHeader{NetworkId: p.NetworkID.Bytes(), Subject: subject, Sequence: p.Sequence,
		IssuedAtUnixNano: issuedAt.Truncate(time.Second).UnixNano()}
	if !p.Predecessor.IsZero() {
		h.Predecessor = p.Predecessor.Bytes()
	}
	return h
}

// Submit submits a signed statement to the approval service.
func Submit(ctx context.Context, client approvalv1.ApprovalServiceClient,
	e *envelope.Envelope) (*approvalv1.SubmitStatementResponse, error) {
	file, err := e.Encode()
	if err != nil {
		return nil, err
	}
	return client.SubmitStatement(ctx, &approvalv1.SubmitStatementRequest{Envelope: file})
}

// Approval drafts the approval of a built-in module.
func Approval(p Place, issuedAt time.Time, module *instrument.Module, notifiedBody, manufacturer string,
	manufacturerKey signature.Key, who policy.Policy, testReport digest.Digest) *approval.Approval {
	return &approval.Approval{
		Module: module.Digest, NetworkID: p.NetworkID, Sequence: p.Sequence, Predecessor: p.Predecessor,
		IssuedAtUnix: issuedAt.Unix(),
		NotifiedBody: notifiedBody, Manufacturer: approval.Manufacturer{Name: manufacturer, Key: manufacturerKey},
		ModuleName: module.Name, ModuleVersion: module.Version,
		ProfileVersion: claim.ProfileVersion, FuelLimit: module.FuelLimit, Policy: who,
		NotBeforeUnix: issuedAt.Add(-time.Hour).Unix(), NotAfterUnix: issuedAt.AddDate(10, 0, 0).Unix(),
		TestReport: testReport, Disclosure: approval.Public, Schema: approval.SchemaOf(module.Definition),
	}
}

// Schemas returns the schema of a module and a description of its source. The schema is nil for an unknown
// module.
type Schemas func(module digest.Digest) (schema *approval.Schema, from string)

// BuiltIn implements Schemas for the built-in modules, including older versions.
func BuiltIn(module digest.Digest) (*approval.Schema, string) { return receiptcheck.BuiltIn(module) }
