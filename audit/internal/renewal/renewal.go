// Package renewal implements the files that let a receipt outlive its keys: stamps, renewal files and retirements
// files.
//
// Source: docs/formats.md, "Time stamps"; RFC 4998, section 5.2, for the renewal of time stamps.
//
// Invariants:
//   - In a parsed File, each stamp is proven to cover the one before it. Nothing else is verified by parsing.
//   - The package reads no clock, file or connection, and leaves the authorities' signatures to a Verifier.
package renewal

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Bounds of a renewal file. MaxBytes applies to a retirements file too.
const (
	MaxBytes  = 16 << 20
	MaxStamps = 256
	maxProofs = 64
)

// Header is the first line of a renewal file.
const Header = "lacre/renewal/v1\n"

// File is a renewal file.
type File struct {
	Certificate *tlog.Certificate
	Proofs      map[[2]uint64][]digest.Digest // consistency proofs, by the smaller and the larger size
	Stamps      []*Stamp                      // oldest first
	Covers      [][]digest.Digest             // Covers[i] proves that Stamps[i+1] covers Stamps[i]
}

// Bytes returns the file's text.
func (f *File) Bytes() []byte {
	b := begin(Header, f.Certificate)
	ascending := func(a, b [2]uint64) int { return slices.Compare(a[:], b[:]) }
	for _, sizes := range slices.SortedFunc(maps.Keys(f.Proofs), ascending) {
		b = appendLine(b, fmt.Sprintf("proof %d %d", sizes[0], sizes[1]), nil, f.Proofs[sizes])
	}
	for i, stamp := range f.Stamps {
		if i > 0 {
			b = appendLine(b, "covers", nil, f.Covers[i-1])
		}
		b = stamp.appendLine(b)
	}
	return b
}

// Parse parses a renewal file.
func Parse(content []byte) (*File, error) {
	f := &File{Proofs: make(map[[2]uint64][]digest.Digest)}
	err := parse(content, Header, func(s *scanner, c *tlog.Certificate) []byte {
		f.Certificate = c
		for n := 0; n < maxProofs && s.next("proof"); n++ {
			if from, to := s.number(), s.number(); from < to {
				f.Proofs[[2]uint64{from, to}] = s.path()
			}
		}
		for len(f.Stamps) < MaxStamps && s.next("stamp") {
			if !s.check(f.addStamp(s)) || !s.next("covers") {
				break
			}
			f.Covers = append(f.Covers, s.path())
		}
		return f.Bytes()
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// addStamp appends the stamp on the current line, which must cover the previous one.
func (f *File) addStamp(s *scanner) error {
	statement, responses := s.bytes(), [][]byte(nil)
	for len(s.words) > 0 {
		responses = append(responses, s.bytes())
	}
	stamp, err := NewStamp(statement, responses)
	if err != nil {
		return err
	}
	if i := len(f.Stamps) - 1; i >= 0 {
		before := f.Stamps[i]
		if err := tlog.VerifyInclusion(before.Hash(), before.Number, stamp.Number, f.Covers[i], stamp.Earlier); err != nil {
			return fmt.Errorf("stamp %d does not cover stamp %d: %w", stamp.Number, before.Number, err)
		}
	}
	f.Stamps = append(f.Stamps, stamp)
	return nil
}

// BeginsWith reports whether the file proves that a tree begins with the given prefix.
func (f *File) BeginsWith(tree, prefix tlog.Checkpoint) bool {
	proof := f.Proofs[[2]uint64{prefix.Size, tree.Size}]
	return tree.Origin == prefix.Origin &&
		tlog.VerifyConsistency(prefix.Size, tree.Size, proof, prefix.Root, tree.Root) == nil
}

// Containing returns the position of the first stamp that contains the leaf at an index of a tree, or -1.
func (f *File) Containing(tree tlog.Checkpoint, index uint64) int {
	return slices.IndexFunc(f.Stamps, func(s *Stamp) bool {
		stamped := s.Certificate.Checkpoint
		return index < stamped.Size && (f.BeginsWith(stamped, tree) || f.BeginsWith(tree, stamped))
	})
}
