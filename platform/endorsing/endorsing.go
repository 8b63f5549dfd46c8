// Package endorsing tells who can endorse the results that a network's meters need, and how many endorsers it can
// lose.
//
// Source: docs/architecture.md, rules S1, S2 and N1.
//
// Invariants:
//   - Which approvals count and who may endorse follows from the certified ledger alone. The exception is a
//     Counted ledger, where a replica says which modules the meters need.
//   - Who answers is found by the caller; whoever was not asked is neither there nor lost.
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

// Standing is how an endorser was found for one module.
type Standing string

// The standings.
const (
	Endorses Standing = "endorses"
	Silent   Standing = "does not answer"
	Lacks    Standing = "lacks the module"
	Unasked  Standing = "was not asked" // nobody here knows its address
)

// Endorser is a registered endorser of an organisation that an approval's policy names.
type Endorser struct {
	ID           string   `json:"id"`
	Organisation string   `json:"organisation"`
	Standing     Standing `json:"standing"`
}

// Approval is an approved module that meters need, and who can endorse its results.
type Approval struct {
	Algorithm string         `json:"algorithm"` // SHA-256 of the module
	Module    string         `json:"module"`    // name and version
	Policy    string         `json:"policy"`
	Standing  state.Standing `json:"standing"`
	Meters    int            `json:"meters"` // in service, whose results it computes
	Endorsers []Endorser     `json:"endorsers"`
	Losses    int            `json:"losses"` // endorsers that must fail until nothing is endorsed; 0: nothing is

	terms policy.Policy
}

// Approvals are the approvals that count for a measurement at a time: those that meters in service need, or those in
// force while there is no such meter. Nobody was asked yet: every endorser is Unasked.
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

// each visits what stands under a prefix; it tells all that fails.
func each(ledger Ledger, prefix string, visit func(id string) error) error {
	var failures []error
	ledger.Keys(prefix, func(key string) {
		if err := visit(strings.TrimPrefix(key, prefix)); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", key, err))
		}
	})
	return errors.Join(failures...)
}

// having counts the endorsers of each organisation that stand so.
func (a *Approval) having(standings ...Standing) map[string]int {
	have := make(map[string]int)
	for _, e := range a.Endorsers {
		if slices.Contains(standings, e.Standing) {
			have[e.Organisation]++
		}
	}
	return have
}

// Count sets Losses by how the endorsers stand. It is not known while some that nobody asked may make the difference
// between none, one and more.
func (a *Approval) Count() (known bool) {
	a.Losses = a.terms.Losses(a.having(Endorses))
	return a.Losses > 1 || a.Losses == a.terms.Losses(a.having(Endorses, Unasked))
}

// Needed are the endorsers of which none may fail: there are some while Losses is 1.
func (a *Approval) Needed() []string {
	needed := a.terms.Needed(a.having(Endorses))
	return a.who(func(e Endorser) bool { return e.Standing == Endorses && slices.Contains(needed, e.Organisation) })
}

// Endorsing are the endorsers that can endorse now.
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

// Missing says of each registered endorser that cannot endorse now why not.
func (a *Approval) Missing() []string {
	missing := []string{}
	for _, e := range a.Endorsers {
		if e.Standing != Endorses {
			missing = append(missing, e.ID+" "+string(e.Standing))
		}
	}
	return missing
}
