package state

import (
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// algorithmBody is a statement that changes an approved module. Its method (after) returns the module's new state, or
// the reason to refuse the statement. It considers only the statements on that module. The old state is nil before the
// first approval.
type algorithmBody interface {
	after(old *approved, st *link, ref *statev1.StatementRef) (*statev1.Algorithm, error)
}

// changeAlgorithm applies the statement to the module and writes the result.
func (b *Block) changeAlgorithm(module digest.Digest, body algorithmBody, st *statement,
	ref *statev1.StatementRef) error {
	old, err := b.algorithm(module)
	if err != nil {
		return err
	}
	value, err := body.after(old, st.link, ref)
	if err != nil {
		return err
	}
	if a, ok := body.(algorithmStatus); ok && a.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE {
		if err := b.successorServes(digest.Digest(a.GetSuccessor())); err != nil {
			return err
		}
	}
	b.putMessage(AlgorithmKey(module), value)
	return nil
}

// successorServes checks that successor can replace another module from a given capture time onwards. The check is
// made only once: if the successor is superseded later, a statement on the successor names its replacement.
func (b *Block) successorServes(successor digest.Digest) error {
	next, err := b.algorithm(successor)
	switch {
	case err != nil:
		return err
	case next == nil:
		return reason.New(reason.UnknownAlgorithm, "the successor %s was never approved; have it approved first",
			successor.Short())
	case next.state.GetWithdrawn():
		return reason.New(reason.AlgorithmNotInForce, "the approval of the successor %s was withdrawn", successor.Short())
	case next.state.GetSupersededAtUnixNano() != 0: // prevents a cycle of successors with no module in force
		return reason.New(reason.AlgorithmNotInForce, "the successor %s is itself superseded by module %s; name that one",
			successor.Short(), shortOf(next.state.GetSuccessor()))
	}
	return nil
}

func withdrawnError(module digest.Digest) error {
	return reason.New(reason.InvalidStatement, "the approval of module %s was withdrawn permanently", module.Short())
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
	switch e.PayloadType {
	case record.TypeApproval:
		a, err := approval.ParseAccepted(e.Payload)
		if err != nil {
			return nil, err
		}
		st.subject, st.sequence, st.predecessor = a.Subject(), a.Sequence, a.Predecessor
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

// follows checks that the statement is the next in its subject's chain (rule S4).
func (st *link) follows(last *statev1.StatementRef) error {
	predecessor := digest.Zero
	if last != nil {
		predecessor = digest.Digest(last.GetDigest())
	}
	if want := last.GetSequence() + 1; st.sequence != want || st.predecessor != predecessor {
		return reason.New(reason.OutOfSequence, "got statement %d on %s after %s, but the next is %d after %s",
			st.sequence, st.subject, st.predecessor.Short(), want, predecessor.Short())
	}
	return nil
}
