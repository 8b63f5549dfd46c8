// Package renewal implements the files that let a receipt outlive its keys: stamps, renewal files and retirements
// files.
//
// Keys that a network has replaced may be stolen later, so their signatures alone no longer prove a receipt. Three
// things make up for that:
//   - A [Stamp] shows by when a certificate of the ledger existed, according to time-stamping authorities. It also
//     covers all earlier stamps, by naming the root of their Merkle tree. An earlier stamp therefore keeps its date
//     after its own authority has expired.
//   - A renewal [File] accompanies one receipt. It has a newer certificate, some stamps, and the proofs that connect
//     them to the receipt.
//   - A [Retirements] file shows when the network replaced its keys, for comparison with a stamp's date.
//
// A tree, unless it is the tree of stamps, is the ledger's Merkle tree at one size, as a checkpoint describes it.
// Package receiptcheck draws the conclusions from these files.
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
	// Certificate was the ledger's newest at the time of the renewal.
	Certificate *tlog.Certificate
	// Proofs has consistency proofs between trees. A key is the size of the smaller tree and that of the larger one.
	Proofs map[[2]uint64][]digest.Digest
	// Stamps is a selection of the network's stamps, oldest first.
	Stamps []*Stamp
	// CoverProofs[i] is the inclusion proof of Stamps[i] in the tree of stamps that Stamps[i+1] names.
	CoverProofs [][]digest.Digest
}

// Bytes returns the file's text.
func (f *File) Bytes() []byte {
	text := encodePreamble(Header, f.Certificate)
	ascending := func(a, b [2]uint64) int { return slices.Compare(a[:], b[:]) }
	for _, sizes := range slices.SortedFunc(maps.Keys(f.Proofs), ascending) {
		text = appendLine(text, fmt.Sprintf("proof %d %d", sizes[0], sizes[1]), nil, f.Proofs[sizes])
	}
	for i, stamp := range f.Stamps {
		if i > 0 {
			text = appendLine(text, "covers", nil, f.CoverProofs[i-1])
		}
		text = stamp.appendLine(text)
	}
	return text
}

// Parse parses a renewal file, and verifies that each stamp covers the one before it.
func Parse(content []byte) (*File, error) {
	text, err := normalise(content)
	if err != nil {
		return nil, err
	}
	s, err := newScanner(text, Header)
	if err != nil {
		return nil, err
	}
	certificate, err := s.readCertificateLine()
	if err != nil {
		return nil, s.locate(err)
	}
	f := &File{Certificate: certificate, Proofs: make(map[[2]uint64][]digest.Digest)}
	if err := f.readProofs(s); err != nil {
		return nil, s.locate(err)
	}
	if err := f.readStamps(s); err != nil {
		return nil, s.locate(err)
	}
	if err := checkCanonical(text, f.Bytes()); err != nil {
		return nil, err
	}
	return f, nil
}

// readProofs reads the "proof" lines, if there are any, into f.Proofs.
func (f *File) readProofs(s *scanner) error {
	for count := 1; s.acceptLine("proof"); count++ {
		if count > maxProofs {
			return fmt.Errorf("the file has more than %d proofs", maxProofs)
		}
		fromSize, err := s.readNumber()
		if err != nil {
			return err
		}
		toSize, err := s.readNumber()
		if err != nil {
			return err
		}
		if fromSize >= toSize {
			return fmt.Errorf("the proof leads from size %d to %d, want a larger second size", fromSize, toSize)
		}
		path, err := s.readPath()
		if err != nil {
			return err
		}
		f.Proofs[[2]uint64{fromSize, toSize}] = path
	}
	return nil
}

// readStamps reads the "stamp" lines, if there are any, into f.Stamps, and the lines between them into f.CoverProofs.
func (f *File) readStamps(s *scanner) error {
	if !s.acceptLine("stamp") {
		return nil
	}
	first, err := readStamp(s)
	if err != nil {
		return err
	}
	f.Stamps = []*Stamp{first}

	for s.acceptLine("covers") {
		if len(f.Stamps) >= MaxStamps {
			return fmt.Errorf("the file has more than %d stamps", MaxStamps)
		}
		path, err := s.readPath()
		if err != nil {
			return err
		}
		if err := s.requireLine("stamp"); err != nil {
			return err
		}
		stamp, err := readStamp(s)
		if err != nil {
			return err
		}
		previous := f.Stamps[len(f.Stamps)-1]
		if err := stamp.checkCovers(previous, path); err != nil {
			return err
		}
		f.CoverProofs = append(f.CoverProofs, path)
		f.Stamps = append(f.Stamps, stamp)
	}
	return nil
}

// BeginsWith reports whether the file proves that the first records of tree are those of prefix. Equal trees need no
// proof.
func (f *File) BeginsWith(tree, prefix tlog.Checkpoint) bool {
	if tree.Origin != prefix.Origin {
		return false
	}
	proof := f.Proofs[[2]uint64{prefix.Size, tree.Size}]
	return tlog.VerifyConsistency(prefix.Size, tree.Size, proof, prefix.Root, tree.Root) == nil
}

// FirstStampContaining returns the position in f.Stamps of the first stamp that contains the record at index in tree,
// or -1.
func (f *File) FirstStampContaining(tree tlog.Checkpoint, index uint64) int {
	for position, stamp := range f.Stamps {
		stamped := stamp.Certificate.Checkpoint
		if index >= stamped.Size {
			continue // the stamp is older than the record
		}
		// Either tree may be the larger one, because a bundle can be fetched long after its record was stamped.
		if f.BeginsWith(stamped, tree) || f.BeginsWith(tree, stamped) {
			return position
		}
	}
	return -1
}
