package renewer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/replica"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/blocks"
)

// ErrForged indicates that the keys in force have certified a ledger that begins differently from a file's tree.
var ErrForged = errors.New("the file's tree is not part of today's ledger")

// Request describes the renewal of one receipt or bundle.
type Request struct {
	Trust   *trust.Bundle       // must include the newest epoch
	Index   uint64              // of the record
	Trees   []tlog.Checkpoint   // the file's own, and then that of its standing file if it differs
	Earlier []byte              // the existing renewal file, or nil
	Stamps  *stampfolder.Reader // if nil, the stamps of Earlier are kept
}

// Fetch returns a renewal file with a replica's proofs, and the number of stamps in it. It verifies the proofs, but
// leaves the authorities to the verifier.
func (r Request) Fetch(ctx context.Context, client ledgerv1.LedgerServiceClient) (file []byte, stamps int, err error) {
	b := &renewer{Request: r, client: client, file: &renewal.File{Proofs: make(map[[2]uint64][]digest.Digest)}}
	if err := b.proveToday(ctx); err != nil {
		return nil, 0, err
	}
	if earlier, err := renewal.Parse(r.Earlier); err == nil { // a damaged file proves nothing, so nothing is lost
		if c := earlier.Certificate; c.Checkpoint.Size > b.today.Head.Size && earlier.BeginsWith(c.Checkpoint, r.Trees[0]) {
			return nil, 0, fmt.Errorf("the replica has %d records, but the renewal file already proves %d; ask another "+
				"replica, or delete that file if a recovery has abandoned records", b.today.Head.Size, c.Checkpoint.Size)
		}
		b.file.Stamps, b.file.Covers = earlier.Stamps, earlier.Covers
	}
	if r.Stamps != nil {
		if err := b.chooseStamps(ctx); err != nil {
			return nil, 0, err
		}
	}
	if err := b.proveStamps(ctx); err != nil {
		return nil, 0, err
	}
	file = b.file.Bytes()
	if _, err := renewal.Parse(file); err != nil {
		return nil, 0, fmt.Errorf("the time stamps do not make a valid renewal file: %w", err)
	}
	return file, len(b.file.Stamps), nil
}

// renewer builds one renewal file.
type renewer struct {
	Request
	client ledgerv1.LedgerServiceClient
	today  *blocks.Ledger
	file   *renewal.File
}

// proveToday adds the newest certificate, and the proofs that its tree begins with the file's trees.
func (b *renewer) proveToday(ctx context.Context) (err error) {
	if b.today, err = blocks.Open(ctx, b.client, b.Trust); err != nil {
		return err
	}
	if b.file.Certificate, err = tlog.ParseCertificate(b.today.Certificate); err != nil {
		return err
	}
	if err := b.Trust.CheckCurrent(signature.Direct{}, b.file.Certificate); err != nil {
		return fmt.Errorf("the replica's newest checkpoint settles nothing: %w; ask another replica", err)
	}
	for i, tree := range b.Trees {
		root, proof, err := b.today.RootAt(ctx, tree.Size)
		switch {
		case err != nil:
			return err
		case root != tree.Root && i == 0:
			return fmt.Errorf("%w: it has root %s, but the ledger's first %d records have root %s", ErrForged,
				tree.Root.Short(), tree.Size, root.Short())
		case root != tree.Root:
			return errors.New("the standing file is not from today's ledger: delete it, or fetch it again")
		case tree.Size < b.today.Head.Size:
			b.file.Proofs[[2]uint64{tree.Size, b.today.Head.Size}] = proof
		}
	}
	return nil
}

// sizes returns the sizes that a stamp needs in order to contain the record and each of the trees.
func (b *renewer) sizes() []uint64 {
	sizes := []uint64{b.Index + 1}
	for _, tree := range b.Trees {
		sizes = append(sizes, tree.Size)
	}
	return sizes
}

// inLedger reports whether today's ledger begins with a stamp's tree. A recovery can abandon a stamped tree.
func (b *renewer) inLedger(ctx context.Context, s *renewal.Stamp) (bool, error) {
	stamped := s.Certificate.Checkpoint
	if stamped.Origin != b.Trust.Origin() {
		return false, fmt.Errorf("the time stamps are for %s, but the file is from %s", stamped.Origin, b.Trust.Origin())
	}
	if stamped.Size > b.today.Head.Size {
		return false, nil
	}
	root, _, err := b.today.RootAt(ctx, stamped.Size)
	return root == stamped.Root, err
}

