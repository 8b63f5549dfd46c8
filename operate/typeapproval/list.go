// Package typeapproval lists type approvals with their standing, and checks an approval against the module
// and the type test that it names.
//
// Sources: core/approval for the statement; AlgorithmStanding in core/state; architecture, rule S4.
//
// Invariants:
//   - A standing is always computed by core/state, for one capture time.
//   - A check that could not run is undecidable, never verified.
package typeapproval

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/reading/modulefetch"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Listed is an approved module with its standing at a capture time.
type Listed struct {
	Algorithm      string `json:"algorithm"`
	Statement      string `json:"statement"`
	Name           string `json:"name"`
	Version        string `json:"version"`
	Policy         string `json:"policy"`
	NotBefore      string `json:"not_before"`
	NotAfter       string `json:"not_after"`
	Status         string `json:"status"`                    // a state.Standing
	Successor      string `json:"successor,omitempty"`       // set if the module is or will be superseded
	SupersededFrom string `json:"superseded_from,omitempty"` // capture time from which it is superseded
	Disclosure     string `json:"disclosure"`
}

// List asks an approval service for all modules that were ever approved, with their standing
// for a capture at a time.
func List(ctx context.Context, client approvalv1.ApprovalServiceClient, at time.Time) ([]Listed, error) {
	list := []Listed{}
	for listed, err := range approvals(ctx, client) {
		if err != nil {
			return nil, err
		}
		l, err := describeApproval(listed, at)
		if err != nil {
			return nil, err
		}
		list = append(list, l)
	}
	return list, nil
}

