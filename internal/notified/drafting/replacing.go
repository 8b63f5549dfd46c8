package drafting

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file covers the decisions on modules and tables that are not yet in force (rule S14).

// checkHorizon refuses a start that is further ahead than the ledger allows.
func checkHorizon(ledger *follower.Snapshot, start time.Time) error {
	if time.Until(start)-time.Duration(ledger.Config().Message.GetLimits().GetFutureBoundNano()) <= state.HorizonNano {
		return nil
	}
	return reason.New(reason.InvalidStatement, "%s is more than five years ahead; correct the date", notation.Time(start))
}

// checkDecision refuses a table version or a module's status that begins too late, or that no body may sign. It only
// warns of other refusals, because a statement that is signed at the same time may remove their cause.
func (d *Desk) checkDecision(ledger *follower.Snapshot, m proto.Message) error {
	// Ignores Approval: it is not a message, and its start is checked separately.
	// Ignores governance, meters, canaries, retention, oversight, Correction, Doubt:
	// not a decision about a table or a module.
	table, isTable := m.(*recordv1.NationalTable)
	status, isStatus := m.(*recordv1.AlgorithmStatus)
	if !isTable && !isStatus {
		return nil
	}
	start := time.Unix(0, max(table.GetValidFromUnixNano(), status.GetEffectiveAtUnixNano()))
	err := state.CheckMeterDraft(ledger, m, nil, time.Now().UnixNano())
	if err == nil || reason.Of(err) == reason.NotAuthorised || checkHorizon(ledger, start) != nil {
		return err
	}
	d.note(warn.Refusal+"the ledger would refuse this statement now: %v", err)
	return nil
}

// checkApproval checks the start and the body of an approval. Unless the user chose the body, a renewal gets the
// responsible one. The ledger may be nil.
func checkApproval(ledger *follower.Snapshot, a *approval.Approval, t Terms) error {
	if ledger == nil || !assigns(ledger) && t.Start.IsZero() {
		return nil
	} else if !assigns(ledger) {
		return wrong("from", "a renewal cannot change --from before record version 6")
	}
	body, err := state.ResponsibleBody(ledger, a.Subject())
	switch {
	case err != nil:
		return err
	case body != "" && (ledger.Config().NotifiedBody(body) == nil || t.NotifiedBody != nil && *t.NotifiedBody != body):
		return reason.New(reason.NotAuthorised, "notified body %s is responsible for this module; another can approve it "+
			"only after \"lacre responsibility transfer\"", body)
	case body != "":
		a.NotifiedBody = body
	}
	return checkHorizon(ledger, time.Unix(a.NotBeforeUnix, 0))
}

// replaced remarks on each pending decision that a statement replaces. The message is nil for an approval.
func (s *summariser) replaced(e *envelope.Envelope, m proto.Message) error {
	var module digest.Digest
	// Default for Approval: it is the nil case.
	// Ignores governance, meters, canaries, retention, oversight, Correction, Doubt:
	// they replace no decision about a table or a module.
	switch m := m.(type) {
	case *recordv1.NationalTable:
		table, err := state.GetTable(s.Certified, m.GetTableId())
		for i, v := range table.GetVersions() {
			if from := v.GetFromUnixNano(); from >= max(m.GetValidFromUnixNano(), time.Now().UnixNano()) &&
				int(m.GetVersion()) > len(table.GetVersions()) && state.VersionAt(table.GetVersions(), from) == v {
				s.say("replaces version", with{"name": i + 1, "from": notation.Second(from)})
			}
		}
		return err
	case *recordv1.AlgorithmStatus:
		copy(module[:], m.GetAlgorithm())
	case nil:
		if terms, err := approval.Parse(e.Payload); err == nil {
			module = terms.Module
		}
	default:
		return nil
	}
	old, err := state.GetAlgorithm(s.Certified, module)
	next, _ := state.AlgorithmAfter(old, e, 0) // a refused statement replaces nothing.
	for _, was := range decisions(old) {
		if next != nil && was.unixNano > time.Now().UnixNano() && !slices.Contains(decisions(next), was) {
			s.say("replaces "+was.kind, with{"from": notation.Second(was.unixNano)})
		}
	}
	return err
}

// A decision changes a module's standing at a time, which is 0 if there is no such decision.
type decision struct {
	kind, successor string
	unixNano        int64
}

func decisions(a *statev1.Algorithm) []decision {
	list := []decision{{"supersession", string(a.GetSuccessor()), a.GetSupersededAtUnixNano()}}
	if terms, err := approval.ParseAccepted(a.GetApprovalPayload()); err == nil {
		list = append(list, decision{"start", "", terms.NotBeforeUnix * 1e9})
	}
	for _, s := range a.GetSuspensions() {
		list = append(list, decision{"suspension", "", s.GetFromUnixNano()}, decision{"resumption", "", s.GetUntilUnixNano()})
	}
	return list
}
