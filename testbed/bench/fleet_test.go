package bench

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func TestMissingProgramHasARemedy(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := findProgram("lacre-ledger"); err == nil || !strings.Contains(err.Error(), `"make build"`) {
		t.Errorf("findProgram gave %v, want the remedy", err)
	}
}

// program writes a shell script that stands for a service.
func program(t *testing.T, script string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "lacre-ledger")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// started runs a script as a node. The context ends if the fleet reports an unexpected exit.
func started(t *testing.T, script string) (context.Context, *fleet) {
	t.Helper()
	ctx, cancel := context.WithCancelCause(t.Context())
	f := &fleet{network: &devnet.Network{Dir: t.TempDir()}, fail: cancel}
	t.Cleanup(func() {
		if err := f.stop(); err != nil {
			t.Error(err)
		}
	})
	if _, err := f.spawn(program(t, script), devnet.Node{ID: "replica", Role: recordv1.Role_ROLE_REPLICA}); err != nil {
		t.Fatal(err)
	}
	return ctx, f
}

// TestProcessThatEndsByItselfEndsTheRun, with what it said last.
func TestProcessThatEndsByItselfEndsTheRun(t *testing.T) {
	ctx, _ := started(t, "echo 'the disk is full' >&2; exit 3")
	<-ctx.Done()
	for _, part := range []string{"replica", "exit status 3", "the disk is full"} {
		if err := context.Cause(ctx); !strings.Contains(err.Error(), part) {
			t.Errorf("the run ended with %v, want %q in it", err, part)
		}
	}
}

// TestProcessThatWasKilledOnPurposeDoesNot, and is no longer live.
func TestProcessThatWasKilledOnPurposeDoesNot(t *testing.T) {
	ctx, f := started(t, "exec sleep 600")
	p, err := f.signal("replica", os.Kill)
	if err != nil {
		t.Fatal(err)
	}
	<-p.Done()
	if len(f.live()) > 0 || ctx.Err() != nil {
		t.Errorf("%d processes run, the run's end: %v", len(f.live()), context.Cause(ctx))
	}
	if _, err := f.signal("nobody", os.Kill); err == nil {
		t.Error("a node that is not there was killed")
	}
}
