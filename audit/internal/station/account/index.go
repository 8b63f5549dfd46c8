package account

import (
	"iter"
	"slices"
)

// Index finds entries by page. The zero value is empty.
type Index struct{ buckets map[int64][]*Entry }

const (
	bucketPages = 16
	maxBuckets  = 1 << 12 // limit per entry; beyond it, only the entry's last page is indexed
)

// bucketsOf returns the buckets that hold an entry.
func bucketsOf(e *Entry) (list []int64) {
	first, last := e.First()/bucketPages, e.Last()/bucketPages
	for b := first; b < min(last, first+maxBuckets); b++ {
		list = append(list, b)
	}
	return append(list, last)
}

// Add indexes an entry.
func (x *Index) Add(e *Entry) {
	if x.buckets == nil {
		x.buckets = map[int64][]*Entry{}
	}
	for _, b := range bucketsOf(e) {
		x.buckets[b] = append(x.buckets[b], e)
	}
}

// overlapping yields the entries that share a page number with e, some of them more than once.
func (x *Index) overlapping(e *Entry) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, b := range bucketsOf(e) {
			for _, other := range x.buckets[b] {
				if other.First() <= e.Last() && e.First() <= other.Last() && !yield(other) {
					return
				}
			}
		}
	}
}

// Find returns the newest entry that has the page and satisfies match, or nil.
func (x *Index) Find(fiscal bool, page int64, match func(*Entry) bool) *Entry {
	for _, e := range slices.Backward(x.buckets[page/bucketPages]) {
		if e.First() <= page && page <= e.Last() && e.Fiscal() == fiscal && match(e) {
			return e
		}
	}
	return nil
}
