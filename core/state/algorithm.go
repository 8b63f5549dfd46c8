package state

import (
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

func (a algorithmApproval) check(*link) error {
	if a.ProfileVersion != claim.ProfileVersion {
		return reason.New(reason.InvalidStatement, "sandbox profile %d, but this record version supports %d",
			a.ProfileVersion, claim.ProfileVersion)
	}
	return nil // approval.Parse checked the rest
}

func (a algorithmApproval) authority(r *reader, config *Config) ([]signers, error) {
	body, err := bodySigns(config, a.NotifiedBody)
	if err != nil {
		return nil, err
	}
	if err := r.mayDecide(config, a.NotifiedBody, a.Subject()); err != nil {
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

func (a algorithmStatus) authority(r *reader, config *Config) ([]signers, error) {
	return r.deciders(config, a.GetHeader().GetSubject())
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
	if err := b.checkReplaced(old, body); err != nil {
		return err
	}
	if a, ok := body.(algorithmStatus); ok && len(a.GetSuccessor()) > 0 {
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

// inForce refuses a capture for which the approval is not in force.
func (a *approved) inForce(capturedAtUnixNano int64) error {
	refuse := func(format string, args ...any) error {
		return reason.New(reason.AlgorithmNotInForce, format, args...)
	}
	standing := AlgorithmStanding(a.state, a.terms, capturedAtUnixNano)
	if standing == InForce {
		return nil
	}
	module := a.terms.Module.Short()
	switch standing {
	case Withdrawn:
		return refuse("the approval of module %s was withdrawn", module)
	case Superseded:
		return refuse("captured at %s, but module %s is superseded from %s by module %s; record meter parameters for "+
			"the new module",
			moment(capturedAtUnixNano), module, moment(a.state.GetSupersededAtUnixNano()), shortOf(a.state.GetSuccessor()))
	case Suspended:
		return refuse("captured at %s, while the approval of module %s was suspended", moment(capturedAtUnixNano), module)
	default:
		from, until := validity(a.terms)
		return refuse("captured at %s, but the approval is valid from %s until %s",
			moment(capturedAtUnixNano), moment(from),
			moment(until))
	}
}
