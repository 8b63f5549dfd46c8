package feeder

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// ForkError indicates that the network certified two different trees of the same size, so more replicas are
// dishonest than it tolerates. The feeder signs nothing. The two certificates are the evidence.
type ForkError struct{ A, B *tlog.Certificate }

func (e *ForkError) Error() string {
	a, b := e.A.Checkpoint, e.B.Checkpoint
	return fmt.Sprintf("the network certified two different ledgers of %d records, with roots %s and %s; "+
		"nothing was signed. Keep both certificates:\n%s\n%s", a.Size, a.Root, b.Root, e.A.Text(), e.B.Text())
}

// checkpointReply is one replica's response.
type checkpointReply struct {
	certificate *tlog.Certificate
	trust       *trust.Bundle // the bundle that accepts the certificate
	sequence    uint64        // of that bundle's newest configuration; 0 if the replica proved none
	err         error
}

// newest returns the largest checkpoint that a replica serves and the trust bundle accepts. If there is none,
// the error gives the reason for each replica.
func (f *Feeder) newest(ctx context.Context) (*tlog.Certificate, error) {
	answers := make([]checkpointReply, len(f.Replicas))
	var wait sync.WaitGroup
	for i, r := range f.Replicas {
		wait.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, answerTimeout)
			defer cancel()
			answers[i] = f.ask(ctx, r)
		})
	}
	wait.Wait()
	for _, a := range answers {
		if a.err == nil && a.sequence > f.sequence {
			f.Trust = a.trust
			f.sequence = a.sequence
		}
	}
	var best *tlog.Certificate
	var failures []error
	for i, a := range answers {
		if a.err == nil { // another replica may just have proven that its signers are retired
			a.err = f.Trust.Check(f.verifier, a.certificate)
		}
		if a.err != nil {
			answers[i].certificate = nil
			f.Log.WarnContext(ctx, "a replica's checkpoint was not used",
				"replica", f.Replicas[i].Name, "error", a.err)
			failures = append(failures, fmt.Errorf("%s: %w", f.Replicas[i].Name, a.err))
			continue
		}
		for j := range i { // look for equal sizes with different roots
			if b := answers[j].certificate; b != nil && b.Checkpoint.Size == a.certificate.Checkpoint.Size &&
				b.Checkpoint.Root != a.certificate.Checkpoint.Root {
				return nil, &ForkError{b, a.certificate}
			}
		}
		if best == nil || a.certificate.Checkpoint.Size > best.Checkpoint.Size {
			best = a.certificate
		}
	}
	if best == nil {
		return nil, fmt.Errorf("no replica shows a certified checkpoint: %w", errors.Join(failures...))
	}
	return best, nil
}

// ask fetches one replica's newest certificate. If the trust bundle rejects it or is outdated, ask tries again with
// the newer configurations that the replica can prove.
func (f *Feeder) ask(ctx context.Context, r Replica) checkpointReply {
	response, err := r.Client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
	if err != nil {
		return checkpointReply{err: err}
	}
	c, err := tlog.ParseCertificate(response.GetCertificate())
	if err != nil {
		return checkpointReply{err: err}
	}
	trustErr := f.Trust.Check(f.verifier, c)
	known := checkpointReply{err: trustErr}
	if trustErr == nil {
		known = checkpointReply{certificate: c, trust: f.Trust}
		if !f.epochEnded(ctx, r) {
			return known
		}
	}
	history, err := follower.Configurations(ctx, r.Client)
	if err != nil {
		return known
	}
	verified, err := governance.Verify(history, f.Trust)
	if err != nil || verified.Trust.Check(f.verifier, c) != nil {
		return known
	}
	if hasState, hasConfiguration := f.followed(verified); hasState && !hasConfiguration {
		return known // replaced root keys could have signed this history
	}
	return checkpointReply{certificate: c, trust: verified.Trust, sequence: uint64(len(verified.Configurations))}
}

// epochEnded reports whether a replica claims a newer configuration, which makes a stamp due. The old trust bundle
// still accepts the certificates if enough keys remain.
func (f *Feeder) epochEnded(ctx context.Context, r Replica) bool {
	if f.stamps == nil {
		return false
	}
	next := max(f.sequence, uint64(len(f.Trust.Epochs()))) + 1 // a bundle omits empty epochs
	_, err := r.Client.ListConfigurations(ctx, &ledgerv1.ListConfigurationsRequest{FromSequence: next})
	return err == nil
}