// ListOn is like List but reads a certified ledger.
func ListOn(ledger *follower.Snapshot, at time.Time) ([]Listed, error) {
	var all []*approvalv1.Approval
	err := eachOn(ledger, func(id digest.Digest, known *statev1.Algorithm, _ *approval.Approval) {
		all = append(all, &approvalv1.Approval{Algorithm: id.Bytes(), Statement: known.GetApproval(),
			Payload: known.GetApprovalPayload(), Withdrawn: known.GetWithdrawn(), Suspensions: known.GetSuspensions(),
			SupersededAtUnixNano: known.GetSupersededAtUnixNano(), Successor: known.GetSuccessor()})
	})
	if err != nil {
		return nil, err
	}
	list := make([]Listed, len(all))
	for i, listed := range all {
		if list[i], err = describeApproval(listed, at); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func describeApproval(listed *approvalv1.Approval, at time.Time) (Listed, error) {
	p, err := approval.Parse(listed.GetPayload())
	if err != nil {
		return Listed{}, errors.Join(fmt.Errorf("approval of %x", listed.GetAlgorithm()), err)
	}
	day := func(unix int64) string { return time.Unix(unix, 0).UTC().Format(time.RFC3339) }
	l := Listed{
		Algorithm: hex.EncodeToString(listed.GetAlgorithm()), Statement: hex.EncodeToString(listed.GetStatement()),
		Name: p.ModuleName, Version: p.ModuleVersion, Policy: p.Policy.String(), Disclosure: string(p.Disclosure),
		NotBefore: day(p.NotBeforeUnix), NotAfter: day(p.NotAfterUnix), Status: string(standing(listed, p, at)),
	}
	if from := listed.GetSupersededAtUnixNano(); from != 0 {
		l.Successor, l.SupersededFrom = hex.EncodeToString(listed.GetSuccessor()), notation.Moment(from)
	}
	return l, nil
}

// standing returns the standing of an approval for a capture at the given time.
func standing(listed *approvalv1.Approval, terms *approval.Approval, at time.Time) state.Standing {
	return state.AlgorithmStanding(&statev1.Algorithm{
		Withdrawn: listed.GetWithdrawn(), Suspensions: listed.GetSuspensions(),
		SupersededAtUnixNano: listed.GetSupersededAtUnixNano(),
	}, terms, at.UnixNano())
}

// MayHold reports whether a module may be sent to an organisation's endorsers. Any organisation may receive
// it, unless the approval withholds it from those outside the policy. An unauthorised endorser would refuse
// the module too, but only after it had been disclosed. A module without an approval (terms is nil) is
// offered to all endorsers, which refuse it and record the attempt.
func MayHold(terms *approval.Approval, organisation string) bool {
	return modulefetch.MayHold(terms, organisation)
}

// Find returns the approval of a module, or nil if there is none.
func Find(ctx context.Context, client approvalv1.ApprovalServiceClient, module digest.Digest) (*approval.Approval,
	error) {
	for listed, err := range approvals(ctx, client) {
		if err != nil {
			return nil, err
		}
		if bytes.Equal(listed.GetAlgorithm(), module.Bytes()) {
			return approval.Parse(listed.GetPayload())
		}
	}
	return nil, nil
}

// Payloads returns the exact payloads of the approvals of modules, skipping modules that have none.
func Payloads(ctx context.Context, client approvalv1.ApprovalServiceClient, modules []digest.Digest) (list [][]byte,
	err error) {
	err = each(ctx, client, func(listed *approvalv1.Approval, terms *approval.Approval) {
		if slices.Contains(modules, terms.Module) {
			list = append(list, listed.GetPayload())
		}
	})
	return list, err
}

// ValuesOn is like Values but reads a certified ledger.
func ValuesOn(ledger *follower.Snapshot) ([]approval.Field, error) {
	var values []approval.Field
	err := eachOn(ledger, func(_ digest.Digest, known *statev1.Algorithm, terms *approval.Approval) {
		if !known.GetWithdrawn() {
			values = append(values, terms.Schema.Values...)
		}
	})
	return orBuiltIn(values, err)
}

// Values returns the measured values of all modules that were approved and not withdrawn. If there are
// none, it returns BuiltInValues.
func Values(ctx context.Context, client approvalv1.ApprovalServiceClient) ([]approval.Field, error) {
	var values []approval.Field
	err := each(ctx, client, func(listed *approvalv1.Approval, terms *approval.Approval) {
		if !listed.GetWithdrawn() {
			values = append(values, terms.Schema.Values...)
		}
	})
	return orBuiltIn(values, err)
}

func orBuiltIn(values []approval.Field, err error) ([]approval.Field, error) {
	if err == nil && len(values) == 0 {
		values = BuiltInValues()
	}
	return values, err
}

// BuiltInValues returns the values that the built-in instruments measure.
func BuiltInValues() (values []approval.Field) {
	for _, i := range instrument.All() {
		values = append(values, approval.SchemaOf(i.Current().Definition).Values...)
	}
	return values
}

// each calls the callback for every approval that an approval service lists.
func each(ctx context.Context, client approvalv1.ApprovalServiceClient,
	take func(*approvalv1.Approval, *approval.Approval)) error {
	for listed, err := range approvals(ctx, client) {
		if err != nil {
			return err
		}
		terms, err := approval.ParseAccepted(listed.GetPayload())
		if err != nil {
			return fmt.Errorf("approval of %x: %w", listed.GetAlgorithm(), err)
		}
		take(listed, terms)
	}
	return nil
}

// approvals iterates over the approvals that an approval service lists. It stops after an error.
func approvals(ctx context.Context, client approvalv1.ApprovalServiceClient) iter.Seq2[*approvalv1.Approval, error] {
	return func(yield func(*approvalv1.Approval, error) bool) {
		for token := ""; ; {
			page, err := client.ListApprovals(ctx, &approvalv1.ListApprovalsRequest{PageToken: token})
			if err != nil {
				yield(nil, err)
				return
			}
			for _, listed := range page.GetApprovals() {
				if !yield(listed, nil) {
					return
				}
			}
			if token = page.GetNextPageToken(); token == "" {
				return
			}
		}
	}
}

// eachOn calls the callback for every module that was ever approved on a ledger, with its newest approval.
func eachOn(ledger *follower.Snapshot, take func(digest.Digest, *statev1.Algorithm, *approval.Approval)) error {
	for _, text := range ledger.IDs(state.PrefixAlgorithm) {
		id, err := digest.Parse(text)
		if err != nil {
			return err
		}
		known, err := state.GetAlgorithm(ledger, id)
		if err != nil {
			return err
		}
		terms, err := Approved(ledger, id)
		if err != nil {
			return err
		}
		if terms != nil {
			take(id, known, terms)
		}
	}
	return nil
}
