package policy

import (
	"maps"
	"slices"
)

// Fewest returns the smallest number of organisations that can satisfy a checked policy. That is how many must
// collude to forge a result.
func (p Policy) Fewest() int {
	if p.Organisation != "" {
		return 1
	}
	// Sum the costs of the p.Threshold cheapest branches. Searching for the minimum repeatedly is fast enough,
	// because policies are small.
	costs := make([]int, len(p.Of))
	for i, sub := range p.Of {
		costs[i] = sub.Fewest()
	}
	total := 0
	for range p.Threshold {
		cheapest := -1
		for i, c := range costs {
			if c > 0 && (cheapest < 0 || c < costs[cheapest]) {
				cheapest = i
			}
		}
		total += costs[cheapest]
		costs[cheapest] = 0
	}
	return total
}

// Losses returns the smallest number of endorsers whose failure makes a checked policy unsatisfiable. It returns 0 if
// the policy is already unsatisfiable, and 1 if there is no endorser to spare. The map gives the number of endorsers
// of each organisation.
func (p Policy) Losses(have map[string]int) int {
	if p.Organisation != "" {
		return have[p.Organisation]
	}
	costs := make([]int, len(p.Of))
	for i, sub := range p.Of {
		costs[i] = sub.Losses(have)
	}
	slices.Sort(costs)
	total := 0
	for _, c := range costs[:len(costs)-p.Threshold+1] { // the fewest branches that must fail to miss the threshold
		total += c
	}
	return total
}

// Needed returns, in policy order, the organisations that have a single endorser whose failure would make a checked
// policy unsatisfiable. It returns nil if the policy can survive the failure of any one endorser.
func (p Policy) Needed(have map[string]int) []string {
	if p.Losses(have) != 1 {
		return nil
	}
	var needed []string
	for _, id := range p.Organisations() {
		if have[id] != 1 {
			continue
		}
		without := maps.Clone(have)
		delete(without, id)
		if p.Losses(without) == 0 {
			needed = append(needed, id)
		}
	}
	return needed
}

// Organisations lists the leaves, from left to right.
func (p Policy) Organisations() []string {
	if p.Organisation != "" {
		return []string{p.Organisation}
	}
	var all []string
	for _, sub := range p.Of {
		all = append(all, sub.Organisations()...)
	}
	return all
}
