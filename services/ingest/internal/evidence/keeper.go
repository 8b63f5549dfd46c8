package evidence

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/node/election"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	// maxUploads limits concurrent uploads. Each uses one chunk of memory.
	maxUploads = 16
	retryAfter = time.Second
	dropWithin = time.Minute // time limit for erasing a piece whose erasure was ordered during its upload
	// MaxPurpose is the maximum length in bytes of the stated purpose for reading a piece.
	MaxPurpose = 256
)

// Ledger is the certified ledger, as the keeper sees it.
type Ledger interface {
	Snapshot() (*follower.Snapshot, error)
	// Wait returns the first snapshot at or above a height.
	Wait(ctx context.Context, height uint64) (*follower.Snapshot, error)
	// Records visits every leaf up to a snapshot's head. The visited leaves are valid only if it returns nil.
	Records(ctx context.Context, s *follower.Snapshot, visit func(leaf []byte) error) error
}

// Recorder records reports. Record waits until the report is certified, and returns its index in the log.
type Recorder interface {
	Record(ctx context.Context, report *recordv1.EventReport) (index uint64, err error)
}

// Keeper enforces the ledger's rules on a Store. It is safe for concurrent use.
type Keeper struct {
	nodeID   string
	store    *Store
	ledger   Ledger
	recorder Recorder
	limit    int64 // maximum size of a piece, in bytes
	uploads  atomic.Int64
	partials *partials
	now      func() time.Time
	log      *slog.Logger

	collected, collectedBytes atomic.Uint64

	mu        sync.Mutex                  // guards the rest; orders removals and announcements
	named     map[digest.Digest]bool      // stored pieces that a record is known to refer to
	announced map[digest.Digest]time.Time // when a meter last announced a stored or incoming piece
	uploading map[digest.Digest]time.Time // uploads in progress, with the time of their previous announcement
	arrived   map[digest.Digest]bool      // pieces that arrived during a scan; nil between scans
}

// NewKeeper returns a Keeper. limit is the maximum size of a piece in bytes, or 0 for the format's maximum.
func NewKeeper(nodeID string, store *Store, ledger Ledger, recorder Recorder, limit int64, log *slog.Logger) *Keeper {
	if limit <= 0 || limit > sample.MaxEvidenceBytes {
		limit = sample.MaxEvidenceBytes
	}
	return &Keeper{nodeID: nodeID, store: store, ledger: ledger, recorder: recorder, limit: limit, now: time.Now,
		log: log, partials: newPartials(store.scratch, uint64(limit)),
		named: make(map[digest.Digest]bool), announced: make(map[digest.Digest]time.Time),
		uploading: make(map[digest.Digest]time.Time)}
}

// Put stores a piece. If the piece is already stored, body is not read. A nil error means that the piece was read
// back and matched its digest, so the meter may delete its copy. The error is a *reason.Error (TooLarge,
// EvidenceErased, EvidenceUnreadable, DigestMismatch, DataLoss, Overloaded), or comes from body or the store. The
// meter then keeps the piece and sends it again.
func (k *Keeper) Put(ctx context.Context, piece digest.Digest, size uint64,
	body io.Reader) (keptBefore bool, err error) {
	if err := k.checkSize(size); err != nil {
		return false, err
	}
	if k.uploads.Add(1) > maxUploads {
		k.uploads.Add(-1)
		return false,
			rpcerror.With(reason.New(reason.Overloaded, "%d pieces of evidence are already being uploaded", maxUploads),
				rpcerror.RetryAfter(retryAfter))
	}
	defer k.uploads.Add(-1)
	snapshot, err := k.ledger.Snapshot()
	if err != nil {
		return false, err
	}
	if err := k.announce(piece); err != nil {
		return false, err
	}
	defer func() { k.settle(piece, keptBefore, err) }()
	switch kept, err := k.intact(ctx, piece); {
	case err != nil:
		return false, err
	case kept:
		return true, k.notErased(ctx, snapshot, piece)
	}
	head := make([]byte, evidence.HeaderBytes)
	if n, err := io.ReadFull(body, head); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return false, reason.New(reason.DigestMismatch, "received %d bytes, but %d were announced", n, size)
	} else if err != nil {
		return false, err
	}
	recipient, err := recipientOf(snapshot, piece, head)
	if err != nil {
		return false, err
	}
	err = k.store.Put(ctx, piece, int64(size), io.MultiReader(bytes.NewReader(head), body))
	return false, errors.Join(err, k.dropIfErased(ctx, piece, recipient))
}

