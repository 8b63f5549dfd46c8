package feeder

// A recovery by root keys (rule C8) can drop a checkpoint that the feeder has signed and witnesses have cosigned. See
// docs/adr/0039-a-meter-and-abandoned-blocks.md.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// checkFollower returns an error if the follower has stopped because the replicas' ledger lacks verified blocks.
func (f *Feeder) checkFollower() error {
	if f.Follower == nil {
		return nil
	}
	if problems := f.Follower.Problems(); len(problems) > 0 {
		return fmt.Errorf("nothing is signed or time-stamped: %s", problems[0])
	}
	return nil
}

// history asks the replicas for newer configurations, and returns all verified ones. It returns nil if there are none.
func (f *Feeder) history(ctx context.Context) *governance.History {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	_ = f.network.Survey(ctx, f.sources()...) // after a failure, the earlier configurations still hold
	return f.network.Configurations()
}

// recoveriesBelow returns the positions in a history of the recoveries that continue a tree smaller than size.
func recoveriesBelow(history *governance.History, size uint64) (positions []int) {
	if history == nil {
		return nil
	}
	for i, c := range history.Configurations {
		if c.Message.GetRecovery() != nil && c.Index < size {
			positions = append(positions, i)
		}
	}
	return positions
}

// leaveDropped sets the signed checkpoint aside if a recovery has dropped it, so that newest can be signed. It returns
// an error unless the recovery follows the newest configuration that the feeder knows.
func (f *Feeder) leaveDropped(ctx context.Context, newest tlog.Checkpoint) error {
	if f.signed == nil || f.Trust.Check(f.verifier, f.signed.certificate) == nil {
		return nil
	}
	certificate := f.signed.certificate
	signed := certificate.Checkpoint
	if signed == newest || signed.Size < newest.Size && f.checkExtends(ctx, signed, newest) == nil {
		return nil
	}
	history := f.history(ctx)
	positions := recoveriesBelow(history, signed.Size)
	if len(positions) == 0 {
		return nil
	}

	path := filepath.Join(f.Dir, signedFile)
	evidence := droppedPath(path, signed)
	replacedItsSigners := func(position int) bool {
		replaced, err := state.PolicyOf(history.Configurations[position-1].Message, history.NetworkID)
		return err == nil && replaced.Check(f.verifier, certificate) == nil
	}
	followsKnown := recoveries.Has(history, view.KnownTo(f.Follower))
	if !followsKnown || !slices.ContainsFunc(positions, replacedItsSigners) {
		return remedy.With(fmt.Errorf("the recovered ledger lacks the %d records that were signed before, and the "+
			"feeder cannot tell whether replaced root keys signed the recovery, so nothing was signed", signed.Size),
			fmt.Sprintf("ask the other organisations whether they signed it; only if so, stop the feeder and rename "+
				"%s to %s", path, evidence))
	}

	if err := keepEvidence(evidence, f.signed.text()); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f.signed = nil
	f.Log.WarnContext(ctx, "a recovery dropped the signed checkpoint; witnesses that cosigned it must reset their state",
		"size", signed.Size, "root", signed.Root.String(), "kept", evidence)
	return nil
}

// keepDroppedPublication keeps a copy of the published checkpoint if the trust bundle no longer accepts it, because
// the next publication replaces it.
func (f *Feeder) keepDroppedPublication() error {
	certificate, _, err := parseSignedCheckpoint(f.published)
	if err != nil || f.Trust.Check(f.verifier, certificate) == nil {
		return nil //nolint:nilerr // a missing or damaged file is no evidence.
	}
	return keepEvidence(droppedPath(filepath.Join(f.Dir, PublicDir, CheckpointFile), certificate.Checkpoint), f.published)
}

func droppedPath(path string, c tlog.Checkpoint) string {
	return fmt.Sprintf("%s.dropped-%d-%x", path, c.Size, c.Root[:8])
}

// keepEvidence creates a file unless it exists.
func keepEvidence(path string, content []byte) error {
	if err := durable.CreateFile(path, content, 0o644); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// explainRefusal adds a remedy to the refusal of a witness whose checkpoint a recovery may have dropped.
func (f *Feeder) explainRefusal(ctx context.Context, w *witnessState, refusal error) error {
	isAhead := w.size > f.signed.certificate.Checkpoint.Size
	if refusal == nil || !isAhead && !errors.As(refusal, new(*ConflictError)) {
		return refusal
	}
	history := f.history(ctx)
	positions := recoveriesBelow(history, w.size)
	if len(positions) == 0 {
		return refusal
	}
	continued := history.Configurations[positions[len(positions)-1]].Index
	return remedy.With(refusal, fmt.Sprintf("a recovery dropped all but the first %d records; if the witness last "+
		"cosigned before that recovery, its operator must keep that checkpoint and reset the witness's state for this "+
		"ledger (docs/operate/witnesses.md#after-a-recovery)", continued))
}
