package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Standing is the status of an approval with respect to a capture.
type Standing string

// The standings of an approval. Withdrawn applies regardless of the capture time and takes precedence. The others are
// evaluated as of the capture time (rule S2).
const (
	InForce     Standing = "in force"
	Withdrawn   Standing = "withdrawn"
	NotYetValid Standing = "not yet valid"
	Expired     Standing = "expired"
	Superseded  Standing = "superseded"
	Suspended   Standing = "suspended"
)

// AlgorithmStanding returns the standing of an approval with the given terms for a capture. It is the only
// implementation of this decision, used both by the transition and by code that lists approvals at a given time.
func AlgorithmStanding(value *statev1.Algorithm, terms *approval.Approval, capturedAtUnixNano int64) Standing {
	from, until := validity(terms)
	supersededAt := value.GetSupersededAtUnixNano()
	switch {
	case value.GetWithdrawn():
		return Withdrawn
	case capturedAtUnixNano < from:
		return NotYetValid
	case capturedAtUnixNano >= until:
		return Expired
	case supersededAt != 0 && capturedAtUnixNano >= supersededAt:
		return Superseded
	case Covers(value.GetSuspensions(), capturedAtUnixNano):
		return Suspended
	}
	return InForce
}

// validity returns the approval's period of validity in nanoseconds. The end is exclusive.
func validity(terms *approval.Approval) (from, until int64) {
	return terms.NotBeforeUnix * 1_000_000_000, terms.NotAfterUnix * 1_000_000_000
}

// approved is an approved module with the terms of its approval.
type approved struct {
	state *statev1.Algorithm
	terms *approval.Approval
}

// algorithmBody is a statement that changes an approved module. Its method (after) returns the module's new state, or
// the reason to refuse the statement. It considers only the statements on that module. The old state is nil before the
// first approval.
type algorithmBody interface {
	after(old *approved, st *link, ref *statev1.StatementRef) (*statev1.Algorithm, error)
}

// AlgorithmAfter returns the state of a module after its next statement, as the transition computes it. The old state
// is nil before the first approval.
//
// Like MeterAfter, it is for callers that have the statements but not the ledger. It checks that the statement is
// the next in the module's chain (rule S4) and is consistent with the earlier ones. It does not check signatures,
// block times or other modules; the ledger has done that. Errors are *reason.Error.
func AlgorithmAfter(old *statev1.Algorithm, e *envelope.Envelope, index uint64) (*statev1.Algorithm, error) {
	st := &link{envelope: e, digest: e.Digest()}
	var body algorithmBody
	// Refuses governance, meters, canaries, retention, oversight, NationalTable, Correction, Doubt:
	// not in a module's chain.
	switch e.PayloadType {
	case record.TypeApproval:
		a, err := approval.ParseAccepted(e.Payload)
		if err != nil {
			return nil, err
		}
		st.subject = a.Subject()
		st.sequence = a.Sequence
		st.predecessor = a.Predecessor
		body = algorithmApproval{a}
	case record.TypeAlgorithmStatus:
		m := new(recordv1.AlgorithmStatus)
		if err := st.decode(e.Payload, m); err != nil {
			return nil, err
		}
		if err := (algorithmStatus{m}).check(st); err != nil {
			return nil, err
		}
		body = algorithmStatus{m}
	default:
		return nil, reason.New(reason.Malformed, "%q is not a statement on a module", e.PayloadType)
	}
	if err := st.follows(old.GetLast()); err != nil {
		return nil, err
	}
	var before *approved
	if old != nil {
		terms, err := approval.ParseAccepted(old.GetApprovalPayload())
		if err != nil {
			return nil, err
		}
		before = &approved{state: old, terms: terms}
	}
	return body.after(before, st, st.ref(index))
}

// algorithmApproval is an in-toto type approval. A second approval of the same module renews the first. A renewal
// may change the policy, the end of validity, the test report and the disclosure. It may not change the module's
// identity or the meaning of its results.
type algorithmApproval struct{ *approval.Approval }

func (a algorithmApproval) after(old *approved, st *link, ref *statev1.StatementRef) (*statev1.Algorithm, error) {
	value := &statev1.Algorithm{
		Last: ref, Approval: st.digest.Bytes(), ApprovalPayload: st.envelope.Payload, ApprovalIndex: ref.GetIndex(),
	}
	if old == nil {
		return value, nil
	}
	if old.state.GetWithdrawn() {
		return nil, withdrawnError(a.Module)
	}
	if !sameModule(old.terms, a.Approval) {
		return nil, reason.New(reason.InvalidStatement,
			"the manufacturer, name, version, profile, fuel limit and schema of module %s cannot change",
			a.Module.Short())
	}
	value.Suspensions = old.state.GetSuspensions()
	value.SupersededAtUnixNano, value.Successor = old.state.GetSupersededAtUnixNano(), old.state.GetSuccessor()
	return value, nil
}

