package foldersync

import (
	"errors"
	"testing"

	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/recovery"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// Only an older release drafts such a recovery. The run has no directory and no folder, so it cannot write to either.
func TestAFinalCopyAfterAnUncertifiedRecoveryIsRefused(t *testing.T) {
	first := &recordv1.NetworkConfig{Recovery: &recordv1.Recovery{Height: 4, Size: 10}}
	second := &recordv1.NetworkConfig{Recovery: &recordv1.Recovery{Height: 5, Size: 12}}
	run := &recoveryRun{before: &signers.Basis{Config: &state.Config{Message: first, Index: 10}}}

	err := run.conclude(&finalCopy{proposal: &proposal{config: second}})
	if _, refused := errors.AsType[*recovery.RefusedError](err); !refused {
		t.Errorf("got %v, want a refusal", err)
	}
}
