package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
)

// print prints a result on one line, followed by its details and violations.
func (r *result) print() {
	verdict := "ok"
	if len(r.Violations) > 0 {
		verdict = "VIOLATED"
	}
	fmt.Printf(
		"seed %d, %s over %s: %s; %d faults, %d of %d acknowledged, %d blocks, %d steps, %d operations, "+
			"settled in %.1f s (answered in %.1f), first write after a leader's death %v ms, %.1f s\n",
		r.Seed, r.Lineup, r.Ordering, verdict, r.Faults, r.Acknowledged, r.Sent, r.Blocks, r.Steps, r.History.Operations,
		r.SettleSeconds, r.Answered, r.FirstWrites, r.Seconds)
	if r.Lasting != "" {
		fmt.Printf("  %s; longest from submission to receipt %d ms, %d restarts under rule R3\n", r.Lasting,
			r.LongestMs, r.Restarts)
	}
	if r.Latency != nil {
		fmt.Printf("  %s\n", r.Latency)
	}
	if r.Liar != "" {
		fmt.Printf("  %s lied (%s); first write after it began %d ms, longest from submission to receipt %d ms\n", r.Liar,
			strings.Join(r.Lies, ", "), r.LiedMs, r.LongestMs)
		fmt.Printf("  misled and stopped: %q; reported as a double signer: %q\n", r.Misled, r.DoubleSigner)
	}
	if r.Membership != "" {
		fmt.Printf("  membership changed: %s, completed in %.1f s\n", r.Membership, r.Changed)
	}
	if r.Recovered != "" {
		fmt.Printf("  root keys continued the ledger: %s\n", r.Recovered)
	}
	if len(r.Altered) > 0 {
		fmt.Printf("  %s was altered at %q, detected by %q\n", r.Damaged, r.Altered, r.FoundBy)
	}
	for _, v := range r.Violations {
		fmt.Println("  !", v)
	}
	for _, e := range r.Exits {
		fmt.Printf("  %s exited with code %d:\n%s\n", e.Node, e.Code, e.Log)
	}
}

// summarise prints the totals of all seeds.
func summarise(all []*result, took time.Duration) {
	var faults, acknowledged, sent, operations, bad int
	var first []firstWrite
	for _, r := range all {
		faults += r.Faults
		acknowledged += r.Acknowledged
		sent += r.Sent
		operations += r.History.Operations
		first = append(first, r.FirstWrites...)
		if len(r.Violations) > 0 {
			bad++
		}
	}
	fmt.Printf("%d seeds in %s: %d violated; %d faults, %d of %d samples acknowledged, %d operations checked\n",
		len(all), took.Round(time.Second), bad, faults, acknowledged, sent, operations)
	summariseFirstWrites(first)
	summariseLies(all)
}

// waits records how long clients waited, in particular while a leader lied.
func (r *result) waits(s *striker, acks []acknowledged) {
	r.Lies = slices.Sorted(maps.Keys(s.told))
	for _, a := range acks {
		r.LongestMs = max(r.LongestMs, a.at.Sub(a.signed).Milliseconds())
	}
	if first := firstReceipt(acks, s.lied); !s.lied.IsZero() && !first.IsZero() {
		r.LiedMs = first.Sub(s.lied).Milliseconds()
	}
}

// limped records the lasting fault of a history that began at the given time, and its effect.
func (r *result) limped(s *striker, faults []fault, began time.Time) {
	at := slices.IndexFunc(faults, func(f fault) bool { return f.Lasting })
	if at < 0 {
		return
	}
	r.Lasting = faults[at].String()
	for _, p := range s.network.processes {
		r.Restarts += p.failures()
	}
	if slices.Contains(s.network.replicas(), s.limping) {
		r.Latency = latencyOf(s.traffic.acks, began)
	}
}

// summariseLies prints how long each lie delayed a BFT network, in seeds without other failures.
func summariseLies(all []*result) {
	for _, l := range bftLies {
		var seeds int
		var seconds float64
		var first, longest int64
		for _, r := range all {
			if r.Ordering == notation.BFT.String() && r.Lineup == liars.String() && slices.Contains(r.Lies, l) {
				seeds++
				seconds += r.Seconds
				first, longest = max(first, r.LiedMs), max(longest, r.LongestMs)
			}
		}
		if seeds > 0 {
			fmt.Printf("a leader that lies (%s), %d seeds in %.1f min: longest first write %d ms, "+
				"longest from submission to receipt %d ms\n",
				l, seeds, seconds/60, first, longest)
		}
	}
}
