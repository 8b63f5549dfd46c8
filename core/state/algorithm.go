package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// maxSpans bounds the suspensions and verifications that a state value keeps.
const maxSpans = 256

// algorithmApproval is an in-toto type approval. A second approval of the same module renews the first. A renewal
// may change the policy, the end of validity, the test report and the disclosure. It may not change the module's
// identity or the meaning of its results.
type algorithmApproval struct{ *approval.Approval }

func (a algorithmApproval) check(*link) error {
	if a.ProfileVersion != claim.ProfileVersion {
		return reason.New(reason.InvalidStatement, "sandbox profile %d, but this record version supports %d",
			a.ProfileVersion, claim.ProfileVersion)
	}
	return nil // approval.Parse checked the rest
}

func (a algorithmApproval) authority(_ *reader, config *Config) ([]signers, error) {
	body, err := bodySigns(config, a.NotifiedBody)
	if err != nil {
		return nil, err
	}
	return append(body, oneOf("the manufacturer", a.Manufacturer.Key)), nil
}

func (a algorithmApproval) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	for _, id := range a.Policy.Organisations() {
		if b.config.Organisation(id) == nil {
			return reason.New(reason.UnknownOrganisation,
				"the endorsement policy names %s, which is not an organisation of the network", id)
		}
	}
	if _, until := validity(a.Approval); until < b.blockTimeUnixNano {
		return reason.New(reason.Expired, "the approval ends at %s, but block time is already %s", moment(until),
			moment(b.blockTimeUnixNano))
	}
	return b.changeAlgorithm(a.Module, a, st, ref)
}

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
			"the manufacturer, name, version, profile, fuel limit, schema and start of validity of module %s cannot change",
			a.Module.Short())
	}
	value.Suspensions = old.state.GetSuspensions()
	value.SupersededAtUnixNano, value.Successor = old.state.GetSupersededAtUnixNano(), old.state.GetSuccessor()
	return value, nil
}

func sameModule(a, b *approval.Approval) bool {
	return a.Manufacturer == b.Manufacturer && a.ModuleName == b.ModuleName && a.ModuleVersion == b.ModuleVersion &&
		a.ProfileVersion == b.ProfileVersion && a.FuelLimit == b.FuelLimit && a.Schema.Equal(&b.Schema) &&
		a.NotBeforeUnix == b.NotBeforeUnix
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
		if err := a.checkSuccessor(module); err != nil {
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

func (a algorithmStatus) authority(_ *reader, config *Config) ([]signers, error) {
	return []signers{notifiedBodies(config)}, nil
}

// notifiedBodies returns a signer group that is satisfied when any one notified body signs with its threshold of
// keys.
func notifiedBodies(config *Config) signers {
	group := signers{who: "a notified body"}
	for _, n := range config.Message.GetNotifiedBodies() {
		group.sets = append(group.sets, bodyKeys(n))
	}
	return group
}

// bodySigns requires the named notified body to sign with its threshold of keys.
func bodySigns(config *Config, id string) ([]signers, error) {
	body := config.NotifiedBody(id)
	if body == nil {
		return nil, reason.New(reason.NotAuthorised, "%.80q is not a notified body of the network", id)
	}
	return []signers{{who: "notified body " + id, sets: []keySet{bodyKeys(body)}}}, nil
}

// bodyKeys returns the keys of a notified body and the number of them that must sign.
func bodyKeys(n *recordv1.NotifiedBody) keySet {
	set := keySet{atLeast: int(n.GetThreshold())}
	for _, key := range n.GetKeys() {
		set.keys = append(set.keys, storedKey(key))
	}
	return set
}

func (a algorithmStatus) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	return b.changeAlgorithm(digest.Digest(a.GetAlgorithm()), a, st, ref)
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
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND:
		value.Suspensions, err = suspend(value.GetSuspensions(), a.GetEffectiveAtUnixNano())
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME:
		value.Suspensions, err = resume(value.GetSuspensions(), a.GetEffectiveAtUnixNano())
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE:
		if at := value.GetSupersededAtUnixNano(); at != 0 {
			return nil, reason.New(reason.InvalidStatement, "already superseded from %s by module %s", moment(at),
				shortOf(value.GetSuccessor()))
		}
		value.SupersededAtUnixNano, value.Successor = a.GetEffectiveAtUnixNano(), a.GetSuccessor()
	default:
		value.Withdrawn = true
	}
	return value, err
}

// approved is an approved module with the terms of its approval.
type approved struct {
	state *statev1.Algorithm
	terms *approval.Approval
}

// algorithm reads an approved module. It returns nil if there is none.
func (r *reader) algorithm(module digest.Digest) (*approved, error) {
	value, err := message[statev1.Algorithm](r, AlgorithmKey(module))
	if err != nil || value == nil {
		return nil, err
	}
	if known := r.approved[module]; known != nil && known.state == value {
		return known, nil
	}
	payload := value.GetApprovalPayload()
	terms, err := once(r.memory, "terms/"+string(module[:]), payload, func() (*approval.Approval,
		error) {
		return approval.ParseAccepted(payload)
	})
	if err != nil {
		return nil, corrupt("approval of module %s: %w", module.Short(), err)
	}
	a := &approved{state: value, terms: terms}
	r.approved[module] = a
	return a, nil
}
