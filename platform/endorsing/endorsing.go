// Package endorsing determines which endorsers can endorse the results that a network's meters need, and how many
// endorsers the network can lose.
//
// Source: docs/architecture.md, rules S1, S2 and N1.
//
// Invariants:
//   - Which approvals count and who may endorse follows from the certified ledger alone. The exception is a Counted
//     ledger, where a replica reports which modules the meters need.
//   - The caller finds out which endorsers respond. An endorser that was not asked counts as neither available nor
//     lost.
package endorsing

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Ledger is the certified administrative state, as a follower has it.
type Ledger interface {
	state.View
	// Keys visits the keys with a prefix.
	Keys(prefix string, visit func(key string))
}

// Standing is an endorser's status for one module.
type Standing string

// The standings.
const (
	Endorses Standing = "endorses"
	Silent   Standing = "does not answer"
	Unusable Standing = "cannot endorse" // it answers, but is not ready or lacks its registered key
	Lacks    Standing = "lacks the module"
	Unasked  Standing = "was not asked" // its address is not known here
)

// Endorser is a registered endorser of an organisation that an approval's policy names.
type Endorser struct {
	ID           string   `json:"id"`
	Organisation string   `json:"organisation"`
	Standing     Standing `json:"standing"`
}

// Approval is an approved module that meters need, with the endorsers that may endorse its results.
type Approval struct {
	Algorithm string         `json:"algorithm"` // SHA-256 of the module
	Module    string         `json:"module"`    // name and version
	Policy    string         `json:"policy"`
	Standing  state.Standing `json:"standing"`
	Meters    int            `json:"meters"` // meters in service that use the module
	Endorsers []Endorser     `json:"endorsers"`
	// Losses is the number of endorser failures that would stop endorsement; 0 if it has stopped.
	Losses int `json:"losses"`

	terms policy.Policy
}

// Approvals returns the approvals that apply to a measurement at the given time: those that meters in service need
// or, if no meter is in service, those in force. Every endorser in the result is Unasked.
func Approvals(ledger Ledger, at time.Time) ([]Approval, error) {
	meters, err := metersOf(ledger, at)
	if err != nil {
		return nil, err
	}
	endorsers, err := endorsersOf(ledger)
	if err != nil {
		return nil, err
	}
	var list []Approval
	err = each(ledger, state.PrefixAlgorithm, func(id string) error {
		module, err := digest.Parse(id)
		if err != nil {
			return err
		}
		entry, err := state.GetAlgorithm(ledger, module)
		if err != nil {
			return err
		}
		terms, err := approval.ParseAccepted(entry.GetApprovalPayload())
		if err != nil {
			return err
		}
		a := Approval{Algorithm: id, Module: terms.ModuleName + " " + terms.ModuleVersion, Policy: terms.Policy.String(),
			Standing: state.AlgorithmStanding(entry, terms, at.UnixNano()), Meters: meters[id], Endorsers: []Endorser{},
			terms: terms.Policy}
		if len(meters) > 0 && a.Meters == 0 || len(meters) == 0 && a.Standing != state.InForce {
			return nil
		}
		for _, e := range endorsers {
			if slices.Contains(terms.Policy.Organisations(), e.Organisation) {
				a.Endorsers = append(a.Endorsers, e)
			}
		}
		list = append(list, a)
		return nil
	})
	return list, err
}

// metersOf counts the meters in service by the module that computes their results.
func metersOf(ledger Ledger, at time.Time) (map[string]int, error) {
	if counted, ok := ledger.(*Counted); ok {
		return counted.Meters, nil
	}
	count := make(map[string]int)
	err := each(ledger, state.PrefixMeter, func(id string) error {
		meter, err := state.GetEnrolled(ledger, id)
		if err != nil {
			return err
		}
		if gone := meter.GetDecommissionedAtUnixNano(); meter.GetBarred() || gone != 0 && gone <= at.UnixNano() {
			return nil
		}
		parameters, err := state.GetParameters(ledger, meter, at.UnixNano())
		if err == nil {
			count[parameters.Algorithm.String()]++
		}
		return err
	})
	return count, err
}

func endorsersOf(ledger Ledger) ([]Endorser, error) {
	config, err := state.GetConfig(ledger)
	if err != nil {
		return nil, err
	}
	var list []Endorser
	err = each(ledger, state.PrefixNode, func(id string) error {
		node, err := state.GetNode(ledger, id)
		if err == nil && node.GetRole() == int32(recordv1.Role_ROLE_ENDORSER) && config.Ended(node) == nil {
			list = append(list, Endorser{ID: id, Organisation: node.GetOrganisation(), Standing: Unasked})
		}
		return err
	})
	slices.SortFunc(list, func(a, b Endorser) int { return cmp.Compare(a.ID, b.ID) })
	return list, err
}

// each visits the ids under a prefix and returns all errors, joined.
func each(ledger Ledger, prefix string, visit func(id string) error) error {
	var failures []error
	ledger.Keys(prefix, func(key string) {
		if err := visit(strings.TrimPrefix(key, prefix)); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", key, err))
		}
	})
	return errors.Join(failures...)
}

// having counts, for each organisation, the endorsers that have one of the standings.
func (a *Approval) having(standings ...Standing) map[string]int {
	have := make(map[string]int)
	for _, e := range a.Endorsers {
		if slices.Contains(standings, e.Standing) {
			have[e.Organisation]++
		}
	}
	return have
}

// Count sets Losses from the endorsers' standings. It returns false if the Unasked endorsers leave it open whether
// Losses is zero, exactly one, or greater than one.
func (a *Approval) Count() (known bool) {
	a.Losses = a.terms.Losses(a.having(Endorses))
	return a.Losses > 1 || a.Losses == a.terms.Losses(a.having(Endorses, Unasked))
}

// Needed returns the endorsers that are single points of failure. Such endorsers exist when Losses is 1.
func (a *Approval) Needed() []string {
	needed := a.terms.Needed(a.having(Endorses))
	return a.who(func(e Endorser) bool { return e.Standing == Endorses && slices.Contains(needed, e.Organisation) })
}

// Endorsing returns the endorsers that can endorse now.
func (a *Approval) Endorsing() []string {
	return a.who(func(e Endorser) bool { return e.Standing == Endorses })
}

func (a *Approval) who(is func(Endorser) bool) []string {
	ids := []string{}
	for _, e := range a.Endorsers {
		if is(e) {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// Missing returns each registered endorser that cannot endorse now, with the reason.
func (a *Approval) Missing() []string {
	missing := []string{}
	for _, e := range a.Endorsers {
		if e.Standing != Endorses {
			missing = append(missing, e.ID+" "+string(e.Standing))
		}
	}
	return missing
}
