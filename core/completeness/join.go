package completeness

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// edges holds the values that link a file to its neighbours.
type edges struct {
	registration digest.Digest  // leaf hash of the meter's registration
	previous     *digest.Digest // digest of the sample before the first counter; nil if the first sample is missing
	last         *digest.Digest // digest of the last counter's sample; nil if that sample is missing
}

// Join combines the results for one meter's files, given in any order, into one span. Each file must begin at the
// counter after the previous file's last counter, and its first sample must refer to the previous file's last sample.
// Counters between two files are reported as missing. Overlapping files are rejected, so that nothing is counted
// twice. The verdict is the worst of all files. The tree size and time are those of the largest tree.
func Join(results []*Result) *Result {
	if len(results) == 0 {
		return (&Result{Missing: []Range{}}).refute("there is no file")
	}
	list := slices.Clone(results)
	slices.SortStableFunc(list, func(a, b *Result) int { return cmp.Compare(a.First, b.First) })
	for _, r := range list {
		if r.Verdict == receipt.Refuted {
			return (&Result{Missing: []Range{}, First: r.First, Last: r.Last}).refute("counters %d to %d: %s", r.First, r.Last,
				r.Conclusion)
		}
	}
	all := *list[0]
	all.Missing = slices.Clone(all.Missing)
	unknown := all.certificate
	for _, r := range list[1:] {
		switch {
		case r.Origin != all.Origin || r.edges.registration != all.edges.registration:
			return all.refute("counters %d to %d belong to meter %s of %s, but the earlier ones belong to meter %s of %s",
				r.First, r.Last,
				r.Meter, r.Origin, all.Meter, all.Origin)
		case r.First <= all.Last:
			return all.refute("counters %d to %d are in two files: give files with consecutive spans", r.First,
				min(r.Last, all.Last))
		case r.First > all.Last+1:
			all.miss(Range{all.Last + 1, r.First - 1})
		case all.edges.last != nil && r.edges.previous != nil && *r.edges.previous != *all.edges.last:
			return all.refute("counter %d follows sample %s, but counter %d is sample %s",
				r.First, *r.edges.previous, all.Last,
				*all.edges.last)
		}
		all.append(r)
		unknown = cmp.Or(unknown, r.certificate)
	}
	if unknown != "" {
		all.Verdict, all.Conclusion = receipt.Undecidable, unknown
	} else {
		all.conclude()
	}
	return &all
}

// append merges the result of the next file into r.
func (r *Result) append(next *Result) {
	r.Last, r.edges.last = next.Last, next.edges.last
	r.Present += next.Present
	r.Refused += next.Refused
	r.Late += next.Late
	for _, m := range next.Missing {
		r.miss(m)
	}
	r.Unconfirmed = cmp.Or(r.Unconfirmed, next.Unconfirmed)
	r.Since = cmp.Or(r.Since, next.Since)
	r.Until = cmp.Or(next.Until, r.Until)
	if next.TreeSize > r.TreeSize {
		r.TreeSize, r.Cosigned = next.TreeSize, next.Cosigned
	}
}

// miss adds a missing range, merging it with an adjacent one.
func (r *Result) miss(m Range) {
	if n := len(r.Missing); n > 0 && r.Missing[n-1].Last+1 == m.First {
		r.Missing[n-1].Last = m.Last
		return
	}
	r.Missing = append(r.Missing, m)
}
