// Package renewer builds the renewal file of a receipt or a bundle; "receipt" means either here.
//
// A receipt proves that a record is in a tree of the ledger, under keys that will one day be retired or broken. Its
// renewal file connects that tree to two things that last longer: today's ledger, which the keys now in force certify,
// and a chain of time stamps, which shows when the record already existed. Package renewal has the file's format.
//
// Source: docs/formats.md, "Renewal files".
//
// Invariant: neither the replica nor the folder of stamps is trusted, so every proof is verified before the file is
// returned. The authorities' responses are left to the verifier, whose user chooses the authorities to trust.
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
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// ErrForged indicates that the keys in force have certified a ledger that begins differently from a file's tree.
var ErrForged = errors.New("the file's tree is not part of today's ledger")

// Request describes the renewal of one receipt.
type Request struct {
	Trust *trust.Bundle // must include the newest epoch
	Index uint64        // of the record in the ledger
	// Trees has the receipt's tree, and then that of its standing file if it differs. A standing file proves what was
	// later stated about the record.
	Trees   []tlog.Checkpoint
	Earlier []byte              // the existing renewal file, or nil
	Copies  [][]byte            // other copies of that file, which may be damaged or belong to another record
	Stamps  *stampfolder.Reader // if nil, the stamps of Earlier are kept
}

// receiptTree is the position of the receipt's own tree in Request.Trees.
const receiptTree = 0

// builder builds one renewal file.
type builder struct {
	Request
	client ledgerv1.LedgerServiceClient
	today  *blocks.Ledger // the ledger up to the replica's newest checkpoint
	file   *renewal.File
}

// Renew returns a renewal file with the proofs of the replica behind client, and the number of stamps in that file.
func Renew(ctx context.Context, client ledgerv1.LedgerServiceClient, request Request) ([]byte, int, error) {
	b, err := newBuilder(ctx, client, request)
	if err != nil {
		return nil, 0, err
	}
	if err := b.connectToToday(ctx); err != nil {
		return nil, 0, err
	}
	earlier, damageErr := b.chooseEarlier()
	if err := b.adoptStamps(earlier); err != nil {
		return nil, 0, err
	}
	if request.Stamps != nil {
		if err := b.updateStamps(ctx); err != nil {
			return nil, 0, err
		}
	}
	if damageErr != nil && len(b.file.Stamps) == 0 {
		return nil, 0, remedy.With(
			fmt.Errorf("the renewal file is damaged, and replacing it could lose its time stamps: %w", damageErr),
			"give a source of time stamps with --timestamps, restore the file, or move it away")
	}
	if err := b.connectToStamps(ctx); err != nil {
		return nil, 0, err
	}

	// Parsing verifies that each stamp covers the one before it. Those proofs came from the folder's untrusted index.
	content := b.file.Bytes()
	if _, err := renewal.Parse(content); err != nil {
		return nil, 0, fmt.Errorf("the time stamps do not make a valid renewal file: %w", err)
	}
	return content, len(b.file.Stamps), nil
}

// newBuilder begins a file with the replica's newest certificate, which the keys in force must have signed.
func newBuilder(ctx context.Context, client ledgerv1.LedgerServiceClient, request Request) (*builder, error) {
	today, err := blocks.Open(ctx, client, request.Trust)
	if err != nil {
		return nil, err
	}
	certificate, err := tlog.ParseCertificate(today.Certificate)
	if err != nil {
		return nil, err
	}
	if err := request.Trust.CheckCurrent(signature.Direct{}, certificate); err != nil {
		return nil, fmt.Errorf("the replica's newest checkpoint settles nothing: %w; ask another replica", err)
	}
	file := &renewal.File{Certificate: certificate, Proofs: make(map[[2]uint64][]digest.Digest)}
	return &builder{Request: request, client: client, today: today, file: file}, nil
}

// connectToToday adds the proofs that today's ledger begins with each of Trees.
func (b *builder) connectToToday(ctx context.Context) error {
	for position, tree := range b.Trees {
		root, proof, err := b.today.RootAt(ctx, tree.Size)
		if err != nil {
			return err
		}
		if root != tree.Root {
			if position == receiptTree {
				return fmt.Errorf("%w: it has root %s, but the ledger's first %d records have root %s",
					ErrForged, tree.Root.Short(), tree.Size, root.Short())
			}
			return errors.New("the standing file is not from today's ledger: delete it, or fetch it again")
		}
		if tree.Size < b.today.Head.Size { // equal trees need no proof
			b.addProof(tree.Size, b.today.Head.Size, proof)
		}
	}
	return nil
}