func (k *Keeper) checkSize(size uint64) error {
	if size <= uint64(evidence.HeaderBytes) || size > uint64(k.limit) {
		return reason.New(reason.TooLarge, "evidence of %d bytes, want %d to %d", size, evidence.HeaderBytes+1, k.limit)
	}
	return nil
}

// recipientOf returns the key that a piece's header names. It refuses a piece that no authority could open, or whose
// erasure was ordered.
func recipientOf(snapshot *follower.Snapshot, piece digest.Digest, head []byte) ([]byte, error) {
	recipient, err := evidence.Recipient(head)
	if err != nil {
		return nil, err
	}
	if err := erasedFor(snapshot, piece, recipient); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(snapshot.Config().Message.GetOrganisations(), func(o *recordv1.Organisation) bool {
		return bytes.Equal(o.GetEvidenceKey(), recipient)
	}) {
		return nil, reason.New(reason.EvidenceUnreadable, "sealed to %x.., which is not an evidence key of the network",
			recipient[:8])
	}
	return recipient, nil
}

// dropIfErased erases a piece whose erasure was ordered during its upload. It also runs after a failed upload,
// because the store may hold the piece although the caller is gone.
func (k *Keeper) dropIfErased(ctx context.Context, piece digest.Digest, recipient []byte) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropWithin)
	defer cancel()
	snapshot, err := k.ledger.Snapshot()
	if err != nil {
		return err
	}
	if err := erasedFor(snapshot, piece, recipient); err != nil {
		return errors.Join(err, k.store.Erase(ctx, piece))
	}
	return nil
}

// Get opens a piece for an authority's node, once the record of this access is certified. index is that record's
// index in the log. The error is a *reason.Error (PermissionDenied, Malformed, TooLarge, EvidenceErased, NotFound,
// DataLoss), or comes from the ledger or the store.
func (k *Keeper) Get(ctx context.Context, caller identity.Peer, piece digest.Digest,
	purpose string) (_ io.ReadCloser, index uint64, err error) {
	snapshot, err := k.ledger.Snapshot()
	if err != nil {
		return nil, 0, err
	}
	switch config := snapshot.Config(); {
	case caller.Role != identity.RoleAuthority || !config.ReadsEvidence(caller.Organisation):
		return nil, 0,
			reason.New(reason.PermissionDenied,
				"only an authority with an evidence key may read evidence; %s of %s is registered as %s", caller.ID,
				caller.Organisation, caller.Role)
	case strings.TrimSpace(purpose) == "":
		return nil, 0, reason.New(reason.Malformed, "state the purpose of the access; it is recorded on the ledger")
	case len(purpose) > MaxPurpose:
		return nil, 0, reason.New(reason.TooLarge, "purpose of %d bytes, at most %d", len(purpose), MaxPurpose)
	}
	if err := k.notErased(ctx, snapshot, piece); err != nil {
		return nil, 0, err
	}
	body, err := k.store.Read(ctx, piece)
	if err != nil {
		return nil, 0, err
	}
	report := &recordv1.EventReport{
		NetworkId: snapshot.Config().NetworkID.Bytes(), Reporter: k.nodeID,
		Kind:    recordv1.EventKind_EVENT_KIND_EVIDENCE_READ,
		Subject: record.SubjectEvidence(piece),
		// The time makes each access a distinct event.
		Detail: caller.ID + " of " + caller.Organisation + " at " + k.now().UTC().Format(time.RFC3339Nano) + ": " +
			purpose,
	}
	attempts := 0
	index, err = election.Retry(ctx, func() (uint64, error) {
		attempts++
		return k.recorder.Record(ctx, report)
	})
	if attempts > 1 && reason.Of(err) == reason.AlreadyReported { // by an earlier attempt
		err = nil
	}
	if err != nil {
		return nil, 0, errors.Join(err, body.Close())
	}
	return body, index, nil
}

