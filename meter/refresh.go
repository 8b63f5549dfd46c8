package meter

import (
	"context"
	"reflect"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Refresh updates r with the meter's current registration from a replica, and reports whether r changed. A notified
// body can change the sample rate, module and parameters after registration, and the ledger refuses samples with a
// different rate. The replica's answer is not verified: a wrong answer can delay measurements, but cannot make them
// wrong. UpdateRegistration verifies its answer, and needs only a gateway.
func (r *Registration) Refresh(ctx context.Context, ledger ledgerv1.LedgerServiceClient) (changed bool, err error) {
	answer, err := ledger.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.MeterID})
	if err != nil {
		return false, err
	}
	now := answer.GetCurrent()
	next := *r
	next.Channels, next.SampleRateMillihertz = now.GetChannels(), now.GetSampleRateMillihertz()
	if next.Module, err = digest.FromBytes(now.GetAlgorithm()); err != nil {
		return false, err
	}
	next.Parameters, next.SpacingMillimetres = nil, 0
	for _, p := range now.GetParameters() {
		next.Parameters = append(next.Parameters, p.GetNumber())
		if p.GetName() == "channel_spacing" && p.GetUnit() == "um" {
			next.SpacingMillimetres = p.GetNumber() / 1000
		}
	}
	if next.Schema == nil || next.Module != r.Module {
		if next.Schema, err = schemaOf(ctx, ledger, next.Module); err != nil {
			return false, err
		}
	}
	if reflect.DeepEqual(&next, r) {
		return false, nil
	}
	*r = next
	return true, nil
}

// schemaOf returns the schema in a module's newest approval.
func schemaOf(ctx context.Context, ledger ledgerv1.LedgerServiceClient, module digest.Digest) (schema *approval.Schema,
	err error) {
	request := &ledgerv1.ListStatementsRequest{Subject: record.SubjectAlgorithm(module)}
	for {
		page, err := ledger.ListStatements(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, s := range page.GetStatements() {
			r, err := record.Parse(s.GetRecord().GetRecord())
			if err != nil {
				return nil, err
			}
			if r.GetStatement().GetPayloadType() != record.TypeApproval {
				continue
			}
			terms, err := approval.ParseAccepted(r.GetStatement().GetPayload())
			if err != nil {
				return nil, err
			}
			schema = &terms.Schema
		}
		if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
			return schema, nil
		}
	}
}
