package renewer

import (
	"context"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
)

// maxKeptStamps limits the stamps that are kept from the earlier renewal file. Every renewal adds the newest stamp, so
// frequent renewals would otherwise leave no room for links.
const maxKeptStamps = renewal.MaxStamps / 4

// updateStamps replaces the file's stamps with a selection from the folder, which has too many to include them all.
// These stamps are required:
//
//   - the oldest stamps of the earlier file, because the folder's index could be wrong about which are needed;
//   - the first stamp that dates each of sizesToDate, because it proves the earliest date;
//   - the newest stamp, because it covers all others.
//
// The remaining room goes to links. When an authority's certificate expires, its stamps count only if a later stamp
// covered them in time. Links are the stamps that carry a date in this way from the first stamp to the newest.
func (b *builder) updateStamps(ctx context.Context) error {
	required, err := b.stampsToKeep()
	if err != nil {
		return err
	}
	newest := b.Stamps.Len() - 1
	var links []int
	for _, size := range b.sizesToDate() {
		first, found, err := b.findFirstStamp(ctx, size)
		if err != nil {
			return err
		}
		if found {
			required = append(required, first, newest)
			links = append(links, b.findLinks(first)...)
		}
	}
	maxLinks := renewal.MaxStamps - len(required)
	links = pickEvenly(sortedSet(links), maxLinks)
	selected := sortedSet(slices.Concat(required, links))
	return b.loadStamps(selected)
}

// stampsToKeep returns the numbers of the file's oldest stamps, up to maxKeptStamps. The folder must list all of the
// file's stamps, because its newer stamps would otherwise not cover them.
func (b *builder) stampsToKeep() ([]int, error) {
	var numbers []int
	for _, stamp := range b.file.Stamps {
		if !b.Stamps.Lists(stamp) {
			return nil, fmt.Errorf("the folder lacks the file's time stamp %d, so it is older or from another feeder "+
				"(if the network has lost that stamp, keep this file, and renew a copy without its renewal file)",
				stamp.Number)
		}
		if len(numbers) < maxKeptStamps {
			numbers = append(numbers, int(stamp.Number))
		}
	}
	return numbers, nil
}

// findFirstStamp returns the number of the first stamp whose tree has at least size records and is in today's ledger.
func (b *builder) findFirstStamp(ctx context.Context, size uint64) (first int, found bool, err error) {
	for number := range b.Stamps.Len() {
		listedSize := b.Stamps.Entry(number).Size
		if listedSize < size || listedSize > b.today.Head.Size {
			continue
		}
		stamp, err := b.Stamps.Stamp(number)
		if err != nil {
			return 0, false, err
		}
		inLedger, err := b.isInTodaysLedger(ctx, stamp.Certificate.Checkpoint)
		if err != nil {
			return 0, false, err
		}
		if inLedger {
			return number, true, nil
		}
	}
	return 0, false, nil
}

// findLinks returns the number of each signing certificate's earliest stamp, starting at the stamp numbered first.
// Whichever authorities a verifier trusts, a later stamp by the same certificate adds nothing: it has a later date,
// and expires at the same time.
func (b *builder) findLinks(first int) []int {
	var numbers []int
	seen := make(map[string]bool)
	for number := first; number < b.Stamps.Len(); number++ {
		for _, signer := range b.Stamps.Entry(number).Signers {
			if !seen[signer] {
				seen[signer] = true
				numbers = append(numbers, number)
			}
		}
	}
	return numbers
}

// loadStamps sets the file's stamps, and the proofs that each covers the one before it. numbers must be ascending.
func (b *builder) loadStamps(numbers []int) error {
	b.file.Stamps = nil
	b.file.CoverProofs = nil
	var previous *renewal.Stamp
	for _, number := range numbers {
		stamp, err := b.Stamps.Stamp(number)
		if err != nil {
			return err
		}
		if previous != nil {
			proof, err := b.Stamps.ProveCover(previous, stamp)
			if err != nil {
				return err
			}
			b.file.CoverProofs = append(b.file.CoverProofs, proof)
		}
		b.file.Stamps = append(b.file.Stamps, stamp)
		previous = stamp
	}
	return nil
}

// pickEvenly returns at most limit of numbers, from evenly spaced positions.
func pickEvenly(numbers []int, limit int) []int {
	if len(numbers) <= limit {
		return numbers
	}
	var picked []int
	for i := range limit {
		picked = append(picked, numbers[i*len(numbers)/limit])
	}
	return picked
}

// sortedSet returns the distinct values of numbers in ascending order.
func sortedSet(numbers []int) []int {
	return slices.Compact(slices.Sorted(slices.Values(numbers)))
}