// Kept reports whether a piece is stored, and whether the ledger orders it erased. The recipient of an absent piece is
// unknown, so any erasure order applies to it. The ledger shows who gave the order.
func (k *Keeper) Kept(ctx context.Context, piece digest.Digest) (kept, erased bool, err error) {
	snapshot, err := k.ledger.Snapshot()
	if err != nil {
		return false, false, err
	}
	switch err = k.notErased(ctx, snapshot, piece); {
	case reason.Of(err) == reason.EvidenceErased:
		return false, true, nil
	case err != nil:
		return false, false, err
	}
	kept, err = k.store.Has(ctx, piece)
	return kept, false, err
}

// Run carries out erasure orders as they are certified, until ctx ends. A failed erasure is retried with the next
// block.
func (k *Keeper) Run(ctx context.Context) error {
	defer k.partials.drop(func(Upload) bool { return true })
	done := make(map[string]int) // number of orders carried out, by piece
	var settled digest.Digest    // running digest of the statements up to which all orders were carried out
	for height := uint64(0); ; {
		snapshot, err := k.ledger.Wait(ctx, height)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return err
		}
		height = snapshot.Head().Height + 1
		if admin := snapshot.Head().Admin; admin != settled && k.eraseAll(ctx, snapshot, done) {
			settled = admin
		}
	}
}

// eraseAll carries out the orders that are not yet counted in the given map. It reports whether all of them succeeded.
func (k *Keeper) eraseAll(ctx context.Context, snapshot *follower.Snapshot, done map[string]int) (ok bool) {
	ok = true
	err := snapshot.Scan(ctx, state.WithPrefix(state.PrefixEvidence), func(key string, _ []byte) error {
		piece, err := digest.Parse(strings.TrimPrefix(key, state.PrefixEvidence))
		if err != nil {
			return err
		}
		orders, err := state.GetErasedEvidence(snapshot, piece)
		if n := len(orders.GetKeys()); err == nil && done[key] < n {
			if err = k.erase(ctx, snapshot, piece); err == nil {
				done[key] = n
			}
		}
		if err != nil {
			ok = false
			k.log.ErrorContext(ctx, "cannot erase evidence as ordered; will retry", "evidence",
				piece, "error", err)
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		k.log.ErrorContext(ctx, "cannot read the evidence erasure orders; will retry", "error", err)
	}
	return ok && err == nil
}

// erase erases a piece if its recipient ordered the erasure.
func (k *Keeper) erase(ctx context.Context, snapshot *follower.Snapshot, piece digest.Digest) error {
	k.partials.drop(func(u Upload) bool { return u.Piece == piece })
	if err := k.notErased(ctx, snapshot, piece); reason.Of(err) != reason.EvidenceErased {
		return err
	}
	return k.store.Erase(ctx, piece)
}

// notErased returns an error if a piece's recipient ordered its erasure. For an absent piece, any order counts.
func (k *Keeper) notErased(ctx context.Context, snapshot *follower.Snapshot, piece digest.Digest) error {
	orders, err := state.GetErasedEvidence(snapshot, piece)
	if orders == nil || err != nil {
		return err
	}
	recipient, err := k.store.Recipient(ctx, piece)
	switch reason.Of(err) {
	case reason.NotFound:
		return erased(piece, orders)
	case reason.EvidenceUnreadable: // damaged: a caller that reads it gets an error
		return nil
	}
	if err != nil {
		return err
	}
	return erasedFor(snapshot, piece, recipient)
}

// erasedFor refuses a piece whose erasure was ordered by the owner of the key.
func erasedFor(snapshot *follower.Snapshot, piece digest.Digest, recipient []byte) error {
	orders, err := state.GetErasedEvidence(snapshot, piece)
	if err != nil {
		return err
	}
	if !state.Erases(orders, recipient) {
		return nil
	}
	return erased(piece, orders)
}

func erased(piece digest.Digest, orders *statev1.ErasedEvidence) error {
	return reason.New(reason.EvidenceErased, "evidence %s was erased by order; the latest order is in leaf "+
		"%d", piece.Short(),
		orders.GetLast().GetIndex())
}
