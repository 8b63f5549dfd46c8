package feeder

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Round is the result of one call to Feed.
type Round struct {
	Size      uint64        `json:"size"` // number of records in the signed checkpoint
	Root      digest.Digest `json:"root"`
	Reached   bool          `json:"reached"` // enough witnesses cosigned it, and it is published
	Witnesses []Answer      `json:"witnesses"`
	Stamped   *Stamped      `json:"timestamps,omitempty"` // nil without Config.Stamping, or if no replica responded

	witnessed []byte // the certificate with all cosignatures, even if they are too few
}

// Answer is the status of one witness.
type Answer struct {
	Name     string    `json:"name"`
	URL      string    `json:"url"`
	Cosigned time.Time `json:"cosigned,omitzero"` // time stamp of the witness's cosignature
	Problem  string    `json:"problem,omitempty"`
	Conflict bool      `json:"conflict,omitempty"` // the witness cosigned a different ledger
}

// String formats the round for display.
func (r *Round) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "checkpoint  %d records, root %s\n", r.Size, r.Root)
	for _, w := range r.Witnesses {
		status := "waiting to retry"
		switch {
		case w.Problem != "":
			status = w.Problem
		case !w.Cosigned.IsZero():
			status = "cosigned at " + w.Cosigned.UTC().Format(time.RFC3339)
		}
		fmt.Fprintf(&b, "witness     %s: %s\n", w.Name, status)
	}
	if s := r.Stamped; s != nil {
		for _, problem := range s.Problems {
			fmt.Fprintf(&b, "time stamp  %s\n", problem)
		}
		if s.Count > 0 {
			fmt.Fprintf(&b, "time stamp  number %d, of %d records, dated %s\n",
				s.Count-1, s.Size, s.Date.Format(time.RFC3339))
		}
	}
	if r.Reached {
		b.WriteString("published: enough witnesses cosigned\n")
	} else if len(r.Witnesses) > 0 || r.Stamped == nil {
		b.WriteString("not published: too few witnesses cosigned\n")
	}
	return b.String()
}

// Feed runs one round. It signs the newest certified checkpoint if that is new, submits it to every witness, and
// publishes the result once the policy's quorum is reached. An unchanged checkpoint is submitted too, because
// fresh time stamps show that it is still the newest. Feed then asks the authorities for a time stamp, if one is due.
// It can return both a Round and an error, for example if no new checkpoint could be signed.
func (f *Feeder) Feed(ctx context.Context) (*Round, error) {
	if err := f.checkFollower(); err != nil {
		return nil, err
	}
	f.updateReplicas()
	newest, err := f.newest(ctx)
	certificate := newest.Certificate
	f.asOf = newest.AsOf
	if err == nil {
		err = f.leaveDropped(ctx, certificate.Checkpoint)
	}
	if err == nil && f.needsSignature(certificate.Checkpoint) {
		err = f.sign(ctx, certificate)
	}
	if errors.As(err, new(*ForkError)) {
		return nil, err
	}

	// After any other error, the witnesses still get the checkpoint that was signed before.
	var round *Round
	if f.Policy != nil && f.signed != nil {
		f.submitToAll(ctx)
		var publishErr error
		round, publishErr = f.publish()
		err = errors.Join(err, publishErr)
	}

	if f.stamps == nil || certificate == nil {
		return round, err
	}
	checkpoint := certificate.Checkpoint
	if round == nil {
		round = &Round{Size: checkpoint.Size, Root: checkpoint.Root, Witnesses: []Answer{}}
	}
	text := certificate.Text()
	if round.witnessed != nil && round.Root == checkpoint.Root {
		text = round.witnessed // the stamp then dates the cosignatures too
	}
	round.Stamped = f.stamp(ctx, certificate, text)
	return round, err
}

// updateReplicas adopts the follower's replicas, if there is a follower.
func (f *Feeder) updateReplicas() {
	if f.Follower == nil {
		return
	}
	f.Replicas = nil
	for _, c := range f.Follower.Contacts() {
		f.Replicas = append(f.Replicas, Replica{Name: c.Endpoint.Address, Client: c.Client})
	}
}

// needsSignature reports whether there are witnesses, and checkpoint is neither the signed one nor smaller than that.
func (f *Feeder) needsSignature(checkpoint tlog.Checkpoint) bool {
	if f.Policy == nil {
		return false
	}
	if f.signed == nil {
		return true
	}
	previous := f.signed.certificate.Checkpoint
	return checkpoint != previous && checkpoint.Size >= previous.Size
}

// submitToAll submits the signed checkpoint to all witnesses at once, and waits for them.
func (f *Feeder) submitToAll(ctx context.Context) {
	var wait sync.WaitGroup
	for _, w := range f.witnesses {
		wait.Go(func() { f.submit(ctx, w) })
	}
	wait.Wait()
}

// publish writes the checkpoint with its cosignatures if they form a quorum.
func (f *Feeder) publish() (*Round, error) {
	checkpoint := f.signed.certificate.Checkpoint
	r := &Round{Size: checkpoint.Size, Root: checkpoint.Root}
	var cosignatures []witness.Cosignature
	for _, w := range f.witnesses {
		a := Answer{Name: w.Name, URL: w.url, Conflict: errors.As(w.problem, new(*ConflictError))}
		if w.problem != nil {
			a.Problem = w.problem.Error()
		}
		if w.cosignature != nil {
			a.Cosigned = time.Unix(int64(w.cosignature.TimestampUnix), 0)
			cosignatures = append(cosignatures, *w.cosignature)
		}
		r.Witnesses = append(r.Witnesses, a)
	}
	signatures, err := witness.Collect(f.signed.feeder, cosignatures)
	if err != nil {
		return r, err
	}
	r.witnessed = signatures.Behind(f.signed.certificate.Text())
	r.Reached = f.Policy.Judge(f.verifier, checkpoint, signatures).Reached
	if !r.Reached {
		return r, nil
	}
	if err := f.keepDroppedPublication(); err != nil {
		return r, err
	}
	if err := durable.WriteFile(filepath.Join(f.Dir, PublicDir, CheckpointFile), r.witnessed, 0o644); err != nil {
		return r, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.published = r.witnessed
	return r, nil
}

// Run calls Feed at every interval until ctx ends.
func (f *Feeder) Run(ctx context.Context, interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		r, err := f.Feed(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			f.Log.ErrorContext(ctx, "no newer checkpoint was signed", "error", err)
		default:
			f.Log.InfoContext(ctx, "round", "size", r.Size, "reached", r.Reached)
		}
		f.noteProblems(r, err)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// noteProblems records the result of Feed for Problems.
func (f *Feeder) noteProblems(r *Round, err error) {
	var problems []string
	if err != nil {
		problems = append(problems, err.Error())
	}
	if err := view.Present(view.DefaultLimit).CheckAge(f.asOf); err != nil && !f.asOf.IsZero() {
		problems = append(problems, "no replica has a recent checkpoint: "+err.Error())
	}
	if r != nil && f.Policy != nil && !r.Reached {
		problems = append(problems, "too few witnesses cosigned")
		for _, w := range r.Witnesses {
			if w.Problem != "" {
				problems = append(problems, "witness "+w.Name+": "+w.Problem)
			}
		}
	}
	if r != nil && r.Stamped != nil {
		problems = append(problems, r.Stamped.Problems...)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.problems = problems
}

// Problems returns what failed in the last round of Run. It is empty only after a round that succeeded, with a
// checkpoint that a quorum has certified recently.
func (f *Feeder) Problems() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.problems)
}