// adoptStamps copies the stamps of the existing renewal file, which may be nil. It refuses a replica that is behind
// that file, because the new file would prove less than the one that it replaces.
func (b *builder) adoptStamps(earlier *renewal.File) error {
	if earlier == nil {
		return nil
	}
	proven := earlier.Certificate.Checkpoint
	replicaIsBehind := b.today.Head.Size < proven.Size
	if replicaIsBehind && !b.isDropped(earlier.Certificate) && earlier.BeginsWith(proven, b.Trees[receiptTree]) {
		return fmt.Errorf("the replica has %d records, but the renewal file already proves %d; ask another "+
			"replica, or move that file away if a recovery has dropped records", b.today.Head.Size, proven.Size)
	}
	b.file.Stamps = earlier.Stamps
	b.file.CoverProofs = earlier.CoverProofs
	return nil
}

// isDropped reports whether retired keys made a certificate beyond the end of their epoch, as in a block that a
// recovery dropped.
func (b *builder) isDropped(c *tlog.Certificate) bool {
	signedBeyond := func(e trust.Epoch) bool {
		return e.LastSize != 0 && e.LastSize < c.Checkpoint.Size && e.Policy.Check(signature.Direct{}, c) == nil
	}
	return b.Trust.Check(signature.Direct{}, c) != nil && slices.ContainsFunc(b.Trust.Epochs(), signedBeyond)
}

// sizesToDate returns the ledger sizes that the file should date: the smallest that includes the record, and the size
// of each of Trees. A stamp dates all sizes up to that of its checkpoint.
func (b *builder) sizesToDate() []uint64 {
	sizes := []uint64{b.Index + 1}
	for _, tree := range b.Trees {
		sizes = append(sizes, tree.Size)
	}
	return sizes
}

// connectToStamps adds the proofs between Trees and the file's stamps. Only the first stamp that dates each size and
// the newest stamp get proofs. The others are in the file just to cover earlier stamps.
func (b *builder) connectToStamps(ctx context.Context) error {
	if len(b.file.Stamps) == 0 {
		return nil
	}
	undated := b.sizesToDate()
	for position, stamp := range b.file.Stamps {
		stamped := stamp.Certificate.Checkpoint
		datedByStamp := func(size uint64) bool { return size <= stamped.Size }
		isFirstToDate := slices.ContainsFunc(undated, datedByStamp)
		isNewest := position == len(b.file.Stamps)-1
		if !isFirstToDate && !isNewest {
			continue
		}
		inLedger, err := b.isInTodaysLedger(ctx, stamped)
		if err != nil {
			return err
		}
		if !inLedger {
			continue
		}
		for _, tree := range b.Trees {
			if err := b.connect(ctx, tree, stamped); err != nil {
				return err
			}
		}
		undated = slices.DeleteFunc(undated, datedByStamp)
	}
	recordIsStamped := b.file.FirstStampContaining(b.Trees[receiptTree], b.Index) >= 0
	if !recordIsStamped {
		return errors.New("the replica's ledger has no time-stamped tree with this record; ask another replica, or " +
			"delete the renewal file if it belongs to another record")
	}
	return nil
}

// isInTodaysLedger reports whether today's ledger begins with the tree stamped. Even a genuine stamp can fail this
// test, because the recovery of a network can abandon records that were already stamped.
func (b *builder) isInTodaysLedger(ctx context.Context, stamped tlog.Checkpoint) (bool, error) {
	if origin := b.Trust.Origin(); stamped.Origin != origin {
		return false, fmt.Errorf("the time stamps are for %s, but the file is from %s", stamped.Origin, origin)
	}
	if stamped.Size > b.today.Head.Size {
		return false, nil
	}
	root, _, err := b.today.RootAt(ctx, stamped.Size)
	if err != nil {
		return false, err
	}
	return root == stamped.Root, nil
}

// connect adds the proof that the larger of tree and stamped begins with the smaller, unless the file already has it.
func (b *builder) connect(ctx context.Context, tree, stamped tlog.Checkpoint) error {
	small := tree
	large := stamped
	if small.Size > large.Size { // the receipt was fetched after the stamp was made
		small, large = large, small
	}
	if b.file.BeginsWith(large, small) {
		return nil
	}
	proof, err := replica.Proof(ctx, b.client, small.Size, large.Size)
	if err != nil {
		return err
	}
	if err := tlog.VerifyConsistency(small.Size, large.Size, proof, small.Root, large.Root); err != nil {
		return err
	}
	b.addProof(small.Size, large.Size, proof)
	return nil
}

func (b *builder) addProof(fromSize, toSize uint64, proof []digest.Digest) {
	b.file.Proofs[[2]uint64{fromSize, toSize}] = proof
}