// chooseStamps selects the earliest stamps that contain the record and the trees, the newest stamp, and the stamps
// that connect them. It keeps those of the earlier file, because the index could be wrong about which are needed.
func (b *renewer) chooseStamps(ctx context.Context) error {
	t := b.Stamps
	var required, links []int
	for i, s := range b.file.Stamps {
		if s.Number >= uint64(t.Len()) || t.Entries[s.Number].Hash != s.Hash() {
			return fmt.Errorf("the folder lacks the file's time stamp %d, so it is older or from another feeder "+
				"(if the network has lost that stamp, keep this file, and renew a copy without its renewal file)", s.Number)
		}
		if i < renewal.MaxStamps/4 { // frequent renewals must not crowd out the links
			required = append(required, int(s.Number))
		}
	}
	for _, size := range b.sizes() {
		first, err := b.firstStamp(ctx, size)
		if err != nil {
			return err
		}
		if first < t.Len() {
			required, links = append(required, first, t.Len()-1), append(links, linksOf(t, first)...)
		}
	}
	links = slices.Compact(slices.Sorted(slices.Values(links)))
	for n, i := min(len(links), renewal.MaxStamps-len(required)), 0; i < n; i++ {
		required = append(required, links[i*len(links)/n]) // evenly spaced, if there are too many
	}
	b.file.Stamps, b.file.Covers = nil, nil
	for i, number := range slices.Compact(slices.Sorted(slices.Values(required))) {
		s, err := t.Stamp(number)
		if err != nil {
			return err
		}
		if i > 0 {
			path, err := tlog.InclusionProof(t.Nodes, b.file.Stamps[i-1].Number, s.Number)
			if err != nil {
				return err
			}
			b.file.Covers = append(b.file.Covers, path)
		}
		b.file.Stamps = append(b.file.Stamps, s)
	}
	return nil
}

// firstStamp returns the number of the first stamp of today's ledger with at least the given size, or Stamps.Len.
func (b *renewer) firstStamp(ctx context.Context, size uint64) (int, error) {
	for number, e := range b.Stamps.Entries {
		if e.Size < size || e.Size > b.today.Head.Size {
			continue
		}
		s, err := b.Stamps.Stamp(number)
		if err != nil {
			return 0, err
		}
		if ok, err := b.inLedger(ctx, s); ok || err != nil {
			return number, err
		}
	}
	return b.Stamps.Len(), nil
}

// links returns the first stamp of each signer's certificate, from a given stamp on. Whichever authorities a verifier
// trusts, a later stamp by the same certificate adds nothing: it has a later date, and expires at the same time.
func linksOf(t *stampfolder.Reader, from int) (numbers []int) {
	seen := make(map[string]bool)
	for number := from; number < t.Len(); number++ {
		for _, signer := range t.Entries[number].Signers {
			if !seen[signer] {
				seen[signer], numbers = true, append(numbers, number)
			}
		}
	}
	return numbers
}

// proveStamps adds the proofs between the file's trees and the earliest and newest stamps that contain them.
func (b *renewer) proveStamps(ctx context.Context) error {
	wanted := b.sizes()
	for i, s := range b.file.Stamps {
		stamped := s.Certificate.Checkpoint
		reached := func(size uint64) bool { return size <= stamped.Size }
		if !slices.ContainsFunc(wanted, reached) && i < len(b.file.Stamps)-1 {
			continue
		}
		if ok, err := b.inLedger(ctx, s); err != nil {
			return err
		} else if !ok {
			continue
		}
		wanted = slices.DeleteFunc(wanted, reached)
		for _, tree := range b.Trees {
			if err := b.connect(ctx, tree, stamped); err != nil {
				return err
			}
		}
	}
	if len(b.file.Stamps) > 0 && b.file.Containing(b.Trees[0], b.Index) < 0 {
		return errors.New("the replica's ledger has no time-stamped tree with this record; ask another replica, or " +
			"delete the renewal file if it belongs to another record")
	}
	return nil
}

// connect adds the proof that the larger of two trees begins with the smaller.
func (b *renewer) connect(ctx context.Context, small, large tlog.Checkpoint) error {
	if small.Size > large.Size {
		small, large = large, small
	}
	if b.file.BeginsWith(large, small) {
		return nil
	}
	proof, err := replica.Proof(ctx, b.client, small.Size, large.Size)
	if err != nil {
		return err
	}
	b.file.Proofs[[2]uint64{small.Size, large.Size}] = proof
	return tlog.VerifyConsistency(small.Size, large.Size, proof, small.Root, large.Root)
}
