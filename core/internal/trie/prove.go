package trie

import (
	"cmp"
	"slices"
)

// Prove appends to proof the trie at root, with every subtree outside the ranges replaced by its hash. Prove calls the
// callback to get the value of an entry.
//
// Once the proof has reached maxBytes and has at least one leaf, Prove also replaces all remaining subtrees by their
// hashes. Such a proof covers the beginning of the ranges, and Proven.Missing returns the rest. The cache of
// branches may be nil.
func Prove(proof []byte, store Store, branches *Branches, root Ref, ranges []Range, maxBytes int,
	value func(Entry) ([]byte, error)) ([]byte, error) {
	p := prover{reader: newReader(store), branches: branches, ranges: disjoint(ranges), maxBytes: maxBytes,
		value: value}
	p.out = slices.Grow(proof, max(0, min(maxBytes, len(p.ranges)*usualBytes)))
	if err := p.walk(root, Range{}, 0); err != nil {
		return nil, err
	}
	return p.out, nil
}

// usualBytes is about what one of a million keys adds to a proof, with its path and the value of a meter.
const usualBytes = 1536

type prover struct {
	*reader
	branches *Branches
	out      []byte
	ranges   []Range
	maxBytes int
	value    func(Entry) ([]byte, error)
	hasLeaf  bool
}

// walk appends the subtree that is responsible for the keys in span.
func (p *prover) walk(at Ref, span Range, depth int) error {
	if _, wanted := firstOverlap(p.ranges, span); !wanted || p.hasLeaf && len(p.out) >= p.maxBytes {
		p.out = append(append(p.out, tagHidden), at.Hash[:]...)
		return nil
	}
	n, err := p.branches.node(p.reader, at, depth)
	if err != nil {
		return err
	}
	if !n.leaf {
		p.out = appendField(append(p.out, tagBranch), n.key)
		if err := p.walk(n.left, Range{span.From, n.key}, depth+1); err != nil {
			return err
		}
		return p.walk(n.right, Range{n.key, span.Until}, depth+1)
	}
	p.hasLeaf = true
	if _, wanted := firstOverlap(p.ranges, only(n.key)); !wanted {
		p.out = append(appendField(append(p.out, tagLeaf), n.key), n.value[:]...)
		return nil
	}
	value, err := p.value(Entry{n.key, n.value})
	p.out = appendField(appendField(append(p.out, tagValue), n.key), value)
	return err
}

// disjoint returns sorted, disjoint, non-empty ranges that cover the same keys as the given ranges.
func disjoint(ranges []Range) []Range {
	sorted := slices.SortedFunc(slices.Values(ranges), func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	var out []Range
	for _, r := range sorted {
		last := len(out) - 1
		switch {
		case !r.endsAfter(r.From):
		case last < 0 || out[last].Until != "" && out[last].Until < r.From:
			out = append(out, r)
		case out[last].Until != "" && r.endsAfter(out[last].Until):
			out[last].Until = r.Until
		}
	}
	return out
}
