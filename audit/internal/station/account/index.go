package account

import (
	"iter"
	"slices"
)

// Index finds entries by page number. The zero value is empty.
type Index struct {
	// buckets maps a page number divided by pagesPerBucket to the entries that have such a page, oldest first.
	buckets map[int64][]*Entry
}

const (
	pagesPerBucket = 16
	// maxBucketsPerEntry bounds the memory for an entry that claims a huge range of pages. Of the pages beyond the
	// bound, only the last is indexed.
	maxBucketsPerEntry = 4096
)

// bucketsOf returns the buckets that hold e.
func bucketsOf(e *Entry) []int64 {
	first := e.FirstPage() / pagesPerBucket
	last := e.LastPage() / pagesPerBucket
	var buckets []int64
	for bucket := first; bucket < min(last, first+maxBucketsPerEntry); bucket++ {
		buckets = append(buckets, bucket)
	}
	return append(buckets, last)
}

// Add indexes an entry.
func (x *Index) Add(e *Entry) {
	if x.buckets == nil {
		x.buckets = map[int64][]*Entry{}
	}
	for _, bucket := range bucketsOf(e) {
		x.buckets[bucket] = append(x.buckets[bucket], e)
	}
}

// overlapping yields the entries that share a page number with e, some of them more than once.
func (x *Index) overlapping(e *Entry) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, bucket := range bucketsOf(e) {
			for _, other := range x.buckets[bucket] {
				overlaps := other.FirstPage() <= e.LastPage() && e.FirstPage() <= other.LastPage()
				if overlaps && !yield(other) {
					return
				}
			}
		}
	}
}

// Find returns the newest entry that has the page and satisfies match, or nil. If fiscal is set, page is the number of
// a fiscal reading.
func (x *Index) Find(fiscal bool, page int64, match func(*Entry) bool) *Entry {
	for _, e := range slices.Backward(x.buckets[page/pagesPerBucket]) {
		hasPage := e.FirstPage() <= page && page <= e.LastPage() && e.IsFiscal() == fiscal
		if hasPage && match(e) {
			return e
		}
	}
	return nil
}
