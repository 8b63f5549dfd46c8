package statement

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func TestCancellationAbandonsASignerThatOutlivesItsShell(t *testing.T) {
	testshort.StartsProcesses(t)
	started, diagnostics, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer started.Close()
	defer diagnostics.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		started.Read(make([]byte, 1))
		cancel()
	}()
	const silentChild = "(read request; echo started >&2; read next); exit"
	if _, err := StartExternal(ctx, silentChild, diagnostics); !errors.Is(err, ErrExternal) {
		t.Errorf("got %v, want %v", err, ErrExternal)
	}
}
