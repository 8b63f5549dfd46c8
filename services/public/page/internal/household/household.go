// Package household computes what the check page shows for a bill file.
//
// Source: package audit/billfile, which "lacre receipt verify" calls too.
//
// Invariants:
//   - Package billfile decides the outcome and computes every amount. This package only converts units and times.
//   - The answer for a forged or uncheckable file has no amount, and none of the file's claims.
package household

import (
	"encoding/json"
	"errors"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Question is a bill file with everything that accompanies it.
type Question struct {
	Name    string
	Content []byte
	Trust   []byte // a trust bundle; may be empty
	// Current is the server's response for Answer.Sizes: a receiptcheck.Current in JSON. It is nil if the page has not
	// asked, and empty if the server did not respond.
	Current []byte
	Options receiptcheck.Options // Check sets its Trust
}

// Answer has the fields that the page adds to the answer.Answer for a bill file.
type Answer struct {
	Outcome billfile.Outcome `json:"billOutcome,omitempty"` // empty if the file cannot be read
	// Why explains in English why the file is unreadable, forged, uncheckable or unconfirmed.
	Why         string                `json:"why,omitempty"`
	BeyondEpoch bool                  `json:"beyondEpoch,omitempty"` // see billfile.Verified
	OnlyZone    bool                  `json:"onlyZone,omitempty"`    // Bill.ZoneDifference is the only problem
	Ignored     []string              `json:"ignored,omitempty"`     // why time stamps or the renewal were not used
	Existed     *receiptcheck.Existed `json:"existed,omitempty"`
	Sizes       []uint64              `json:"sizes,omitempty"` // of the trees to compare with today's ledger
	Bill        *Bill                 `json:"bill,omitempty"`
}

// Check verifies a bill file and recomputes its bill.
func Check(q Question) Answer {
	v, err := verify(q)
	if err != nil {
		return Answer{Why: err.Error()}
	}
	a := Answer{Outcome: v.Outcome, Why: v.Problem, BeyondEpoch: v.BeyondEpoch}
	if v.Bill == nil {
		return a
	}
	if a.Bill, err = describe(v); err != nil {
		return Answer{Outcome: billfile.Uncheckable, Why: err.Error()}
	}
	a.Ignored = v.Newest.Ignored
	a.Existed = v.Newest.Existed
	if v.ZoneDifference != nil && v.Problem == v.ZoneProblem() {
		// The page words this problem itself, and today's ledger cannot settle it.
		a.OnlyZone = true
		a.Why = ""
		return a
	}
	a.Sizes = v.Newest.Sizes()
	return a
}

func verify(q Question) (v *billfile.Verified, err error) {
	if len(q.Trust) > 0 {
		if q.Options.Trust, err = trust.Parse(q.Trust); err != nil {
			return nil, err
		}
	}
	v, err = billfile.Verify(q.Name, q.Content, q.Options)
	if err != nil || q.Current == nil {
		return v, err
	}
	var current receiptcheck.Current
	var unavailable error
	if json.Unmarshal(q.Current, &current) != nil {
		unavailable = errors.New("the server sent no proof")
	}
	_ = v.Confirm(q.Options.Trust, current, unavailable) // the outcome reports a failure
	return v, nil
}
