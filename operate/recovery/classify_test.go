package recovery

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

func TestAFailureToReadTheStateIsNoRefusal(t *testing.T) {
	err := classify(fs.ErrClosed)
	if _, refused := errors.AsType[*RefusedError](err); refused || !errors.Is(err, fs.ErrClosed) {
		t.Fatalf("got %v (refused: %t), want the failure", err, refused)
	}
	if _, remedies := remedy.Split(err); len(remedies) != 1 {
		t.Errorf("%v has %d remedies, want 1", err, len(remedies))
	}
}
