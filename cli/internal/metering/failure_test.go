package metering

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	"github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func TestAnInputThatFitsIsNotBlamed(t *testing.T) {
	module, err := profile.Check(wasmtest.Minimal().Encode())
	if err != nil {
		t.Fatal(err)
	}
	cause := failureCause(module, diagnose.Shape{Channels: 1, Samples: 100})
	if !strings.HasPrefix(cause, "the module trapped") || strings.Contains(cause, "bytes") {
		t.Errorf("got %q", cause)
	}
}
