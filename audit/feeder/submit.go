package feeder

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
)

// witnessState is the feeder's state for one witness. During a round, one goroutine owns it.
type witnessState struct {
	tlog.Witness
	url         string
	size        uint64               // last tree size that the witness is known to have cosigned
	cosignature *witness.Cosignature // for the current checkpoint, or nil
	problem     error                // error of the last attempt
	failures    int                  // number of consecutive failures
	next        time.Time            // earliest time of the next attempt
}

// ConflictError indicates that a witness cosigned a different ledger under this origin: it was shown a tree that is
// not the network's. The witness's operator has that checkpoint and the signature that it was submitted with.
type ConflictError struct {
	Witness string
	Size    uint64 // tree size that the witness cosigned
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("witness %s cosigned a different ledger of %d records under this origin: another party used "+
		"the feeder's key, or the network showed two ledgers, or the witness is wrong. Ask its operator for that "+
		"checkpoint (docs/operate/witnesses.md)", e.Witness, e.Size)
}

// sizeError is a witness's response that its last cosigned tree has a different size.
type sizeError struct{ size uint64 }

func (e *sizeError) Error() string {
	return fmt.Sprintf("it has meanwhile cosigned %d records for another feeder with this key", e.size)
}

// submit requests a witness's cosignature for the current checkpoint, unless the witness is in back-off.
func (f *Feeder) submit(ctx context.Context, w *witnessState) {
	if time.Now().Before(w.next) {
		return
	}
	w.problem = f.explainRefusal(ctx, w, f.attempt(ctx, w))
	if w.problem == nil || ctx.Err() != nil {
		w.failures = 0
		return
	}
	wait := backoff.Delay(w.failures)
	if refusedErr, ok := errors.AsType[*refusedError](w.problem); ok {
		wait = max(wait, min(refusedErr.wait, backoff.Max))
	}
	// Jitter shortens the delay by up to half, so that feeders do not retry in step.
	w.next = time.Now().Add(wait - rand.N(wait/2)) //nolint:gosec // jitter need not be secret.
	w.failures++
	f.Log.WarnContext(ctx, "a witness did not cosign", "witness", w.Name, "url", w.url, "error", w.problem)
}

// attempt offers the checkpoint as an extension of the witness's last known size. If the witness reports a
// different size, attempt retries once.
func (f *Feeder) attempt(ctx context.Context, w *witnessState) error {
	certified := f.signed.certificate.Checkpoint.Size
	err := f.offer(ctx, w, min(w.size, certified))
	sizeErr, ok := errors.AsType[*sizeError](err)
	if !ok {
		return err
	}
	if w.size > 0 && sizeErr.size > w.size {
		f.Log.WarnContext(ctx, "a witness cosigned more than this feeder submitted: "+
			"another feeder uses the same key, or this directory is an old copy",
			"witness", w.Name, "submitted", w.size, "cosigned", sizeErr.size)
	}
	w.size = sizeErr.size
	if w.size > certified {
		return fmt.Errorf("it has already cosigned %d records, but the replicas that respond have certified only %d",
			w.size, certified)
	}
	return f.offer(ctx, w, w.size)
}

// offer submits the checkpoint with a replica's consistency proof from the given old size. If the witness rejects the
// proof, offer tries those of the other replicas.
func (f *Feeder) offer(ctx context.Context, w *witnessState, old uint64) error {
	c := f.signed.certificate.Checkpoint
	if old == 0 || old == c.Size {
		_, err := f.present(ctx, w, old, nil)
		return err
	}
	var tried [][]digest.Digest
	var failures []error
	for _, r := range f.Replicas {
		proof, err := r.proof(ctx, old, c.Size)
		var proven bool
		if err == nil {
			proven, err = checkProof(old, proof, c)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", r.Name, err))
			continue
		}
		if slices.ContainsFunc(tried, func(t []digest.Digest) bool { return slices.Equal(t, proof) }) {
			continue
		}
		tried = append(tried, proof)
		proofRejected, err := f.present(ctx, w, old, proof)
		switch {
		case !proofRejected:
			return err
		case proven:
			return &ConflictError{Witness: w.Name, Size: old}
		}
	}
	switch {
	case len(tried) == 0:
		return fmt.Errorf("no replica proves that the tree of %d records extends the tree of %d: %w",
			c.Size, old, errors.Join(failures...))
	case len(failures) > 0:
		return fmt.Errorf("the witness rejected the proof that the tree of %d records extends the tree of %d, "+
			"and some replicas gave no proof: %w", c.Size, old, errors.Join(failures...))
	}
	return &ConflictError{Witness: w.Name, Size: old}
}

// checkProof returns an error if proof does not lead to c. This prevents a dishonest replica from causing a
// rejection that would be blamed on the witness.
//
// Only the witness knows the old root. If the old size is a power of two, that root is not part of the proof, so
// checkProof can check only the proof's form and returns false.
func checkProof(old uint64, proof []digest.Digest, c tlog.Checkpoint) (proven bool, err error) {
	// A check against a wrong old root fails with an error that has the old root which the proof implies.
	err = tlog.VerifyConsistency(old, c.Size, proof, digest.Zero, c.Root)
	rootErr, ok := errors.AsType[*tlog.RootError](err)
	if !ok { // malformed; no tree has a zero root
		return false, err
	}
	isPowerOfTwo := bits.OnesCount64(old) == 1
	if isPowerOfTwo {
		return false, nil
	}
	return true, tlog.VerifyConsistency(old, c.Size, proof, rootErr.Got, c.Root)
}

// lastTime is the end of the year 9999 in Unix seconds. Later times cannot be represented in RFC 3339 or JSON.
const lastTime = 253402300799

// present submits the checkpoint and stores the cosignature. proofRejected reports whether the witness rejected the
// proof. The error is nil only if the witness cosigned.
func (f *Feeder) present(ctx context.Context, w *witnessState, old uint64,
	proof []digest.Digest) (proofRejected bool, err error) {
	c := f.signed.certificate.Checkpoint
	answer, err := f.post(ctx, w.url, witness.Request(old, proof, c, f.signed.feeder))
	if err != nil {
		return false, err
	}
	switch answer.status {
	case http.StatusOK:
		cosignature, err := f.Policy.Cosigned(f.verifier, answer.body, w.Witness, c)
		if err == nil && cosignature.TimestampUnix > lastTime {
			err = fmt.Errorf("its time stamp, %d s since 1970, is after the year 9999", cosignature.TimestampUnix)
		}
		if err != nil {
			return false, err
		}
		w.cosignature = &cosignature
		w.size = c.Size
		return false, nil
	case http.StatusConflict:
		size, err := witness.Size(answer.body)
		if err == nil && size != old {
			return false, &sizeError{size}
		}
		if old == c.Size { // older witnesses return 409 for a different root, possibly without a size
			return false, &ConflictError{Witness: w.Name, Size: old}
		}
	case http.StatusUnprocessableEntity:
		if len(proof) > 0 {
			return true, answer.refusal()
		}
		if old == c.Size && old > 0 { // there is no proof to reject, so the witness has another root at this size
			return false, &ConflictError{Witness: w.Name, Size: old}
		}
	}
	return false, answer.refusal()
}