func sameModule(a, b *approval.Approval) bool {
	return a.Manufacturer == b.Manufacturer && a.ModuleName == b.ModuleName && a.ModuleVersion == b.ModuleVersion &&
		a.ProfileVersion == b.ProfileVersion && a.FuelLimit == b.FuelLimit && a.Schema.Equal(&b.Schema)
}

// algorithmStatus suspends, resumes, withdraws or supersedes an approval.
type algorithmStatus struct{ *recordv1.AlgorithmStatus }

func (a algorithmStatus) check(st *link) error {
	module, err := record.Digest32("algorithm", a.GetAlgorithm())
	if err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectAlgorithm(module)); err != nil {
		return err
	}
	switch a.GetAction() {
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND, recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME:
		if err := checkEffective(a.GetEffectiveAtUnixNano()); err != nil {
			return err
		}
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW:
		if a.GetEffectiveAtUnixNano() != 0 {
			return reason.New(reason.InvalidStatement, "a withdrawal takes effect with its block; leave out the effective time")
		}
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE:
		if err := a.checkSuccessor(module); err != nil && !a.cancels() {
			return err
		}
	default:
		return reason.New(reason.Malformed, "algorithm status without an action")
	}
	if n := len(a.GetSuccessor()); n > 0 && a.GetAction() != recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE {
		return reason.New(reason.Malformed,
			"the statement has a successor of %d bytes, but only a supersession names a successor", n)
	}
	return checkText("reason", a.GetReason(), MaxReason)
}

// cancels reports whether the status cancels a supersession.
func (a algorithmStatus) cancels() bool {
	return a.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE && len(a.GetSuccessor()) == 0 &&
		a.GetEffectiveAtUnixNano() == 0
}

func (a algorithmStatus) checkSuccessor(module digest.Digest) error {
	successor, err := record.Digest32("successor", a.GetSuccessor())
	switch {
	case err != nil:
		return err
	case successor == module:
		return reason.New(reason.InvalidStatement, "module %s cannot supersede itself; name another module", module.Short())
	}
	return checkEffective(a.GetEffectiveAtUnixNano())
}

func (a algorithmStatus) after(old *approved, _ *link, ref *statev1.StatementRef) (*statev1.Algorithm, error) {
	module := digest.Digest(a.GetAlgorithm())
	if old == nil {
		return nil, reason.New(reason.UnknownAlgorithm, "module %s was never approved", module.Short())
	}
	if old.state.GetWithdrawn() {
		return nil, withdrawnError(module)
	}
	value, err := proto.CloneOf(old.state), error(nil)
	value.Last = ref
	switch a.GetAction() {
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND, recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME:
		value.Suspensions, _, err = a.reschedule(value.GetSuspensions())
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE:
		value.SupersededAtUnixNano, value.Successor = a.GetEffectiveAtUnixNano(), a.GetSuccessor()
	default:
		value.Withdrawn = true
	}
	return value, err
}

// reschedule returns the suspensions after a suspension or a resumption. The status replaces the newest status if that
// has the same action, and every status with a later time. The second result is the earliest time of a replaced status,
// or 0. The ledger checks that this time has not come (rule S14).
func (a algorithmStatus) reschedule(spans []*statev1.Span) (_ []*statev1.Span, replaced int64, err error) {
	at, suspends := a.GetEffectiveAtUnixNano(), a.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND
	for spans = slices.Clone(spans); len(spans) > 0; {
		n := len(spans) - 1
		from, until := spans[n].GetFromUnixNano(), spans[n].GetUntilUnixNano()
		passed, same := max(from, until) <= at, suspends == (until == 0)
		switch {
		case passed && !same:
			spans, err = a.extend(spans)
			return spans, replaced, err
		case passed && replaced != 0: // the module already has this status at that time
			return spans, replaced, nil
		case until == 0:
			spans, replaced = spans[:n], from
		default:
			spans[n], replaced = &statev1.Span{FromUnixNano: from}, until
		}
	}
	if suspends || replaced == 0 {
		spans, err = a.extend(nil)
	}
	return spans, replaced, err
}

// extend is like reschedule, but refuses to replace a status.
func (a algorithmStatus) extend(spans []*statev1.Span) ([]*statev1.Span, error) {
	if a.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND {
		return suspend(spans, a.GetEffectiveAtUnixNano())
	}
	return resume(spans, a.GetEffectiveAtUnixNano())
}

func withdrawnError(module digest.Digest) error {
	return reason.New(reason.InvalidStatement, "the approval of module %s was withdrawn permanently", module.Short())
}
