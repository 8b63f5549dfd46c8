// Package attack runs attacks on a network of real nodes with
// real keys (package devnet), and checks that each is either refused with its
// reason code or exposed afterwards, and recorded where the architecture requires it.
//
// Source: "Using Blockchains to Implement Distributed Measuring Systems", section
// VI-E (four attacks); docs/security.md, which a test compares with All.
//
// Invariants:
//   - An attacker has only what the scenario grants: keys, a node's identity, a disk.
//     Everything else passes through the same ports as any other client.
//   - Scenarios share one network and leave its honest parties as they were; the
//     scenarios that cannot do so run last.
//   - A scenario that could not be tried is an error, never a successful defence.
package attack

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// Scenario is one attack.
type Scenario struct {
	Name     string `json:"name"`
	Attacker string `json:"attacker"` // who the attacker is, and what it has and does
	Answer   string `json:"answer"`   // the expected response: a reason code, or how the attack is detected
	Record   string `json:"record"`   // the evidence that remains on the ledger or elsewhere

	run   attempt
	after bool // runs after the shared network has stopped, on its disks or on a separate network
}

// attempt runs an attack and returns what it observed.
type attempt = func(context.Context, *stage) (string, error)

// withMeter returns an attempt that first registers a meter.
func withMeter(id string, run func(context.Context, *stage, *sensor) (string, error)) attempt {
	return func(ctx context.Context, s *stage) (string, error) {
		m, err := s.sensor(ctx, id)
		if err != nil {
			return "", err
		}
		return run(ctx, s, m)
	}
}

// Result is the outcome of one attempt.
type Result struct {
	Scenario
	Held   bool   `json:"held"`   // false: the attack succeeded
	Seen   string `json:"seen"`   // what was observed
	Millis int64  `json:"millis"` // how long it took
}

// All lists the scenarios in the order in which they run.
func All() []Scenario {
	return []Scenario{
		tamperedSample, forgedSample, alteredHeader, replayedSample, backDated, futureDated, unknownMeter,
		equivocation, claimedTPM,
		maliciousModule, oneColludes, forgedApproval, replayedStatement, stolenNodeKey, lyingGateway,
		rewrittenTail, strangerReadsEvidence, flood, manyCollude, hostileBody, retiredKeys, tamperedDisk,
	}
}

// Find returns the scenario with the given name.
func Find(name string) (Scenario, bool) {
	for _, s := range All() {
		if s.Name == name {
			return s, true
		}
	}
	return Scenario{}, false
}

// succeededError reports that an attack succeeded, and how.
type succeededError struct{ how string }

func (e *succeededError) Error() string { return "the attack succeeded: " + e.how }

func succeeded(format string, args ...any) error {
	return &succeededError{fmt.Sprintf(format, args...)}
}

// Run sets up a network with meters of an instrument in an empty directory, and runs the scenarios. An error means
// that a scenario could not be run.
func Run(ctx context.Context, of *instrument.Instrument, dir string, scenarios []Scenario,
	report func(Result)) (err error) {
	s, err := startStage(ctx, of, dir)
	if err != nil {
		return fmt.Errorf("set up the network: %w", err)
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	for _, scenario := range scenarios {
		if scenario.after {
			if err := s.stop(); err != nil {
				return err
			}
		}
		started := time.Now()
		seen, err := scenario.run(ctx, s)
		result := Result{Scenario: scenario, Held: err == nil, Seen: seen, Millis: time.Since(started).Milliseconds()}
		var broken *succeededError
		switch {
		case errors.As(err, &broken):
			result.Seen = broken.how
		case err != nil:
			return fmt.Errorf("%s could not be tried: %w", scenario.Name, err)
		}
		report(result)
	}
	return nil
}

// Named returns the scenarios with these names, in the order in which they must run.
func Named(names []string) (scenarios []Scenario, err error) {
	wanted := make(map[string]bool)
	for _, name := range names {
		if _, ok := Find(name); !ok {
			return nil, fmt.Errorf("there is no attack %q; \"lacre attack list\" lists them", name)
		}
		wanted[name] = true
	}
	for _, s := range All() {
		if wanted[s.Name] {
			scenarios = append(scenarios, s)
		}
	}
	return scenarios, nil
}
